#pragma once

#include <map>

#include "daemon/gossip/neighbour/handshakes.h"
#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/overlay/ways.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Finds the dead that have no neighbour to notice them, by probing members without a link.
//
// A probe asks for the key, since another host may have the address by now. It sends stateless
// HELLOs to the member's addresses in turn, and follows an answer with a handshake that ends once
// the other side has signed. A member that has not proved its key after kTries is accused. Tries
// count only while some neighbour is heard: otherwise the fault may be this node's own.
//
// Members are probed
//   1. in a sweep, kSweepDelay after any member has failed, left or restarted, because it may have
//      been somebody's last neighbour. Each node walks the ring of keys from its own until it meets
//      a living member that sweeps too. Together they cover every member, with one probe each.
//      After several departures they walk to the second such member, because two accusers are
//      believed sooner than one. Each step of the walk probes twice as many as the one before.
//      A leaf with a hub does not sweep: behind NAT it would accuse every other leaf.
//   2. kWatchDelay after their link was closed in order, if it may have been their last. An
//      operator can keep them from new links, so that is repeated for kWatchTime.
//   3. when they are due for a recheck (Accusations, rule 3; Membership::kProbedWithin).
//
// Bounds: kProbesMax probes at a time, and as many watched members.
class Sweep {
public:
    // A member that leaves closes its links 300 ms after it has said so.
    static constexpr Duration kSweepDelay = std::chrono::milliseconds(500);
    // Departures that are noticed within this time may have happened together.
    static constexpr Duration kWindow = std::chrono::seconds(5);
    static constexpr Duration kStepPause = std::chrono::milliseconds(200);
    static constexpr std::size_t kStepMax = 64;
    // With a tenth of all datagrams lost, one living member in 20,000 misses all of them.
    static constexpr unsigned kTries = 6;
    static constexpr Duration kTryPause = std::chrono::milliseconds(250);
    static constexpr std::size_t kProbesMax = 256;
    static constexpr Duration kWatchDelay = std::chrono::seconds(2);
    static constexpr Duration kWatchPause = std::chrono::seconds(10);
    // A little longer than Overlay::kAvoidTime.
    static constexpr Duration kWatchTime = std::chrono::seconds(75);

    Sweep(Core& core, const Links& links, Membership& membership, Handshakes& handshakes)
        : core_(core), links_(links), membership_(membership), handshakes_(handshakes) {}

    void handle_departure(Instant now);
    void handle_link_down(const ClosedLink& closed, Instant now);
    // Somebody at this address has answered a HELLO.
    void handle_answer(const Endpoint& at, Instant now);
    void handle_identity(const Identity& identity, Instant now);
    // This node was not running, so answers may have come too late.
    void note_slept();

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Probe {
        std::vector<Endpoint> addresses;  // at which no other key has answered
        Instant again_at;
        unsigned tries_left = kTries;
        unsigned sent = 0;
        bool was_answered = false;
        bool is_of_walk = false;  // of the one that is under way
    };
    struct Walk {
        crypto::NodeId last;       // in the ring so far
        std::size_t wanted = 1;    // living members that sweep, still to be met
        std::size_t step_size = 1;
        Instant step_at;
    };
    struct Watch {
        Instant probe_at;
        Instant until;
    };

    void begin_due_walk(Instant now);
    void begin_walk(std::size_t wanted, Instant now);
    void step(Ways& ways, Instant now);
    std::vector<const Member*> next_in_ring(const crypto::NodeId& after, std::size_t count) const;
    void note_living(const Member& member);
    void probe_watched(Ways& ways, Instant now);
    bool has_room() const { return probes_.size() < kProbesMax; }
    Probe& begin_probe(const Member& member, Ways& ways, Instant now);
    // False: it is over.
    bool go_on(const crypto::NodeId& id, Probe& probe, bool is_counted, Instant now);

    Core& core_;
    const Links& links_;
    Membership& membership_;
    Handshakes& handshakes_;
    std::map<crypto::NodeId, Probe> probes_;
    std::optional<Instant> probes_due_;
    std::optional<Walk> walk_;
    std::optional<Instant> sweep_at_;
    std::optional<Instant> departed_at_;
    bool are_departures_many_ = false;
    std::map<crypto::NodeId, Watch> watched_;
    std::optional<Instant> watched_due_;
};

}  // namespace hearsay::gossip
