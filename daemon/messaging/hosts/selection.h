#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "daemon/messaging/hosts/known_hosts.h"

// Which hosts the words of a request select. docs/operate/MEMBERSHIP.md has the rules.
namespace hearsay::host {

// The hosts that match any word of `to` (none: all hosts), each of `where` and none of `except`.
struct SelectionWords {
    // Also after ranges are written out: as many as a keeper can admit.
    static constexpr std::size_t kCountMax = 4096;

    std::vector<std::string> to;
    std::vector<std::string> where = {};
    std::vector<std::string> except = {};
};

// Points into the KnownHosts that it was made from.
struct Selection {
    using Host = KnownHosts::Host;

    // Admitted hosts, offline ones too, in the order of KnownHosts::all().
    std::vector<const Host*> hosts;
    // Former keys of reinstalled hosts that the words match. Among `hosts` only if given by key.
    std::vector<const Host*> replaced;
    // Of `hosts`, those that were given by name or pattern.
    std::set<const Host*> named;
    // The same selection in the only words that recipients know: tags, "@ROLE" and whole keys, as a
    // union. None: all hosts if `is_everybody`, else no host.
    std::vector<std::string> words;
    bool is_everybody = false;
    // Words that match no host, with & or ! in front if they are of `where` or `except`.
    std::vector<std::string> unmatched;
    std::vector<std::string> warnings;
    std::string mistake;            // see api::Selection
    std::optional<ApiError> error;  // then all else is empty
};

// A name or role that nobody has is an error. A tag or pattern may match nobody.
Selection select_hosts(const KnownHosts& known, KnownHosts::Use use, const SelectionWords& words);
// For sealing: `to` counts only by what a host cannot choose itself.
Selection select_proved_hosts(const KnownHosts& known, const SelectionWords& words);
// For a selection without a host, where something was to be sent.
ApiError nobody_selected(const Selection& selection);

}  // namespace hearsay::host
