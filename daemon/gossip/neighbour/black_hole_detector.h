#pragma once

#include <optional>
#include <vector>

#include "daemon/gossip/neighbour/loss_recovery.h"
#include "wire/packet.h"

namespace hearsay::gossip {

// Finds out why a link that carries heartbeats keeps losing its messages (compare RFC 8899 section
// 4.3). There are two such faults: a driver or tunnel loses the datagrams that the kernel segments
// (UDP_SEGMENT), or the path carries less than wire::kDatagramSizeDefault.
//
// A check begins when kLossesMin losses of either kind have no success between them, and the
// neighbour is still heard. It consists of rounds of padded heartbeats, which every release
// acknowledges. Each round ends with a small one, whose ack tells the fate of the others. The first
// rounds send a full-size pair together, between two that travel alone. If those two never arrive,
// further rounds bisect the size. A link that loses nothing sends nothing for this.
class BlackHoleDetector {
public:
    static constexpr unsigned kLossesMin = 4;
    // So many rounds in a row must agree. With three datagrams of ten lost at random, one check in
    // 15,000 would suspect a fault, and any message that arrives meanwhile ends it.
    static constexpr unsigned kRoundsToAgree = 4;
    static constexpr unsigned kTriesPerSize = 2;
    static constexpr unsigned kUnansweredMax = 3;
    static constexpr std::size_t kSizeMin = 256;  // of a HELLO, which the path has carried
    static constexpr Duration kRoundPause = std::chrono::milliseconds(20);
    static constexpr Duration kRoundTimeout = std::chrono::milliseconds(500);
    // The pause after a check. It doubles while checks find nothing.
    static constexpr Duration kRestMin = std::chrono::seconds(5);
    static constexpr Duration kRestMax = std::chrono::minutes(1);

    struct Probe {
        std::size_t size = 0;  // of the datagram; 0: as small as it can be
        bool is_alone = true;  // false: the kernel may segment it from one buffer with the next
    };

    void handle_fates(const LossRecovery::Fates& fates);
    void note_heard(Instant now);
    // The neighbour has found the path too narrow, so this direction is checked too.
    void check(Instant now);

    bool is_round_due(Instant now) const { return !round_ && due_at_ && *due_at_ <= now; }
    // Returns the probes to send at once, in packets with consecutive numbers.
    std::vector<Probe> begin_round(wire::SessionId session, std::uint64_t first_number,
                                   Instant now);
    bool is_bisecting() const { return search_.has_value(); }
    void handle_ack(wire::SessionId session, const wire::Ack& ack, Instant now);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const { return due_at_; }

    // The largest datagram that the path carries, if that is too little.
    std::optional<std::size_t> size_limit() const { return size_limit_; }
    // Returns true once after segmented datagrams were found to be lost.
    bool take_offload_fault() { return std::exchange(has_offload_fault_, false); }

private:
    struct Round {
        wire::SessionId session = 0;
        std::uint64_t first_number = 0;
        std::vector<bool> has_arrived;
    };
    struct Search {
        std::size_t carried = kSizeMin;
        std::size_t lost = wire::kDatagramSizeDefault;
        unsigned tries = 0;

        std::size_t middle() const { return (carried + lost) / 2; }
    };

    bool is_suspicious() const { return std::max(size_losses_, segment_losses_) >= kLossesMin; }
    void judge_comparison(const std::vector<bool>& has_arrived, Instant now);
    void judge_size(bool has_arrived, Instant now);
    void end_check(Instant now);

    unsigned size_losses_ = 0;  // since a packet of lost_size_ was acknowledged
    std::size_t lost_size_ = 0;
    unsigned segment_losses_ = 0;  // since a segment was acknowledged

    std::optional<Instant> due_at_;  // the next round, or the end of this one; unset: no check
    bool is_caused_by_loss_ = false;
    std::optional<Round> round_;
    std::optional<Search> search_;
    unsigned size_votes_ = 0;
    unsigned offload_votes_ = 0;
    unsigned unanswered_ = 0;
    Duration rest_ = kRestMin;
    Instant rest_until_{};

    std::optional<std::size_t> size_limit_;
    bool has_offload_fault_ = false;
};

}  // namespace hearsay::gossip
