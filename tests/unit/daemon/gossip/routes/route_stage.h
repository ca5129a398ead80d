#pragma once

#include "daemon/gossip/routes/fetcher.h"
#include "daemon/gossip/routes/server.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {

// A Stage with the receiving side of routes. It can dial nobody, so what it sends is flooded.
struct RouteStage : Stage {
    RouteStage() {
        letters.addresses_of = [](const Member&, Instant) { return std::vector<Endpoint>(); };
    }

    // Gives the verdict of `judge` on each routed batch and value that waits for one.
    void judge_all(const std::function<bool(const VerifyJob&)>& judge, Now now) {
        collect();
        for (const VerifyJob& job : std::exchange(put.jobs, {})) {
            const VerifyDesk::Claim claim = desk.settle(job.ticket).value();
            if (claim.purpose == VerifyDesk::Purpose::value)
                board.handle_verdict(claim.key, judge(job), now);
            else
                carrier.handle_verdict(claim.key, judge(job), now);
        }
        collect();
    }

    Board board{core, links, desk, keeping};
    Throttle throttle{core};
    Mixing mixing{core, links, membership, keeping};
    PublishGate gate{core, pace, backpressure, fetch, throttle, mixing};
    DirectLetters letters{core, direct_links, membership, keeping, gate, deliverer};
    Wants wants;
    RouteTable table{core, links, membership, keeping, board, streams.progress(), wants};
    RouteCarrier carrier{core, parts(), intake, direct_links, letters, table};
    RouteServer server{core, parts(), deliverer.history(), carrier};
    RouteFetcher fetcher{core, parts(), intake, deliverer.history(), table, wants, carrier};
};

}  // namespace hearsay::gossip::ground
