#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

namespace hearsay::web {

// A text that is made once for all who ask for it within a second, however many they are.
class SharedText {
public:
    explicit SharedText(std::function<std::string()> make) : make_(std::move(make)) {}

    std::shared_ptr<const std::string> get() {
        if (!text_ || Clock::now() - made_ > kAge) {
            text_ = std::make_shared<const std::string>(make_());
            made_ = Clock::now();  // after it: a daemon that hangs is not asked without a pause
        }
        return text_;
    }

private:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::seconds kAge{1};

    std::function<std::string()> make_;
    std::shared_ptr<const std::string> text_;
    Clock::time_point made_;
};

}  // namespace hearsay::web
