#pragma once

#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "daemon/gossip/messages/delivery_log.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// The header flags of a batch that follows number `last` of its publisher's other stream, whose
// highest number is `top`. Both are 0 while there is none.
std::uint16_t flags_for_following(std::uint64_t last, std::uint64_t top);
// That number again, if it is less than 1,024 below `next` and less than 3,000 above.
// 0: it follows nothing, or the publisher does not
// say.
std::uint64_t number_followed(std::uint16_t flags, std::uint64_t next);

// A batch that follows batches of routes, or is one, names the last batch of each other stream of
// its run in PartType::follows: for each, route u8 (bit 7: letters) | seq u64.
struct Followed {
    std::uint64_t epoch = 0;
    std::uint64_t seq = 0;
};
void append_followed(const Followed& followed, Bytes& part);
// What is malformed or too much is left out.
std::vector<Followed> decode_follows(ByteView part, std::uint64_t run);

// Passes what was delivered on to a second log, in which the batches of each publisher stand in the
// order in which it has signed them: run by run, with the streams of a run merged. One that
// came early is held until those before it have come or will never come, and at most for kPatience.
// Nobody waits for another publisher.
//
// What comes after it was no longer waited for is passed on when it comes: order is given up before
// messages are. Numbers from before this host's time may be old or on their way: kFirstPatience is
// enough for those that have been overtaken. A batch that would expire while it is held is passed
// on ahead of the others, which go on waiting: their readers may not read its topic at all.
//
// Bounds: kHeldMax batches are held of a stream and kHeldInAllMax of all, names only; beyond, the
// publisher of the newcomer no longer waits for what it lacks first. Whoever leaves gaps to fill
// this table disorders its own messages.
class PublisherOrder {
public:
    static constexpr Duration kPatience = std::chrono::seconds(5);
    static constexpr Duration kFirstPatience = std::chrono::milliseconds(250);
    // If the last batches of a run are lost, neighbours tell of them within a second. So a new run
    // waits until it is this old.
    static constexpr Duration kRestartPatience = std::chrono::milliseconds(1500);
    // A batch is passed on at least this long before it leaves the store.
    static constexpr Duration kReadTime = std::chrono::milliseconds(250);
    static constexpr std::size_t kHeldMax = 16'384;  // history is fetched one stream at a time
    static constexpr std::size_t kHeldInAllMax = 4 * kHeldMax;

    // What a batch says of its place.
    struct Place {
        std::uint64_t seq = 0;
        std::uint16_t flags = 0;
        std::uint64_t created_ms = 0;
        bool is_history = false;
        std::vector<Followed> follows{};
        bool is_routed = false;  // it has not come by the flood
    };

    PublisherOrder(Core& core, Streams& streams, DeliveryLog& ordered)
        : core_(core), streams_(streams), ordered_(ordered) {}

    // A batch that was delivered. Precondition: its number is settled in its stream.
    void add(Stream& stream, const Place& place, DeliveryLog::Entry batch, Instant now);
    // A number was settled without a delivery: at the next timeout nobody waits for it any more.
    void note_skipped() { has_skipped_ = !held_.empty(); }
    // While older batches of a publisher are being fetched, the newer ones are held.
    void pause(const crypto::NodeId& publisher) { paused_.insert(publisher); }
    void resume(const crypto::NodeId& publisher);

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    // In the order in which they would be passed on.
    std::vector<crypto::Uid> held() const;
    std::size_t size() const { return by_time_.size(); }
    void check_invariants() const;

private:
    struct Held {
        DeliveryLog::Entry batch;
        Place place;
        Instant arrived;
        Instant until;           // the end of its patience, or just before it expires
        bool is_passed = false;  // ahead of the others; it stays to keep its place among them
    };
    using Queue = std::map<std::uint64_t, Held>;
    struct Run {
        std::map<std::uint64_t, Queue> queues;  // by epoch; at least one, and none is empty
        // Until then it also waits for numbers from before this host's time, and if it is young,
        // for news of the run before it.
        Instant settles_at;
        bool is_young = false;
    };
    // By the key of the run's messages.
    using Runs = std::map<StreamKey, Run>;

    std::uint64_t find_followed(const StreamKey& key, const Place& place) const;
    Duration youth_of(const Stream& stream, const Place& place) const;
    bool has_begun(const StreamKey& run) const;
    bool lacks(const StreamKey& key, wire::NumberRange numbers, bool counts_excused) const;
    bool lacks_earlier_run(const StreamKey& run) const;
    bool waits(const StreamKey& key, const Place& place, bool counts_excused) const;
    Runs::iterator first_run_of(const crypto::NodeId& publisher);
    // `heads` is a map by epoch, and `held_of` gives the next batch of one of its entries.
    template <typename Heads>
    static auto first_among(Heads& heads, const auto& held_of);
    static StreamKey next_stream_of(Runs::const_iterator run);
    void pass_on(Stream* stream, Held held, Instant now);
    void release_next(Runs::iterator run, Instant now);
    void release_ready(const crypto::NodeId& publisher, Instant now);
    void pass_expiring(const StreamKey& key, std::uint64_t seq, Instant now);
    void give_up_before(const StreamKey& key, std::uint64_t seq, Instant now);

    Core& core_;
    Streams& streams_;
    DeliveryLog& ordered_;
    Runs held_;
    std::set<std::tuple<Instant, StreamKey, std::uint64_t>> by_time_;
    // Those that are not passed on yet, and expire before their patience ends.
    std::set<std::pair<StreamKey, std::uint64_t>> expiring_;
    std::set<std::pair<Instant, StreamKey>> settling_;  // the runs whose time has yet to come
    std::multiset<crypto::NodeId> paused_;
    bool has_skipped_ = false;
};

}  // namespace hearsay::gossip
