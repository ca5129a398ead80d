#include "cli/shared/waiting.h"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

#include "cli/shared/visit.h"
#include "platform/connection.h"

namespace hearsay::client {

pollfd output_reader() {
    // One that is closed would end each poll() at once.
    const bool is_open = fcntl(STDOUT_FILENO, F_GETFD) >= 0;
    return {is_open ? STDOUT_FILENO : -1, 0, 0};
}

bool has_gone(const pollfd& reader) { return (reader.revents & (POLLERR | POLLHUP)) != 0; }

void wait_for_daemon(Client& client, int wait_ms) {
    pollfd entries[] = {{client.fd(), POLLIN, 0}, output_reader()};
    poll(entries, 2, platform::bounded_wait(client, wait_ms));
    if (!has_gone(entries[1])) return;
    raise(SIGPIPE);
    throw Stop{kExitRefused, kCannotWrite};  // whoever started us ignores it
}

void keep_showing(const std::function<void()>& show, bool reconnects, QuitKey* quit) {
    Stop last{kExitOk, ""};
    const auto attempt = [&] {
        try {
            show();
            return true;
        } catch (const Stop& stop) {
            // A daemon that starts lets its group in a moment after it has made the socket.
            const bool is_starting = !last.text.empty() && stop.text.starts_with(kNoPermission);
            if (!reconnects || (stop.exit_code != kExitNotRunning && !is_starting)) throw;
            if (std::exchange(last, stop).text != stop.text)
                std::fprintf(stderr, "hearsay: %s\n", stop.text.c_str());
            return false;
        }
    };
    const auto pause = [quit](int ms) {
        const bool reads_keys = quit != nullptr && quit->is_active();
        if (reads_keys) quit->wait(std::chrono::milliseconds(ms));
        pollfd reader = output_reader();
        poll(&reader, 1, reads_keys ? 0 : ms);
        return !has_gone(reader);
    };
    if (!Reconnect().run(attempt, {}, pause)) throw Stop(last);
}

}  // namespace hearsay::client
