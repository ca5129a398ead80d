#include "tests/sim/bandwidth/scenario.h"

namespace hearsay::sim {

TEST_CASE("hosts that cannot be dialled keep their links", "[sim][slow_links][firewall]") {
    Options options = ethernet(13);
    for (std::size_t node = 3; node < 13; ++node) options.host(node).is_firewalled = true;
    Scenario run(options);
    const auto lost = [&] { return run.network.counter_total(gossip::Counter::links_lost); };
    run.network.run_for(1min);
    const std::uint64_t before = lost();
    run.network.run_for(2min);
    // Each host tries one more link every 30 s to heal partitions, and both ends count its end.
    // That makes 0 to 18, depending on the seed.
    CHECK(Scenario::show("links lost in two minutes at rest", lost() - before) <= 24);
    CHECK(run.network.members_agree());
    run.workload.start({.publisher = 12});
    run.check_no_loss();
}

}  // namespace hearsay::sim
