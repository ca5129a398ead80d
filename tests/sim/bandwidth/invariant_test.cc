#include <iostream>

#include "tests/catch.h"
#include "tests/sim/load/check_shares.h"
#include "tests/sim/load/load_plan.h"

namespace hearsay::sim {

// Goal: no silent loss. Workload says who is owed what, and LoadPlan when a gap is no excuse.
TEST_CASE("an accepted message is delivered once or its loss is reported", "[sim][invariant]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 16);
    ExemptionCounts exemptions;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO(replay_hint(seed) << " '[invariant]'");
        LoadPlan plan(seed);
        const auto violation = plan.run();
        if (is_verbose())
            std::cout << plan.describe() << "result of seed " << seed << ": "
                      << violation.value_or("ok") << std::endl;
        INFO(plan.describe() << violation.value_or(""));
        CHECK_FALSE(violation.has_value());
        exemptions += plan.exemptions();
    }
    check_shares(exemptions, count >= 6);
}

TEST_CASE("six hosts behind one link of 2 Mbit/s get 1 MiB within its minute",
          "[sim][slow_links]") {
    CHECK(LoadPlan(2972).run().value_or("no violation") == "no violation");
}

}  // namespace hearsay::sim
