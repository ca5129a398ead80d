// An operator's commands on many jobs.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {
namespace {

TEST_CASE("the host that asks for a long change hears how far it has got", "[sim][commands]") {
    QueueHosts hosts(ethernet(2, base_seed()));
    host::QueueOrder order{QueueHosts::kQueue, {"jobs/*"}};
    order.holders = {hosts.network().node(0).id};
    hosts.create(0, order);
    hosts.network().run_for(3s);
    for (int batch = 0; batch < 5; ++batch) {
        hosts.publish_together(0, std::vector<QueueHosts::Job>(500));
        hosts.network().run_for(1s);
    }
    const auto progress = std::make_shared<std::uint64_t>(0);
    const auto result =
        hosts.command(1, {.verb = host::JobCommand::Verb::cancel, .progress = progress});
    CHECK(result.value().count == 2500);
    CHECK(*progress == 2000);
}

}  // namespace
}  // namespace hearsay::sim
