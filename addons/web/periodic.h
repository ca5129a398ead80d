#pragma once

#include <chrono>
#include <optional>

#include "platform/clock.h"

namespace hearsay::web {

// Holds an answer that is too large to ask for with each refresh of the page.
template <typename Value>
class Periodic {
public:
    // If ask() throws, it is called again the next time.
    template <typename Ask>
    const Value& get(Ask ask) {
        if (!asked_at_ || platform::moment_now() - *asked_at_ >= kPeriod) {
            value_ = ask();
            asked_at_ = platform::moment_now();
        }
        return value_;
    }

private:
    static constexpr std::chrono::seconds kPeriod{10};

    Value value_;
    std::optional<platform::Moment> asked_at_;
};

}  // namespace hearsay::web
