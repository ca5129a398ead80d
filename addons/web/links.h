#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "client/hearsay.hpp"

namespace hearsay::web {

// Whom the hosts of the network are linked with: each is asked, and only while somebody looks.
// Nobody waits for what they say. It is read when somebody looks again.
class Links {
public:
    // By the key of each host that has answered: the short keys of its neighbours, apart by spaces.
    using Answers = std::map<std::string, std::string>;

    explicit Links(std::string socket) : socket_(std::move(socket)) {}

    // Empty: not known yet, or the daemon refuses to ask.
    const Answers& look();

private:
    using Clock = std::chrono::steady_clock;

    void ask();
    void read();

    std::string socket_;
    std::optional<client::Client> asking_;  // while a question is open
    std::optional<Clock::time_point> asked_at_;
    Answers coming_;
    Answers answers_;
    Clock::time_point answered_at_;
};

}  // namespace hearsay::web
