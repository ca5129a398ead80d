#pragma once

#include <cstdlib>
#include <iostream>

#include "tests/catch.h"
#include "tests/sim/load/costs.h"
#include "tests/sim/load/exemptions.h"

namespace hearsay::sim {

// Prints the exemptions' shares, and fails the test case if one is too high. In a few seeds any
// share can be high, so a replay only prints them.
inline void check_shares(const ExemptionCounts& counts, bool has_enough_seeds) {
    std::cout << "Exemptions in \"" << Catch::getResultCapture().getCurrentTestName() << "\":\n"
              << counts.table();
    if (!has_enough_seeds) return;
    for (const std::string& excess : counts.excesses()) FAIL_CHECK("the exemption " << excess);
}

// To be called after each seed with the totals so far. The limits hold for the default seeds only.
inline void check_costs(const Costs& costs, std::uint64_t seeds,
                        const std::vector<CostLimit>& limits) {
    for (const CostLimit& limit : limits) {
        if (limit.seeds != seeds) continue;
        std::cout << "Costs of " << seeds << " seeds: " << costs.describe() << '\n';
        if (std::getenv("HEARSAY_SIM_SEED") != nullptr) continue;
        for (const std::string& excess : costs.excesses(limit.limits)) FAIL_CHECK(excess);
    }
}

}  // namespace hearsay::sim
