#pragma once

#include <deque>
#include <iosfwd>

#include "tests/sim/load/exemptions.h"
#include "tests/sim/world/network.h"

namespace hearsay::sim {

// Hosts on a switched Ethernet: MTU 1500, and a delay that reorders nothing.
Options ethernet(std::size_t nodes, std::uint64_t seed = base_seed());
bool is_verbose();  // HEARSAY_SIM_VERBOSE
double in_seconds(Duration duration);
// The random stream of a plan, apart from that of its network.
crypto::Random plan_random(std::string_view kind, std::uint64_t seed);

// One program that publishes `burst` messages every `interval`, at least once. Like a writer on a
// full pipe, it offers nothing while Workload::kWindow bytes of it wait to be accepted.
struct Flow {
    std::size_t publisher = 0;
    std::string topic = "logs";
    std::size_t size = 200;  // at least 8
    std::size_t burst = 1;
    Duration interval = 100ms;
    Duration after{};  // until it begins
    Duration duration{};
    Duration lifetime = 60s;
    std::vector<std::size_t> to{};  // a letter for these hosts; none: a message for all
    std::vector<std::string> words{};  // and for those with these tags or roles
};

// What became of a flow. Deliveries count once for each host that is owed the message.
struct Figures {
    std::size_t accepted = 0;
    std::size_t batches = 0;
    std::size_t held_back = 0;  // refused, or not offered because the window was full
    std::size_t delivered = 0;
    std::size_t lost = 0;
    std::size_t silently_lost = 0;  // of those: no gap covers them
    double rate = 0;                // bytes accepted a second while the flow ran
    double p50_ms = 0;              // from publish() to delivery
    double p99_ms = 0;
    double max_ms = 0;
};
std::ostream& operator<<(std::ostream& out, const Figures& figures);

// Publishes flows into a network and audits their delivery. (The ledger sees to "at most once".)
//
// A running host is owed each accepted message that its settings wanted then, unless
//  - they have changed so that they no longer want it, while it was on its way: is_on_its_way(),
//  - it was accepted before the host's first link after its first start or its latest crash, or
//  - its publisher has crashed since, and had told nobody: see is_known().
// What it misses within a second of that first link it need not report.
//
// The network must not run after the workload is destroyed.
class Workload {
public:
    static constexpr std::size_t kWindow = 256 << 10;
    static constexpr std::uint8_t kFiller = 'x';  // a payload is a serial number, then this
    static constexpr Duration kJudgedWithin = 10s;

    using StreamId = std::pair<crypto::NodeId, std::uint64_t>;  // publisher, epoch
    struct BatchNumber {
        StreamId stream;
        std::uint64_t seq = 0;
    };
    struct Message {
        Published id = 0;
        std::size_t flow = 0;
        Instant offered_at;
        Instant accepted_at = Instant::max();
        BatchNumber batch{};
        std::vector<bool> is_wanted{};  // by each host
    };

    explicit Workload(Network& network);
    Workload(const Workload&) = delete;
    Workload& operator=(const Workload&) = delete;

    // Returns the flow's number.
    std::size_t start(const Flow& flow);
    // In place of Network::kill(), so that the audit knows.
    void kill(std::size_t node, Stop stop);
    // Also for a host that has stopped without ever reaching another, which is as good as a crash.
    void note_crash(std::size_t node);
    // From now on. A host that has not been added yet has no messages, and is ignored.
    void note_cut_off(std::size_t node, Duration duration);
    // Its tags or its filter have changed.
    void note_changed(std::size_t node);
    // In place of Network::set_readers(). What no reader is left for is no longer owed.
    void set_readers(std::size_t node, std::set<std::string> patterns);
    // The host has learnt that it has this role.
    void add_role(std::size_t node, std::string role);

    const std::vector<Message>& messages() const { return messages_; }
    const Flow& flow_of(const Message& message) const { return sources_[message.flow].flow; }
    static bool is_wanted_by(const Message& message, std::size_t node) {
        return node < message.is_wanted.size() && message.is_wanted[node];
    }

    // A message that is not accepted yet, or is owed and neither delivered nor covered by a gap.
    // No gap excuses one whose lifetime is `must_arrive_from` or more.
    std::optional<std::string> violation(Duration must_arrive_from = Duration::max());
    // Runs until the flows have ended, then until there is no violation; returns the one that is
    // left after `limit`.
    std::optional<std::string> settle(Duration limit, Duration must_arrive_from = Duration::max());
    // Those that the last violation() has applied.
    const ExemptionCounts& exemptions() const { return exemptions_; }

    // A process that has become a leaf twice within AutoLeaf::kSwitchPause.
    std::optional<std::string> flapping() const;

    // On one host, or on all but the publisher.
    Figures figures(std::size_t flow, std::optional<std::size_t> host = std::nullopt);
    // The messages_missed events of one host, or of all.
    std::vector<gossip::MissedBatches> gaps(std::optional<std::size_t> host = std::nullopt);
    // The figures of every flow, gaps, and links lost since the workload began.
    std::string summary();

private:
    struct Source {
        Flow flow;
        gossip::PublishOptions options;
        Instant ends;
        std::uint32_t process = 0;  // of the publisher, in which `waiting` messages wait
        std::size_t waiting = 0;
        std::size_t held_back = 0;
    };
    struct Host {
        Instant joined_at = Instant::max();
        Instant crashed_at = Instant::min();
        Instant cut_off_until = Instant::min();
        std::map<StreamId, std::vector<gossip::MissedBatches>> gaps;
        std::map<StreamId, std::uint64_t> highest;  // delivered or reported since the last crash
        std::vector<std::string> roles;
    };

    void offer(std::size_t flow);
    void note_signed(ByteView signed_bytes);
    void note_accepted(Published id);
    void note_number(std::size_t node, const BatchNumber& number);
    void read_events();
    bool wants(std::size_t node, const Source& source) const;
    bool is_known(const Message& message) const;
    bool is_owed(std::size_t node, const Message& message) const;
    bool is_reported(std::size_t node, const Message& message) const;
    bool is_on_its_way(const Message& message, std::size_t node) const;
    Exemption excuse_loss(std::size_t node, const Message& message, bool must_arrive) const;
    std::string describe(std::size_t node, const Message& message) const;

    Network& network_;
    std::uint64_t links_lost_before_;
    std::deque<Source> sources_;
    std::vector<Message> messages_;  // by id
    std::vector<Host> hosts_;
    std::map<crypto::Uid, BatchNumber> signed_;
    std::size_t events_read_ = 0;
    ExemptionCounts exemptions_;
};

}  // namespace hearsay::sim
