#pragma once

#include <string>
#include <vector>

#include "client/connection.h"
#include "platform/clock.h"
#include "platform/fields.h"

namespace hearsay::platform {

// Tells the daemon that a service works, and what problems it has (API.md, "health.report").
// It has a connection of its own, and never blocks: what cannot be sent now is sent with the next
// report, and the daemon takes silence for a failure.
class HealthReport {
public:
    struct Problem {
        std::string code;  // 1 to 32 of a-z and _
        std::string text;  // one sentence with cause and fix; every local user can read it
        bool operator==(const Problem&) const = default;
    };

    // `socket` empty: $HEARSAY_SOCKET or the default. `component`: "handlers", "files", "services".
    HealthReport(const std::string& socket, std::string component);
    // Says that the service stops on purpose, unless it has failed or an exception is under way.
    ~HealthReport();
    HealthReport(const HealthReport&) = delete;
    HealthReport& operator=(const HealthReport&) = delete;

    // Replaces the former ones. The first 16 are sent.
    void set_problems(std::vector<Problem> problems);
    // Of hearsay-handlers: why it takes no remote commands; empty: it takes them.
    void set_cause(const std::string& cause);
    // From the main loop, at least every 3 seconds, so that a loop that hangs is noticed.
    void advance();
    // Before the program exits with an error. Waits up to a second for the daemon.
    void fail(const std::string& why);

private:
    Fields request() const;
    bool send(const Fields& fields, int wait_ms);

    std::string socket_;
    std::string component_;
    std::string run_ = random_token();
    std::vector<Problem> problems_;
    std::string cause_;
    client::Connection connection_;
    Moment report_at_;
    bool has_failed_ = false;
};

}  // namespace hearsay::platform
