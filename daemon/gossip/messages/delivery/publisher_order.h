#pragma once

#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "daemon/gossip/messages/delivery/availability.h"
#include "daemon/gossip/messages/delivery/late_batches.h"
#include "daemon/gossip/messages/delivery/past_deliveries.h"

namespace hearsay::gossip {

// Passes what was delivered on to a second log, in which the batches of each publisher stand in the
// order in which it has signed them: run by run, with the streams of a run merged. One that
// came early is held until those before it have come or will never come (Availability), including
// those from before this host's time. Nobody waits for another publisher.
//
// Order is given up before messages are: when for kPatience nothing that is missing was offered or
// has arrived, or when after that time a quarter of the store is held. What comes later is passed
// on when it comes (LateBatches). A batch that would expire while it is held is passed on ahead of
// the others, which go on waiting: their readers may not read its topic at all.
//
// Bounds: kHeldMax batches are held of a stream, and of all kHeldInAllMax or a third of the store;
// beyond, the publisher of the newcomer no longer waits for what it lacks first. Whoever leaves
// gaps to fill this table disorders its own messages.
class PublisherOrder {
public:
    static constexpr Duration kPatience = std::chrono::seconds(5);
    // For the numbers of a route that this host is not owed. Nobody is asked for those, so there
    // is no evidence, but spare copies may overtake each other.
    static constexpr Duration kSpareCopyPatience = std::chrono::milliseconds(250);
    // If the last batches of a run are lost, neighbours tell of them within a second. So a new run
    // waits until it is this old.
    static constexpr Duration kRestartPatience = std::chrono::milliseconds(1500);
    // A batch is passed on at least this long before it leaves the store.
    static constexpr Duration kReadTime = std::chrono::milliseconds(250);
    static constexpr std::size_t kHeldMax = 16'384;  // history is fetched one stream at a time
    static constexpr std::size_t kHeldInAllMax = 4 * kHeldMax;

    using Place = BatchPlace;

    PublisherOrder(Core& core, Streams& streams, DeliveryLog& ordered)
        : core_(core), streams_(streams), ordered_(ordered) {}

    // A batch that was delivered. Precondition: its number is settled in its stream.
    void add(Stream& stream, Place place, DeliveryLog::Entry batch, Instant now);
    // A number was settled without a delivery: at the next timeout nobody waits for it any more.
    void note_skipped() { has_skipped_ = !held_.empty(); }
    // While older batches of a publisher are being fetched, the newer ones are held.
    void pause(const crypto::NodeId& publisher) { paused_.insert(publisher); }
    void resume(const crypto::NodeId& publisher);

    // What this host was spared and fetches now holds up only the readers that look back. These say
    // whether a batch may have to follow some of it, and when some was last offered or received.
    // nullopt: nothing is being fetched.
    bool may_follow_fetched(const StreamKey& key, std::uint64_t seq) const;
    std::optional<Instant> fetching_advanced_at() const;

    Availability& availability() { return availability_; }
    LateBatches& late() { return late_; }
    const LateBatches& late() const { return late_; }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    struct HeldBatch : PastDeliveries::Held {
        crypto::Uid uid;
    };
    // In the order in which they would be passed on.
    std::vector<HeldBatch> held() const;
    // After a clean stop, the wait goes on. Its patience begins with the first neighbour.
    void hold_again(const PastDeliveries::Held& held, DeliveryLog::Entry batch, Instant now);
    void note_first_neighbour(Instant now);
    bool holds(const StreamKey& key) const;
    // Adds such a batch to the log. It may have come back into the store meanwhile.
    std::function<void(const DeliveryLog::Entry& batch, Instant now)> append_restored;
    std::size_t size() const { return by_time_.size(); }
    void check_invariants() const;

private:
    struct Held {
        DeliveryLog::Entry batch;
        Place place;
        Instant arrived;
        Instant until;           // the end of its patience, or just before it expires
        bool is_passed = false;  // ahead of the others; it stays to keep its place among them
        std::size_t bytes = 0;   // that it keeps in the store
        bool is_restored = false;
    };
    using Queue = std::map<std::uint64_t, Held>;
    struct Run {
        std::map<std::uint64_t, Queue> queues;  // by epoch; at least one, and none is empty
        // Until then it also waits for spare copies, and if it is young, for news of the run
        // before.
        Instant settles_at;
        bool is_young = false;
        Instant advanced_at = Instant::min();  // when something that it lacked last arrived
        bool has_passed_ahead = false;         // some batch, as it was about to expire

        bool begins_with_fetched() const;
    };
    // By the key of the run's messages.
    using Runs = std::map<StreamKey, Run>;

    std::uint64_t find_followed(const StreamKey& key, const Place& place) const;
    Duration youth_of(const Stream& stream, const Place& place) const;
    bool has_begun(const StreamKey& run) const;
    std::uint64_t spared_to(const StreamKey& key) const;
    bool was_spared(const StreamKey& key, const Place& place) const;
    bool lacks(const StreamKey& key, wire::NumberRange numbers, bool is_settling) const;
    bool lacks_earlier_run(const StreamKey& run) const;
    bool lacks_unnamed(const StreamKey& key, const Place& place) const;
    bool waits(const StreamKey& key, const Place& place, bool is_settling) const;
    Runs::iterator first_run_of(const crypto::NodeId& publisher);
    // `heads` is a map by epoch, and `held_of` gives the next batch of one of its entries.
    template <typename Heads>
    static auto first_among(Heads& heads, const auto& held_of);
    static StreamKey next_stream_of(Runs::const_iterator run);
    Instant patient_until(const StreamKey& key) const;
    void hold(const StreamKey& key, Held held, Duration youth, Instant now);
    void wait_until(const StreamKey& key, Held& held, Instant until, Instant now);
    void append(const StreamKey& key, Held& held, Instant now);
    void pass_on(const StreamKey& key, Held held, Instant now);
    void release_next(Runs::iterator run, Instant now);
    void release_ready(const crypto::NodeId& publisher, Instant now);
    void pass_expiring(const StreamKey& key, std::uint64_t seq, Instant now);
    void give_up_before(const StreamKey& key, std::uint64_t seq, Instant now);

    Core& core_;
    Streams& streams_;
    DeliveryLog& ordered_;
    Availability availability_{streams_};
    LateBatches late_{streams_, ordered_};
    Runs held_;
    std::uint64_t held_bytes_ = 0;
    Instant fetched_at_ = Instant::min();
    std::set<std::tuple<Instant, StreamKey, std::uint64_t>> by_time_;
    // Those that are not passed on yet, and expire before their patience ends.
    std::set<std::pair<StreamKey, std::uint64_t>> expiring_;
    std::set<std::pair<Instant, StreamKey>> settling_;  // the runs whose time has yet to come
    std::multiset<crypto::NodeId> paused_;
    bool has_skipped_ = false;
    bool awaits_neighbour_ = false;  // nothing that restored batches lack can have come yet
};

}  // namespace hearsay::gossip
