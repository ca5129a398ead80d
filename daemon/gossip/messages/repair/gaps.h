#pragma once

#include "daemon/gossip/messages/repair/repair.h"

namespace hearsay::gossip {

// Every hole of a stream (Progress) is filled or reported (docs/decisions/delivery.md#gaps). This
// is the one place that notices loss, whatever has caused it: a full queue or store, a refusal, a
// partition.
//
// A hole that flooding and Repair have not filled after kInquireAfter is looked into: all
// neighbours are asked for a listing, page by page and again each kPassPause. What one of them
// holds goes to Repair. What none holds or expects is reported once it has been missing for
// kReportAfter. A neighbour that does not answer, or that offers and does not send, delays the
// report until the lowest hole has not moved for kGiveUpAfter. Without neighbours nothing is known,
// and nothing reported.
//
// With a page of owed numbers they are also asked for a checkpoint. It excuses what is older than
// this host, and names the topics of the rest, so that only their readers get the gap.
//
// A report settles nothing: a copy that comes later is delivered. What is Forbidden is no loss,
// nor is what a neighbour knows to have been a request.
//
// Bounds: kInquiriesMax streams are asked about at a time. Beyond kRangesMax ranges of all streams,
// the lowest holes of the most fragmented are reported at once. kLossesMax publishers are shown.
class Gaps {
public:
    static constexpr Duration kTick = std::chrono::milliseconds(100);
    static constexpr Duration kInquireAfter = std::chrono::seconds(1);
    static constexpr Duration kPassPause = std::chrono::seconds(1);
    static constexpr Duration kAnswerWait = std::chrono::seconds(3);
    static constexpr Duration kReportAfter = std::chrono::seconds(5);
    // No queue is that long (Link::kLaneTimeMax), so the lowest hole is asked of anybody then.
    static constexpr Duration kOverdueAfter = std::chrono::seconds(10);
    // The largest message takes 44 s at DeliverySnapshot::kRateMin.
    static constexpr Duration kGiveUpAfter = std::chrono::seconds(60);
    static constexpr std::size_t kInquiriesMax = 16;
    static constexpr std::size_t kRangesMax = 32'768;  // 1.5 MB
    static constexpr std::size_t kLossesMax = 64;

    // The holes of a route are also looked for at its members, and are not reported before that.
    struct RouteSearch {
        std::uint64_t searched_to = UINT64_MAX;
        std::uint64_t first = UINT64_MAX;  // from this number on its topics are known
        std::span<const std::string> topics{};
        const RangeSet* left_out = nullptr;  // of that search, to be fetched later
        // The numbers up to here are owed only to the readers that have asked for them since then.
        std::uint64_t asked_to = 0;
        Instant asked_at{};
        std::uint64_t expired_to = 0;  // the missing numbers up to here had expired by then
    };
    std::function<RouteSearch(const StreamKey&)> route_search;

    Gaps(Core& core, MessageParts parts, Repair& repair, Deliveries& deliveries)
        : route_search([](const StreamKey&) { return RouteSearch{}; }),
          core_(core),
          parts_(parts),
          progress_(parts.streams.progress()),
          repair_(repair),
          deliveries_(deliveries) {}

    void handle_listing(const Link& from, const Listing& listing, Instant now);
    void handle_checkpoint(const Link& from, const Checkpoint& checkpoint);
    void handle_link_up(Instant now);
    // A leaf asks about its holes at once, before short-lived batches expire and look lost.
    void hurry(Instant now);
    // A reader goes on behind what it had at `since`. What this host was spared since then as an
    // automatic leaf is fetched, or is a gap for such readers alone. Returns whether some of it is
    // too old to ask about.
    bool ask_for_spared(Instant since, Instant now);
    void report(const StreamKey& key, const MissedBatches& missed, Instant now);
    void handle_link_down(std::size_t slot);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    std::vector<DeliverySnapshot::Loss> losses(Instant now) const;

private:
    // One page, asked of all neighbours.
    struct Round {
        std::uint32_t id = 0;
        wire::NumberRange page;  // as far as every answer reaches
        Instant asked_at;
        bool is_excused = false;
        LinkMask awaited = 0;
        bool is_incomplete = false;  // somebody could not be asked, or has gone
        bool has_evicted = false;
        RangeSet obtainable{};
        LinkMask awaited_checkpoints = 0;

        LinkMask unanswered() const { return awaited | awaited_checkpoints; }
    };
    struct Pass {
        std::uint64_t next = 1;
        Instant paused_until;
    };
    struct Search {
        std::vector<std::pair<Instant, std::uint64_t>> heads;  // one a second, oldest first
        std::uint64_t lowest = 0;                              // hole; an owed one if there is any
        Instant lowest_since;
        // What is owed must not expire while a long history of excused holes is gone through.
        Pass owed;
        Pass excused;
        Instant asked_at;
        std::optional<Round> round;

        void update(const Progress::Entry& entry, Instant now);
        std::uint64_t head_at(Instant time) const;
    };
    struct Spared {
        std::uint64_t first = UINT64_MAX;
        Instant asked_at;
    };
    struct Loss {
        std::uint64_t batches = 0;
        Instant at;
    };

    static std::optional<wire::NumberRange> next_page(const Progress::Entry& entry, Pass& pass,
                                                      wire::NumberRange within, Instant now);
    void pass_over_forbidden(Instant now);
    bool lacks_only_room(const StreamKey& key, const Search& search, Instant now) const;
    bool inquire(const StreamKey& key, Search& search, Instant now);
    void ask(Link& link, const StreamKey& key, Round& round, Instant now);
    void conclude(const StreamKey& key, Search& search, Instant now);
    RangeSet still_coming(const StreamKey& key, const Round& round);
    void limit_ranges(Instant now);
    void give_up(const StreamKey& key, RangeSet holes, bool may_live, Instant now);
    void report_spared(const StreamKey& key, RangeSet holes, Instant now);
    MissedBatches describe(const StreamKey& key, RangeSet holes, bool may_live) const;
    void pass_over_requests(const StreamKey& key, RangeSet& holes);

    Core& core_;
    MessageParts parts_;
    Progress& progress_;
    Repair& repair_;
    Deliveries& deliveries_;
    std::map<StreamKey, Search> searches_;
    std::map<StreamKey, Spared> spared_;  // see ask_for_spared(); each has holes
    std::map<crypto::NodeId, Loss> losses_;
    std::uint32_t last_id_ = 0;
    Instant tick_at_{};
    Instant hurried_at_{};
};

}  // namespace hearsay::gossip
