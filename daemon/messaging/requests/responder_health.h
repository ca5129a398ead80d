#pragma once

#include <map>
#include <string>

#include "daemon/messaging/port/recent_outcomes.h"
#include "daemon/messaging/port/work_end.h"

namespace hearsay::host {

// Which of this host's responders fail their requests, by the rule of `hearsay clients`. Other
// hosts are told, so that no draining host leaves its requests to them.
//
// It has an entry for each responder, and for at most kCrashedMax patterns whose programs have
// ended during a request: each program of a crash loop is new, and has no failures of its own.
class ResponderHealth {
public:
    static constexpr std::size_t kCrashedMax = 64;

    // `end` is of a request. Returns whether is_failing() has changed for its pattern.
    bool note(std::uint64_t responder, const WorkEnd& end);
    void remove(std::uint64_t responder) { outcomes_.erase(responder); }

    bool is_failing(std::uint64_t responder, std::string_view pattern, Instant now,
                    int failures_min = RecentOutcomes::kFailuresMin) const;

private:
    void note_crash(std::string_view pattern, Instant now);

    std::map<std::uint64_t, RecentOutcomes> outcomes_;
    std::map<std::string, RecentOutcomes, std::less<>> crashes_;  // since the last success
};

}  // namespace hearsay::host
