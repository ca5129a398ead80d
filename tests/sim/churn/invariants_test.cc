#include <iostream>
#include <sstream>

#include "tests/catch.h"
#include "tests/sim/churn/churn_plan.h"
#include "tests/sim/load/check_shares.h"

namespace hearsay::sim {

TEST_CASE("under churn lists are true, and messages arrive soon or are reported", "[sim][churn]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 16);
    std::set<std::string> episodes;
    ExemptionCounts exemptions;
    Costs costs;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO(replay_hint(seed) << " '[churn]'");
        ChurnPlan plan(seed);
        std::ostringstream lines;
        for (const auto& [invariant, what] : plan.run())
            lines << "seed " << seed << ", " << invariant << ": " << what << "\n";
        const std::string violations = lines.str();
        if (is_verbose()) std::cout << plan.describe() << violations << std::flush;
        if (is_verbose() && count == 1) std::cout << plan.events();
        INFO(plan.describe() << violations);
        CHECK(violations.empty());
        episodes.insert(plan.episodes().begin(), plan.episodes().end());
        exemptions += plan.exemptions();
        check_costs(costs += plan.costs(), seed - base_seed() + 1,
                    {{6, {{2, 0, 0, 0, 5}}}});
    }
    check_shares(exemptions, count >= 6);
    if (count >= 16) CHECK(episodes == ChurnPlan::all_episodes());
}

}  // namespace hearsay::sim
