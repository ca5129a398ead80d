#pragma once

#include "daemon/gossip/messages/publish/mixing.h"
#include "daemon/gossip/messages/repair/inventory.h"
#include "daemon/gossip/routes/advisor.h"
#include "daemon/gossip/routes/server.h"

namespace hearsay::gossip {

// The publisher's side of routes: decides for each batch whether it takes one, and which.
//
// A route is a further stream of this host. Its readers and its topics never change, so a host that
// has an old statement of it still judges its numbers rightly. Topics share one while the same
// hosts read them. When another host begins to read some, the route rests and they go to others.
//
// The last few routes are kept for whole first levels, and go to all hosts that read anything
// there. Whatever finds no route is flooded, which is always right.
class Router final : public PublishRoutes {
public:
    static constexpr double kStatementRate = 10;
    static constexpr double kStatementBurst = 128;
    // On every host a statement lasts for up to so long after the last message of its route, and at
    // least for the second, in which that message's loss is reported.
    static constexpr Duration kStatedAhead = std::chrono::minutes(10);
    static constexpr Duration kStatedAheadMin = std::chrono::minutes(1);
    // More copies would cross the link to another site than on the flood.
    static constexpr std::size_t kMembersPerSiteMax = 2;
    // So many hosts are tried as holders, beyond those that are needed.
    static constexpr std::size_t kSpareCandidates = 3;
    // So many topics of jobs that have no levels are named one by one. Each takes a new route.
    static constexpr std::size_t kNamedJobTopicsMax = 8;
    // A first level takes two routes, and two more whenever a further host begins to read it.
    static constexpr std::size_t kWideRoutes = 12;

    Router(Core& core, const Membership& membership, Board& board, Mixing& mixing,
           Inventory& inventory, RouteTable& table, RouteCarrier& carrier, RouteServer& server)
        : core_(core),
          board_(board),
          mixing_(mixing),
          inventory_(inventory),
          table_(table),
          carrier_(carrier),
          server_(server),
          advisor_(membership, table) {}

    // Sets its route, what it follows and its number in this run.
    void plan(Draft& draft, Now now);
    // The batch of the draft that was planned last.
    void send(StoredBatch& batch, Instant now);

    std::size_t added_bytes_max() const override;
    std::vector<crypto::NodeId> slow_members(Instant now) override {
        return carrier_.slow_members(now);
    }
    bool sends_to(const Draft& draft, const crypto::NodeId& host) const override;
    bool has_route(const Draft& draft) const override;
    std::uint64_t group_of(const Draft& draft) const override;

    void handle_timeout(Now now);
    RoutingSnapshot snapshot(Now now) const;

private:
    using Hosts = std::vector<crypto::NodeId>;
    struct Route {
        std::uint64_t epoch = 0;  // of its stream
        Hosts readers;
        std::size_t copies = 0;
        Hosts holders{};
        RouteStatement says{};
        std::uint64_t until_ms = 0;       // of the statement
        std::uint64_t used_until_ms = 0;  // the end of its last batch
        Instant opened_at{};
        Instant lives_until{};  // its last batch, by the monotonic clock
        bool is_resting = false;
        bool has_failed = false;  // the last batch for it was flooded instead

        bool is_addressed() const { return (epoch & wire::kLetterEpoch) != 0; }
        // A wall clock that jumps ahead must not end a route whose batches can still be fetched.
        bool has_ended(Now now) const {
            return until_ms <= now.wall.ms && lives_until <= now.monotonic;
        }
        // Whether it goes where the draft has to, and whether it also names its topics.
        bool suits(const Draft& draft, const Hosts& its_readers) const;
        bool names(const Draft& draft) const;
    };
    // Of a stream, for subscribers.
    struct LastBatch {
        std::uint64_t seq = 0;
        Instant at{};
        std::uint64_t latest_ms = 0;  // by the wall clock, of all batches of its stream
    };
    // The `seq` that programs see. It is that of the flooded stream until a batch takes a route.
    struct Sequence {
        std::uint64_t last = 0;
        bool spans_streams = false;
    };

    bool is_routed(const Draft& draft) const;
    std::optional<Hosts> readers_of(const Draft& draft) const;
    template <typename Reads>
    std::optional<Hosts> hosts_that(const Reads& reads) const;
    bool is_read_by_others(const Route& route, std::string_view pattern) const;
    // False: its statement has no room for that topic.
    bool cover(Route& route, const std::string& topic, bool has_jobs) const;
    bool choose_holders(Route& route, Instant now);
    bool is_narrow(const Route& route) const;
    std::optional<Route> new_route(const Draft& draft, Hosts readers, Now now) const;
    bool take(Route route, const Draft& draft, Now now);
    std::uint64_t find_route(const Draft& draft, Now now);
    bool has_few_routes_left(Now now) const;
    void choose_way(Draft& draft, Now now);
    void name_followed(Draft& draft, Now now);
    void give_run_seq(Draft& draft);

    Core& core_;
    Board& board_;
    Mixing& mixing_;
    Inventory& inventory_;
    RouteTable& table_;
    RouteCarrier& carrier_;
    RouteServer& server_;
    RouteAdvisor advisor_;
    std::uint64_t epoch_ = 0;
    std::map<std::uint64_t, Route> routes_;    // by wire::route_of()
    std::map<std::uint64_t, LastBatch> last_;  // by epoch
    std::array<Sequence, 2> sequences_{};      // of messages for all, and of addressed ones
    Sequence* sequence_ = nullptr;             // of the last draft, if it has messages
    bool is_read_ = false;                     // of the last draft: subscribers get it
    std::uint64_t table_version_ = 0;
    bool is_short_of_routes_ = false;  // only those of kWideRoutes are left
    TokenBucket statements_{kStatementRate, kStatementBurst};
};

}  // namespace hearsay::gossip
