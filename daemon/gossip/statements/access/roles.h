#pragma once

#include <map>

#include "daemon/gossip/statements/access/decision.h"

// Which roles a host has where several hosts keep a network, and may be apart.
//
// Each role is decided by itself: a *change* is what one keeping host has last done about one role
// of one host. A role is had if it was given in knowledge of every time it was taken. Beside the
// changes stands the *list* of all roles of the host, which is all that some stored decisions
// have: it says what no change speaks of. docs/decisions/access-control.md#roles.
namespace hearsay::gossip {

// With which the subjects of a host's list and of all its changes begin.
inline constexpr std::size_t kRolesPrefixSize = 24;

// What was decided about the roles of one host. It holds on to the decisions.
class HostRoles {
public:
    // Precondition: it is About::roles, with that host's prefix.
    void add(const Decision& decision);
    static bool is_change(const Decision& decision) { return !decision.detail.empty(); }

    const Decision* list() const { return list_; }
    // Ascending. Keepers apart may have given more than kRolesMax together.
    std::vector<std::string> held() const;
    // Given by one keeper and taken by another, neither knowing of the other.
    std::vector<std::string> overruled() const;

    // `list_number`: of the list that tells it.
    Decision make_change(const crypto::NodeId& host, const std::string& role, bool has_it,
                         const crypto::NodeId& keeping_host, std::uint64_t list_number) const;
    // Fills in the next list: at most kRolesMax, without some that changes speak of.
    void fill_list(Decision& next, std::vector<std::string> roles) const;

private:
    struct Change {
        const Decision* says = nullptr;
        std::uint64_t takings = 0;       // by its keeping host, ever
        std::uint64_t takings_seen = 0;  // by all, itself included
        std::uint64_t changes_seen = 0;  // likewise
    };
    // Of all changes of one role.
    struct Tally {
        std::uint64_t takings = 0;
        std::uint64_t changes = 0;
        bool counts = false;  // there are some, and no list without changes was signed since
        bool is_held = false;
        bool is_overruled = false;
    };
    Tally tally(const std::string& role) const;
    std::uint64_t changes_count_from() const;

    const Decision* list_ = nullptr;
    std::map<std::string, std::vector<Change>> changes_;  // by role
};

}  // namespace hearsay::gossip
