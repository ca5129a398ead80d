#pragma once

#include "tests/sim/load/costs.h"
#include "tests/sim/load/exemptions.h"
#include "tests/sim/programs/history.h"

// The promises of DELIVERY.md, QUEUE-GROUPS.md and API.md, as rules for a finished history.
// They see no engine, so hearsay's own bookkeeping cannot excuse it, and a test can show them a
// history that it has falsified. A rule is waived only by a row of load/exemptions.cc.
//
// Needless gaps, early messages and flags are costs while a host may be in doubt. They break a rule
// once the network is calm: see History::is_calm().
namespace hearsay::sim {

// After a fault, hosts reach each other again within this time (DELIVERY.md, "When other hosts
// fail").
inline constexpr Duration kRecoveryTime = std::chrono::seconds(2);
// Without faults, news reaches every host and its programs within this time.
inline constexpr Duration kNewsTime = std::chrono::seconds(1);
// An ordered reader waits so long for a missing message (docs/reference/API.md, "ordered").
inline constexpr Duration kOrderWait = std::chrono::seconds(5);

struct Findings {
    std::map<std::string, std::string, std::less<>> breaches;  // the first of each rule
    ExemptionCounts exemptions;
    Costs costs;

    void object(std::string_view rule, const std::string& what) { breaches.emplace(rule, what); }
};

//   lost       Each wanted message arrives, or its reader gets a gap whose reason fits the loss.
//              No gap excuses what the host of a durable subscription had to keep for it.
//              Each job is confirmed or reported.
//   missing    One that a reachable host still has arrives, gap or no gap.
//   past       So does one from the time that its reader has asked for.
//   false gap  In a calm network only a reader that has fallen behind gets a gap.
void check_losses(const History& history, Findings& findings);

//   unwanted   Nothing comes that is for other topics or hosts.
//   early      A group does no job that every host which began it had at that time. In a calm
//              network nothing comes from over two seconds before its reader began.
//   repeat     Nothing comes twice without a cause, and nothing confirmed comes again.
//   order      An ordered reader gets a connection's messages as they were published, or else with
//              the flag.
//   flag       No other reader gets the flag, and in a calm network none does.
//   seq        The `epoch`, `seq` and index of a connection's messages rise.
void check_receipts(const History& history, Findings& findings);

//   twice      A request runs at most once on a host, and one for one reply on one host.
//   unstarted  A request of which its asker hears that nothing has run, has not.
//   request    A request ends by its deadline, and is answered if it can be.
void check_requests(const History& history, Findings& findings);

//   value      A host that says it is current lists the value of each living, connected host.
//   sync       A connected host becomes current.
void check_values(const History& history, Findings& findings);

inline void check_history(const History& history, Findings& findings) {
    check_losses(history, findings);
    check_receipts(history, findings);
    check_requests(history, findings);
    check_values(history, findings);
}

}  // namespace hearsay::sim
