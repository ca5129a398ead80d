#include "daemon/gossip/messages/publisher_order.h"

#include <algorithm>
#include <utility>

#include "base/byte_io.h"
#include "base/insist.h"

namespace hearsay::gossip {
namespace {

// The flags have room for a number modulo kCycle, and 0 for none. A publisher names none that lies
// more than kBehindMax below its highest. A reader allows for kOvertakenMax batches of one stream
// to overtake one of the other.
constexpr std::uint64_t kCycle = (0x10000 >> wire::kFollowsShift) - 1;
constexpr std::uint64_t kBehindMax = 256;
constexpr std::uint64_t kOvertakenMax = 1024;

StreamKey run_of(const StreamKey& key) { return {key.publisher, wire::run_of(key.epoch)}; }
StreamKey other_of(const StreamKey& key) { return {key.publisher, key.epoch ^ wire::kLetterEpoch}; }

std::uint64_t passed_of(const Stream* stream) { return stream == nullptr ? 0 : stream->passed; }

bool has_unsettled(const Stream* stream, wire::NumberRange numbers) {
    if (numbers.first > numbers.last) return false;
    if (stream == nullptr || numbers.last > stream->settled.top()) return true;
    const auto missing = stream->settled.next_missing(numbers.first - 1);
    return missing && missing->first <= numbers.last;
}

constexpr std::uint8_t kFollowedLetters = 0x80;

// A batch, and the epoch of its stream.
using Placed = std::pair<std::uint64_t, const PublisherOrder::Place*>;

bool says_it_follows(const Placed& later, const Placed& earlier) {
    const std::uint64_t seq = earlier.second->seq;
    if ((later.first ^ earlier.first) == wire::kLetterEpoch && wire::route_of(later.first) == 0)
        return number_followed(later.second->flags, seq) >= seq;
    return std::ranges::any_of(later.second->follows, [&](const Followed& one) {
        return one.epoch == earlier.first && one.seq >= seq;
    });
}

}  // namespace

void append_followed(const Followed& followed, Bytes& part) {
    const bool is_letter = (followed.epoch & wire::kLetterEpoch) != 0;
    ByteWriter writer(part);
    writer.u8(static_cast<std::uint8_t>(wire::route_of(followed.epoch) |
                                        (is_letter ? kFollowedLetters : 0)));
    writer.u64(followed.seq);
}

std::vector<Followed> decode_follows(ByteView part, std::uint64_t run) {
    std::vector<Followed> all;
    for (ByteReader reader(part); !reader.rest().empty() && all.size() <= wire::kRoutesMax + 1;) {
        const std::uint8_t stream = reader.u8();
        const std::uint64_t seq = std::min(reader.u64(), Progress::kNumberMax);
        if (!reader.ok()) break;
        all.push_back({run | (stream & wire::kRoutesMax) << wire::kRouteShift |
                           ((stream & kFollowedLetters) != 0 ? wire::kLetterEpoch : 0),
                       seq});
    }
    return all;
}

std::uint16_t flags_for_following(std::uint64_t last, std::uint64_t top) {
    if (last == 0) return 0;
    const std::uint64_t number = std::max(last, top - std::min(top, kBehindMax));
    return static_cast<std::uint16_t>((1 + number % kCycle) << wire::kFollowsShift);
}

std::uint64_t number_followed(std::uint16_t flags, std::uint64_t next) {
    const std::uint64_t mark = flags >> wire::kFollowsShift;
    if (mark == 0) return 0;
    const std::uint64_t lowest =
        std::clamp(next, kOvertakenMax + 1, Progress::kNumberMax - kCycle) - kOvertakenMax;
    return lowest + (mark - 1 + kCycle - lowest % kCycle) % kCycle;
}

// ---- what a batch waits for ---------------------------------------------------------------------

// It is looked for near the first number that is missing. History follows nothing that nobody has
// told of, and news nothing far beyond that.
std::uint64_t PublisherOrder::find_followed(const StreamKey& key, const Place& place) const {
    if (place.flags >> wire::kFollowsShift == 0) return 0;
    const Progress::Entry* const other = streams_.progress().find(other_of(key));
    if (other == nullptr) return number_followed(place.flags, 1);
    const auto hole = other->first_hole(passed_of(streams_.find(other_of(key))) + 1);
    const std::uint64_t number = number_followed(place.flags, hole ? hole->first : other->head + 1);
    const std::uint64_t ahead = number - std::min(number, other->head);
    return ahead <= (place.is_history ? 0 : kOvertakenMax) ? number
                                                           : number - std::min(number, kCycle);
}

// An epoch is the time at which its run began.
Duration PublisherOrder::youth_of(const Stream& stream, const Place& place) const {
    const std::uint64_t began_ms = wire::run_of(stream.key.epoch);
    const std::uint64_t age_ms = place.created_ms - std::min(place.created_ms, began_ms);
    if (age_ms >= kRestartPatience / std::chrono::milliseconds(1) ||
        stream.key.publisher == core_.self_id || has_begun(run_of(stream.key)))
        return Duration::zero();
    return kRestartPatience - std::chrono::milliseconds(age_ms);
}

bool PublisherOrder::has_begun(const StreamKey& run) const {
    return passed_of(streams_.find(run)) > 0 ||
           std::ranges::any_of(streams_.of_run(run.publisher, run.epoch), &Stream::passed);
}

// Whether one of these numbers may still come.
bool PublisherOrder::lacks(const StreamKey& key, wire::NumberRange numbers,
                           bool counts_excused) const {
    if (numbers.first > numbers.last) return false;
    if (const Progress::Entry* const progress = streams_.progress().find(key)) {
        if (!counts_excused) numbers.first = std::max(numbers.first, progress->excused_to + 1);
        if (numbers.first > numbers.last || !progress->accounted.first_absent(numbers))
            return false;
    }
    return has_unsettled(streams_.find(key), numbers);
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

// Of a batch before which nothing is held.
bool PublisherOrder::waits(const StreamKey& key, const Place& place, bool counts_excused) const {
    const Stream* const stream = streams_.find(key);
    if (stream == nullptr) return false;
    const wire::NumberRange before{stream->passed + 1, place.seq - 1};
    if (lacks(key, before, counts_excused)) return true;
    // Of a route that nobody here reads no number is owed, but spare copies overtake each other.
    // Of a batch that has come by the flood, the lower numbers mostly never come.
    const Progress::Entry* const progress = streams_.progress().find(key);
    if (counts_excused && place.is_routed && progress != nullptr &&
        progress->unwanted_from < place.seq && has_unsettled(stream, before))
        return true;
    if (const std::uint64_t follows = find_followed(key, place); follows > stream->followed) {
        const std::uint64_t passed =
            std::max(stream->followed, passed_of(streams_.find(other_of(key))));
        if (passed < follows && lacks(other_of(key), {passed + 1, follows}, counts_excused))
            return true;
    }
    for (const Followed& one : place.follows) {
        const StreamKey other{key.publisher, one.epoch};
        if (other != key &&
            lacks(other, {passed_of(streams_.find(other)) + 1, one.seq}, counts_excused))
            return true;
    }
    return stream->passed == 0 && !has_begun(run_of(key)) && lacks_earlier_run(run_of(key));
}

// ---- holding and releasing ----------------------------------------------------------------------

void PublisherOrder::add(Stream& stream, const Place& place, DeliveryLog::Entry batch,
                         Instant now) {
    const StreamKey& key = stream.key;
    // This host may be no member of that route, which it finds out once it knows the head.
    for (const Followed& one : place.follows)
        if (wire::route_of(one.epoch) != 0)
            streams_.progress().note_claim({key.publisher, one.epoch}, one.seq, now, now);
    const bool is_late = place.seq <= stream.passed;
    if (is_late) return ordered_.add(std::move(batch), now);
    const Instant until = std::clamp(batch.deadline - kReadTime, now, now + kPatience);
    Held held{std::move(batch), place, now, until};
    const Duration youth = youth_of(stream, place);
    if (youth == Duration::zero() && first_run_of(key.publisher) == held_.end() &&
        !paused_.contains(key.publisher) && !waits(key, place, true))
        return pass_on(&stream, std::move(held), now);

    const auto [run, is_new] = held_.try_emplace(run_of(key));
    if (is_new) {
        run->second.settles_at = now + std::max(youth, kFirstPatience);
        run->second.is_young = youth > Duration::zero();
        settling_.emplace(run->second.settles_at, run->first);
    }
    Queue& queue = run->second.queues[key.epoch];
    by_time_.emplace(held.until, key, place.seq);
    if (until < now + kPatience) expiring_.emplace(key, place.seq);
    queue.emplace(place.seq, std::move(held));
    if (queue.size() > kHeldMax || by_time_.size() > kHeldInAllMax)
        give_up_before(key, queue.begin()->first, now);
    release_ready(key.publisher, now);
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

std::vector<crypto::Uid> PublisherOrder::held() const {
    std::vector<crypto::Uid> uids;
    for (const auto& [key, run] : held_) {
        std::map<std::uint64_t, Queue::const_iterator> heads;
        for (const auto& [epoch, queue] : run.queues) heads[epoch] = queue.begin();
        while (!heads.empty()) {
            const auto first = first_among(
                heads, [](const auto& head) -> const Held& { return head.second->second; });
            if (const Held& next = first->second->second; !next.is_passed)
                uids.push_back(next.batch.uid);
            if (++first->second == run.queues.at(first->first).end()) heads.erase(first);
        }
    }
    return uids;
}

void PublisherOrder::pass_on(Stream* stream, Held held, Instant now) {
    if (!held.is_passed) ordered_.add(std::move(held.batch), now);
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
    pass_on(streams_.find(key), std::move(next.mapped()), now);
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
    Queue& queue = held_.at(run_of(key)).queues.at(key.epoch);
    const auto end = expiring_.upper_bound({key, seq});
    for (auto next = expiring_.lower_bound({key, 0}); next != end; next = expiring_.erase(next)) {
        Held& held = queue.at(next->second);
        ordered_.add(held.batch, now);
        held.is_passed = true;
        by_time_.erase({held.until, key, next->second});
        held.until = held.arrived + kPatience;
        by_time_.emplace(held.until, key, next->second);
    }
}

// Releases that batch and all that stand before it, whatever is missing among them.
void PublisherOrder::give_up_before(const StreamKey& key, std::uint64_t seq, Instant now) {
    core_.count(Counter::order_given_up);
    const auto is_held = [&] {
        const auto run = held_.find(run_of(key));
        return run != held_.end() && run->second.queues.contains(key.epoch) &&
               run->second.queues.at(key.epoch).contains(seq);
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
