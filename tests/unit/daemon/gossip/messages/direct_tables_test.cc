#include "daemon/gossip/direct/links.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip {
namespace {

TEST_CASE("after direct links to thousands of passing hosts the living are still reached",
          "[direct]") {
    ground::Ground ground;
    VerifyDesk desk(ground.core);
    Handshakes handshakes(ground.core, desk);
    DirectLinks links(ground.core, handshakes, desk);
    const Instant now = ground::kStart;
    const auto link_to = [&](unsigned host) {
        Established near = ground::make_session(ground, host, false).near;
        near.our_session = host;
        links.establish(std::move(near), now);
    };
    const auto reaches = [&](unsigned host) {
        const auto nowhere = [] { return std::vector<Endpoint>(); };
        return links.reach(ground::node_of(host), ground::kEpoch, nowhere, now);
    };
    // It also ends that link.
    const auto judge = [&](unsigned host) {
        const DirectLinks::Copy copy = links.judge(ground::node_of(host), {0, host, 1, 0}, now);
        ground.take();
        return copy;
    };
    constexpr unsigned kServer = 2;
    constexpr auto kLast = static_cast<unsigned>(
        kServer + 1 + std::max(DirectLinks::kHostsMax, DirectLinks::kEndedMax));
    link_to(kServer);
    for (unsigned pod = kServer + 1; pod <= kLast; ++pod) {
        link_to(pod);
        REQUIRE(reaches(pod));
        REQUIRE(judge(pod) == DirectLinks::Copy::first);
    }
    CHECK(reaches(kServer));
    CHECK(judge(kServer + 1) == DirectLinks::Copy::unknown);
    CHECK(judge(kLast) == DirectLinks::Copy::first);
}

}  // namespace
}  // namespace hearsay::gossip
