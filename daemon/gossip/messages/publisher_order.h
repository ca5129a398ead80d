#pragma once

#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "daemon/gossip/messages/delivery_log.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// Passes what was delivered on to a second log, in which the batches of each publisher stand in the
// order of their numbers. One that came early is held until those before it have come or are
// settled, so will never come, and at most for kPatience. Nobody waits for another publisher.
//
// What comes after it was no longer waited for is passed on when it comes: order is given up before
// messages are. Of a stream heard of for the first time nobody knows whether lower numbers are old
// or on their way: kFirstPatience is enough for those that have been overtaken.
//
// Bounds: kHeldMax batches are held of a stream and kHeldInAllMax of all, names only; beyond, the
// stream of the newcomer no longer waits for what it lacks first. Whoever leaves gaps to fill this
// table disorders its own messages.
class PublisherOrder {
public:
    static constexpr Duration kPatience = std::chrono::seconds(5);
    static constexpr Duration kFirstPatience = std::chrono::milliseconds(250);
    static constexpr std::size_t kHeldMax = 1024;
    static constexpr std::size_t kHeldInAllMax = 16'384;

    PublisherOrder(Core& core, Streams& streams, DeliveryLog& ordered)
        : core_(core), streams_(streams), ordered_(ordered) {}

    // A batch that was delivered. Precondition: its number is settled in its stream.
    void add(Stream& stream, std::uint64_t seq, const DeliveryLog::Entry& batch, Instant now);
    // A number was settled without a delivery: at the next timeout nobody waits for it any more.
    void note_skipped() { has_skipped_ = !held_.empty(); }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    std::size_t size() const { return by_time_.size(); }
    void check_invariants() const;

private:
    struct Held {
        DeliveryLog::Entry batch;
        Instant until;
    };
    using Queue = std::map<std::uint64_t, Held>;  // never empty
    using Queues = std::map<StreamKey, Queue>;

    bool has_gap(const Stream& stream, std::uint64_t seq) const;
    void hold(Stream& stream, std::uint64_t seq, const DeliveryLog::Entry& batch, Instant now);
    void release_to(const StreamKey& key, std::uint64_t seq, Instant now);
    void release_ready(const StreamKey& key, Instant now);
    void release_first(Queues::iterator queue, Stream* stream, Instant now);

    Core& core_;
    Streams& streams_;
    DeliveryLog& ordered_;
    Queues held_;
    std::set<std::tuple<Instant, StreamKey, std::uint64_t>> by_time_;
    bool has_skipped_ = false;
};

}  // namespace hearsay::gossip
