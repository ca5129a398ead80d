#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/endpoint.h"
#include "base/time.h"
#include "config/settings/config.h"
#include "crypto/ids.h"
#include "daemon/gossip/types/counters.h"
#include "daemon/gossip/types/kept.h"

// A copy of what the engine knows, for status, the API and tests. Costs time in its size: not
// for the hot path.
namespace hearsay::gossip {

// The error of a clock offset that was measured on a busy link; a guess.
inline constexpr std::int64_t kClockErrorMs = 250;

// How far the wall clock was set forward between these two readings.
inline std::int64_t clock_step_ms(Now from, Now to) {
    return static_cast<std::int64_t>(to.wall.ms - from.wall.ms) -
           (to.monotonic - from.monotonic) / std::chrono::milliseconds(1);
}

enum class MemberState : std::uint8_t { alive, suspect, failed, left };
std::string_view name_of(MemberState state);

struct MemberSnapshot {
    crypto::NodeId id;
    bool is_self = false;
    bool is_linked = false;
    MemberState state = MemberState::alive;
    std::string name;
    std::vector<Endpoint> addresses;  // where it was reached, then its own; link-local ones last
    std::vector<config::Tag> tags;
    std::string software;
    std::uint64_t epoch = 0;
    std::uint64_t version = 0;
    Duration age{};                    // since its state last changed
    Duration last_heard{};             // since its newest record or packet
    bool has_presence = true;          // false: only its link or its goodbye is known so far
    std::optional<Duration> presence_age;         // since its newest presence came
    std::uint8_t presence_hops = 0;               // links that crossed; a hint
    std::optional<Duration> rtt;       // linked members
    std::optional<std::int64_t> clock_offset_ms;  // theirs minus ours, linked members
    bool is_leaf = false;                         // by flood.leaf, or by itself
    bool is_auto_leaf = false;

    bool is_gone() const { return state == MemberState::failed || state == MemberState::left; }
    // Whether `software` names a release before 0.6.0. Such a host is linked only to hosts of
    // 0.6.0, which relay its presence.
    bool is_too_old() const;
};

// A host whose handshake was refused, as it runs a release before 0.6.0.
struct RefusedHost {
    crypto::NodeId id;
    Endpoint at;
};

struct LinkSnapshot {
    crypto::NodeId id;
    std::string name;
    Endpoint at;
    bool is_initiator = false;         // we dialled
    std::string codec;                 // that we send
    std::size_t datagram_size = 0;     // the largest we send
    Duration age{};
    Duration idle{};                   // since its last packet
    std::optional<Duration> rtt;
    std::optional<std::int64_t> clock_offset_ms;  // theirs minus ours
    std::uint64_t packets_sent = 0;
    std::uint64_t packets_received = 0;
    std::uint64_t bytes_sent = 0;
    std::uint64_t bytes_received = 0;
    std::uint64_t packets_lost = 0;
    std::size_t chunks_queued = 0;
    std::size_t packets_in_flight = 0;
    bool is_slow = false;
    bool is_behind_nat = false;  // the other host does not know `at` as its own
    std::optional<Duration> rtt_min{};
    Endpoint local{};         // this host's address on the link's path; unspecified: unknown
    std::string interface{};  // that has this address
    std::uint64_t moves = 0;  // to another path
    std::optional<std::size_t> size_limit{};  // of datagrams, if the path carries too little
};

struct CandidateSnapshot {
    Endpoint at;
    std::string learnt_from;
    std::uint32_t failures = 0;
    Duration next_try{};               // from now
};

// [discovery] scan; no ranges: it is off.
struct ScanSnapshot {
    std::vector<config::AddressRange> ranges;
    std::uint64_t addresses = 0;       // of all ranges
    std::uint64_t tried = 0;           // in the pass under way, or in the last
    std::uint64_t answered = 0;        // of those
    std::uint32_t passes = 0;          // finished
    bool is_running = false;
    std::optional<Duration> next_pass; // from now; none: under way, or not while there are links
};

// What programs have published here and is not signed yet.
struct WaitingSnapshot {
    enum class Reason : std::uint8_t {
        rate,    // flood.rate
        others,  // messages of quieter publishers come late
        large,   // the large message before is still being fetched
        link,    // `member`, or a host behind it, takes no more
    };
    struct Topic {
        std::string topic;
        std::size_t messages = 0;
        std::size_t bytes = 0;
        Duration age{};  // of the oldest
    };
    static constexpr std::size_t kTopicsMax = 8;

    std::optional<Reason> reason;  // none: nothing is held up
    std::optional<crypto::NodeId> member;
    std::vector<Topic> topics;
    std::uint64_t rate = 0;
    Duration debt{};  // until what has left is within the rate
};

// What keeps messages from being delivered, or from being published at full speed.
struct DeliverySnapshot {
    // Publishers wait for a host that receives at least so many bytes of messages a second.
    static constexpr std::uint32_t kRateMin = 24'000;
    static constexpr Duration kLossShownFor = std::chrono::minutes(10);
    // Leaves that a full host has room for, however many other links it has.
    static constexpr std::size_t kLeavesPerHub = 48;

    // Without what expired while this host was not running.
    struct Loss {
        crypto::NodeId publisher;
        std::uint64_t batches = 0;
        Duration age{};  // of the latest; below kLossShownFor
    };
    // A host whose bandwidth limits what this one publishes. This host itself: its own uplink.
    struct SlowHost {
        crypto::NodeId host;
        crypto::NodeId reported_by;  // a neighbour, or this host
        std::uint32_t rate = 0;      // bytes of messages a second
        Duration duration{};         // for how long it has been the limit
        bool is_outrun = false;      // below kRateMin: it is not waited for, and gets gaps
    };

    // This host has become a leaf by itself.
    struct AutoLeaf {
        Duration duration{};
        Duration next_try{};     // from now
        std::vector<std::string> topics;
    };

    std::vector<Loss> losses;
    std::vector<SlowHost> slow_hosts;
    // For how long neighbours have had more for this host than its link carries; zero: not now.
    Duration congested_for{};
    std::vector<crypto::NodeId> hubs;  // of a leaf; without one it acts as a full host
    std::optional<AutoLeaf> auto_leaf{};
};

// How this host's own messages are routed (docs/use/ROUTING.md).
struct RoutingSnapshot {
    struct Route {
        std::vector<std::string> topics;  // patterns
        std::vector<crypto::NodeId> readers;
        std::vector<crypto::NodeId> holders;
    };
    // Topics that are flooded at a high rate, though few hosts read them.
    struct Advice {
        std::string pattern;
        std::uint64_t messages_per_second = 0;
        std::size_t readers = 0;  // other hosts; the most that any of these topics has
    };

    // A pattern of another host's route, whose messages need not reach this one.
    struct Topic {
        std::string pattern;
        Duration age{};  // of that route's last message
    };
    static constexpr std::size_t kTopicsMax = 256;

    std::vector<Route> routes;  // those that have living messages
    std::vector<Advice> advice;
    std::vector<Topic> topics_of_others{};  // the latest first
    bool is_short_of_routes = false;        // so further topics reach more hosts than read them
};

struct Snapshot {
    crypto::NodeId self;
    std::uint64_t epoch = 0;
    std::vector<MemberSnapshot> members;  // self first, then by name and id
    std::vector<LinkSnapshot> links;
    std::vector<CandidateSnapshot> candidates;
    std::vector<RefusedHost> refused_hosts;
    ScanSnapshot scan;
    Counters counters;
    std::size_t batches_stored = 0;
    std::size_t bytes_stored = 0;
    std::size_t streams = 0;
    std::size_t dedup_entries = 0;
    std::size_t verifications_pending = 0;
    std::optional<std::int64_t> clock_offset_ms;  // neighbours' median minus ours
    KeptUse kept;
    WaitingSnapshot waiting;
    DeliverySnapshot delivery;
    RoutingSnapshot routing;
};

}  // namespace hearsay::gossip
