#pragma once

#include "daemon/gossip/messages/repair/gaps.h"
#include "daemon/gossip/routes/carrier.h"

namespace hearsay::gossip {

// The receiver's side of routes. Whether this host is owed a route follows from its own readers and
// the route's topics, not from being named. So a publisher's stale idea of who reads what costs a
// delay and never a message.
//
// Numbers that nobody here wants are accounted for, like those that a hub has filtered out. The
// others are holes like any, which Gaps reports once they have been searched for here.
//
// A search goes in rounds. Each asks the living members in turn, the publisher first: how far the
// stream goes and which numbers are older than what is wanted, and then page by page for what is
// missing. If something still is, it asks all hosts once who has any. A round begins when a hole
// stays, when more is wanted, and when hosts come or go.
//
// After a restart a round leaves out the copies that no reader lacks, as Refetch does on the flood.
// They get a round of their own behind it, which gives way to any other and rests while the store
// has no room.
class RouteFetcher {
public:
    static constexpr Duration kTick = std::chrono::milliseconds(20);
    // A younger hole is mostly on its way.
    static constexpr Duration kHolePatience = std::chrono::milliseconds(200);
    static constexpr Duration kReplyWait = std::chrono::seconds(2);
    static constexpr Duration kOfferWait = std::chrono::milliseconds(500);
    // A page that has not come is asked for again, which repeats nothing that is still queued.
    static constexpr unsigned kTriesMax = 8;
    static constexpr std::size_t kOfferersMax = 8;
    // The age of a batch is known to about this.
    static constexpr Duration kExpiryMargin = std::chrono::seconds(1);

    RouteFetcher(Core& core, MessageParts parts, const Intake& intake, Deliveries& deliveries,
                 RouteTable& table, Wants& wants, RouteCarrier& carrier)
        : core_(core),
          parts_(parts),
          progress_(parts.streams.progress()),
          intake_(intake),
          deliveries_(deliveries),
          table_(table),
          wants_(wants),
          carrier_(carrier) {}

    // After a restart: what was delivered before is fetched again, as neighbours bring the rest.
    void begin(Now now);
    // See Engine.
    // `left_at`: if the reader goes on where it was, when that was.
    bool look_back(std::span<const std::string> patterns, const ReplayStart& start,
                   std::optional<Instant> left_at, Instant now);
    bool is_looking_back() const { return looking_back_ > 0; }
    Gaps::RouteSearch search_of(const StreamKey& key) const;

    // To be called after every change of the RouteTable, before anything else.
    void follow_changes(Instant now);
    void handle_reply(const crypto::NodeId& from, const RouteReply& reply, Now now);
    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const;

private:
    struct Round {
        std::vector<crypto::NodeId> sources;  // the last is being asked
        std::uint64_t last = 0;               // the highest number that it is about
        Instant until{};
        std::uint32_t request = 0;  // that has had no reply yet
        bool knows_source = false;  // it has said how far the stream goes
        std::uint64_t next = 1;     // to ask that source for
        std::uint64_t page_first = 0;
        std::uint64_t awaited = 0;  // the last number that the source has sent
        unsigned tries = 0;
        // That number can overtake others whose packets were lost. So what the page still lacks is
        // asked for again, up to kTriesMax times, until the source has none of it.
        std::optional<wire::NumberRange> unsure{};
        unsigned repeats = 0;
        // A repeat has waited in vain for this number. This host may refuse that batch, so later
        // pages do not wait for it again.
        std::uint64_t repeated_to = 0;
        bool is_incomplete = false;  // a source has not done its part
        bool is_final = false;       // RouteReply::is_final
        bool has_asked_all = false;
    };
    // What a source with all living batches had when a reader asked for the past. Where lifetimes
    // differ, only this tells those that expire during the fetch from those that had before. A
    // count would not do: a batch that the source no longer had could make up for a lost one.
    struct Stock {
        wire::NumberRange numbers;
        std::uint64_t digest = 0;    // what digest_settled() gives once exactly those have come
        std::uint64_t given_up = 0;  // StreamWindow::given_up()
    };
    struct Search {
        Demand demand{};
        std::uint64_t first = 0;            // RouteStatement::first
        Duration lifetime{};                // likewise
        std::vector<std::string> topics{};  // likewise
        std::uint64_t members_digest = 0;
        // After a clean stop, no higher number is older than the readers from before that stop.
        std::uint64_t stopped_at = UINT64_MAX;
        // The numbers up to each of these are: older than oldest(); than owed_since; not to be
        // had from a member; expired; not to be had from any host.
        std::uint64_t old_to = 0;
        std::uint64_t excused_to = 0;
        std::uint64_t searched_to = 0;
        std::uint64_t expired_to = 0;
        std::uint64_t asked_all_to = 0;
        Instant expired_at{};  // when expired_to was set
        std::vector<crypto::NodeId> offerers{};
        std::uint64_t hole = 0;  // the first above searched_to
        Instant hole_since{};
        bool is_due = false;
        std::optional<Instant> looks_back_since{};
        std::optional<Stock> stock{};  // only while it looks back
        bool holds_order = false;
        std::optional<Round> round{};
        // Up to here a reader that resumed has taken excuses back: see Gaps::RouteSearch.
        std::uint64_t asked_to = 0;
        Instant asked_at{};
        RangeSet copies{};  // that rounds leave out until it is their turn
        bool is_turn_of_copies = false;
        std::uint64_t wanted_count = 0;          // of Refetch, when the round began
        Instant looks_back_to = Instant::max();  // the earliest that those who look back ask for

        // What is older is not wanted, or had expired before it was asked for and is no loss.
        Instant oldest(Instant now) const {
            const Instant asked = looks_back_since.value_or(now);
            return std::max(demand.since,
                            std::min(demand.owed_since, asked - lifetime - kExpiryMargin));
        }
    };
    using Route = RouteTable::Route;

    void follow_route(const StreamKey& key, Instant now);
    // When a reader has begun, if the wall clock has dated that: see follow_clock().
    Instant corrected_for_lag(Instant since) const;
    Demand demand_for(const StreamKey& key, const Route& route, Instant now) const;
    bool lacks_copies_since(const StreamKey& key, const Search& search, Instant since,
                            Instant now) const;
    void note_resumed(const StreamKey& key, Search& search, Instant now) const;
    void widen(const StreamKey& key, Search& search, bool takes_back_excuses, Instant now);
    void follow_hosts(const StreamKey& key, Search& search, const Route& route, Instant now);
    bool may_live(const StreamKey& key, const Route& route, Instant now) const;
    void describe_ended(const StreamKey& key, const Search& search, std::uint64_t last);
    bool may_have_passed_over(std::span<const std::string> patterns, Instant since, Instant now);
    void reopen(const StreamKey& key, std::uint64_t first, bool takes_back_excuses, Instant now);
    bool is_own(const StreamKey& key) const {
        return key.publisher == core_.self_id && wire::run_of(key.epoch) == core_.epoch;
    }
    void pass_over_old(const StreamKey& key, Search& search, Instant now);
    void look_at_holes(Instant now);
    void make_due(const StreamKey& key, Search& search);
    std::vector<wire::NumberRange> missing(const StreamKey& key, const Search& search,
                                           wire::NumberRange within) const;
    void begin_round(const StreamKey& key, Search& search, Instant now);
    void put_copies_last(Search& search) const;
    // False: the round is over.
    bool advance(const StreamKey& key, Search& search, Now now);
    bool ask_source(const StreamKey& key, Search& search, Now now);
    void end_round(const StreamKey& key, Search& search, Instant now);
    bool has_all_of(const StreamKey& key, const Stock& stock) const;
    void take_stock(Search& search, const RouteReply& reply, Instant now) const;
    void report_lost_past(const StreamKey& key, const Search& search, Instant now);
    void follow_clock(Now now);
    void hold_order(const StreamKey& key, Search& search);
    void hold_order_for_early_reader(const StreamKey& key, Search& search, Instant now);
    void release_order(const StreamKey& key, Search& search);
    void stop_looking_back(const StreamKey& key, Search& search);

    Core& core_;
    MessageParts parts_;
    Progress& progress_;
    const Intake& intake_;
    Deliveries& deliveries_;
    RouteTable& table_;
    Wants& wants_;
    RouteCarrier& carrier_;
    std::map<StreamKey, Search> searches_;  // one for each route but those of this run
    std::set<StreamKey> active_;            // those that are due, or have a round
    std::map<StreamKey, Instant> awaited_;  // see begin()
    Now started_{};
    Now stepped_{};         // when the last step of the wall clock was noticed, or the start
    Duration clock_lag_{};  // how far the wall clock was behind then, as far as is known
    std::size_t looking_back_ = 0;
    bool has_early_ordered_reader_ = false;  // it has looked back while this host was joining
    std::uint64_t wants_version_ = 0;
    std::uint64_t hosts_version_ = 0;
    std::vector<std::string> filter_;  // flood.topics
    std::uint32_t last_request_ = 0;
    Instant tick_at_{};
};

}  // namespace hearsay::gossip
