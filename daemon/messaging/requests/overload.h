#pragma once

#include "base/time.h"

namespace hearsay::host {

// What has been seen of the waiting for one responder. Under overload a plain queue starts every
// request just too late. So once requests keep missing their deadlines after waiting, those that
// have waited nearly as long give way to newer ones.
//
// As in CoDel (RFC 8289), the evidence is the time spent in a standing queue. How long replies take
// plays no part, since one request says nothing about the next. While no deadline is missed,
// nothing is stale.
class Overload {
public:
    struct Wait {
        Duration waited;
        Duration timeout;
    };

    // A request has found a free place, and none waiting before it.
    void note_free_place(Instant came);
    void note_start() { has_started_since_miss_ = true; }
    // A request's time has run out, in the queue or after its start.
    void note_miss(const Wait& wait, Instant now);

    bool is_stale(const Wait& wait, Instant now) const;

private:
    Instant free_at_{};
    bool has_started_since_miss_ = false;
    unsigned misses_ = 0;  // each within a timeout of the one before
    Instant missed_at_{};
    Duration time_left_min_{};  // a request with less is stale
    Instant until_{};           // of that rule
};

}  // namespace hearsay::host
