#pragma once

#include <algorithm>
#include <optional>

#include "base/time.h"

namespace hearsay::host {

// Tells whether a request has run out of time because its caller gave a service too little, or
// because the service hangs or has become slow (docs/decisions/requests.md#callers).
class ShortTimeouts {
public:
    // A service that has had no success yet is expected to reply within this time. It is a guess.
    static constexpr Duration kEnoughAtFirst = std::chrono::seconds(1);
    // Short timeouts count too once a service has let them pass for so long without any reply.
    static constexpr Duration kSilenceMax = std::chrono::seconds(5);

    // The service has done a request in time.
    void note_success(Duration took) {
        usual_ = usual_ ? *usual_ + (took - *usual_) / kMeanWeight : took;
        quickest_ = std::min(quickest_.value_or(took), took);
    }
    // The service has replied without a fault of its own, perhaps too late.
    void note_reply() { silent_since_.reset(); }

    // To be called for each request whose `timeout` has passed.
    bool blames_caller(Duration timeout, Instant now) {
        if (timeout < quickest_) return true;
        const Duration enough = usual_ ? 2 * *usual_ : kEnoughAtFirst;
        if (timeout >= enough) return false;
        silent_since_ = silent_since_.value_or(now);
        return now - *silent_since_ < std::max(kSilenceMax, enough);
    }

private:
    static constexpr int kMeanWeight = 8;

    std::optional<Duration> usual_;  // a moving average
    std::optional<Duration> quickest_;
    std::optional<Instant> silent_since_;  // the first short timeout after the last reply
};

}  // namespace hearsay::host
