#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <string>

#include "addons/handlers/clock.h"

namespace hearsay::handlers {

// Logs refusals, which any member can cause at any rate. Each sender has an allowance of lines per
// window, so that a noisy one hides no other; what is left out is counted when the window ends.
//
// Bound: kSendersMax senders per window. All further ones share one allowance.
class RefusalLog {
public:
    static constexpr std::chrono::minutes kWindow{1};
    static constexpr std::size_t kSendersMax = 64;

    using Sink = std::function<void(const std::string& line)>;

    // `what`: a plural, as "refused runs".
    RefusalLog(std::string what, std::size_t lines_per_sender, Sink sink);
    ~RefusalLog() { end_window(); }
    RefusalLog(const RefusalLog&) = delete;
    RefusalLog& operator=(const RefusalLog&) = delete;

    void add(const std::string& sender_key, const std::string& line, Clock::time_point now);
    void advance(Clock::time_point now);

private:
    void end_window();

    std::string what_;
    std::size_t lines_per_sender_;
    Sink sink_;
    std::map<std::string, std::size_t> counts_;
    Clock::time_point window_end_;
};

}  // namespace hearsay::handlers
