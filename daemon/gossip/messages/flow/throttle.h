#pragma once

#include "daemon/gossip/core/core.h"
#include "daemon/gossip/messages/batch/delivery_frames.h"
#include "daemon/gossip/types/snapshot.h"

namespace hearsay::gossip {

// How long this host, as a publisher, waits for slow hosts, and when it stops waiting for one
// (docs/decisions/links.md#slow-links). It learns of them from Congestion.
//
// A notice holds publishing until that queue is short again. Then publishing goes on at twice the
// rate that the link carried, doubling each second: at full speed it would queue many seconds'
// worth before the next notice could arrive.
//
// Nobody can stop a publisher, or slow it down without end and unnamed:
//   1. While it is held it may still publish kRateFloor.
//   2. A host that receives less than DeliverySnapshot::kRateMin for kHostPatience is outrun: its
//      notices are ignored until it has been faster for as long, or none has come for kForgetAfter.
//   3. Notices may lie. So the neighbour that brings them is no longer believed when the messages
//      that this host sees have fallen behind that minimum rate by kReporterPatience.
// None of these holds for a bottleneck that all messages must pass: beyond it nobody would get any.
//
// Bound: kEntriesMax hosts and as many neighbours; the one not heard of for longest leaves.
class Throttle {
public:
    static constexpr Duration kQueueTarget = std::chrono::milliseconds(250);
    static constexpr Duration kHoldMax = std::chrono::seconds(1);  // by one notice
    static constexpr Duration kPacedFor = std::chrono::seconds(10);
    static constexpr double kRateFloor = 4000;  // bytes a second
    static constexpr Duration kHostPatience = std::chrono::seconds(10);
    // The largest message takes 44 s at the minimum rate.
    static constexpr Duration kReporterPatience = std::chrono::seconds(45);
    static constexpr Duration kForgetAfter = std::chrono::seconds(30);
    // A pause in the notices that ends a congestion.
    static constexpr Duration kCalmAfter = std::chrono::seconds(5);
    static constexpr std::size_t kEntriesMax = 64;

    explicit Throttle(Core& core) : core_(core) {}

    void handle_notice(const CongestionNotice& notice, const crypto::NodeId& reporter,
                       bool is_only_way, Instant now);
    // The host that the next batch has to wait for, if any.
    std::optional<crypto::NodeId> waits_for(Instant now);
    void note_published(std::size_t bytes, Instant now);
    std::vector<DeliverySnapshot::SlowHost> slow_hosts(Instant now) const;

private:
    struct Host {
        Instant noticed_at;
        Instant since{};
        crypto::NodeId reporter{};
        Instant held_until{};
        double share = 0;
        std::uint32_t rate = 0;
        Duration patience = kHostPatience;
        bool is_too_slow = false;
        bool is_outrun = false;  // too slow, or its reporter is doubted
        bool is_only_way = false;
    };
    struct Reporter {
        Instant noticed_at;
        Duration patience = kReporterPatience;
        std::uint64_t message_bytes = 0;  // Core's, at noticed_at
        bool is_doubted = false;
    };

    template <typename Entry>
    static Entry& entry_of(std::map<crypto::NodeId, Entry>& table, const crypto::NodeId& id,
                           Instant now);
    bool believes(const crypto::NodeId& reporter, Instant now);

    Core& core_;
    std::map<crypto::NodeId, Host> hosts_;
    std::map<crypto::NodeId, Reporter> reporters_;
    Instant published_at_{};
    double published_bytes_ = 0;  // of the last batch
    Instant waited_at_{};
};

}  // namespace hearsay::gossip
