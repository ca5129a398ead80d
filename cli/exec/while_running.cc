#include "cli/exec/while_running.h"

#include <poll.h>

#include <cstdio>

#include "os/process/child.h"
#include "platform/connection.h"

namespace hearsay::client {
namespace {

// So that the daemon is found again, and told again, when it was restarted.
void keep_connection(Client& client, bool& is_told) {
    try {
        while (client.next(0)) continue;
    } catch (const Error& error) {
        if (!std::exchange(is_told, true)) std::fprintf(stderr, "hearsay: %s\n", error.what());
    }
}

}  // namespace

int run_in_our_place(const std::vector<std::string>& words, Client& client) {
    bool is_told = false;
    const auto wait = [&](int signals) {
        keep_connection(client, is_told);
        pollfd entries[] = {{signals, POLLIN, 0}, {client.fd(), POLLIN, 0}};
        poll(entries, 2, platform::bounded_wait(client, -1));
    };
    return os::run_in_foreground(words, wait).code;
}

}  // namespace hearsay::client
