#pragma once

#include <nlohmann/json.hpp>
#include <optional>

#include "base/time.h"

namespace hearsay {

// Keeps the order in which the daemon, or we, put the keys.
using Json = nlohmann::ordered_json;

inline double seconds_in(Duration time) { return std::chrono::duration<double>(time).count(); }

// As the daemon writes them: whole seconds have no fraction. None is null.
inline Json seconds_json(std::optional<Duration> time) {
    using namespace std::chrono_literals;
    if (!time) return nullptr;
    return *time % 1s == 0s ? Json(*time / 1s) : Json(seconds_in(*time));
}

}  // namespace hearsay
