#include "daemon/messaging/requests/overload.h"

#include <algorithm>

namespace hearsay::host {
namespace {

// One slow request can cause two that count: one while it runs, and one just after it.
constexpr unsigned kMissesOfOverload = 3;
// After so many timeouts, overload has to show again. For as long again, one miss does that.
constexpr int kOverloadTimeouts = 20;

// A request that misses its deadline after a shorter wait was slow itself.
bool is_long(const Overload::Wait& wait) { return wait.waited > wait.timeout / 5; }

}  // namespace

void Overload::note_free_place(Instant came) { free_at_ = std::max(free_at_, came); }

void Overload::note_miss(const Wait& wait, Instant now) {
    // Requests that miss together, or behind the same slow one, count once.
    if (!is_long(wait) || !has_started_since_miss_ || now - missed_at_ < wait.timeout / 10) return;
    const Duration span = kOverloadTimeouts * wait.timeout;
    const bool is_in_series =
        misses_ >= kMissesOfOverload ? now < until_ + span : now - missed_at_ <= wait.timeout;
    misses_ = is_in_series ? misses_ + 1 : 1;
    missed_at_ = now;
    has_started_since_miss_ = false;
    // If this wait is still too long, the next miss shortens it again.
    const Duration time_left = wait.timeout - wait.waited * 3 / 4;
    if (misses_ < kMissesOfOverload || (now < until_ && time_left <= time_left_min_)) return;
    time_left_min_ = time_left;
    until_ = now + span;
}

bool Overload::is_stale(const Wait& wait, Instant now) const {
    const bool is_queue_standing = now - free_at_ >= wait.timeout;
    return now < until_ && is_queue_standing && is_long(wait) &&
           wait.timeout - wait.waited < time_left_min_;
}

}  // namespace hearsay::host
