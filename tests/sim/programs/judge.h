#pragma once

#include "tests/sim/programs/rules.h"
#include "tests/sim/world/network.h"

namespace hearsay::sim {

// Collects the objections to one story: those of rules.h at its end, and those that can be seen
// only while it runs. Of these it checks one itself:
//
//   forbidden  Nothing is handed over that its host knows to be forbidden.
class Judge {
public:
    Judge(const History& history, Network& network) : history_(history), network_(network) {}

    void check_handed(std::size_t host, std::size_t message);
    // When all faults have ended long ago, and every program runs.
    void check_end() { check_history(history_, findings_); }
    void object(std::string_view rule, const std::string& what);

    // The first breach of each rule. Most rules are not applied before check_end().
    const auto& breaches() const { return findings_.breaches; }
    const ExemptionCounts& exemptions() const { return findings_.exemptions; }
    const Costs& costs() const { return findings_.costs; }

private:
    const History& history_;
    Network& network_;
    Findings findings_;
};

}  // namespace hearsay::sim
