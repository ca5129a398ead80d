#include "daemon/gossip/messages/delivery/publisher_order.h"

#include <algorithm>
#include <utility>

#include "base/insist.h"

namespace hearsay::gossip {
namespace {

StreamKey run_of(const StreamKey& key) { return {key.publisher, wire::run_of(key.epoch)}; }
StreamKey other_of(const StreamKey& key) { return {key.publisher, key.epoch ^ wire::kLetterEpoch}; }

std::uint64_t passed_of(const Stream* stream) { return stream == nullptr ? 0 : stream->passed; }

bool has_unsettled(const Stream* stream, wire::NumberRange numbers) {
    if (numbers.first > numbers.last) return false;
    if (stream == nullptr || numbers.last > stream->settled.top()) return true;
    const auto missing = stream->settled.next_missing(numbers.first - 1);
    return missing && missing->first <= numbers.last;
}

}  // namespace

// ---- what a batch waits for ---------------------------------------------------------------------

// It is looked for near the first number that is missing. News follows nothing far beyond what has
// been told of. History follows nothing beyond it, unless the number a cycle before is ruled out.
std::uint64_t PublisherOrder::find_followed(const StreamKey& key, const Place& place) const {
    if (place.flags >> wire::kFollowsShift == 0) return 0;
    const Progress::Entry* const other = streams_.progress().find(other_of(key));
    if (other == nullptr) return number_followed(place.flags, 1);
    const auto hole = availability_.first_pending(
        other_of(key), {passed_of(streams_.find(other_of(key))) + 1, other->head});
    const std::uint64_t number = number_followed(place.flags, hole.value_or(other->head + 1));
    const std::uint64_t ahead = number - std::min(number, other->head);
    const std::uint64_t wrapped = number - std::min(number, kFollowsCycle);
    const Stream* const stream = streams_.find(key);
    const bool may_be_wrapped =
        place.is_history && wrapped > 0 && (stream == nullptr || wrapped >= stream->followed);
    return ahead <= (may_be_wrapped ? 0 : kOvertakenMax) ? number : wrapped;
}

// An epoch is the time at which its run began.
Duration PublisherOrder::youth_of(const Stream& stream, const Place& place) const {
    const std::uint64_t began_ms = wire::run_of(stream.key.epoch);
    const std::uint64_t age_ms = place.created_ms - std::min(place.created_ms, began_ms);
    if (std::cmp_greater_equal(age_ms, kRestartPatience / std::chrono::milliseconds(1)) ||
        stream.key.publisher == core_.self_id || has_begun(run_of(stream.key)))
        return Duration::zero();
    return kRestartPatience - std::chrono::milliseconds(age_ms);
}

bool PublisherOrder::has_begun(const StreamKey& run) const {
    return passed_of(streams_.find(run)) > 0 ||
           std::ranges::any_of(streams_.of_run(run.publisher, run.epoch), &Stream::passed);
}

// Holes up to this number were filtered out for an automatic leaf, as no reader wanted them then.
std::uint64_t PublisherOrder::spared_to(const StreamKey& key) const {
    const Progress::Entry* const progress =
        core_.was_auto_leaf && key == run_of(key) ? streams_.progress().find(key) : nullptr;
    return progress == nullptr ? 0 : std::min(progress->excused_to, progress->filtered_to);
}

// Whether this host has not been waiting for that batch. Nobody waits for a route that is not read
// here, however young its spare copies are. What is owed is waited for as in the flood, however
// old. A publisher is spared none of its own: after a crash they come back like its flooded ones.
bool PublisherOrder::was_spared(const StreamKey& key, const Place& place) const {
    if (wire::route_of(key.epoch) == 0) return place.seq <= spared_to(key);
    if (key.publisher == core_.self_id) return false;
    const Progress::Entry* const progress = streams_.progress().find(key);
    return late_.is_overtaken(key, place) ||
           (place.is_history && (paused_.contains(key.publisher) || progress == nullptr ||
                                 !progress->is_owed(place.seq)));
}

bool PublisherOrder::Run::begins_with_fetched() const {
    return std::ranges::any_of(
        queues, [](const auto& queue) { return queue.second.begin()->second.place.is_fetched; });
}

bool PublisherOrder::may_follow_fetched(const StreamKey& key, std::uint64_t seq) const {
    const std::set<StreamKey>& with_holes = streams_.progress().with_holes();
    for (auto other = with_holes.lower_bound({key.publisher, 0});
         other != with_holes.end() && *other <= run_of(key); ++other)
        if (const auto pending = availability_.first_pending(*other, {1, spared_to(*other)});
            pending && (*other != key || *pending < seq))
            return true;
    for (auto run = held_.lower_bound({key.publisher, 0});
         run != held_.end() && run->first <= run_of(key); ++run)
        if (run->second.begins_with_fetched()) return true;
    return paused_.contains(key.publisher);
}

std::optional<Instant> PublisherOrder::fetching_advanced_at() const {
    bool is_fetching = !paused_.empty();
    for (const auto& [key, run] : held_) is_fetching |= run.begins_with_fetched();
    Instant last = fetched_at_;
    for (const StreamKey& key : streams_.progress().with_holes()) {
        is_fetching |= availability_.first_pending(key, {1, spared_to(key)}).has_value();
        last = std::max(last, availability_.offered_at(key, {1, spared_to(key)}));
    }
    return is_fetching ? std::optional(last) : std::nullopt;
}

// Whether one of these numbers may still come.
bool PublisherOrder::lacks(const StreamKey& key, wire::NumberRange numbers,
                           bool is_settling) const {
    if (numbers.first > numbers.last) return false;
    const Progress::Entry* const progress = streams_.progress().find(key);
    const bool skips_excused =
        progress != nullptr && wire::route_of(key.epoch) != 0 && !is_settling;
    numbers.first =
        std::max(numbers.first, (skips_excused ? progress->excused_to : spared_to(key)) + 1);
    return availability_.first_pending(key, numbers).has_value();
}

bool PublisherOrder::lacks_earlier_run(const StreamKey& run) const {
    const std::set<StreamKey>& with_holes = streams_.progress().with_holes();
    for (auto key = with_holes.lower_bound({run.publisher, 0});
         key != with_holes.end() && key->publisher == run.publisher; ++key)
        if (wire::run_of(key->epoch) < run.epoch &&
            lacks(*key, {passed_of(streams_.find(*key)) + 1, streams_.progress().find(*key)->head},
                  false))
            return true;
    return false;
}

// A routed batch names no stream that had been quiet for long. So of such a flooded stream it may
// follow whatever is missing before the first batch that is held, whose time then decides.
bool PublisherOrder::lacks_unnamed(const StreamKey& key, const Place& place) const {
    for (const StreamKey& flooded : {run_of(key), other_of(run_of(key))}) {
        const Progress::Entry* const progress = streams_.progress().find(flooded);
        if (progress == nullptr ||
            std::ranges::count(place.follows, flooded.epoch, &Followed::epoch) > 0)
            continue;
        const std::uint64_t last =
            holds(flooded) ? held_.at(run_of(key)).queues.at(flooded.epoch).begin()->first - 1
                           : progress->head;
        if (lacks(flooded, {passed_of(streams_.find(flooded)) + 1, last}, false)) return true;
    }
    return false;
}

// Of a batch before which nothing is held.
bool PublisherOrder::waits(const StreamKey& key, const Place& place, bool is_settling) const {
    const Stream* const stream = streams_.find(key);
    if (stream == nullptr) return false;
    const wire::NumberRange before{stream->passed + 1, place.seq - 1};
    if (lacks(key, before, is_settling)) return true;
    // Of a route that nobody here reads no number is owed, but spare copies overtake each other.
    // Of a batch that has come by the flood, the lower numbers mostly never come.
    const Progress::Entry* const progress = streams_.progress().find(key);
    if (is_settling && place.is_routed && progress != nullptr &&
        progress->unwanted_from < place.seq && has_unsettled(stream, before))
        return true;
    if (const std::uint64_t follows = find_followed(key, place); follows > stream->followed) {
        const std::uint64_t passed =
            std::max(stream->followed, passed_of(streams_.find(other_of(key))));
        if (passed < follows && lacks(other_of(key), {passed + 1, follows}, is_settling))
            return true;
    }
    for (const Followed& one : place.follows) {
        const StreamKey other{key.publisher, one.epoch};
        if (other != key &&
            lacks(other, {passed_of(streams_.find(other)) + 1, one.seq}, is_settling))
            return true;
        // After a partition a route may work before any neighbour has what was flooded before it.
        if (is_settling && place.is_routed && wire::route_of(one.epoch) == 0 &&
            availability_.is_absent(other, one.seq) &&
            has_unsettled(streams_.find(other), {one.seq, one.seq}))
            return true;
    }
    if (place.is_history && wire::route_of(key.epoch) != 0 && lacks_unnamed(key, place))
        return true;
    return stream->passed == 0 && !has_begun(run_of(key)) && lacks_earlier_run(run_of(key));
}

// ---- holding and releasing ----------------------------------------------------------------------

void PublisherOrder::add(Stream& stream, Place place, DeliveryLog::Entry batch, Instant now) {
    const StreamKey& key = stream.key;
    // This host may be no member of that route, which it finds out once it knows the head.
    for (const Followed& one : place.follows)
        if (wire::route_of(one.epoch) != 0)
            streams_.progress().note_claim({key.publisher, one.epoch}, one.seq, now, now);
    const std::uint64_t seq = place.seq;
    // All neighbours lacked it when they were asked, so a new one may also have those before it.
    if (availability_.is_absent(key, seq)) availability_.note(key, {1, seq}, {}, false, now);
    if (was_spared(key, place)) {
        fetched_at_ = now;
        // One that is in order so far keeps its place among those that are held with it.
        place.is_fetched = wire::route_of(key.epoch) == 0 || late_.is_overtaken(key, place);
    }
    Held held{std::move(batch), std::move(place), now, now};
    // Readers that look back wait for the pause to end, and sort what is late by themselves.
    const bool is_read_ahead = held.place.is_fetched && held.place.is_history &&
                               paused_.contains(key.publisher) &&
                               late_.is_overtaken(key, held.place);
    if (seq <= stream.passed || is_read_ahead) return append(key, held, now);
    const Duration youth = youth_of(stream, held.place);
    if (youth == Duration::zero() && first_run_of(key.publisher) == held_.end() &&
        !paused_.contains(key.publisher) && !waits(key, held.place, true))
        return pass_on(key, std::move(held), now);
    hold(key, std::move(held), youth, now);
    release_ready(key.publisher, now);
}

void PublisherOrder::hold_again(const PastDeliveries::Held& held, DeliveryLog::Entry batch,
                                Instant now) {
    streams_.get(held.stream, now).passed = held.passed;
    awaits_neighbour_ = true;
    hold(held.stream,
         {.batch = std::move(batch),
          .place = held.place,
          .arrived = now,
          .until = now,
          .is_restored = true},
         Duration::zero(), now);
}

void PublisherOrder::note_first_neighbour(Instant now) {
    if (!std::exchange(awaits_neighbour_, false)) return;
    for (auto& [key, run] : held_) run.advanced_at = now;
}

bool PublisherOrder::holds(const StreamKey& key) const {
    const auto run = held_.find(run_of(key));
    return run != held_.end() && run->second.queues.contains(key.epoch);
}

void PublisherOrder::hold(const StreamKey& key, Held held, Duration youth, Instant now) {
    const std::uint64_t seq = held.place.seq;
    const auto [run, is_new] = held_.try_emplace(run_of(key));
    if (is_new) {
        run->second.settles_at = now + std::max(youth, kSpareCopyPatience);
        run->second.is_young = youth > Duration::zero();
        settling_.emplace(run->second.settles_at, run->first);
    }
    Queue& queue = run->second.queues[key.epoch];
    const bool fills_hole = !queue.empty() && seq < queue.begin()->first;
    const auto [added, is_added] = queue.emplace(seq, std::move(held));
    if (!is_added) return;  // its stream was forgotten in between, so it has come twice
    // Later batches that overtake each other say nothing of what the first one waits for.
    if (added->second.place.is_history || (fills_hole && next_stream_of(run) == key))
        run->second.advanced_at = now;
    // A burst can fill the store before any patience ends, and the store spares only half of it.
    const std::uint64_t bytes_max =
        std::max<std::uint64_t>(held_bytes_, core_.config.limits.store / 3);
    if (StoredBatch* const stored = ordered_.batch_of(added->second.batch)) {
        StoreShares::hold_back(*stored, true);
        added->second.bytes = stored->byte_count;
        held_bytes_ += stored->byte_count;
    }
    wait_until(key, added->second, now + kPatience, now);
    if (queue.size() > kHeldMax || by_time_.size() > kHeldInAllMax)
        give_up_before(key, queue.begin()->first, now);
    // A large batch takes the room of many small ones.
    while (held_bytes_ > bytes_max && holds(key))
        give_up_before(key, held_.at(run_of(key)).queues.at(key.epoch).begin()->first, now);
}

void PublisherOrder::wait_until(const StreamKey& key, Held& held, Instant until, Instant now) {
    by_time_.erase({held.until, key, held.place.seq});
    held.until = until;
    if (!held.is_passed && held.batch.deadline - kReadTime < until) {
        held.until = std::max(held.batch.deadline - kReadTime, now);
        expiring_.emplace(key, held.place.seq);
    }
    by_time_.emplace(held.until, key, held.place.seq);
}

// Offers count as well as arrivals, because a slow link may be busy with another publisher. Gaps
// ends the wait for a neighbour that offers and never sends.
Instant PublisherOrder::patient_until(const StreamKey& key) const {
    // With more, a full store soon evicts what is held: it spares only half of a topic's share.
    if (held_bytes_ > core_.config.limits.store / 4) return Instant::min();
    Instant last = held_.at(run_of(key)).advanced_at;
    const std::set<StreamKey>& with_holes = streams_.progress().with_holes();
    for (auto other = with_holes.lower_bound({key.publisher, 0});
         other != with_holes.end() && other->publisher == key.publisher; ++other) {
        const std::uint64_t first =
            std::max(passed_of(streams_.find(*other)), spared_to(*other)) + 1;
        last = std::max(last, availability_.offered_at(*other, {first, Progress::kNumberMax}));
    }
    return last + kPatience;
}

void PublisherOrder::resume(const crypto::NodeId& publisher) {
    paused_.erase(paused_.find(publisher));
    note_skipped();
}

PublisherOrder::Runs::iterator PublisherOrder::first_run_of(const crypto::NodeId& publisher) {
    const auto run = held_.lower_bound({publisher, 0});
    return run != held_.end() && run->first.publisher == publisher ? run : held_.end();
}

// Where the batches say nothing, or contradict each other as the streams are far apart, time
// decides. What they say is no total order, so it is followed back from the oldest.
template <typename Heads>
auto PublisherOrder::first_among(Heads& heads, const auto& held_of) {
    auto first = std::ranges::min_element(heads, {}, [&](const auto& head) {
        return std::pair(held_of(head).place.created_ms, held_of(head).arrived);
    });
    const auto precedes_first = [&](const auto& head) {
        const Placed one{head.first, &held_of(head).place};
        const Placed other{first->first, &held_of(*first).place};
        return says_it_follows(other, one) && !says_it_follows(one, other);
    };
    for (std::size_t step = 1; step < heads.size(); ++step) {
        const auto earlier = std::ranges::find_if(heads, precedes_first);
        if (earlier == heads.end()) break;
        first = earlier;
    }
    return first;
}

StreamKey PublisherOrder::next_stream_of(Runs::const_iterator run) {
    const auto first = first_among(run->second.queues, [](const auto& queue) -> const Held& {
        return queue.second.begin()->second;
    });
    return {run->first.publisher, first->first};
}

std::vector<PublisherOrder::HeldBatch> PublisherOrder::held() const {
    std::vector<HeldBatch> batches;
    for (const auto& [key, run] : held_) {
        std::map<std::uint64_t, Queue::const_iterator> heads;
        for (const auto& [epoch, queue] : run.queues) heads[epoch] = queue.begin();
        while (!heads.empty()) {
            const auto first = first_among(
                heads, [](const auto& head) -> const Held& { return head.second->second; });
            const StreamKey stream{key.publisher, first->first};
            if (const Held& next = first->second->second; !next.is_passed)
                batches.push_back(
                    {{stream, next.place, passed_of(streams_.find(stream))}, next.batch.uid});
            if (++first->second == run.queues.at(first->first).end()) heads.erase(first);
        }
    }
    return batches;
}

void PublisherOrder::append(const StreamKey& key, Held& held, Instant now) {
    if (std::exchange(held.is_passed, true)) return;
    held_bytes_ -= held.bytes;
    if (StoredBatch* const stored = ordered_.batch_of(held.batch))
        StoreShares::hold_back(*stored, false);
    // This run's own batches are in order unless some have expired in a wait, whatever the clock.
    const auto run = held_.find(run_of(key));
    if (run_of(key) == StreamKey{core_.self_id, core_.epoch} &&
        (run == held_.end() || !run->second.has_passed_ahead))
        late_.note_by_seq(key, held.place.seq, held.place.created_ms, ordered_.end());
    else
        late_.note(key, held.place, ordered_.end());
    if (held.is_restored) return append_restored(held.batch, now);
    ordered_.add(std::move(held.batch), now);
}

void PublisherOrder::pass_on(const StreamKey& key, Held held, Instant now) {
    append(key, held, now);
    Stream* const stream = streams_.find(key);
    if (stream == nullptr) return;
    stream->passed = std::max(stream->passed, held.place.seq);
    stream->followed = find_followed(stream->key, held.place);
}

void PublisherOrder::release_next(Runs::iterator run, Instant now) {
    const StreamKey key = next_stream_of(run);
    Queue& queue = run->second.queues.at(key.epoch);
    auto next = queue.extract(queue.begin());
    if (queue.empty()) run->second.queues.erase(key.epoch);
    by_time_.erase({next.mapped().until, key, next.key()});
    expiring_.erase({key, next.key()});
    pass_on(key, std::move(next.mapped()), now);
    if (!run->second.queues.empty()) return;
    settling_.erase({run->second.settles_at, run->first});
    held_.erase(run);
}

// What waits for nothing any more.
void PublisherOrder::release_ready(const crypto::NodeId& publisher, Instant now) {
    if (paused_.contains(publisher)) return;
    for (auto run = first_run_of(publisher); run != held_.end(); run = first_run_of(publisher)) {
        const StreamKey key = next_stream_of(run);
        const Place& place = run->second.queues.at(key.epoch).begin()->second.place;
        const bool is_settling = now < run->second.settles_at;
        if ((is_settling && run->second.is_young) || waits(key, place, is_settling)) return;
        release_next(run, now);
    }
}

// Also the lower numbers that expire soon, so that these keep their order among themselves.
void PublisherOrder::pass_expiring(const StreamKey& key, std::uint64_t seq, Instant now) {
    core_.count(Counter::order_given_up);
    Run& run = held_.at(run_of(key));
    run.has_passed_ahead = true;
    Queue& queue = run.queues.at(key.epoch);
    const auto end = expiring_.upper_bound({key, seq});
    for (auto next = expiring_.lower_bound({key, 0}); next != end; next = expiring_.erase(next)) {
        Held& held = queue.at(next->second);
        append(key, held, now);
        wait_until(key, held, held.arrived + kPatience, now);
    }
}

// Releases that batch and all that stand before it, whatever is missing among them.
void PublisherOrder::give_up_before(const StreamKey& key, std::uint64_t seq, Instant now) {
    core_.count(Counter::order_given_up);
    const auto is_held = [&] {
        return holds(key) && held_.at(run_of(key)).queues.at(key.epoch).contains(seq);
    };
    while (is_held()) release_next(first_run_of(key.publisher), now);
}

void PublisherOrder::handle_timeout(Instant now) {
    while (!settling_.empty() && settling_.begin()->first <= now)
        release_ready(settling_.extract(settling_.begin()).value().second.publisher, now);
    while (!by_time_.empty() && std::get<Instant>(*by_time_.begin()) <= now) {
        const auto [until, key, seq] = *by_time_.begin();
        if (expiring_.contains({key, seq}))
            pass_expiring(key, seq, now);
        else if (awaits_neighbour_ && key.publisher != core_.self_id)
            wait_until(key, held_.at(run_of(key)).queues.at(key.epoch).at(seq), now + kPatience,
                       now);
        else if (const Instant longer = patient_until(key); longer > now)
            wait_until(key, held_.at(run_of(key)).queues.at(key.epoch).at(seq), longer, now);
        else
            give_up_before(key, seq, now);
        release_ready(key.publisher, now);
    }
    if (!std::exchange(has_skipped_, false)) return;
    for (auto run = held_.begin(); run != held_.end();) {
        const crypto::NodeId publisher = run->first.publisher;
        release_ready(publisher, now);
        run = held_.upper_bound({publisher, UINT64_MAX});
    }
}

std::optional<Instant> PublisherOrder::next_deadline() const {
    if (by_time_.empty()) return std::nullopt;
    if (has_skipped_) return Instant{};
    const Instant first = std::get<Instant>(*by_time_.begin());
    return settling_.empty() ? first : std::min(first, settling_.begin()->first);
}

void PublisherOrder::check_invariants() const {
    INSIST(by_time_.size() <= kHeldInAllMax && settling_.size() <= held_.size());
    std::size_t count = 0;
    for (const auto& [first, run] : held_) {
        INSIST(!run.queues.empty());
        for (const auto& [epoch, queue] : run.queues) {
            const StreamKey key{first.publisher, epoch};
            INSIST(!queue.empty() && queue.size() <= kHeldMax);
            count += queue.size();
            for (const auto& [seq, held] : queue) INSIST(by_time_.contains({held.until, key, seq}));
        }
    }
    INSIST(count == by_time_.size());
    for (const auto& [key, seq] : expiring_)
        INSIST(!held_.at(run_of(key)).queues.at(key.epoch).at(seq).is_passed);
}

}  // namespace hearsay::gossip
