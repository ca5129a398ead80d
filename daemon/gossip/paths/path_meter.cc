#include "daemon/gossip/paths/path_meter.h"

#include <algorithm>

namespace hearsay::gossip {

// A short round trip never makes up for less bandwidth.
bool PathQuality::is_clearly_better_than(const PathQuality& other) const {
    if (delivered < kLossyBelow) return false;
    if (kBurstPackets * gap > kBurstPackets * other.gap * 3 / 2 + kMargin) return false;
    if (kFactor * cost() + kMargin < other.cost()) return true;
    return other.delivered < kLossyBelow && delivered >= kCleanFrom &&
           cost() <= other.cost() * 3 / 2 + kMargin;
}

void PathMeter::handle_timeout(Link& link, std::uint64_t random_token, Instant now) {
    if (train_) end_train();
    is_done_ =
        trains_ == kTrainsMax || busy_time_ >= kBusyTimeMax || (trains_ > 1 && gaps_.empty());
    if (is_done_) return;
    Train& train = train_.emplace(Train{});
    train.first_token = random_token;
    train.size = gaps_.empty() || gaps_.back() >= kShortTrainGap ? kShortTrainSize : kTrainSize;
    train.sent_at = now;
    train.patience = kPatience + 2 * link.round_trip().value_or(Duration{});
    for (std::size_t i = 0; i < train.size; ++i)
        link.send_path_probe(path_, {false, random_token + i, 0}, wire::kPlaintextSizeDefault);
    due_at_ = now + train.patience;
}

void PathMeter::handle_response(const wire::PathProbe& response, Instant now) {
    if (!train_ || train_->answered == train_->size) return;
    const std::uint64_t index = response.token - train_->first_token;
    if (index >= train_->size) return;
    ++train_->answered;
    train_->first_us = std::min(train_->first_us, response.received_us);
    train_->last_us = std::max(train_->last_us, response.received_us);
    round_trip_ = std::min(round_trip_, now - train_->sent_at);
    if (train_->answered == train_->size)
        due_at_ = now;
    else  // after the last probe, only those that it has overtaken can still come
        due_at_ = now + (index + 1 == train_->size ? kShortTrainGap : train_->patience);
}

void PathMeter::end_train() {
    constexpr std::uint64_t kSpreadUsMax = 10'000'000;  // a neighbour may claim any time
    const Train train = *std::exchange(train_, std::nullopt);
    ++trains_;
    sent_ += train.size;
    answered_ += train.answered;
    if (train.answered < 2) return;
    const Duration spread =
        std::chrono::microseconds(std::min(train.last_us - train.first_us, kSpreadUsMax));
    busy_time_ += spread;
    gaps_.push_back(spread / static_cast<Duration::rep>(train.answered - 1));
}

std::optional<PathQuality> PathMeter::quality() const {
    if (gaps_.empty()) return std::nullopt;
    std::vector<Duration> last(gaps_.end() - std::min<std::ptrdiff_t>(3, std::ssize(gaps_)),
                               gaps_.end());
    std::ranges::sort(last);
    return PathQuality{round_trip_, last[last.size() / 2],
                       static_cast<double>(answered_) / static_cast<double>(sent_)};
}

}  // namespace hearsay::gossip
