#pragma once

#include <poll.h>

#include <functional>

#include "cli/shared/quit_key.h"
#include "client/hearsay.hpp"

namespace hearsay::client {

// Until the daemon has sent something, for `wait_ms` at most (-1: for ever). If meanwhile whoever
// reads standard output ends, as `grep -m1` does, this command ends as by a write to it.
void wait_for_daemon(Client& client, int wait_ms);

// For a poll(), after which has_gone() says whether nobody reads standard output any more.
pollfd output_reader();
bool has_gone(const pollfd& reader);

// With `reconnects`, begins `show` anew whenever it has stopped for want of a daemon.
// With `quit`, its key also ends the wait for the daemon.
void keep_showing(const std::function<void()>& show, bool reconnects, QuitKey* quit = nullptr);

}  // namespace hearsay::client
