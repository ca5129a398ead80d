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

bool is_unfinished(const Share& share) { return share.stage == Stage::coming && !share.owns_name; }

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
      names_(folder_, shares_, work_, replaced_),
      inspector_(shares_, mutex_),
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
    space_.set_quota(terms.room);
    names_.set_readers(terms.readers);
    replaced_.keep_only(terms.is_offered);
    dropped_.keep_only([&, now_ms = os::unix_ms()](const Offer& offer) {
        // A short offer ends before its message does.
        return terms.is_offered(offer) ||
               (offer.until_ms() <= now_ms && now_ms < offer.message_until_ms());
    });
    std::vector<Wanted> wanted;
    std::multimap<std::string, const Offer*> held;  // whole copies by name, of newer ones
    std::set<std::string> taken, finished, sealed;  // slots, by newer ones
    for (auto at = shares_.begin(); at != shares_.end();) {
        Share& share = *at;
        share.is_own = share.offer.envelope.publisher == terms.own_key;
        if (share.stage == Stage::heard && share.is_own)
            share.is_held = !share.offer.held_for.empty();
        follow_offer(share, terms);
        if (taken.contains(share.slot())) hold_if_needed(share);
        // One copy serves all offers of its content: see pieces_of().
        const auto [first, last] = held.equal_range(share.offer.name);
        const bool is_duplicate = share.is_held && std::any_of(first, last, [&](const auto& newer) {
                                      return newer.second->has_content_of(share.offer);
                                  });
        // What is under the name stays until a newer one is whole.
        const bool is_standing = share.owns_name || share.stage == Stage::removed;
        // A sender that is refused must not learn that a sealed share has the name.
        const bool stays_refused = share.stage == Stage::heard && sealed.contains(share.slot()) &&
                                   !share.is_own && !terms.refusal(share.offer).empty();
        if (((is_standing ? finished : taken).contains(share.slot()) && !stays_refused) ||
            is_duplicate || is_spent(share)) {
            dropped_.add(share.offer);
            if (share.is_own && share.is_offered) replaced_.add(share.offer);
            names_.drop(share);
            at = shares_.erase(at);
            continue;
        }
        look_after(share, terms);
        if (share.stage != Stage::heard) taken.insert(share.slot());
        if (share.is_held && share.stage == Stage::whole)
            held.emplace(share.offer.name, &share.offer);
        if (share.stage > Stage::coming) finished.insert(share.slot());
        if (share.stage != Stage::heard && share.offer.is_sealed()) sealed.insert(share.slot());
        if (share.stage == Stage::coming && share.permission == Permission::granted &&
            (share.is_offered || share.is_finishing || share.owns_name) && !is_locked_out(share)) {
            names_.allow_reuse(share);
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
    if (is_locked_out(*share)) return;
    names_.set_readers(terms.readers);
    for (const Share& other : shares_)
        if (other.owns_name && other.slot() == share->slot() &&
            other.offer.is_newer_than(share->offer))
            return;
    if (!share->is_held) names_.land(*share);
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

Json Store::arrival(const std::string& id, const std::string& name, std::uint64_t created_ms,
                    bool is_offered) const {
    const std::lock_guard lock(mutex_);
    if (const Share* const share = find_share(shares_, id)) return arrival_of(*share);
    const Offer* const dropped =
        dropped_.find([&](const Offer& it) { return it.envelope.id == id; });
    if (dropped == nullptr && is_offered)
        return {{"state", "unheard"}, {"why", "hearsay-files does not know the offer " + id}};
    for (const Share& share : shares_) {
        const Offer& offer = share.offer;
        const bool is_newer = dropped != nullptr
                                  ? offer.name == dropped->name && offer.is_newer_than(*dropped)
                                  : offer.name == name && !offer.is_sealed() &&
                                        std::max(offer.version, offer.created_ms()) >= created_ms;
        if ((is_newer || std::ranges::count(offer.earlier, id) > 0) &&
            share.permission != Permission::refused)
            return arrival_of(share);
    }
    return {
        {"state", "missing"},
        {"why", "the offer of " + (name.empty() ? id : name) + " has expired or was withdrawn"}};
}

std::shared_ptr<const void> Store::lock_files(const std::vector<std::string>& ids, Json& refusal) {
    const std::lock_guard lock(mutex_);
    auto names = std::make_shared<std::set<std::string>>();
    for (const std::string& id : ids) {
        const Share* const share = find_share(shares_, id);
        if (share == nullptr || !share->has_landed() || share->is_unverified ||
            share->needs_repair || owners_of(shares_, share->offer.name).size() > 1) {
            refusal = {{"state", "coming"},
                       {"why", share == nullptr ? "offer " + id : share->title()}};
            return nullptr;
        }
        if (share->is_changed) {
            refusal = {{"state", "missing"}, {"why", share->title() + " was changed on this host"}};
            return nullptr;
        }
        names->insert(share->offer.name);
    }
    std::erase_if(locks_, [](const auto& each) { return each.expired(); });
    locks_.emplace_back(names);
    return names;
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
        if (share.is_own && share.is_offered && is_wanted(share.offer))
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
    return names_.readers().id;
}

std::vector<HealthProblem> Store::problems() const {
    const std::lock_guard lock(mutex_);
    std::vector<HealthProblem> all = problems_of(shares_);
    if (std::string problem = work_.leftover().problem; !problem.empty())
        all.insert(all.begin(), {"cannot_remove", std::move(problem)});
    if (!names_.readers().problem.empty())
        all.insert(all.begin(), {"bad_group", names_.readers().problem});
    return all;
}

Places Store::begin_draft(Offer& offer) {
    const std::lock_guard lock(mutex_);
    // What was added inside a directory is no obstacle to sharing the same content again.
    if (offer.held_for.empty() && owners_of(shares_, offer.name).empty())
        names_.require_free(offer.name);
    if (offer.held_for.empty() && offer.is_sealed()) names_.require_readers();
    space_.require_slot(offer.held_for.empty() ? offer.name : offer.name + "/" + offer.held_for);
    offer.draft = work_.new_number();
    Places places{work_.path_of(offer.draft), "", offer.is_sealed()};
    WorkFolder::create(places);
    std::uint64_t credit = 0;
    for (const Share& share : shares_)
        if (!offer.held_for.empty() && share.is_held && share.pieces &&
            share.offer.name == offer.name)
            credit = std::max(credit, share.pieces->shape().room());
    space_.begin_draft(offer.draft, offer.salt, credit);
    return places;
}

void Store::finish_draft(const Offer& offer) {
    const std::lock_guard lock(mutex_);
    const auto is_same = [&](const Share& share) {
        return share.is_held && share.pieces && share.offer.has_content_of(offer);
    };
    if (std::ranges::none_of(shares_, is_same)) space_.end_credit(offer.draft);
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

// A newer one has taken its slot, but it may still be all that some hosts are to get.
void Store::hold_if_needed(Share& share) try {
    const bool has_copy = is_unfinished(share) || (share.is_held && share.stage == Stage::whole) ||
                          (share.stage == Stage::heard && space_.has_draft_for(share.offer));
    if (!has_copy || !names_.is_needed_by_others(share)) return;
    share.hold();
    if (share.stage == Stage::whole) share.save();
} catch (const Trouble& trouble) {
    share.log_problem(trouble.what());
}

bool Store::is_locked_out(const Share& share) const {
    return !share.owns_name && !share.is_held && std::ranges::any_of(locks_, [&](const auto& each) {
        const auto names = each.lock();
        return names && names->contains(share.offer.name);
    });
}

bool Store::is_spent(const Share& share) const {
    if (share.has_left_directory && is_there(share.places.name)) return false;
    if (share.stage == Stage::removed)
        return os::unix_ms() > share.offer.created_ms() + kRemovalRememberedMs;
    if (share.stage == Stage::heard)
        return !share.is_offered || (share.is_held && !space_.has_draft_for(share.offer));
    return !share.owns_name && !share.is_finishing && Clock::now() > share.offered_at + kPartKept;
}

bool Store::check_permission(Share& share, const Terms& terms) {
    const std::string refusal = share.is_own ? "" : terms.refusal(share.offer);
    if (refusal.empty()) {
        if (share.permission != Permission::granted) share.problem.clear();
        share.permission = Permission::granted;
        return true;
    }
    const bool must_wait = terms.is_undecided && terms.is_undecided(share.offer);
    const Permission found = must_wait ? Permission::unknown : Permission::refused;
    if (!must_wait) names_.drop(share);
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
            names_.forget_content(share);
        } else if (share.pieces && (share.pieces->is_damaged() || share.needs_repair)) {
            repair(share);
        }
        if (share.offer.is_sealed() && share.owns_name && share.readers != names_.readers())
            names_.update_readers(share);
    } catch (const Trouble& trouble) {
        share.note_problem(trouble.what());
        share.retry_at =
            began + kPauseForWork * std::min<Clock::duration>(Clock::now() - began, 300ms);
    }
}

void Store::repair(Share& share) {
    share.log("damaged or changed on this disk: repairing it");
    if (share.has_landed()) share.keep_after_ms = share.has_only_gaps ? 0 : os::unix_ms();
    share.set_pieces(Pieces::Found::nothing);
    share.stage = Stage::coming;
    share.save();
}

void Store::take(Share& share) {
    const Offer& offer = share.offer;
    if (!offer.shape) return take_removal(share);
    const bool has_draft = share.is_own && space_.has_draft_for(offer);
    const std::vector<Share*> owners = owners_of(shares_, offer.name);
    if (!share.is_held && owners.size() == 1 && owners[0]->has_landed() &&
        offer.repeats(owners[0]->offer) && is_there(share.places.name)) {
        note_sealed_name(shares_, sealed_names_, offer);
        names_.adopt(share, *owners[0]);
        if (has_draft) space_.end_draft(offer.draft, 0s);
        return;
    }
    if (has_draft) {
        note_sealed_name(shares_, sealed_names_, offer);
        space_.release_draft(offer.draft);
        share.places.work = work_.path_of(offer.draft);
    } else {
        const auto found = std::ranges::find_if(shares_, [&](const Share& older) {
            return is_unfinished(older) && older.slot() == share.slot();
        });
        const Share* const begun = found == shares_.end() ? nullptr : &*found;
        names_.require_free(offer.name);
        if (offer.is_sealed()) names_.require_readers();
        space_.require_slot(share.slot());
        space_.require(*offer.shape, begun);
        WorkFolder::create(share.places);
        note_sealed_name(shares_, sealed_names_, offer);
        if (begun != nullptr && !begun->is_own && begun->offer.is_visible_with(offer) &&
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
    const bool found_nothing = std::ranges::none_of(shares_, [&](const Share& older) {
        // Relays can read the answers about a plain removal.
        const bool may_tell = offer.is_sealed()
                                  ? older.offer.is_visible_to(offer.envelope.publisher)
                                  : !older.offer.is_sealed();
        return older.pieces && older.offer.name == offer.name && may_tell;
    });
    names_.remove_older(removal);
    removal.found_nothing = found_nothing;
    // Who removes without end is remembered for the newest.
    std::size_t count = 0;
    for (Share& each : shares_) {
        if (each.stage != Stage::removed || ++count < kSharesMax) continue;
        names_.drop(each);
        each.offer.envelope.lifetime = 0;
    }
    note_sealed_name(shares_, sealed_names_, offer);
    WorkFolder::create(removal.places);
    names_.forget_content(removal);
}

}  // namespace hearsay::files
