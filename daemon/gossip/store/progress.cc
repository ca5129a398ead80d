#include "daemon/gossip/store/progress.h"

#include "base/insist.h"

namespace hearsay::gossip {
namespace {

// Two hosts' ideas of when a head grew differ by the time that it took to travel. A guess.
constexpr Duration kHeadTimeError = std::chrono::seconds(5);

// The first milestone after the join also covers the last numbers before it. If it is this close,
// the numbers below it are probably old.
constexpr Duration kMilestoneError = std::chrono::seconds(2);

// Hubs list what they have filtered out once a second (LeafFilters).
constexpr Duration kListingDelayMax = std::chrono::seconds(2);
// A batch is dated by its first message, and clocks drift while a publisher is filtered out.
constexpr Duration kEstimateError = std::chrono::milliseconds(500);

bool may_live(const Progress::Entry& entry, Instant now) {
    return now - entry.grown_at < std::chrono::milliseconds(wire::kLifetimeMsMax);
}

// Between two milestones it is unknown when a number was published. The one goes that leaves the
// shortest such span in relation to its age. So they lie closest where messages are just expiring,
// and the last before a long pause stays.
void thin_out(std::vector<Progress::Milestone>& milestones) {
    const auto error_of = [&](std::size_t i) {
        const Instant from = milestones[i - 1].at;
        const std::chrono::duration<double> span = milestones[i + 1].at - from;
        return span / (milestones.back().at - from + std::chrono::seconds(1));
    };
    std::size_t least = 1;
    for (std::size_t i = 2; i + 1 < milestones.size(); ++i)
        if (error_of(i) < error_of(least)) least = i;
    milestones.erase(milestones.begin() + static_cast<std::ptrdiff_t>(least));
}

}  // namespace

Progress::Milestone Progress::Entry::last_before(Instant time) const {
    if (grown_at < time) return {head, grown_at};
    const auto later = std::ranges::lower_bound(milestones, time, {}, &Milestone::at);
    Milestone last = later == milestones.begin() ? Milestone{0, time} : *std::prev(later);
    for (const Milestone& greeted : greeted_heads)
        if (greeted.at < time && greeted.number > last.number) last = greeted;
    return last;
}

std::optional<Instant> Progress::Entry::published_by(std::uint64_t number) const {
    const auto later = std::ranges::lower_bound(milestones, number, {}, &Milestone::number);
    return later == milestones.end() ? std::nullopt : std::optional(later->at);
}

wire::NumberRange Progress::Entry::spared_since(Instant time) const {
    const auto later = std::ranges::lower_bound(spared, time, {}, &Milestone::at);
    if (later == spared.end()) return {1, 0};
    return {(later == spared.begin() ? later : std::prev(later))->number + 1, spared.back().number};
}

const Progress::Entry* Progress::find(const StreamKey& key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? nullptr : &found->second;
}

// A quiet publisher's earlier numbers would look lost when it goes on. So its entry moves to the
// end, as if its head had grown. Precondition: there is one.
Progress::Entries::iterator Progress::next_to_leave() {
    for (std::size_t left = entries_.size();; --left) {
        const auto oldest = entries_.find(by_change_.begin()->second);
        auto& [key, entry] = *oldest;
        if (left == 0 || !is_running(key)) return oldest;
        set_head(key, entry, entry.head, entry.grown_at);
    }
}

Progress::Entry& Progress::get(const StreamKey& key) {
    if (const auto found = entries_.find(key); found != entries_.end()) return found->second;
    if (entries_.size() >= count_max_) {
        const auto oldest = next_to_leave();
        forgotten_to_ = std::max(forgotten_to_, oldest->second.grown_at + kHeadTimeError);
        if (oldest->second.reported_to() < oldest->second.head)
            core_.count(Counter::streams_evicted);
        with_holes_.erase(oldest->first);
        by_change_.erase(by_change_.begin());
        entries_.erase(oldest);
    }
    return entries_[key];
}

void Progress::note_verified(const StreamKey& key, std::uint64_t seq, Instant created,
                             Instant now) {
    if (seq == 0 || seq > kNumberMax) return;
    Entry& entry = get(key);
    if (key.publisher != core_.self_id) note_earlier(key.publisher, entry, seq - 1, now, now);
    // Published after a higher number was claimed: that claim must not hide real losses.
    // An expired batch that a waking host passes on looks new, but lies below a verified number.
    const bool refutes_head = entry.verified_to < seq && seq < entry.head &&
                              created > entry.grown_at + kHeadTimeError && !entry.first_hole();
    entry.verified_to = std::max(entry.verified_to, seq);
    if (refutes_head) {
        entry.refuted_at = entry.grown_at + kHeadTimeError;
        entry.accounted.remove({seq, kNumberMax});
        entry.requests.remove({seq, kNumberMax});
        entry.excused_to = std::min(entry.excused_to, seq - 1);
        entry.start_ = std::min(entry.start_, seq - 1);
        entry.offline_to = std::min(entry.offline_to, seq - 1);
        entry.probably_old_to = std::min(entry.probably_old_to, seq - 1);
        entry.topics = {};
        for (auto* const dated : {&entry.milestones, &entry.greeted_heads})
            std::erase_if(*dated, [&](const Milestone& old) { return old.number >= seq; });
    }
    if (refutes_head || seq > entry.head) set_head(key, entry, seq, now);
    update_holes(key, entry, now);
}

void Progress::note_claim(const StreamKey& key, std::uint64_t head, Instant grown_at, Instant now) {
    const bool is_own = key.publisher == core_.self_id && wire::run_of(key.epoch) == core_.epoch;
    if (head == 0 || head > kNumberMax || is_own) return;
    if (!entries_.contains(key)) {
        if (grown_at <= forgotten_to_) return;
        if (entries_.size() >= count_max_ && may_live(next_to_leave()->second, now))
            return core_.count(Counter::streams_evicted);
    }
    Entry& entry = get(key);
    if (grown_at < entry.refuted_at) return;  // or hosts would tell it to each other for ever
    note_earlier(key.publisher, entry, head, grown_at, now);
    const auto is_since_joining = [&](const Milestone& known) {
        return known.number < head && known.at >= *joined_at_;
    };
    if (head < entry.head && grown_at - kMilestoneError < *joined_at_ &&
        std::ranges::none_of(entry.milestones, is_since_joining))
        mark_old(entry, head - 1, false);
    if (head > entry.head) set_head(key, entry, head, grown_at);
    update_holes(key, entry, now);
}

// The join alone must not end this: new hosts may meet each other before they find the rest.
bool Progress::is_new(const crypto::NodeId& publisher, Instant now) const {
    return !has_heard_heads_ || was_joining(now) || !has_met(publisher, now);
}

std::uint64_t Progress::route_start(const StreamKey& key, Instant now) const {
    const auto start = route_starts_.find(key);
    const bool is_stated = start != route_starts_.end();
    if (!is_stated && is_new(key.publisher, now)) return UINT64_MAX;
    const Entry* const entry = find(key);
    return std::max(is_stated ? start->second : 0, entry == nullptr ? 0 : entry->start_);
}

// The numbers up to `last` existed at `published`. Was this host there to receive them?
void Progress::note_earlier(const crypto::NodeId& publisher, Entry& entry, std::uint64_t last,
                            Instant published, Instant now) {
    note_joined(now);
    if (is_new(publisher, now)) entry.start_ = std::max(entry.start_, last);
    const bool is_first = !entry.first_head;
    if (is_first) entry.first_head = last;
    if (is_first && !has_all_heads_) entry.head_at_join = last;
    // After a restart the first word may be of a neighbour that was stopped too.
    const bool is_early = (is_first || has_history_) && was_joining(now);
    const bool is_older = published < began_at(now);
    if (is_older || is_early) mark_old(entry, last, is_older);
}

// After a clean stop every number stays owed, and the mark only spares the operator a warning.
void Progress::mark_old(Entry& entry, std::uint64_t last, bool is_certain) const {
    std::uint64_t& old_to = is_certain ? entry.excused_to : entry.probably_old_to;
    std::uint64_t& mark = has_history_ ? entry.offline_to : old_to;
    mark = std::max(mark, std::min(last, entry.start_));
}

void Progress::note_before_join(const StreamKey& key, std::uint64_t last) {
    const auto found = entries_.find(key);
    if (found == entries_.end() || !joined_at_ || last == 0) return;
    last = std::min({last, found->second.head, found->second.start_});
    mark_old(found->second, last, true);
    if (last > 0) note_milestone(key, {last, *joined_at_});  // for hosts that join through this one
}

// Such a hole adjoins the old numbers. The first head does not bound it, since that may have come
// from a neighbour that was cut off too. A route's numbers are dated by its members.
std::uint64_t Progress::undated_to(const StreamKey& key) const {
    const Entry& entry = entries_.at(key);
    const std::uint64_t early = entry.is_owed(entry.probably_old_to) ? entry.probably_old_to : 0;
    if (has_history_ || wire::route_of(key.epoch) != 0) return early;
    const auto hole = entry.first_owed_hole();
    if (!hole || hole->first != entry.first_owed()) return early;
    const bool is_arriving = hole->first == entry.verified_to;  // a large batch, in pieces
    return is_arriving ? early : std::max(early, hole->last);
}

void Progress::set_head(const StreamKey& key, Entry& entry, std::uint64_t head, Instant grown_at) {
    if (entry.head > 0 && head > entry.head && entry.grown_at <= greeted_at_ &&
        grown_at > greeted_at_) {
        std::vector<Milestone>& greeted = entry.greeted_heads;
        if (greeted.size() == kGreetedHeadsMax) greeted.erase(greeted.begin());
        greeted.push_back({entry.head, entry.grown_at});
    }
    entry.head = head;
    entry.grown_at = grown_at;
    by_change_.erase(entry.changed);
    entry.changed = ++change_count_;
    by_change_.emplace_hint(by_change_.end(), entry.changed, key);
}

void Progress::update_holes(const StreamKey& key, Entry& entry, Instant now) {
    if (!may_live(entry, now)) entry.accounted.add({1, entry.excused_to});
    entry.accounted.add({entry.unwanted_from, entry.head});
    if (entry.first_hole())
        with_holes_.insert(key);
    else
        with_holes_.erase(key);
}

void Progress::note_milestone(const StreamKey& key, Milestone milestone) {
    const auto found = entries_.find(key);
    if (found == entries_.end() || milestone.number > found->second.head) return;
    std::vector<Milestone>& milestones = found->second.milestones;
    const auto implies = [](const Milestone& one, const Milestone& other) {
        return one.number >= other.number && one.at <= other.at;
    };
    if (std::ranges::any_of(milestones, [&](const auto& old) { return implies(old, milestone); }))
        return;
    std::erase_if(milestones, [&](const Milestone& old) { return implies(milestone, old); });
    milestones.insert(
        std::ranges::upper_bound(milestones, milestone.number, {}, &Milestone::number), milestone);
    if (milestones.size() > kMilestonesMax) thin_out(milestones);
}

void Progress::note_requests(const StreamKey& key, wire::NumberRange range) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    RangeSet& requests = found->second.requests;
    requests.add({range.first, std::min(range.last, found->second.head)});
    if (requests.range_count() > kRequestRangesMax)
        requests.remove({requests.lowest(), requests.begin()->second});
}

StreamTopics* Progress::topics_of(const StreamKey& key) {
    const auto found = entries_.find(key);
    return found == entries_.end() ? nullptr : &found->second.topics;
}

void Progress::account(const StreamKey& key, wire::NumberRange range) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    Entry& entry = found->second;
    entry.accounted.add({range.first, std::min(range.last, entry.head)});
    if (!entry.first_hole()) with_holes_.erase(key);
}

void Progress::account_filtered(const StreamKey& key, wire::NumberRange range) {
    account(key, range);
    if (const auto found = entries_.find(key); found != entries_.end())
        found->second.filtered_to = std::max(found->second.filtered_to, range.last);
}

void Progress::set_unwanted_from(const StreamKey& key, std::uint64_t first, Instant now) {
    const auto found = entries_.find(key);
    if (found == entries_.end()) return;
    found->second.unwanted_from = first;
    update_holes(key, found->second, now);
}

void Progress::set_excused_to(const StreamKey& key, std::uint64_t last) {
    if (const auto found = entries_.find(key); found != entries_.end())
        found->second.excused_to = std::min(last, found->second.head);
}

void Progress::note_spared(const StreamKey& key, wire::NumberRange numbers, Instant now) {
    const auto found = entries_.find(key);
    if (found == entries_.end() || numbers.last > found->second.head) return;
    std::vector<Milestone>& spared = found->second.spared;
    if (spared.empty()) spared.push_back({numbers.first - 1, now});
    if (numbers.last <= spared.back().number) return;
    spared.push_back({numbers.last, now});
    if (spared.size() > kMilestonesMax) thin_out(spared);
}

Instant Progress::spared_at(const StreamKey& key, std::uint64_t seq,
                            std::optional<Instant> estimate) const {
    const Entry* const entry = find(key);
    // A list of higher numbers can overtake a batch that no hub has filtered out.
    if (entry == nullptr || (entry->is_owed(seq) && !entry->accounted.contains(seq)))
        return Instant::max();
    const auto told = std::ranges::lower_bound(entry->spared, seq, {}, &Milestone::number);
    if (told == entry->spared.end()) return Instant::max();
    const Instant before = told == entry->spared.begin() ? told->at : std::prev(told)->at;
    return std::clamp(estimate ? *estimate + kEstimateError : told->at, before - kListingDelayMax,
                      told->at);
}

void Progress::reopen(Instant now) {
    for (auto& [key, entry] : entries_) {
        if ((key.epoch & wire::kLetterEpoch) != 0) continue;
        entry.excused_to = entry.reported_to();
        entry.accounted = {};
        update_holes(key, entry, now);
    }
}

void Progress::reopen(const StreamKey& key, const RangeSet& numbers, Instant now) {
    const auto found = entries_.find(key);
    if (found == entries_.end() || numbers.is_empty()) return;
    Entry& entry = found->second;
    entry.excused_to = entry.reported_to();
    for (const auto& [first, last] : numbers) entry.accounted.remove({first, last});
    update_holes(key, entry, now);
}

void Progress::restore(const StreamKey& key, std::uint64_t head, std::uint64_t reported_to,
                       Instant grown_at, Instant now) {
    Entry& entry = get(key);
    set_head(key, entry, std::min(head, kNumberMax), grown_at);
    entry.excused_to = std::min(reported_to, entry.head);
    update_holes(key, entry, now);
}

const Progress::Entries::value_type* Progress::changed_after(std::uint64_t change) const {
    const auto next = by_change_.upper_bound(change);
    return next == by_change_.end() ? nullptr : &*entries_.find(next->second);
}

void Progress::check_invariants() const {
    INSIST(entries_.size() <= count_max_ && by_change_.size() == entries_.size());
    for (const auto& [key, entry] : entries_) {
        INSIST(entry.excused_to <= entry.head && entry.head <= kNumberMax);
        INSIST(entry.first_hole().has_value() == with_holes_.contains(key));
    }
}

}  // namespace hearsay::gossip
