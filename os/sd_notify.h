#pragma once

#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"
#include "os/file_descriptor.h"

namespace hearsay::os {

// The service manager's notification protocol, sd_notify(3): one datagram of NAME=value lines to
// the Unix socket in $NOTIFY_SOCKET. Without a service manager every call does nothing. Nothing
// fails, and only flush() waits: what a busy manager has no room for is sent by the next call.
class SdNotify {
public:
    // Names the descriptor of the socket on which hearsay-watchdog awaits signs of life. It
    // writes a byte there when they have stopped.
    static constexpr const char* kWatchdogFdVariable = "HEARSAY_WATCHDOG_FD";

    // `socket`: the value of $NOTIFY_SOCKET, '@' in front for the abstract namespace; null or
    // empty: nobody wants to know. `watchdog_usec` and `watchdog_pid`: of those variables.
    SdNotify(const char* socket, const char* watchdog_usec, const char* watchdog_pid);
    static SdNotify from_environment();

    bool is_active() const { return !socket_.empty(); }
    // How often watchdog() must be called: half of what the manager asks for.
    std::optional<Duration> watchdog_interval() const { return watchdog_interval_; }

    void ready();
    void status(std::string_view text);
    // Goes to hearsay-watchdog if that has started this process, and otherwise to the manager.
    void watchdog();
    // To be followed by ready(). `monotonic` is CLOCK_MONOTONIC.
    void reloading(Duration monotonic);
    void stopping();
    // hearsay-watchdog uses this to stop the manager's counting.
    void disable_watchdog();
    // Sends what found no room; to be called now and then while there is some.
    void retry();
    // Waits until the manager has had room for everything.
    void flush();
    bool has_unsent() const { return !unsent_.empty(); }

private:
    // A status, a watchdog, two reloads and a stop: more are not under way at once.
    static constexpr std::size_t kUnsentMax = 8;

    // Returns false if no thread can be started.
    bool relay_hang_reports() const;
    void give_counting_back();
    void send(std::string lines);
    // False: no room.
    bool send_now(std::string_view lines) const;

    std::string socket_;
    std::deque<std::string> unsent_;
    std::optional<Duration> watchdog_interval_;
    FileDescriptor own_watchdog_;
};

}  // namespace hearsay::os
