#pragma once

#include "crypto/random.h"
#include "tests/sim/programs/history.h"

namespace hearsay::sim {

// A way to falsify a history, as a bug in hearsay would. It tests the rules.
struct PlantedFault {
    std::string name;
    std::set<std::string> rules;  // one of these should object
    // Changes one random place. False: there is none that fits.
    bool (*plant)(History& history, crypto::Random& random);

    static std::vector<PlantedFault> all();
    // Unset: it cannot be planted in that history.
    std::optional<bool> is_caught(History history, crypto::Random& random) const;
};

}  // namespace hearsay::sim
