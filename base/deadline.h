#pragma once

#include <algorithm>
#include <optional>

#include "base/time.h"

namespace hearsay {

inline Instant earliest(Instant a, std::optional<Instant> b) { return b ? std::min(a, *b) : a; }
inline std::optional<Instant> earliest(std::optional<Instant> a, std::optional<Instant> b) {
    return a ? earliest(*a, b) : b;
}

}  // namespace hearsay
