#include "daemon/messaging/groups/grant_limits.h"

#include <algorithm>

namespace hearsay::host {

void GrantLimits::set(std::uint64_t max_running, api::JobRate max_rate) {
    constexpr Duration kDay = std::chrono::seconds(api::JobRate::kDaySeconds);
    const auto per_day = static_cast<Duration::rep>(max_rate.per_day);
    max_running_ = max_running;
    interval_ = per_day == 0 ? Duration{} : (kDay + Duration(per_day - 1)) / per_day;
    if (!has_limit()) forget_turns();
}

std::uint64_t GrantLimits::room(std::uint64_t running, Instant now) const {
    const std::uint64_t places =
        max_running_ == 0 ? UINT64_MAX : max_running_ - std::min(max_running_, running);
    if (interval_ == Duration{}) return places;
    if (next_grant(now)) return 0;
    const Duration late = granted_at_ ? std::min(now - *granted_at_ - interval_, kBurst) : kBurst;
    return std::min(places, static_cast<std::uint64_t>(late / interval_) + 1);
}

std::optional<Instant> GrantLimits::next_grant(Instant now) const {
    if (interval_ == Duration{} || !granted_at_ || *granted_at_ + interval_ <= now)
        return std::nullopt;
    return *granted_at_ + interval_;
}

void GrantLimits::note_grants(MemberId member, std::uint64_t count, Instant now) {
    if (count == 0 || !has_limit()) return;
    Turn& turn = turns_[member];
    turn = {++last_turn_, turn.count + 1};
    if (interval_ == Duration{}) return;
    const Instant first =
        granted_at_ ? std::max(*granted_at_ + interval_, now - kBurst) : now - kBurst;
    granted_at_ = first + interval_ * static_cast<Duration::rep>(count - 1);
}

std::optional<Duration> GrantLimits::since_last_grant(Instant now) const {
    if (!next_grant(now)) return std::nullopt;
    return std::max(now - *granted_at_, Duration{});
}

GrantLimits::Turn GrantLimits::turn_of(MemberId member) const {
    const auto found = turns_.find(member);
    return found == turns_.end() ? Turn{} : found->second;
}

}  // namespace hearsay::host
