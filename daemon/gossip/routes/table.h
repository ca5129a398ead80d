#pragma once

#include "daemon/gossip/routes/formats.h"
#include "daemon/gossip/routes/wants.h"
#include "daemon/gossip/statements/values/board.h"

namespace hearsay::gossip {

// What all hosts know about routes (docs/decisions/routing.md#routes): who lives, who reads what,
// and which routes there are. The last two are values on the Board.
//
// A host says what it reads only while some host asks for that. So a network without routed topics
// has no such values, and this does nothing.
//
// Bound: limits.streams routes. Further ones are treated as if their statement were lost.
class RouteTable {
public:
    // A look at the members takes time in their number.
    static constexpr Duration kLookPause = std::chrono::milliseconds(100);
    // For so long after a reason to ask, a host asks; for so long after the last that has, all
    // answer.
    static constexpr Duration kAskFor = std::chrono::hours(1);
    static constexpr Duration kAnswerFor = std::chrono::minutes(10);
    // A statement ends so long before its value. It is the default of flood.clock_skew_max.
    static constexpr Duration kClockError = std::chrono::minutes(5);
    static constexpr double kAnnounceRate = 10;
    // For the interests, when a host begins to ask. One whose clock is wrong can set no value.
    static constexpr Duration kAnswerWait = std::chrono::seconds(2);

    // A living host other than this one.
    struct Host {
        crypto::NodeId id;
        std::uint64_t epoch = 0;
        bool is_leaf = false;
        bool is_waited_for = false;          // it is no configured leaf
        bool has_skewed_clock = false;
        const Interest* interest = nullptr;  // null: it has not said, and fetches what it reads

        bool reads(std::string_view pattern, bool is_addressed) const {
            return interest != nullptr && interest->reads(pattern, is_addressed);
        }
    };
    struct Route {
        RouteStatement says;
        std::uint64_t until_ms = 0;
        Instant known_since;  // with this `first`
    };

    RouteTable(Core& core, const Links& links, const Membership& membership, const Keeping& keeping,
               Board& board, const Progress& progress, Wants& wants)
        : core_(core),
          links_(links),
          membership_(membership),
          keeping_(keeping),
          board_(board),
          progress_(progress),
          wants_(wants) {}

    // What this host has announced before a restart is still wanted, until its readers are back.
    void begin(Now now);
    bool is_in_use(Instant now) const;
    // This host would route, or could advise it.
    void ask_interests(Instant now) { asks_until_ = now + kAskFor; }

    // By id. The pointers in them are good until the next handle_timeout().
    const std::vector<Host>& hosts() const { return hosts_; }
    const Host* find(const crypto::NodeId& id) const;
    // All hosts have said what they read, or have had the time for it. One that joins after that is
    // not waited for.
    bool knows_readers() const { return knows_readers_; }
    // The first rises when hosts come or go, and the second also when their interest changes.
    std::uint64_t hosts_version() const { return hosts_version_; }
    std::uint64_t version() const { return version_; }
    // Those that could hold spare copies for that publisher, best first; this host among them.
    std::vector<crypto::NodeId> holders_for(const crypto::NodeId& publisher) const;

    const std::map<StreamKey, Route>& routes() const { return routes_; }
    std::vector<RoutingSnapshot::Topic> topics_of_others(Instant now) const;
    // Those that have come, changed or ended.
    std::set<StreamKey> take_changed() { return std::exchange(changed_, {}); }
    // Its publisher and the hosts that it names, as far as they live. Not this host.
    std::vector<const Host*> members_of(const StreamKey& key, const Route& route) const;
    bool is_named(const StreamKey& key, const Route& route) const;
    // Whether this host has to keep its batches: it is named, or stands in for one that has gone.
    bool is_kept_here(const StreamKey& key, const Route& route, Instant now) const;

    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const;

private:
    bool asks(Instant now) const { return now < asks_until_ || !core_.config.flood.routed.empty(); }
    bool read_news(Now now);
    bool is_over(std::uint64_t until_ms, WallTime now) const;
    void read_route(const StreamKey& key, const Value* value, Now now);
    void look_at_hosts(bool has_new_interest, Instant now);
    void await_answers(Instant now);
    Interest own_interest(Now now) const;
    void announce(Now now);

    Core& core_;
    const Links& links_;
    const Membership& membership_;
    const Keeping& keeping_;
    Board& board_;
    const Progress& progress_;
    Wants& wants_;

    std::map<crypto::NodeId, Interest> interests_;
    std::vector<Host> hosts_;
    bool has_all_presences_ = false;
    bool have_all_answered_ = false;
    Instant answers_due_ = Instant::max();
    bool knows_readers_ = false;
    std::uint64_t hosts_digest_ = 0;
    std::uint64_t hosts_version_ = 0;
    std::uint64_t version_ = 0;
    Instant look_at_{};
    Instant sweep_at_{};
    WallTime swept_at_;  // which goes on while the machine is suspended

    std::map<StreamKey, Route> routes_;
    std::set<StreamKey> changed_;

    Instant asks_until_ = Instant::min();
    Instant answers_until_ = Instant::min();
    bool is_asked_ = false;                           // by a living host
    std::optional<std::uint64_t> announced_version_;  // of Wants
    TokenBucket announcements_{kAnnounceRate, kAnnounceRate};
};

}  // namespace hearsay::gossip
