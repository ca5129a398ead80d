#pragma once

#include "daemon/gossip/statements/comparison.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Anti-entropy for failures. An accusation lives for ten seconds and a presence for a day, so a
// host that starts, wakes or reconnects later would take the dead for alive.
//
// Neighbours compare which members they list as living (Comparison). Where they differ, each
// reports the members that it lists as failed. A report is not signed and decides nothing: it only
// makes the receiver probe that member (Membership::handle_failure_report).
//
//     living_digest:  u64 | wants_answer u8
//     living_buckets: 64 x u64
//     failures:       1 to kPerFrameMax x (member[32] | epoch u64 | version u64)
//
// Bound: kFramesMax frames in one round, which is half of a link's queue of extras.
class FailureReports final : private Compared {
public:
    static constexpr std::size_t kPerFrameMax = 22;
    static constexpr std::size_t kFramesMax = ExtraQueue::kBurstMax;
    // Lists differ for a moment after every change, until its flood has arrived everywhere.
    static constexpr Comparison::Terms kTerms{.buckets = wire::Extra::living_buckets,
                                              .parts = std::nullopt,
                                              .tell_again = std::chrono::seconds(1),
                                              .tell_again_max = std::chrono::minutes(5),
                                              .answer_pause = std::chrono::milliseconds(500),
                                              .tells_of_nothing = true};

    FailureReports(Core& core, Links& links, Membership& membership)
        : core_(core), membership_(membership), comparison_(core, links, *this, kTerms) {}

    void handle_link_up(const Link& link, Instant now) { comparison_.handle_link_up(link, now); }
    void handle_extra(Link& from, wire::Extra extra, ByteView bytes, Instant now);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    bool is_compared_with(const Link& link) const override;
    std::uint64_t digest() const override { return membership_.living().digest(); }
    Sums bucket_sums() const override { return membership_.living().buckets(); }
    bool tell_digest(Link& link, bool wants_answer) override;
    void send_differing(Link& link, std::size_t, std::uint64_t buckets) override;
    // These two return false for a malformed frame.
    bool handle_digest(Link& from, ByteView bytes, Instant now);
    bool handle_failures(ByteView bytes, Instant now);

    Core& core_;
    Membership& membership_;
    Comparison comparison_;
    std::uint64_t noted_digest_ = 0;
};

}  // namespace hearsay::gossip
