#include "daemon/gossip/neighbour/path_size.h"

#include <algorithm>

#include "daemon/gossip/neighbour/loss_recovery.h"

namespace hearsay::gossip {

std::size_t PathSize::next_size() const {
    const auto next = std::upper_bound(kSteps.begin(), kSteps.end(), size_);
    return next == kSteps.end() ? largest_ : std::min(*next, largest_);
}

void PathSize::want_larger(Instant now) {
    if (size_ < largest_ && now >= search_again_at_) is_searching_ = true;
}

void PathSize::note_probe(wire::SessionId session, std::uint64_t number, Instant now) {
    probe_ = Probe{session, number, next_size(), now};
    ++tries_;
}

std::optional<Instant> PathSize::next_deadline() const {
    if (probe_) return probe_->sent_at + kTryTime;
    return is_searching_ ? std::optional(Instant{}) : std::nullopt;
}

void PathSize::handle_timeout(Instant now) {
    if (!probe_ || probe_->sent_at + kTryTime > now) return;
    probe_.reset();
    if (tries_ == kTriesMax) rest(kSearchInterval, now);
}

void PathSize::rest(Duration pause, Instant now) {
    is_searching_ = false;
    probe_.reset();
    tries_ = 0;
    search_again_at_ = now + pause;
}

void PathSize::handle_ack(wire::SessionId session, const wire::Ack& ack) {
    if (!probe_ || probe_->session != session || !acknowledges(ack, probe_->number)) return;
    size_ = probe_->size;
    probe_.reset();
    tries_ = 0;
    is_searching_ = size_ < largest_;
}

bool PathSize::handle_fates(std::size_t smallest_lost, std::size_t largest_acked, Instant now) {
    // Packets of a size that is no longer sent prove nothing.
    if (smallest_lost > wire::kDatagramSizeDefault && smallest_lost <= size_) {
        lost_size_ = losses_ == 0 ? smallest_lost : std::min(lost_size_, smallest_lost);
        ++losses_;
    }
    if (largest_acked >= lost_size_) losses_ = 0;
    if (losses_ < kLossesMax) return false;
    if (now - fallen_at_ > kSearchInterval) fall_pause_ = kFallPause;
    fallen_at_ = now;
    fall();
    rest(fall_pause_, now);
    fall_pause_ = std::min(2 * fall_pause_, kSearchInterval);
    return true;
}

bool PathSize::handle_refused(std::size_t size, Instant now) {
    if (size > wire::kDatagramSizeDefault && size <= size_) {
        fall();
        rest({}, now);
        return true;
    }
    if (probe_ && size >= probe_->size) rest(kSearchInterval, now);
    return false;
}

void PathSize::fall() {
    size_ = wire::kDatagramSizeDefault;
    losses_ = 0;
}

}  // namespace hearsay::gossip
