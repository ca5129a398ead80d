#include "daemon/gossip/messages/publish_gate.h"

namespace hearsay::gossip {

PublishGate::PublishGate(Core& core, PublishQueue& queue, PublishPace& pace,
                         Backpressure& backpressure, Fetch& fetch)
    : core_(core), queue_(queue), pace_(pace), backpressure_(backpressure), fetch_(fetch) {
    configure();
}

// With headers and a copy for each of twelve links, such a batch is paid for within kDebtMax.
void PublishGate::configure() {
    const std::uint64_t rate = core_.config.flood.rate;
    queue_.set_batch_size(rate == 0 ? UINT64_MAX : rate / 16);
}

void PublishGate::pay(Instant now) {
    using Seconds = std::chrono::duration<double>;
    const auto rate = static_cast<double>(core_.config.flood.rate);
    const auto sent = static_cast<double>(std::exchange(core_.own_bytes_sent, 0));
    const double earned = rate * Seconds(now - std::exchange(paid_at_, now)).count();
    owed_ = rate == 0 ? 0 : std::max(owed_ + sent - earned, -rate * Seconds(kSavedMax).count());
}

Duration PublishGate::debt() const {
    const auto rate = static_cast<double>(core_.config.flood.rate);
    if (owed_ <= 0 || rate == 0) return {};
    return std::chrono::ceil<std::chrono::microseconds>(
        std::chrono::duration<double>(owed_ / rate));
}

bool PublishGate::has_room(std::string_view topic, std::size_t payload_size) const {
    if (!queue_.has_room(payload_size)) return false;
    return debt() <= kDebtMax || (payload_size <= PublishQueue::kShortMax && topic != last_topic_ &&
                                  passes_ < kPassesMax);
}

std::optional<PublishGate::Hold> PublishGate::find_hold(Instant now) {
    using enum WaitingSnapshot::Reason;
    if (owed_ > 0) return Hold{rate, now + debt()};
    if (pace_.next_at() > now) return Hold{others, pace_.next_at()};
    if (queue_.is_next_large() && !fetch_.may_publish(now)) return Hold{large, now + kLookPause};
    if (!backpressure_.may_publish(now)) return Hold{link, now + kLookPause};
    return std::nullopt;
}

std::optional<PublishQueue::Batch> PublishGate::take(Instant now) {
    pay(now);
    const Instant lately = now - kQuietFor;
    core_.has_quiet_publishers = passed_at_ >= lately || pace_.has_quiet(lately, now);
    hold_.reset();
    if (queue_.is_empty()) return std::nullopt;
    hold_ = find_hold(now);
    if (hold_) held_at_ = now;
    const bool is_crowded = held_at_ && now - *held_at_ < kCrowdedFor;
    if (is_crowded && passes_ < kPassesMax)
        if (auto batch = queue_.take_short(last_topic_, now)) {
            ++passes_;
            passed_at_ = now;
            if (hold_) hold_->look_at = now;  // there may be another
            return batch;
        }
    if (hold_) return std::nullopt;
    const bool is_large = queue_.is_next_large();  // these leave room by themselves: Fetch
    auto batch = queue_.take(core_.config.flood.batch_delay, now);
    if (!batch) return batch;
    pace_.note_published(batch->bytes.size(), now, is_large);
    last_topic_ = batch->topic;
    passes_ = 0;
    return batch;
}

void PublishGate::handle_links_flushed(Instant now) {
    if (hold_ && hold_->reason == WaitingSnapshot::Reason::link && backpressure_.has_room(now))
        hold_->look_at = now;
}

std::optional<Instant> PublishGate::next_deadline() const {
    return hold_ ? hold_->look_at : queue_.next_deadline(core_.config.flood.batch_delay);
}

WaitingSnapshot PublishGate::snapshot(Instant now) const {
    WaitingSnapshot result;
    result.rate = core_.config.flood.rate;
    result.debt = std::max(Duration{}, paid_at_ + debt() - now);
    if (result.debt > kDebtMax) result.reason = WaitingSnapshot::Reason::rate;
    if (!hold_) return result;
    result.reason = hold_->reason;
    result.topics = queue_.topics(now);
    if (hold_->reason == WaitingSnapshot::Reason::link) result.member = backpressure_.narrowest();
    return result;
}

}  // namespace hearsay::gossip
