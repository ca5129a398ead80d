#include "addons/files/store/names.h"

#include "addons/files/store/inspector.h"
#include "addons/files/store/merge.h"
#include "os/clock.h"

namespace hearsay::files {

namespace {

constexpr std::size_t kCollisionsNamedMax = 100;  // a problem travels in an answer

Trouble refusal_of(const std::string& top, const std::vector<std::string>& paths) {
    std::string text;
    for (std::size_t i = 0; i < std::min(paths.size(), kCollisionsNamedMax); ++i)
        text += (i == 0 ? "" : ", ") + top + paths[i];
    if (paths.size() > kCollisionsNamedMax)
        text += " and " + std::to_string(paths.size() - kCollisionsNamedMax) + " more";
    return Trouble(text + (paths.size() == 1 ? " was not put there by hearsay: move it away"
                                             : " were not put there by hearsay: move them away"));
}

bool is_readable_by_all(const std::string& path) {
    struct stat status {};
    return lstat(path.c_str(), &status) == 0 && (status.st_mode & S_IROTH) != 0;
}

// A swap would leave the old content in every mount of it.
void require_place(const std::string& name, const std::string& content, bool changes_sealing) {
    const std::string fix = ": share it without --in-place, and mount it again";
    if (changes_sealing)
        throw Trouble(name + " cannot change between plain and sealed in place" + fix);
    if (type_of(name) != type_of(content))
        throw Trouble(name + " cannot change between file and directory in place" + fix);
    struct stat status {};
    if (lstat(name.c_str(), &status) == 0 && S_ISREG(status.st_mode) && status.st_uid != geteuid())
        throw Trouble(name + " belongs to another user, so it cannot be overwritten" + fix);
}

}  // namespace

Names::Occupant Names::occupant_of(const std::string& name, const Share* successor) {
    Occupant found{Ownership(folder_ + "/" + name)};
    const std::string& top = found.ownership.top();
    if (!is_there(top)) return found;
    const std::vector<Share*> owners = owners_of(shares_, name);
    found.is_sealed =
        std::ranges::any_of(owners, [](const Share* owner) { return owner->offer.is_sealed(); });
    try {
        for (const Share* const owner : owners) {
            const Landed version{owner->places, owner->pieces->shape()};
            found.ownership.add(version);
            if (owners.size() == 1 && owner->sound_ms != 0)
                found.ownership.drop_replaced_files(version, owner->sound_ms);
        }
        for (const Share& share : shares_) {
            if (!share.has_left_directory || share.offer.name != name) continue;
            found.ownership.add_emptied_top();
            found.is_sealed |= !is_readable_by_all(top);
        }
        found.foreign = found.ownership.foreign();
        if (!found.ownership.is_ours("")) throw refusal_of(top, {""});
        if (successor == nullptr) return found;
        // They may be made from sealed files, as compiled code is, and must not become readable.
        const bool is_opened = found.is_sealed && !successor->offer.is_sealed();
        const auto blocking =
            is_opened ? found.foreign : collisions(found.foreign, top, successor->pieces->top());
        if (!blocking.empty()) throw refusal_of(top, blocking);
        return found;
    } catch (const Trouble&) {
        if (!found.is_sealed) throw;
        // Whoever shares or removes that name reads the problem, and it may quote a path inside.
        throw Trouble(top +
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
    const Occupant occupant = occupant_of(share.offer.name, &share);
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
    const bool can_merge = occupant.is_sealed == share.offer.is_sealed();
    for (const Share* const each : older) share.offer.inherit_update(each->offer);
    const bool is_update = !share.owns_name && is_there(share.places.name);
    if (share.offer.update == Offer::Update::in_place && is_update)
        require_place(share.places.name, share.pieces->top(), !can_merge);
    const bool is_in_place = !occupant.foreign.empty() ||
                             (can_merge && (share.offer.is_in_place() || share.keep_after_ms));
    Merge merge(occupant.ownership, share.keep_after_ms, share.offer.is_forced);
    bool is_merged = false;
    bool stays_owner = std::exchange(share.owns_name, true);
    try {
        if (share.offer.is_sealed() && !stays_owner) occupant.ownership.save(share.places);
        share.save();
        // An older version is served from under the name, unchecked. That has to end, also for the
        // time after a crash, before sealed content is there.
        if (share.offer.is_sealed())
            for (Share* const each : older) retire(*each, is_needed);
        share.pieces->land([&](const std::string& content) {
            if (!is_in_place || !is_there(share.places.name)) return false;
            stays_owner = true;
            if (share.offer.is_sealed()) set_read_access(share.places.name, readers_.id);
            is_merged = merge.take(content, is_needed);
            return is_merged;
        });
    } catch (const Trouble&) {
        // Else it would stay after its offer has ended, and land without permission.
        if (!stays_owner &&
            (owners_of(shares_, share.offer.name).size() > 1 || !is_there(share.places.name))) {
            share.owns_name = false;
            share.save();
        }
        throw;
    }
    share.has_left_mounts = is_update && share.offer.is_in_place() && !is_merged;
    // A file that the repair has left alone may have been edited.
    share.is_unverified = merge.kept_ms() > share.sound_ms;
    if (!share.is_unverified) share.sound_ms = os::unix_ms();
    if (share.notice.empty()) share.landed_ms = os::unix_ms();
    share.inspect_at = Clock::now() + (share.is_unverified ? 0min : kInspectEvery);
    share.keep_after_ms.reset();
    make_durable(folder_ + "/.");
    work_.discard(share.places.replaced());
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
    adopted.offer.inherit_update(same.offer);
    adopted.has_left_mounts = false;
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

void Names::remove_older(Share& removal) {
    const Offer& offer = removal.offer;
    const auto is_removed = [&](const Share& older) {
        return older.offer.name == offer.name && offer.is_newer_than(older.offer);
    };
    const auto has_name = [&](const Share& older) {
        return (older.owns_name || older.has_left_directory) && is_removed(older);
    };
    if (std::ranges::any_of(shares_, has_name)) {
        const Occupant occupant = occupant_of(offer.name, nullptr);
        removal.has_left_directory = !occupant.foreign.empty();
        if (removal.has_left_directory) {
            const Places removed{work_.path_of(work_.new_number()), ""};
            WorkFolder::create(removed);
            Merge(occupant.ownership, std::nullopt).take(removed.work);
            work_.discard(removed.work);
            removal.log("its directory stays, with what others have put there");
        } else {
            work_.move_to_trash(removal.places.name);
        }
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
