#pragma once

#include <map>
#include <set>

#include "daemon/gossip/neighbour/handshakes.h"
#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/overlay/beacons.h"
#include "daemon/gossip/overlay/lost_places.h"
#include "daemon/gossip/overlay/sites.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Whom to be linked with, and where to find them: a partial view in the manner of HyParView
// (Leitao, Pereira, Rodrigues 2007), the member directory serving as its passive view.
//
// Rules:
//   1. Up to kEveryoneMax members, everyone is linked with everyone.
//   2. Beyond, a node chooses kChosen neighbours at random among the living, one more while nobody
//      has chosen it, and replaces one that goes at once, without waiting out dials that nobody
//      answers; it accepts up to kAccepted others. So a network at rest has 4 to 12 links a node,
//      and is connected again seconds after half of all nodes have gone at once. What an operator
//      dialled stays besides.
//   3. A joiner is never turned away: a link beyond rule 2 lives kSurplusTime, enough to learn of
//      each other's members, and is then closed with other members to try. Of more than
//      kGuestsMax such links, and when the table is full, one goes at once.
//   4. Splits heal: while F of N members are failed, a random failed one is dialled every
//      max(1 s, N / 20F s), without back-off; a seed that is none of the living is dialled for
//      ever; and every kExploreInterval up to kExploreTogether nodes of the network dial a place
//      that rules 1 and 2 do not ask for.
//   5. A node does not close its last kRelaysMin links to full hosts. A leaf that has none draws
//      hubs every kHubSearchPause, since rule 2 may find only other leaves.
//   6. A leaf keeps kHubs hubs and, once it has one, no other link. No full host dials it. One
//      that is a leaf by itself keeps each link until that neighbour has shown another way
//      (Detours). A hub takes as many leaves as its table has room for. Beyond that it closes those
//      first that have another hub, so that each leaf keeps one for as long as that is possible.
//   7. Some links do not count for rule 2: those of leaves, those that Sites asks for, and up to
//      kDependentsMax, less the leaves, of hosts that have few others to go to. These are hosts
//      behind NAT, and hosts that keep coming back after they were closed for want of room, as
//      from behind a firewall.
//   8. When half of a node's neighbours fall silent or go together, most members may be dead. It
//      then sends stateless HELLOs to many at once, and dials those that answer.
//   9. A node with several interfaces may be the only way between their networks. It does not close
//      its last kRelaysMin links on any of them, and replaces those that others close.
//
// A candidate is a place that was named to us, with whoever named it: a seed for ever, a member's
// own signed presence, a beacon (a hint: it may be a spoofed one, so its address gets a single
// HELLO per kHintPause, however many beacons name it). Hosts that start together hear each other
// before they know any member, and one link would tell them of all. So kHintBurst hints are
// followed at once, and then one in each kHintInterval. The interval grows with Core::grace, since
// news of members travels slowly among late hosts, and each dial of a new address costs the whole
// LAN a broadcast. Failed dials back off up to kBackoffMax.
// While this node has a link, a place that no person has named and whose owner is not alive is
// given up after kLostAfter. A few of those are dialled in turn for ever (LostPlaces).
//
// Bounds: kCandidatesMax places; a full table lets the one go that failed most and is no seed.
class Overlay {
public:
    static constexpr std::size_t kEveryoneMax = 9;
    static constexpr std::size_t kChosen = 4;
    static constexpr std::size_t kAccepted = 6;
    static constexpr std::size_t kRelaysMin = 2;  // with fewer, one fault cuts a host off
    static constexpr std::size_t kGuestsMax = 16;
    static constexpr std::size_t kHandedMax = 8;
    static constexpr std::size_t kCandidatesMax = 4096;
    static constexpr std::size_t kAvoidedMax = 1024;
    static constexpr std::size_t kHintedMax = 1024;
    static constexpr Duration kHintPause = std::chrono::seconds(5);
    static constexpr int kHintBurst = 3;
    static constexpr Duration kHintInterval = std::chrono::seconds(1);
    // By then the first copy of a beacon has led to a link, unless its way is blocked.
    static constexpr Duration kHintCopyDelay = std::chrono::milliseconds(100);
    // A hint that led nowhere so often is nothing to keep; the next beacon brings it back.
    static constexpr unsigned kHintTries = 4;
    static constexpr Duration kBackoffFirst = std::chrono::seconds(1);
    static constexpr Duration kBackoffMax = std::chrono::seconds(30);
    static constexpr Duration kSeedBackoffMax = std::chrono::seconds(10);
    static constexpr Duration kLostAfter = std::chrono::minutes(2);  // a reboot. A guess
    static constexpr Duration kLostPause = std::chrono::seconds(5);  // 1 s without a link
    static constexpr std::size_t kLostTogether = 30;                 // of all nodes in that time
    static constexpr Duration kAvoidTime = std::chrono::minutes(1);
    static constexpr Duration kFullTime = std::chrono::seconds(20);
    // For a place that has led to this node itself. One that a person has named may be a load
    // balancer, so there the pause only doubles up to this, and up to kSeedBackoffMax without a
    // link.
    static constexpr Duration kSelfPause = std::chrono::minutes(10);
    static constexpr Duration kExploreInterval = std::chrono::seconds(30);
    static constexpr std::size_t kExploreTogether = 30;  // of all nodes in that time
    static constexpr Duration kTendInterval = std::chrono::milliseconds(500);
    static constexpr Duration kSurplusTime = std::chrono::seconds(1);
    static constexpr std::size_t kHubs = 2;
    static constexpr std::size_t kDependentsMax = DeliverySnapshot::kLeavesPerHub;
    static constexpr std::size_t kSpareLinks = 2;  // that leaves do not take, for other callers
    // A leaf that has a hub asks one without room for a second link only so often.
    static constexpr Duration kFullHubTime = std::chrono::minutes(5);
    // Rule 8: 1,280 HELLOs a second at most, until the node has been alone for Membership's limit.
    static constexpr std::size_t kSearchedFirst = 32;
    static constexpr std::size_t kSearchedMax = 128;
    static constexpr Duration kSearchPause = std::chrono::milliseconds(100);
    static constexpr Duration kSearchTime = Membership::kAloneAfter;
    static constexpr Duration kPlanInterval = std::chrono::seconds(1);  // of Sites
    static constexpr Duration kPlanDelay = std::chrono::milliseconds(50);  // after news
    static constexpr Duration kPartnerInterval = std::chrono::seconds(2);
    // Where there are none all members are looked at for them: a millisecond for 50,000, a guess.
    static constexpr Duration kHubSearchPause = std::chrono::seconds(5);

    // `beacons` knows the interfaces. Null: there is only one.
    Overlay(Core& core, Links& links, Membership& membership, Handshakes& handshakes, Instant now,
            const Beacons* beacons = nullptr);

    // `id`, if known, saves dialling a place whose owner is linked already.
    void add(const Endpoint& at, LearntFrom source, std::optional<crypto::NodeId> id, Instant now);
    // It is not followed before `from`.
    void add_hint(const Endpoint& at, const crypto::NodeId& named, Instant from);
    // A member's presence is new: dialled if rule 1 or Sites asks for it.
    void add_member(const crypto::NodeId& id, Instant now);
    void handle_link_up(const crypto::NodeId& id, const Endpoint& at);
    // Dialled again soon, unless it said that it leaves.
    void handle_link_down(const ClosedLink& closed, bool has_left, Instant now);
    void handle_reaped(const Whereabouts& reaped);
    // It is gone for good, so it is dialled only where a person has named the place.
    void forget_places_of(const crypto::NodeId& id);
    // Everybody worth dialling after a restart.
    std::vector<Whereabouts> remembered() const;
    void restore(const Whereabouts& member, Instant now);
    // Core::is_auto_leaf has changed.
    void handle_mode_changed(Instant now);
    // Somebody at this address has answered a stateless HELLO.
    void handle_answer(const Endpoint& at, Instant now);
    void handle_routes(const Link& from, ByteView bytes, Instant now);
    // Whether there is any address or member to dial.
    bool knows_anybody() const {
        return !candidates_.empty() || !membership_.all().empty() || !lost_.all().empty();
    }
    // Every address is due now, whatever its back-off.
    void dial_all(Instant now);
    void handle_failed_dial(const FailedDial& failed, Instant now);
    // Not dialled for kAvoidTime, and if it `is_refused` not accepted either.
    void avoid(const crypto::NodeId& id, bool is_refused, Instant now);
    // The host at this place was refused for its release. It is not dialled for kAvoidTime.
    void avoid_too_old(const crypto::NodeId& id, const Endpoint& at, Instant now);
    // Not dialled until it is welcome: it was put out of the network.
    void shun(const crypto::NodeId& id);
    // Avoided no more, and dialled at once if it would be dialled at all.
    void welcome(const crypto::NodeId& id, Instant now);
    bool is_avoided(const crypto::NodeId& id, Instant now) const;
    bool is_refused(const crypto::NodeId& id, Instant now) const;
    // Whoever is reached where an operator wants to connect is avoided no more.
    void note_reached(const crypto::NodeId& id, const Endpoint& at);
    // It has no room for us: not chosen for kFullTime.
    void note_full(const crypto::NodeId& id, Instant now);
    // Rule 1 holds. A node that has just started knows nobody, but may remember a thousand or hear
    // their beacons.
    bool is_small() const;
    // The neighbour comes from an address that it does not know as its own.
    bool is_behind_nat(const Link& link) const;
    // A living leaf is not dialled, but by leaves that have no hub and only each other.
    bool is_spared_leaf(const Member& member) const;
    // Before a link is opened: a full table lets one go.
    void make_room(Now now);

    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const;
    std::vector<CandidateSnapshot> snapshot(Instant now) const;

private:
    struct Candidate {
        LearntFrom source{};
        std::optional<crypto::NodeId> id;
        std::optional<crypto::NodeId> named;  // by a beacon, which may come from a spoofed address
        unsigned failures = 0;
        unsigned times_self = 0;  // in a row that it has led to this node
        Instant added_at;
        Instant next_try;
        std::optional<Instant> tried_at;
        bool is_further = false;  // not the first of its owner's addresses
        bool is_urged = false;    // by an operator: dialled once, even if its owner is linked
    };

    bool is_hint(const Candidate& candidate) const {
        return candidate.source == LearntFrom::beacon;
    }
    // Forgotten after some failures: a beacon or a scan tells of it anew.
    bool comes_back(const Candidate& candidate) const {
        return is_hint(candidate) || candidate.source == LearntFrom::scan;
    }
    static bool is_named(const Candidate& candidate) {
        return candidate.source == LearntFrom::seed || candidate.source == LearntFrom::operator_;
    }
    bool is_lost(const Candidate& candidate, Instant now) const;
    Duration known_before(const crypto::NodeId& id) const;
    void give_up(const Endpoint& at);
    void dial_lost(Instant now);
    Duration pause_after_self(Candidate& candidate) const;
    unsigned hellos_for(const Candidate& candidate) const;
    struct LinkCounts {
        std::size_t chosen = 0;
        std::size_t accepted = 0;
    };
    LinkCounts counts() const;
    bool is_counted(const Link& link) const;
    bool is_dependent(const Link& link) const;
    void find_dependents();
    void follow_sites(Instant now);
    void tend_hubs(Now now);
    bool is_own_leaf(const Link& link) const { return link.is_leaf() && !core_.is_leaf(); }
    std::size_t leaf_count() const;
    std::size_t leaves_max() const;
    Link* spare_leaf(Instant now);
    std::size_t links_wanted() const { return links_.acts_as_leaf() ? kHubs : kChosen; }
    std::size_t heard_relays(Instant now) const;
    void watch_neighbours(Instant now);
    void search(Instant now);
    std::optional<Endpoint> draw_address(const Member& member) const;
    std::size_t chosen_wanted() const;
    bool wants_links(Instant now) const;
    bool has_chosen_too_many() const;
    bool needs_tending() const;
    bool is_pointless(const Endpoint& at, const Candidate& candidate, Instant now) const;
    bool is_wanted(const Candidate& candidate, Instant now) const;
    bool is_owner_alive(const Candidate& candidate) const;
    bool is_spent(const Candidate& candidate) const;
    bool has_no_room(const crypto::NodeId& id, Instant now) const;
    void count_unknown_heard(Instant now);
    bool may_follow_hint(const Endpoint& at, Instant now);
    void schedule(const Endpoint& at, Candidate& candidate, Instant next_try);
    void forget_worst_candidate();
    void forget(std::map<Endpoint, Candidate>::iterator candidate);
    void dial_due(Instant now);
    void tend(Now now);
    void choose(Instant now);
    void search_hub(Instant now);
    void dial_hubs(Instant now);
    // The index of the interface on whose network that is; 0: beyond a router.
    std::uint32_t side_of(const Endpoint& at) const;
    bool has_several_sides() const;
    std::size_t count_on_side(std::uint32_t side) const;
    void rejoin_sides(Instant now);
    // By rule 5 or 9.
    bool is_needed(const Link& link) const;
    void dial_failed(Instant now);
    void explore(Instant now);
    bool dial_member(const Member& member, Instant now);
    std::vector<const Member*> draw_to_dial(MemberState state, std::size_t count,
                                            Instant now) const;
    void trim(Now now);
    Link* spare_accepted(Instant now);
    std::size_t count_settled_accepted(Instant now) const;
    Link* oldest_accepted();
    Link* oldest_guest(Instant now);
    void close_newest_chosen(Now now);
    bool is_asked_for(const Endpoint& at) const;
    bool is_asked_for(const Link& link) const {
        return is_asked_for(link.origin()) || is_asked_for(link.at());
    }
    void add_all(std::span<const Endpoint> addresses, LearntFrom source, const crypto::NodeId& id,
                 Instant now);
    void close_full(Link& link, Now now);

    Core& core_;
    Links& links_;
    Membership& membership_;
    Handshakes& handshakes_;
    const Beacons* beacons_;
    std::set<std::uint32_t> thinned_sides_;  // a link there was closed since the last tend()
    std::map<Endpoint, Candidate> candidates_;
    std::size_t hint_count_ = 0;  // of the candidates
    std::size_t further_count_ = 0;  // likewise; none of them is a hint
    std::set<std::pair<Instant, Endpoint>> due_;
    struct Avoided {
        Instant until;
        bool is_refused = false;
    };
    std::map<crypto::NodeId, Avoided> avoided_;
    std::set<crypto::NodeId> shunned_;  // as many as the keeper has banned
    std::map<crypto::NodeId, Duration> known_before_;  // this start; as many as were restored
    LostPlaces lost_;
    Instant dial_lost_at_;
    std::map<Endpoint, Instant> hinted_;  // addresses that had a HELLO for a hint, until when
    Instant hints_paid_at_;               // each that is followed adds kHintInterval
    std::size_t unknown_heard_ = 0;       // senders of beacons that are not members yet
    std::map<crypto::NodeId, Instant> full_;
    struct Turned {
        Instant first;
        Instant last;
    };
    std::map<crypto::NodeId, Turned> turned_away_;  // callers, for want of room
    std::set<crypto::NodeId> dependents_;
    struct Search {
        Instant until;
        Instant next_at;
        std::size_t count = kSearchedFirst;
        std::set<Endpoint> asked{};
        std::set<Endpoint> dialled{};
    };
    std::optional<Search> search_;
    std::size_t links_lost_ = 0;  // lately: each within link.dead_after of the one before
    Instant link_lost_at_;
    std::size_t links_missed_ = 0;  // lost or silent, when that was last looked at
    Instant watch_at_;
    Sites sites_{core_, links_, membership_};
    Instant plan_at_;
    Instant partners_at_;
    Instant tend_at_;
    Instant hub_search_at_;
    Instant dial_failed_at_;
    Instant explore_at_;
};

}  // namespace hearsay::gossip
