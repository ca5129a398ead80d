#pragma once

#include "addons/files/transfer/stream.h"

// Words for a peer that could not be dialled. Each names only a cause that the error supports.
namespace hearsay::files {

// One sentence with the cause and the fix.
std::string why_unreachable(const Peer& peer, const Endpoint& address, const Stream::Broken& error);

}  // namespace hearsay::files
