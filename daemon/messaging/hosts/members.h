#pragma once

#include <optional>
#include <string>

#include "daemon/gossip/types/snapshot.h"
#include "daemon/messaging/port/error.h"

namespace hearsay::host {

// Those whom `text` fits: by 16 characters of an id or more, which nobody can forge; else by the
// start of an id (four characters or more), name, or NAME#KEY as it is shown where two share the
// name; if there is none, by its name in other letters, with or without its domain, or by an
// address of it.
std::vector<const gossip::MemberSnapshot*> members_called(
    const std::vector<const gossip::MemberSnapshot*>& members, const std::string& text);
ApiError no_such_member();
ApiError ambiguous_member(std::size_t count);

// Into `id` the one of those that `text` means, admitted or not: for diagnosis. Recipients and the
// subjects of decisions are found by KnownHosts. nullopt: found.
std::optional<ApiError> find_member(const gossip::Snapshot& snapshot, const std::string& text,
                                    crypto::NodeId& id);

}  // namespace hearsay::host
