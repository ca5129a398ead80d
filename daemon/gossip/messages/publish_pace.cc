#include "daemon/gossip/messages/publish_pace.h"

#include <algorithm>
#include <cmath>

namespace hearsay::gossip {
namespace {

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

// What was said a second ago counts half.
double faded(double bytes, Duration since) { return bytes * std::exp2(-seconds(since)); }

}  // namespace

PublishPace::Other& PublishPace::other_of(const crypto::NodeId& publisher, Instant now) {
    const auto found = std::find_if(others_.begin(), others_.end(),
                                    [&](const Other& other) { return other.id == publisher; });
    if (found != others_.end()) return *found;
    const Other fresh{.id = publisher, .least_since = now, .speaks_since = now, .heard_at = now};
    if (others_.size() < kPublishersMax) return others_.emplace_back(fresh);
    return *std::min_element(others_.begin(), others_.end(), [](const auto& a, const auto& b) {
        return a.heard_at < b.heard_at;
    }) = fresh;
}

bool PublishPace::is_quiet(const Other& other, Instant now) const {
    return kQuieter * other.bytes < faded(own_bytes_, now - published_at_);
}

void PublishPace::note_heard(const crypto::NodeId& publisher, std::uint64_t created_ms,
                             std::size_t bytes, Now now) {
    Other& other = other_of(publisher, now.monotonic);
    other.bytes = faded(other.bytes, now.monotonic - other.heard_at) + static_cast<double>(bytes);
    if (now.monotonic - other.heard_at >= kHeardFor) other.speaks_since = now.monotonic;
    other.heard_at = now.monotonic;
    const auto age = static_cast<std::int64_t>(now.wall.ms - created_ms);
    if (now.monotonic - other.least_since >= kLeastFor) {
        other.least_before_ms = std::exchange(other.least_ms, INT64_MAX);
        other.least_since = now.monotonic;
    }
    other.least_ms = std::min(other.least_ms, age);
    heard_at_ = now.monotonic;
    if (!is_quiet(other, now.monotonic)) return;
    quiet_heard_at_ = now.monotonic;
    if (!rate_ && now.monotonic - other.speaks_since >= kKnownAfter) {
        const double lately = faded(own_bytes_, now.monotonic - published_at_) * std::log(2);
        rate_ = std::max(kRateMin, kFirstShare * lately);
    }
    const std::int64_t least = std::min(other.least_ms, other.least_before_ms);
    const Duration late = std::chrono::milliseconds(age - least);
    if (late < kNotOursAfter) {
        late_ += kWeight * (seconds(late) - late_);
        has_heard_ = true;
    }
    end_step_if_due(now.monotonic);
}

void PublishPace::end_step_if_due(Instant now) {
    if (now - step_since_ < kStep) return;
    const double taken = step_bytes_ / seconds(now - step_since_);
    if (has_heard_ && late_ > seconds(kLateAfter)) {
        has_slowed_ = true;
        const double share = std::max(kShareMin, seconds(kLateAfter) / late_);
        rate_ = std::max(kRateMin, share * std::min(taken, rate_.value_or(taken)));
    } else if (rate_) {
        *rate_ *= has_slowed_ ? kGrowth : kFirstGrowth;
    }
    has_heard_ = false;
    step_since_ = now;
    step_bytes_ = 0;
}

void PublishPace::note_published(std::size_t bytes, Instant now) {
    const auto amount = static_cast<double>(bytes);
    own_bytes_ = faded(own_bytes_, now - published_at_);
    if (own_bytes_ < kBeginner && now - heard_at_ < kHeardFor) {
        rate_ = kRateMin;
        quiet_heard_at_ = now;  // until we know
        step_since_ = now;
    }
    if (now - quiet_heard_at_ >= kHeardFor) {
        rate_.reset();
        has_slowed_ = false;
        late_ = 0;
    }
    end_step_if_due(now);
    own_bytes_ += amount;
    published_at_ = now;
    step_bytes_ += amount;
    if (!rate_) return;
    const std::chrono::duration<double> pause(amount / *rate_);
    next_at_ = std::max(next_at_, now) + std::chrono::duration_cast<Duration>(pause);
}

}  // namespace hearsay::gossip
