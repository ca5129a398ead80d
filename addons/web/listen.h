#pragma once

#include <cstdint>

#include "base/endpoint.h"

namespace hearsay::web {

// A TCP socket that listens there. Throws std::runtime_error with what to do about it.
int listen_at(const Endpoint& at);
// The port that the system chose, if it was told 0.
std::uint16_t port_of(int socket);

}  // namespace hearsay::web
