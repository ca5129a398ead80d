#include "addons/files/store/names.h"

#include "addons/files/store/inspector.h"
#include "os/clock.h"

namespace hearsay::files {

void Names::require_free(const std::string& name) {
    std::vector<Landed> versions;
    bool is_secret = false;
    for (const Share* const owner : owners_of(shares_, name)) {
        versions.push_back({owner->places, owner->pieces->shape()});
        is_secret = is_secret || owner->offer.is_sealed();
    }
    try {
        require_replaceable(folder_ + "/" + name, versions);
    } catch (const Trouble&) {
        if (!is_secret) throw;
        // Whoever shares or removes that name reads the problem, and it may quote a path inside.
        throw Trouble(folder_ + "/" + name +
                      " holds something that hearsay did not put there or may not delete: move "
                      "that away, or give it back to the service's user");
    }
}

void Names::require_readers() const {
    if (!readers_.problem.empty()) throw Trouble(readers_.problem);
}

// Reused blocks are passed on, so those of a sealed file may only go to hosts that could have it.
void Names::allow_reuse(const Share& share) const {
    const Share* owner = nullptr;
    bool is_allowed = true;
    for (const Share& other : shares_) {
        if (!other.owns_name || other.offer.name != share.offer.name) continue;
        owner = &other;
        is_allowed = is_allowed && other.offer.is_visible_with(share.offer);
    }
    // One that owns the name has been whole here.
    share.pieces->allow_reuse(share.owns_name || (owner != nullptr && is_allowed));
    if (!share.owns_name && owner != nullptr && is_allowed) share.pieces->set_older(owner->pieces);
}

// A group that cannot be used closes the file: the former group is no longer the one that is meant.
void Names::update_readers(Share& share) {
    if (is_there(share.places.name)) set_read_access(share.places.name, readers_.id);
    share.readers = readers_;
    share.note_problem(readers_.problem);
}

void Names::land(Share& share) {
    require_free(share.offer.name);
    std::vector<Share*> older = owners_of(shares_, share.offer.name);
    std::erase(older, &share);
    // With more than one, after a crash, it is not known whose content has the name.
    Share* const last = older.size() == 1 && !share.owns_name ? older[0] : nullptr;
    const bool is_needed = last != nullptr && last->has_landed() && is_needed_by_others(*last) &&
                           !last->offer.has_content_of(share.offer) && is_there(share.places.name);
    if (share.offer.is_sealed()) {
        require_readers();
        set_read_access(share.pieces->top(), readers_.id);
        share.readers = readers_;
    }
    if (last != nullptr && share.offer.repeats(last->offer)) share.continue_arrival_of(*last);
    const bool was_owner = std::exchange(share.owns_name, true);
    try {
        share.save();
        // An older version is served from under the name, unchecked. That has to end, also for the
        // time after a crash, before sealed content is there.
        if (share.offer.is_sealed())
            for (Share* const each : older) retire(*each, is_needed);
        share.pieces->land();
    } catch (const Trouble&) {
        // Else it would stay after its offer has ended, and land without permission.
        if (!was_owner &&
            (owners_of(shares_, share.offer.name).size() > 1 || !is_there(share.places.name))) {
            share.owns_name = false;
            share.save();
        }
        throw;
    }
    share.sound_ms = os::unix_ms();
    if (share.notice.empty()) share.landed_ms = share.sound_ms;
    share.inspect_at = Clock::now() + kInspectEvery;
    make_durable(folder_ + "/.");
    if (is_needed) {
        if (last->owns_name) retire(*last, true);
        move_path(share.places.earlier(), last->places.part());
        last->set_pieces(Pieces::Found::in_part);
        last->stage = Share::Stage::whole;
        last->save();
    }
    work_.discard(share.places.earlier());
}

void Names::adopt(Share& share, Share& same) {
    Share adopted = same;
    adopted.offer = share.offer;
    adopted.continue_arrival_of(same);
    adopted.is_offered = share.is_offered;
    adopted.is_own = share.is_own;
    adopted.is_unchanged = adopted.is_unverified = adopted.must_match = true;
    adopted.inspect_at = {};
    adopted.damage.clear();
    adopted.save();
    share = std::move(adopted);
    share.log("accepted, and it is here already");
    same.pieces = nullptr;
    same.owns_name = false;
    same.stage = Share::Stage::heard;
    same.places.work = work_.path_of(work_.new_number());
}

void Names::remove_older(const Share& removal) {
    const Offer& offer = removal.offer;
    const auto is_removed = [&](const Share& older) {
        return older.offer.name == offer.name && offer.is_newer_than(older.offer);
    };
    const auto has_name = [&](const Share& older) { return older.owns_name && is_removed(older); };
    if (std::ranges::any_of(shares_, has_name)) {
        require_free(offer.name);
        work_.move_to_trash(removal.places.name);
        // Else a power failure could bring it back, with no record that it is ours.
        make_durable(folder_ + "/.");
    }
    for (Share& older : shares_)
        if (is_removed(older)) drop(older);
}

bool Names::is_needed_by_others(const Share& share) const {
    const auto is_last_word = [&](const Offer& offer) {
        return offer.has_content_of(share.offer) &&
               std::ranges::none_of(shares_, [&](const Share& newer) {
                   return newer.stage != Share::Stage::heard && newer.offer.name == offer.name &&
                          newer.offer.is_newer_than(offer) && newer.offer.reaches_all_of(offer);
               });
    };
    return (share.is_own && share.is_offered && is_last_word(share.offer)) ||
           replaced_.find(is_last_word) != nullptr;
}

void Names::forget_content(Share& share) {
    if (share.pieces) std::exchange(share.pieces, nullptr)->abandon();
    work_.discard(share.places.index());
    share.stage = Share::Stage::removed;
    share.owns_name = false;
    share.problem.clear();
    share.forget_inspection();
    share.log(share.offer.shape     ? "no longer here"
              : share.found_nothing ? "accepted, and it was not here"
                                    : "accepted, and it is removed");
    share.save();
}

void Names::drop(Share& share) {
    if (share.stage == Share::Stage::heard) return;
    if (share.pieces) std::exchange(share.pieces, nullptr)->abandon();
    work_.discard(share.places.work);
    // If it is taken again, the old directory may still be waiting to be deleted.
    share.places.work = work_.path_of(work_.new_number());
    share.stage = Share::Stage::heard;
    share.owns_name = false;
    share.forget_inspection();
}

// It no longer has the name. If it is needed it is held for others, and lacks its content so far.
void Names::retire(Share& older, bool is_needed) {
    if (is_needed) {
        older.hold();
        older.set_pieces(Pieces::Found::nothing);
        older.stage = Share::Stage::coming;
        return older.save();
    }
    if (unlink(older.places.record().c_str()) != 0 && errno != ENOENT)
        fail("cannot remove " + older.places.record());
    make_durable(older.places.work);
    drop(older);
}

}  // namespace hearsay::files
