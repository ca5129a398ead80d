#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connection.h"
#include "platform/clock.h"

namespace hearsay::web {

// Requests that the daemon passes on to other hosts, so that their replies may take seconds. They
// are sent only while somebody looks, and at most once in a pause however many do. The server's one
// thread waits only a moment for them; what comes later is read when somebody looks again.
class Inquiry {
public:
    // A line for each request, in their order. It may be a refusal.
    using Replies = std::vector<std::string>;

    // `requests`: their members, as JSON without braces.
    Inquiry(std::string socket, std::vector<std::string> requests, std::chrono::seconds pause)
        : socket_(std::move(socket)), requests_(std::move(requests)), pause_(pause) {}

    // Replies that have not been returned before, if there are any.
    std::optional<Replies> look();
    // Whether the replies that were returned last still describe the present.
    bool is_current() const;
    bool is_abandoned() const;

private:
    void ask();
    std::optional<Replies> read(const client::Deadline& deadline);

    std::string socket_;
    std::vector<std::string> requests_;
    std::chrono::seconds pause_;
    client::Connection connection_;  // open while replies are missing
    Replies coming_;
    std::optional<platform::Moment> asked_at_;
    std::optional<platform::Moment> replies_asked_at_;
};

// The members of the request that has to precede all whose replies can have a worker's error. It
// also takes away what this program's own user may see, since the console is open to everybody.
std::string view_request(const std::string& key);

// The daemon's reason if `reply` is a refusal, else nothing.
std::optional<std::string> refusal_in(const std::string& reply);

}  // namespace hearsay::web
