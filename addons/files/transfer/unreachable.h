#pragma once

#include "addons/files/transfer/stream.h"

// Words for a peer that could not be dialled. Each names only a cause that the error supports.
namespace hearsay::files {

// Whether packets from a host with the addresses `advertised` that arrive from `seen` have passed a
// NAT. False where that cannot be told: IPv6 hosts send from temporary addresses.
bool is_translated(const Endpoint& seen, const std::vector<std::string>& advertised);

// One sentence with the cause and the fix.
std::string why_unreachable(const Peer& peer, const Endpoint& address, const Stream::Broken& error);

}  // namespace hearsay::files
