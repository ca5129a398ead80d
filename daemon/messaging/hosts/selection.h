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
    // An exception must match a known host, unless it is given twice. That is the form of
    // --except-exactly, which daemons of 0.6.0 know too.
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
    std::string mistake;            // why nothing may be sent to these hosts; see api::Selection
    std::optional<ApiError> error;  // then all else is empty
};

// For a listing. An unknown name or role is an error, and so is an exception that matches no host.
// Any other word that matches no host is a `mistake`, unless a durable message can wait for it.
Selection list_hosts(const KnownHosts& known, KnownHosts::Use use, const SelectionWords& words);
// For sending: as list_hosts(), but a mistake is an error too.
Selection select_hosts(const KnownHosts& known, KnownHosts::Use use, const SelectionWords& words);
// For sealing: `to` counts only by what a host cannot choose itself.
Selection select_proved_hosts(const KnownHosts& known, const SelectionWords& words);
// For a selection without a host, where something was to be sent.
ApiError nobody_selected();

}  // namespace hearsay::host
