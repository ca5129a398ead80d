#pragma once

#include <optional>
#include <string>
#include <vector>

#include "addons/services/view/offers.h"
#include "platform/clock.h"

namespace hearsay::web {

// Services as targets for Prometheus. The daemon is asked at most once a second.
class Targets {
public:
    explicit Targets(std::string socket) : socket_(std::move(socket)) {}

    // `service` empty: all. Nothing when the daemon does not answer: an empty list would make
    // Prometheus forget those that it has.
    std::optional<std::string> json(std::string_view service);

private:
    std::string socket_;
    std::optional<std::vector<services::Offer>> offers_;
    platform::Moment ask_at_;
};

}  // namespace hearsay::web
