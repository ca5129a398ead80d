#pragma once

#include <functional>

#include "client/hearsay.hpp"
#include "client/reconnect.h"
#include "config/settings/config.h"

// Reaching the daemon, which may not have started yet, or may be restarting.
namespace hearsay::platform {

// Repeats `attempt` for as long as it throws client::Error. Logs each new cause, and that the
// daemon is back. A caller that may lose the daemon again and again passes the same `reconnect`.
void wait_for_daemon(const std::function<void()>& attempt, client::Reconnect& reconnect);
void wait_for_daemon(const std::function<void()>& attempt);

// For a service that grants rights, whenever it connects: binds its grants to the network and
// keeper of this host (NetworkState::distrust). Throws client::Error.
void pin_network(client::Client& client);

// The time limit for a poll(), so that a loop keeps turning while the client has no daemon.
int bounded_wait(const client::Client& client, int wait_ms);

// As the daemon has it; a service that reads no file cannot differ. Throws client::Error, or
// std::runtime_error if the daemon's version allows a value that ours does not.
config::Config config_in_force(client::Client& daemon);

}  // namespace hearsay::platform
