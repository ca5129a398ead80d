#include "daemon/gossip/paths/path_comparison.h"

namespace hearsay::gossip {

PathComparison::PathComparison(const Link& link, const NetworkPath& other,
                               std::optional<PathQuality> to_beat, Instant now)
    : neighbour_(link.id()),
      current_(link.path()),
      other_(other),
      to_beat_(to_beat),
      meter_(current_, now) {}

PathComparison::Verdict PathComparison::handle_timeout(Link& link, std::uint64_t random_token,
                                                       Instant now) {
    meter_.handle_timeout(link, random_token, now);
    if (!meter_.is_done()) return Verdict::open;
    if (!current_quality_) {
        current_quality_ = current_quality(link);
        if (!current_quality_) return end_round(false, now);
        if (!PathQuality().is_clearly_better_than(*current_quality_)) return end_round(false, now);
        meter_ = PathMeter(other_, now);
        return Verdict::open;
    }
    const std::optional<PathQuality> other = meter_.quality();
    if (other) other_quality_ = *other;
    return end_round(
        other && other->is_clearly_better_than(*current_quality_) &&
            (!to_beat_ || link.size_limit() || other->is_clearly_better_than(*to_beat_)),
        now);
}

// The link's own queue would follow it to any path, so its delay and its losses do not count.
std::optional<PathQuality> PathComparison::current_quality(const Link& link) const {
    if (link.size_limit()) return PathQuality{std::chrono::hours(1), std::chrono::hours(1), 0};
    std::optional<PathQuality> quality = meter_.quality();
    const std::optional<Duration> least = link.least_round_trip();
    if (!quality || !least) return quality;
    if (quality->round_trip > *least + kQueueTime) quality->delivered = 1;
    quality->round_trip = std::min(quality->round_trip, *least);
    return quality;
}

PathComparison::Verdict PathComparison::end_round(bool has_other_won, Instant now) {
    ++(has_other_won ? wins_ : losses_);
    current_quality_.reset();
    meter_ = PathMeter(current_, now + kRoundPause);
    if (wins_ == kWinsNeeded) return Verdict::move;
    return losses_ == kLossesMax ? Verdict::stay : Verdict::open;
}

}  // namespace hearsay::gossip
