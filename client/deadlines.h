#pragma once

#include <chrono>
#include <map>
#include <string>
#include <string_view>

namespace hearsay::client {

// The deadlines of the questions that a responder with a limit has yet to reply to. The daemon
// bounds their number by that limit.
class Deadlines {
public:
    // Called for each line as it is read, since a timeout counts from then. True: it is a question
    // or the cancellation of one.
    bool note(std::string_view line);
    // Rounded up. 0: the question is late, cancelled or unknown.
    int left_ms(const std::string& question) const;
    // False: it is unknown.
    bool erase(const std::string& question) { return deadlines_.erase(question) > 0; }
    void clear() { deadlines_.clear(); }

private:
    using Clock = std::chrono::steady_clock;

    std::map<std::string, Clock::time_point> deadlines_;
};

}  // namespace hearsay::client
