#pragma once

#include <cstdint>

#include "daemon/gossip/types/snapshot.h"

namespace hearsay::host {

// Whether a counter has risen lately, so that its finding ends some time after its cause.
class RecentRise {
public:
    void sample(std::uint64_t value, Instant now) {
        if (value > value_) until_ = now + gossip::DeliverySnapshot::kLossShownFor;
        value_ = value;
    }
    bool has_risen(Instant now) const { return now < until_; }

private:
    std::uint64_t value_ = 0;
    Instant until_ = Instant::min();
};

}  // namespace hearsay::host
