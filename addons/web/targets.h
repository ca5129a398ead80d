#pragma once

#include <optional>
#include <string>

#include "addons/services/view/targets.h"
#include "platform/clock.h"

namespace hearsay::web {

// Services as targets for Prometheus. The daemon is asked at most once a second. The list is kept
// in $STATE_DIRECTORY, if that is set: after a power cut, no host remembers one that stays off.
class Targets {
public:
    explicit Targets(std::string socket);

    // `service` empty: all. Nothing when the list is unknown: an empty one would make Prometheus
    // forget the targets that it has.
    std::optional<std::string> json(std::string_view service);

private:
    void ask_daemon();
    void save();

    std::string socket_;
    std::string file_;
    std::string saved_;
    std::string save_error_;
    services::TargetList list_;
    bool is_answering_ = false;
    platform::Moment ask_at_;
};

}  // namespace hearsay::web
