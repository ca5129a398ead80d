#include "daemon/messaging/requests/responder_health.h"

namespace hearsay::host {

bool ResponderHealth::note(std::uint64_t responder, const WorkEnd& end) {
    using enum WorkEnd::Outcome;
    if (end.outcome == overload) return false;
    const bool was_failing = is_failing(responder, end.subject, end.at);
    outcomes_[responder].add(end.has_failed(), end.at);
    if (end.outcome == crash) note_crash(end.subject, end.at);
    if (const auto found = crashes_.find(end.subject); !end.has_failed() && found != crashes_.end())
        crashes_.erase(found);
    return is_failing(responder, end.subject, end.at) != was_failing;
}

void ResponderHealth::note_crash(std::string_view pattern, Instant now) {
    std::erase_if(crashes_, [&](const auto& one) {
        return one.second.failed_at() < now - RecentOutcomes::kEndedCountFor;
    });
    if (crashes_.size() < kCrashedMax || crashes_.contains(pattern))
        crashes_[std::string(pattern)].add(true, now);
}

bool ResponderHealth::is_failing(std::uint64_t responder, std::string_view pattern, Instant now,
                                 int failures_min) const {
    const auto own = outcomes_.find(responder);
    if (own != outcomes_.end() &&
        own->second.is_failing(now - RecentOutcomes::kCountFor, failures_min))
        return true;
    const auto crashed = crashes_.find(pattern);
    return crashed != crashes_.end() &&
           crashed->second.is_failing(now - RecentOutcomes::kEndedCountFor, failures_min);
}

}  // namespace hearsay::host
