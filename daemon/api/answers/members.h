#pragma once

#include <optional>
#include <string>

#include "daemon/api/answers/reply.h"
#include "daemon/gossip/told/snapshot.h"

namespace hearsay::host {

// Into `id` the one member that `text` means: by whole id, start of an id (four characters or
// more), name, or NAME#KEY as it is shown where two share the name; if there is none, by its name
// in other letters, with or without its domain, or by an address of it. nullopt: found.
std::optional<ApiError> find_member(const gossip::Snapshot& snapshot, const std::string& text,
                                    crypto::NodeId& id);

// What is known of the way to a member, into an object that is open: of a member.ping reply.
// `round_trip`: as just measured.
void write_ping(JsonWriter& json, const gossip::Snapshot& snapshot, const crypto::NodeId& id,
                std::optional<Duration> round_trip);

}  // namespace hearsay::host
