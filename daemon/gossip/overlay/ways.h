#pragma once

#include <vector>

#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Which of a member's addresses leads to it. A member names all that it has, in the order of its
// interfaces, and the first is often one that every virtual machine or host of containers has
// (10.0.2.15, 172.17.0.1).
//
// The order: where it was reached; then those near to where others were reached; then the rest;
// last those that another living member names too. What leads to this very node is left out for
// others who live.
//
// Open links count first, closed ones next: a node has no link for a moment whenever a busy seed
// hands it on, and its addresses must not change meanwhile. If that link closed before the seed's
// presence was verified, no member was reached; then a subnet that has other members comes first.
//
// Good while the members do not change. Looks at all of them once, if anybody has a choice.
class Ways {
public:
    explicit Ways(const Membership& membership) : membership_(membership) {}

    std::vector<Endpoint> to(const Member& member);
    std::vector<Endpoint> to_self();

private:
    // `is_counted`: its own claims are among `claimed_`.
    void order(std::vector<Endpoint>& addresses, bool is_counted);
    void survey();
    // `named`: all addresses of the host that has `at`.
    bool is_alone_in_subnet(const Endpoint& at, const std::vector<Endpoint>& named) const;

    const Membership& membership_;
    bool is_surveyed_ = false;
    std::vector<Endpoint> claimed_;  // sorted; once for each living member that names it
    std::vector<Endpoint> linked_;   // sorted; of neighbours
    std::vector<Endpoint> reached_;  // sorted; of all members that ever were neighbours
};

}  // namespace hearsay::gossip
