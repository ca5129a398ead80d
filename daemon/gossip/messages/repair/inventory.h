#pragma once

#include "daemon/gossip/messages/repair/repair.h"

namespace hearsay::gossip {

// Returns a number whose batch was stored by that time, or 0. It is the highest such number if the
// batches were stored in order.
std::uint64_t last_stored_by(ChunkStore& store, const Stream& stream, Instant time);

// What this host tells its neighbours so that they can find their holes (Gaps): the head of each
// stream, and on request a listing of what it holds. Unlike a Have both are acknowledged, and
// neither needs a message to be still stored. So the last messages of a stream cannot vanish
// unnoticed, and old ones are found however many ranges lie above them. With a listing of numbers
// that are gone it tells when they were published (Progress::Milestone), and which were requests.
// A checkpoint says which numbers are older than the neighbour, and what topics the others had.
//
// A new neighbour gets all heads, kFramesAtOnce frames each kPause; after that those that have
// grown, each kInterval. A listing takes the time of at most kLookedMax batches, which are charged
// to the neighbour's AnswerBudget.
class Inventory {
public:
    static constexpr Duration kInterval = std::chrono::seconds(5);
    static constexpr Duration kPause = std::chrono::milliseconds(100);
    static constexpr int kFramesAtOnce = 2;  // 440 streams and 24 kB a second
    // The head of a run that has ended is told for so long: an outage of a day still gives a gap.
    static constexpr Duration kEndedRunTime = std::chrono::hours(24);
    static constexpr std::size_t kLookedMax = 4096;

    Inventory(Core& core, MessageParts parts, Repair& repair);

    void handle_link_up(const Link& link);
    void handle_heads(const Link& from, std::span<const Head> heads, Instant now);
    void handle_inquiry(Link& from, const Inquiry& inquiry, Instant now);
    void handle_checkpoint_request(Link& from, const CheckpointRequest& request, Instant now);
    void handle_request_numbers(const RequestNumbers& numbers);
    // Tells what has grown without waiting for the interval.
    void hurry();

    // It needs no deadline: acks and heartbeats cause timeouts often enough.
    void handle_timeout(Instant now);

private:
    struct Peer {
        std::optional<std::uint64_t> told;  // up to that change of Progress
        std::uint64_t extras_lost = 0;
        Instant tell_at{};
        std::optional<Instant> greeted_at;  // with its first heads
        bool has_had_all = false;
    };

    bool is_served(const Link& link);
    bool is_worth_telling(const Peer& peer, const StreamKey& key, Duration age) const;
    bool tell_heads(Link& link, Peer& peer, Instant now);
    void tell_milestones(Link& link, const Inquiry& inquiry, Instant now);
    void tell_requests(Link& link, const Inquiry& inquiry);
    Listing::Run first_run(const Link& to, const Stream* stream, const RangeSet& expected,
                           wire::NumberRange within);

    Core& core_;
    MessageParts parts_;
    Repair& repair_;
    AnswerBudget budget_;
    std::array<Peer, kLinksMax> peers_;
};

}  // namespace hearsay::gossip
