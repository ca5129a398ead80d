#pragma once

#include "base/time.h"

namespace hearsay::host {

// A host without a battery starts in 1970 and learns the date later. What it has dated until then
// is not half a century old.
constexpr bool is_of_unset_clock(WallTime dated, WallTime now) {
    constexpr WallTime kSeptember2001{1'000'000'000'000};
    return dated < kSeptember2001 && now >= kSeptember2001;
}

}  // namespace hearsay::host
