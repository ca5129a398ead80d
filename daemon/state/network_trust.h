#pragma once

#include <string>

namespace hearsay::host {

// Whether the roles and names of the present network count for what root has granted on this host.
// Whoever makes a network decides who has its roles, so a grant holds only for the network that it
// was made in, or one that root has chosen since (docs/decisions/access-control.md#bound-grants).
struct NetworkTrust {
    bool is_pinned = false;  // a service has granted something
    // The account that has changed the network or its keeper without being named in api.keepers,
    // as releases up to 0.6.0 allowed. Empty: none has.
    std::string changed_by;
    bool was_changed_before_pin = false;

    // A grant to every member that was made in the present network gives that account nothing that
    // it would lack in a network of root's choice: its own host is a member of either.
    bool allows_wildcard() const { return !is_pinned || was_changed_before_pin; }
    bool suspends_grants() const { return is_pinned && !changed_by.empty(); }
    bool operator==(const NetworkTrust&) const = default;
};

}  // namespace hearsay::host
