// New hosts whose programs start before their network, and so create a queue that exists already.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {
namespace {

TEST_CASE("hosts that have created the queue on their own displace no holder", "[sim][newcomers]") {
    const std::size_t count = GENERATE(1U, 2U);
    const std::uint64_t seed = base_seed() + GENERATE(0U, 1U, 2U, 3U, 4U, 5U);
    CAPTURE(count, seed);
    QueueHosts hosts(ethernet(4, seed));
    Network& network = hosts.network();
    hosts.create(0);
    network.run_for(3s);
    const std::vector<std::size_t> established = network.running();
    const std::vector<std::size_t> holders = hosts.holders(0);

    std::vector<std::size_t> newcomers;
    while (newcomers.size() < count) {
        newcomers.push_back(network.add_node(network.running()));
        network.partition({established, newcomers});
    }
    hosts.create(newcomers.front());
    hosts.add_worker({.host = newcomers.front()});
    REQUIRE(
        network.run_until([&] { return hosts.holders(newcomers.front()).size() == count; }, 2min));
    hosts.publish(established.front(), {});
    network.heal();
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 2min));
    network.run_for(10s);
    for (const std::size_t host : network.running()) CHECK(hosts.holders(host) == holders);
    CHECK(hosts.jobs.front().starts.size() == 1);
}

}  // namespace
}  // namespace hearsay::sim
