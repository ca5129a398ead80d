#pragma once

#include <iostream>

#include "tests/catch.h"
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

}  // namespace hearsay::sim
