#pragma once

#include <algorithm>
#include <optional>

#include "base/time.h"

namespace hearsay {

// The engine calls these some hundred times for each event. g++ leaves them out of line in its
// large units, and then passes each optional through memory, which took 8% of an idle engine's
// time.
[[gnu::always_inline]] inline Instant earliest(Instant a, std::optional<Instant> b) {
    return b ? std::min(a, *b) : a;
}

[[gnu::always_inline]] inline std::optional<Instant> earliest(std::optional<Instant> a,
                                                              std::optional<Instant> b) {
    if (!a && !b) return std::nullopt;
    return std::min(a.value_or(Instant::max()), b.value_or(Instant::max()));
}

}  // namespace hearsay
