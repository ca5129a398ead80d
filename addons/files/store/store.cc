#include "addons/files/store/store.h"

#include <filesystem>
#include <set>

#include "os/clock.h"
#include "os/service_log.h"

namespace hearsay::files {
namespace {

using Permission = Share::Permission;
using Stage = Share::Stage;

// The longest lifetime of a message, and a day for clocks.
constexpr std::uint64_t kRemovalRememberedMs = 31 * 24h / 1ms;
// The offer that takes the place of a withdrawn one, and can use its pieces, may come after that.
constexpr auto kPartKept = 3s;
// After its offer has expired: how long a download may stall, which is two of its longest pauses,
// and how long the sender keeps a copy that nobody is fetching.
constexpr auto kStallMax = 1min;
constexpr auto kUnusedMax = 10s;
// Work that walks a large directory is repeated so seldom that it takes 1% of the time.
constexpr int kPauseForWork = 100;
constexpr auto kInspectEvery = 1min;
constexpr std::uint64_t kQuickEntriesMax = 10'000;  // an lstat each: some tens of milliseconds

auto find_share(auto& shares, const std::string& id) {
    const auto found = std::ranges::find_if(
        shares, [&](const Share& share) { return share.offer.envelope.id == id; });
    return found == shares.end() ? nullptr : &*found;
}

bool is_unfinished(const Share& share) { return share.stage == Stage::coming && !share.owns_name; }

bool has_landed(const Share& share) { return share.stage == Stage::whole && share.owns_name; }

Store::Wanted wanted_of(const Share& share) {
    const Offer& offer = share.offer;
    Store::Wanted wanted{offer.envelope.id, offer.envelope.publisher, share.pieces, std::nullopt};
    if (offer.is_sealed()) wanted.audience = {offer.transfer_id(), offer.recipients_and_sender()};
    return wanted;
}

}  // namespace

Store::Store(std::string folder, std::uint64_t room)
    : folder_(std::move(folder)),
      work_(folder_),
      space_(shares_, work_, room),
      sealed_names_(work_.path() + "/sealed") {
    for (const std::string& path : work_.found()) {
        try {
            shares_.push_back(Share::load(path, folder_));
            if (shares_.back().stage == Stage::whole)
                work_.discard(shares_.back().places.earlier());
        } catch (const Share::NoRecord& why) {
            if (*why.what() != '\0') os::log_warning("forgetting " + path + ": " + why.what());
            work_.discard(path);
        }
    }
    shares_.sort([](const Share& a, const Share& b) { return a.offer.is_newer_than(b.offer); });
}

void Store::hear(const Offer& offer) {
    const std::lock_guard lock(mutex_);
    if (Share* const known = find_share(shares_, offer.envelope.id)) {
        known->offer.envelope.to = offer.envelope.to;
        return;
    }
    // Who has most that are not taken makes way, so that nobody can crowd out others.
    std::map<std::string_view, std::vector<const Share*>> heard;
    std::size_t count = 0;
    for (const Share& share : shares_) {
        if (share.stage != Stage::heard) continue;
        heard[share.offer.envelope.publisher].push_back(&share);
        ++count;
    }
    if (count >= kSharesMax) {
        const auto most =
            std::ranges::max_element(heard, {}, [](const auto& of) { return of.second.size(); });
        shares_.remove_if([&](const Share& share) { return &share == most->second.back(); });
    }
    Share share;
    share.offer = offer;
    share.places = {work_.path_of(work_.new_number()), folder_ + "/" + offer.name,
                    offer.is_sealed()};
    const auto is_older = [&](const Share& other) { return offer.is_newer_than(other.offer); };
    shares_.insert(std::ranges::find_if(shares_, is_older), std::move(share));
}

std::vector<Store::Wanted> Store::settle(const Terms& terms) {
    const std::lock_guard lock(mutex_);
    own_key_ = terms.own_key;
    space_.set_quota(terms.room);
    readers_ = terms.readers;
    replaced_.keep_only(terms.is_offered);
    std::vector<Wanted> wanted;
    std::set<std::string> taken, finished, sealed;  // slots, by newer ones
    for (auto at = shares_.begin(); at != shares_.end();) {
        Share& share = *at;
        if (share.stage == Stage::heard && is_own(share))
            share.is_held = !share.offer.held_for.empty();
        follow_offer(share, terms);
        // Replaced before it has landed here, it is still all that some hosts are to get.
        const bool has_copy = is_unfinished(share) ||
                              (share.stage == Stage::heard && space_.has_draft_for(share.offer));
        if (has_copy && !share.is_held && taken.contains(share.slot()) &&
            is_needed_by_others(share))
            share.hold();
        // What is under the name stays until a newer one is whole.
        const bool is_standing = share.owns_name || share.stage == Stage::removed;
        // A sender that is refused must not learn that a sealed share has the name.
        const bool stays_refused = share.stage == Stage::heard && sealed.contains(share.slot()) &&
                                   !is_own(share) && !terms.refusal(share.offer).empty();
        if (((is_standing ? finished : taken).contains(share.slot()) && !stays_refused) ||
            is_spent(share)) {
            if (is_own(share) && share.is_offered) replaced_.add(share.offer);
            drop(share);
            at = shares_.erase(at);
            continue;
        }
        look_after(share, terms);
        if (share.stage != Stage::heard) taken.insert(share.slot());
        if (share.stage > Stage::coming) finished.insert(share.slot());
        if (share.stage != Stage::heard && share.offer.is_sealed()) sealed.insert(share.slot());
        if (share.stage == Stage::coming && share.permission == Permission::granted &&
            (share.is_offered || share.is_finishing || share.owns_name)) {
            allow_reuse(share);
            wanted.push_back(wanted_of(share));
        }
        ++at;
    }
    space_.discard_expired_drafts();
    return wanted;
}

void Store::land(const Wanted& wanted, const Terms& terms) {
    const std::lock_guard lock(mutex_);
    Share* const share = find_share(shares_, wanted.id);
    if (share == nullptr || share->pieces != wanted.pieces || share->pieces->is_damaged()) return;
    follow_offer(*share, terms);
    if (!share->owns_name &&
        !((share->is_offered || share->is_finishing) && check_permission(*share, terms)))
        return;
    readers_ = terms.readers;
    for (const Share& other : shares_)
        if (other.owns_name && other.slot() == share->slot() &&
            other.offer.is_newer_than(share->offer))
            return;
    if (!share->is_held) put_under_name(*share);
    share->stage = Stage::whole;
    share->problem.clear();
    share->log("whole");
    share->save();
}

void Store::set_problem(const std::string& id, const std::string& problem) {
    const std::lock_guard lock(mutex_);
    Share* const share = find_share(shares_, id);
    if (share != nullptr && share->stage == Stage::coming &&
        share->permission == Permission::granted)
        share->note_problem(problem);
}

void Store::tell_landed(const std::function<std::string(const std::string&)>& tell) {
    const std::lock_guard lock(mutex_);
    for (Share& share : shares_) {
        if (share.stage != Stage::whole || share.is_held || !share.notice.empty()) continue;
        share.notice = tell(std::filesystem::path(share.places.work).filename());
        share.save();
    }
}

void Store::inspect(Depth depth) {
    std::unique_lock lock(mutex_);
    std::vector<std::string> ids;
    std::uint64_t entries_left = kQuickEntriesMax;
    for (const Share& share : shares_) {
        if (!has_landed(share)) continue;
        const std::uint64_t entries = share.pieces->shape().entries;
        if (depth == Depth::quick ? entries > entries_left : Clock::now() < share.inspect_at)
            continue;
        if (depth == Depth::quick) entries_left -= entries;
        ids.push_back(share.offer.envelope.id);
    }
    for (const std::string& id : ids) {
        Share* share = find_share(shares_, id);
        if (share == nullptr || !has_landed(*share)) continue;
        const Share before = *share;
        lock.unlock();
        const auto began = Clock::now();
        Inspection found{Inspection::Outcome::unsure};
        std::string failure;
        try {
            found = before.inspect(depth == Depth::thorough);
        } catch (const std::exception& why) {
            failure = why.what();
        }
        const auto pause = kPauseForWork * std::min<Clock::duration>(Clock::now() - began, 36s);
        lock.lock();
        share = find_share(shares_, id);
        if (share == nullptr || share->pieces != before.pieces || !has_landed(*share)) continue;
        if (depth == Depth::thorough)
            share->inspect_at = Clock::now() + std::max<Clock::duration>(pause, kInspectEvery);
        // While a newer version lands, what has the name may already be that one.
        if (owners_of(share->offer.name).front() == share) note_inspection(*share, found, failure);
    }
}

bool Store::is_inspection_due() const {
    const std::lock_guard lock(mutex_);
    return std::ranges::any_of(shares_, [](const Share& share) {
        return has_landed(share) && Clock::now() >= share.inspect_at;
    });
}

std::shared_ptr<Pieces> Store::pieces_of(const Hash& id, const std::string& host) const {
    const std::lock_guard lock(mutex_);
    const auto is_meant = [&](const Offer& offer) {
        return offer.shape && offer.is_visible_to(host) &&
               id == (offer.is_sealed() ? offer.transfer_id() : offer.shape->root);
    };
    const Offer* const replaced = replaced_.find(is_meant);
    std::shared_ptr<Pieces> best;
    for (const Share& share : shares_)
        if (share.pieces &&
            (is_meant(share.offer) ||
             (replaced != nullptr && replaced->has_content_of(share.offer))) &&
            (!best || share.pieces->next_missing() > best->next_missing()))
            best = share.pieces;
    return best;
}

Json Store::list(const Filter& is_visible) const {
    const std::lock_guard lock(mutex_);
    Json json;
    json["folder"] = folder_;
    json["room"] = space_.quota();
    json["used"] = space_.used();
    list_shares(shares_, is_visible, json);
    if (const std::string problem = work_.leftover().problem; !problem.empty())
        json["problem"] = problem;
    return json;
}

Json Store::shown(const std::string& id, const Filter& is_visible) const {
    const std::lock_guard lock(mutex_);
    const Share* const share = find_share(shares_, id);
    return share == nullptr || !is_visible(share->offer) ? Json() : share->shown();
}

std::optional<Offer> Store::offer_for(const std::string& name, const Filter& is_visible) const {
    const std::lock_guard lock(mutex_);
    for (const Share& share : shares_)
        if (share.offer.name == name && share.stage != Stage::heard && is_visible(share.offer))
            return share.offer;
    return std::nullopt;
}

std::vector<std::string> Store::own_offers(const Filter& is_wanted) const {
    const std::lock_guard lock(mutex_);
    std::vector<std::string> ids = replaced_.ids_of(is_wanted);
    for (const Share& share : shares_)
        if (is_own(share) && share.is_offered && is_wanted(share.offer))
            ids.push_back(share.offer.envelope.id);
    return ids;
}

bool Store::is_sealed(const std::string& name) const {
    const auto newest = offer_for(name, [](const Offer&) { return true; });
    if (newest) return newest->is_sealed() && newest->shape;
    const std::lock_guard lock(mutex_);
    return !sealed_names_.hosts_of(name).empty();
}

std::set<std::string> Store::sealed_hosts(const std::string& name) const {
    const std::lock_guard lock(mutex_);
    return hosts_with_sealed(shares_, sealed_names_, name);
}

std::optional<gid_t> Store::reader_group() const {
    const std::lock_guard lock(mutex_);
    return readers_.id;
}

std::vector<HealthProblem> Store::problems() const {
    const std::lock_guard lock(mutex_);
    std::vector<HealthProblem> all = problems_of(shares_);
    if (std::string problem = work_.leftover().problem; !problem.empty())
        all.insert(all.begin(), {"cannot_remove", std::move(problem)});
    if (!readers_.problem.empty()) all.insert(all.begin(), {"bad_group", readers_.problem});
    return all;
}

Places Store::begin_draft(Offer& offer) {
    const std::lock_guard lock(mutex_);
    // What was added inside a directory is no obstacle to sharing the same content again.
    if (offer.held_for.empty() && owners_of(offer.name).empty()) need_name(offer.name);
    if (offer.held_for.empty() && offer.is_sealed()) need_readers();
    offer.draft = work_.new_number();
    Places places{work_.path_of(offer.draft), "", offer.is_sealed()};
    WorkFolder::create(places);
    space_.begin_draft(offer.draft, offer.salt);
    return places;
}

void Store::reserve(const std::string& draft, std::uint64_t room, std::uint64_t written) {
    const std::lock_guard lock(mutex_);
    space_.reserve(draft, room, written);
}

void Store::end_draft(const std::string& draft, Clock::duration after) {
    const std::lock_guard lock(mutex_);
    space_.end_draft(draft, after);
}

void Store::follow_offer(Share& share, const Terms& terms) {
    const auto now = Clock::now();
    const auto has_same_content = [&](const Offer& offer) {
        return offer.has_content_of(share.offer);
    };
    share.is_offered = terms.is_offered(share.offer);
    if (share.is_offered || (share.is_held && replaced_.find(has_same_content) != nullptr))
        share.offered_at = now;
    share.is_finishing = false;
    if (!share.pieces || share.owns_name) return;
    // Each connection that is being served holds the pieces.
    const bool is_served = share.stage == Stage::whole && share.pieces.use_count() > 1;
    const std::uint64_t progress = share.pieces->next_missing() + share.pieces->bytes_here();
    if (is_served || (share.stage == Stage::coming && progress != share.progress))
        share.active_until = now + (share.is_held ? kUnusedMax : kStallMax);
    share.progress = progress;
    share.is_finishing = !share.is_offered && now < share.active_until && terms.has_expired &&
                         terms.has_expired(share.offer);
}

bool Store::is_spent(const Share& share) const {
    if (share.stage == Stage::removed)
        return os::unix_ms() > share.offer.created_ms() + kRemovalRememberedMs;
    if (share.stage == Stage::heard)
        return !share.is_offered || (share.is_held && !space_.has_draft_for(share.offer));
    return !share.owns_name && !share.is_finishing && Clock::now() > share.offered_at + kPartKept;
}

bool Store::check_permission(Share& share, const Terms& terms) {
    const std::string refusal = is_own(share) ? "" : terms.refusal(share.offer);
    if (refusal.empty()) {
        if (share.permission != Permission::granted) share.problem.clear();
        share.permission = Permission::granted;
        return true;
    }
    const bool must_wait = terms.is_undecided && terms.is_undecided(share.offer);
    const Permission found = must_wait ? Permission::unknown : Permission::refused;
    if (!must_wait) drop(share);
    if (share.permission != found) share.log((must_wait ? "waiting: " : "refused: ") + refusal);
    share.permission = found;
    share.problem = refusal;
    return false;
}

void Store::look_after(Share& share, const Terms& terms) {
    const auto began = Clock::now();
    try {
        if ((share.stage == Stage::heard || is_unfinished(share)) &&
            !check_permission(share, terms))
            return;
        if (share.stage == Stage::heard) {
            if (began >= share.retry_at) take(share);
        } else if (share.stage == Stage::whole && !share.is_held && !is_there(share.places.name)) {
            forget_content(share);
        } else if (share.pieces && (share.pieces->is_damaged() || share.needs_repair)) {
            repair(share);
        }
        if (share.offer.is_sealed() && share.owns_name && share.readers != readers_)
            update_readers(share);
    } catch (const Trouble& trouble) {
        share.note_problem(trouble.what());
        share.retry_at =
            began + kPauseForWork * std::min<Clock::duration>(Clock::now() - began, 300ms);
    }
}

void Store::repair(Share& share) {
    share.log("damaged or changed on this disk: mending it");
    share.set_pieces(Pieces::Found::nothing);
    share.stage = Stage::coming;
    share.save();
}

// A group that cannot be used closes the file: the former group is no longer the one that is meant.
void Store::update_readers(Share& share) {
    if (is_there(share.places.name)) set_read_access(share.places.name, readers_.id);
    share.readers = readers_;
    share.note_problem(readers_.problem);
}

// Reused blocks are passed on, so those of a sealed file may only go to hosts that could have it.
void Store::allow_reuse(const Share& share) const {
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

// Edits are reported and left alone, unless the same content has been shared again.
void Store::note_inspection(Share& share, const Inspection& found, const std::string& failure) {
    using Outcome = Inspection::Outcome;
    if (failure.empty() && found.outcome == Outcome::unsure) {
        share.is_unverified = true;
        share.inspect_at = {};
        return;
    }
    const bool is_intact = found.outcome == Outcome::intact;
    share.needs_repair = found.outcome == Outcome::incomplete || (share.must_match && !is_intact);
    share.is_unverified = share.must_match = false;
    if (failure.empty()) share.is_changed = found.outcome == Outcome::changed;
    if (found.outcome == Outcome::changed) share.changed_ms = found.modified_ms;
    if (is_intact) share.sound_ms = std::max(share.sound_ms, found.modified_ms);
    std::string damage = failure.empty() ? "" : "it cannot be checked: " + failure;
    if (share.is_changed)
        damage = "it was changed on this host: share it again to restore it, or remove it";
    if (share.needs_repair) damage.clear();
    if (share.damage.empty() && !damage.empty()) share.log_problem(damage);
    share.damage = std::move(damage);
}

void Store::take(Share& share) {
    const Offer& offer = share.offer;
    if (!offer.shape) return take_removal(share);
    if (const auto owners = owners_of(offer.name); !share.is_held && owners.size() == 1 &&
                                                   has_landed(*owners[0]) &&
                                                   offer.repeats(owners[0]->offer))
        return adopt(share, *owners[0]);
    const bool has_draft = is_own(share) && space_.has_draft_for(offer);
    if (has_draft) {
        note_sealed_name(shares_, sealed_names_, offer);
        space_.release_draft(offer.draft);
        share.places.work = work_.path_of(offer.draft);
    } else {
        const auto found = std::ranges::find_if(shares_, [&](const Share& older) {
            return is_unfinished(older) && older.slot() == share.slot();
        });
        const Share* const begun = found == shares_.end() ? nullptr : &*found;
        need_name(offer.name);
        if (offer.is_sealed()) need_readers();
        space_.require(*offer.shape, begun);
        WorkFolder::create(share.places);
        note_sealed_name(shares_, sealed_names_, offer);
        if (begun != nullptr && !is_own(*begun) && begun->offer.is_visible_with(offer) &&
            is_there(begun->places.part()))
            move_path(begun->places.part(), share.places.earlier());
        share.active_until = Clock::now() + kStallMax;
    }
    share.set_pieces(has_draft ? Pieces::Found::in_part : Pieces::Found::nothing);
    share.stage = Stage::coming;
    share.problem.clear();
    share.log("accepted");
    share.save();
}

void Store::take_removal(Share& removal) {
    const Offer& offer = removal.offer;
    const auto is_removed = [&](const Share& older) {
        return older.offer.name == offer.name && offer.is_newer_than(older.offer);
    };
    const bool found_nothing = std::ranges::none_of(shares_, [&](const Share& older) {
        // Relays can read the answers about a plain removal.
        const bool may_tell = offer.is_sealed()
                                  ? older.offer.is_visible_to(offer.envelope.publisher)
                                  : !older.offer.is_sealed();
        return older.pieces && older.offer.name == offer.name && may_tell;
    });
    if (std::ranges::any_of(
            shares_, [&](const Share& older) { return older.owns_name && is_removed(older); })) {
        need_name(offer.name);
        work_.move_to_trash(removal.places.name);
        // Else a power failure could bring it back, with no record that it is ours.
        make_durable(folder_ + "/.");
    }
    removal.found_nothing = found_nothing;
    for (Share& older : shares_)
        if (is_removed(older)) drop(older);
    // Who removes without end is remembered for the newest.
    std::size_t count = 0;
    for (Share& each : shares_) {
        if (each.stage != Stage::removed || ++count < kSharesMax) continue;
        drop(each);
        each.offer.envelope.lifetime = 0;
    }
    note_sealed_name(shares_, sealed_names_, offer);
    WorkFolder::create(removal.places);
    forget_content(removal);
}

// The new offer takes over the files, the work directory and the notice: nothing is written but
// the record, and no handler runs.
void Store::adopt(Share& share, Share& same) {
    Share adopted = same;
    adopted.offer = share.offer;
    adopted.is_offered = share.is_offered;
    adopted.is_unchanged = adopted.is_unverified = adopted.must_match = true;
    adopted.inspect_at = {};
    adopted.damage.clear();
    note_sealed_name(shares_, sealed_names_, share.offer);
    adopted.save();
    if (is_own(share) && space_.has_draft_for(share.offer)) space_.end_draft(share.offer.draft, 0s);
    share = std::move(adopted);
    share.log("accepted, and it is here already");
    same.pieces = nullptr;
    same.owns_name = false;
    same.stage = Stage::heard;
    same.places.work = work_.path_of(work_.new_number());
}

void Store::put_under_name(Share& share) {
    need_name(share.offer.name);
    std::vector<Share*> older = owners_of(share.offer.name);
    std::erase(older, &share);
    // With more than one, after a crash, it is not known whose content has the name.
    Share* const last = older.size() == 1 && !share.owns_name ? older[0] : nullptr;
    const bool is_needed = last != nullptr && has_landed(*last) && is_needed_by_others(*last) &&
                           !last->offer.has_content_of(share.offer) && is_there(share.places.name);
    if (share.offer.is_sealed()) {
        need_readers();
        set_read_access(share.pieces->top(), readers_.id);
        share.readers = readers_;
    }
    if (last != nullptr && share.offer.repeats(last->offer)) {
        share.notice = last->notice;
        share.landed_ms = last->landed_ms;
    }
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
            (owners_of(share.offer.name).size() > 1 || !is_there(share.places.name))) {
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
        last->stage = Stage::whole;
        last->save();
    }
    work_.discard(share.places.earlier());
}

// It no longer has the name. If it is needed it is held for others, and lacks its content so far.
void Store::retire(Share& older, bool is_needed) {
    if (is_needed) {
        older.hold();
        older.set_pieces(Pieces::Found::nothing);
        older.stage = Stage::coming;
        return older.save();
    }
    if (unlink(older.places.record().c_str()) != 0 && errno != ENOENT)
        fail("cannot remove " + older.places.record());
    make_durable(older.places.work);
    drop(older);
}

// Whether this host offers its content to hosts that no newer offer of the name reaches.
bool Store::is_needed_by_others(const Share& share) const {
    const auto is_last_word = [&](const Offer& offer) {
        return offer.has_content_of(share.offer) &&
               std::ranges::none_of(shares_, [&](const Share& newer) {
                   return newer.stage != Stage::heard && newer.offer.name == offer.name &&
                          newer.offer.is_newer_than(offer) && newer.offer.reaches_all_of(offer);
               });
    };
    return (is_own(share) && share.is_offered && is_last_word(share.offer)) ||
           replaced_.find(is_last_word) != nullptr;
}

void Store::forget_content(Share& share) {
    if (share.pieces) std::exchange(share.pieces, nullptr)->abandon();
    work_.discard(share.places.index());
    share.stage = Stage::removed;
    share.owns_name = false;
    share.problem.clear();
    share.forget_inspection();
    share.log(share.offer.shape     ? "no longer here"
              : share.found_nothing ? "accepted, and it was not here"
                                    : "accepted, and it is removed");
    share.save();
}

void Store::drop(Share& share) {
    if (share.stage == Stage::heard) return;
    if (share.pieces) std::exchange(share.pieces, nullptr)->abandon();
    work_.discard(share.places.work);
    // If it is taken again, the old directory may still be waiting to be deleted.
    share.places.work = work_.path_of(work_.new_number());
    share.stage = Stage::heard;
    share.owns_name = false;
    share.forget_inspection();
}

// Newest first.
std::vector<Share*> Store::owners_of(const std::string& name) {
    std::vector<Share*> owners;
    for (Share& share : shares_)
        if (share.owns_name && share.offer.name == name) owners.push_back(&share);
    return owners;
}

void Store::need_name(const std::string& name) {
    std::vector<Landed> versions;
    bool is_secret = false;
    for (const Share* const owner : owners_of(name)) {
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

void Store::need_readers() const {
    if (!readers_.problem.empty()) throw Trouble(readers_.problem);
}

}  // namespace hearsay::files
