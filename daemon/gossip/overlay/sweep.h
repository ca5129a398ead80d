#pragma once

#include <map>
#include <utility>

#include "daemon/gossip/neighbour/handshakes.h"
#include "daemon/gossip/statements/membership.h"

namespace hearsay::gossip {

// After a mass failure, asks members nobody may be linked with any more. With four to twelve links
// a node, the neighbours of the dead notice them; but when half of a network goes at once, some of
// the dead had only dead neighbours, and would be listed as alive until their presence lapses.
//
// Rules:
//   1. Two members suspected within kWindow, by us or by others, begin a sweep of kLength: every
//      kPause a random living member without a link here gets a HELLO for which nothing is kept
//      (Handshakes::knock). By others too: an accusation that was flooded while the network was
//      in pieces has not reached everybody.
//   2. Who answers none of kTries, kTryPause apart, is accused like a silent neighbour: two
//      accusers are needed, and a newer presence refutes.
//   3. Whoever was itself asleep forgets what it has asked, and begins its rechecks again.
//   4. Links are also closed in order: by an operator, or with a removed secret. Who dies after
//      that has no neighbour to notice. So every kWatchPause a random living member that was once
//      linked here and is no more is asked in the same way, but kWatchTries times, so that where
//      much is lost no living one is accused. Who does not answer is accused, and not asked again
//      before there is a new link: perhaps only the way from here has gone.
//   5. Who has just come was told of the dead as if they lived: nobody repeats old accusations. So
//      kSettle after its first link a node begins a sweep of its own, with kWatchTries.
//      Who has slept for long has come anew.
//   6. Members that are due for a recheck (Accusations, rule 3) are probed as in a sweep, one every
//      kPause. One that has no address to probe is accused at once, and can refute that.
// Bounds: kAskedMax members at a time, each once in a sweep, however often it is prolonged; whoever
// joins meanwhile is left out.
class Sweep {
public:
    static constexpr Duration kWindow = std::chrono::seconds(2);
    static constexpr Duration kLength = std::chrono::seconds(10);
    static constexpr Duration kPause = std::chrono::milliseconds(100);
    static constexpr Duration kTryPause = std::chrono::milliseconds(500);
    static constexpr unsigned kTries = 3;
    static constexpr std::size_t kAskedMax = 64;
    static constexpr Duration kWatchPause = std::chrono::seconds(10);
    static constexpr unsigned kWatchTries = 8;
    static constexpr Duration kSettle = std::chrono::seconds(5);

    Sweep(Core& core, Membership& membership, Handshakes& handshakes)
        : core_(core), membership_(membership), handshakes_(handshakes) {}

    void handle_suspicion(Instant now);
    void handle_link_up(Instant now) {
        if (!std::exchange(has_met_, true)) first_at_ = now + kSettle;
    }
    // A link was closed in order.
    void handle_close(Instant now) {
        if (!watch_at_) watch_at_ = now + kWatchPause;
    }
    void handle_answer(const Endpoint& at) { asked_.erase(at); }
    void come_anew() { has_met_ = false; }
    void forget_asked();

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Asked {
        crypto::NodeId id;
        unsigned tries_left = 0;
        Instant again_at;
        bool is_recheck = false;
    };

    // Or prolongs the one that is under way.
    void begin(unsigned tries, Instant now);
    void ask_another(Instant now);
    void ask_former(Instant now);
    void recheck(Instant now);
    // Null: it has no address that can be probed.
    Asked* ask(const Member& member, unsigned tries, Instant now);
    const Member* draw();
    void ask(const Endpoint& at, Asked& asked, Instant now);

    Core& core_;
    Membership& membership_;
    Handshakes& handshakes_;
    bool has_met_ = false;
    std::optional<Instant> first_at_;
    std::optional<Instant> suspected_at_;
    unsigned tries_ = 0;  // of this sweep
    Instant until_;
    Instant next_at_;
    Instant next_recheck_at_;
    std::optional<Instant> watch_at_;  // unset: nobody to watch
    std::map<Endpoint, Asked> asked_;
    std::vector<crypto::NodeId> unasked_;  // in this sweep
};

}  // namespace hearsay::gossip
