#include "daemon/gossip/neighbour/channel.h"

#include <algorithm>

#include "base/byte_io.h"
#include "base/insist.h"
#include "wire/path_probe.h"

namespace hearsay::gossip {

Channel::Channel(Established established, Instant now)
    : facts_(std::move(established)),
      session_(*facts_.sealer, facts_.send_key.clone(), facts_.receive_key.clone()),
      opened_at_(now),
      is_confirmed_(!facts_.is_initiator),
      auth_again_at_(now + kAuthRetry) {
    recovery_.flow_control() = FlowControl(facts_.has_small_buffer);
}

Result<std::size_t, crypto::OpenError> Channel::open(const wire::Sealed& packet,
                                                     MutableBytes scratch) {
    auto opened = session_.open(packet.counter, packet.associated, packet.sealed, scratch);
    if (opened) {
        is_confirmed_ = true;
        facts_.auth_i.clear();
        opened_weight_ = weight_of(packet.sealed.size());
    }
    return opened;
}

void Channel::note_received(std::uint64_t number, bool elicits_ack, Instant now,
                            std::uint8_t hints) {
    if (received_.empty() || number > received_.largest()) largest_at_ = now;
    const bool is_gap = !received_.empty() && number > received_.largest() + 1;
    const bool is_loss = is_gap && (hints & wire::kHintFollowsProbe) == 0;
    gaps_.note_packet();
    if (is_loss) gaps_.note_loss();
    if (is_loss && now - opened_at_ >= kGapsCountAfter) gap_at_ = now;
    received_.add(number);
    lowest_arrived_.front() = std::min(lowest_arrived_.front(), number);
    if (unacked_ == 0) ack_due_at_ = now + kAckDelay + RoundTrip::kAckDelayExtra;
    if (is_gap || (elicits_ack && (hints & wire::kHintAckMayWait) == 0))
        ack_due_at_ = std::min(ack_due_at_, now + kAckDelay);
    if (elicits_ack) unacked_ += opened_weight_;
    if (unacked_ >= ack_threshold(now)) ack_due_at_ = std::min(ack_due_at_, now);
}

// A peer that has used half of a small window must not wait for the ack's timer.
std::size_t Channel::ack_threshold(Instant now) const {
    if (facts_.receive_budget == nullptr) return kAckEvery;
    const bool has_lapsed = now - window_granted_at_ >= ReceiveBudget::kLease;
    return std::min(kAckEvery, (has_lapsed ? ReceiveBudget::kIdleWindow : window_granted_) / 2);
}

void Channel::note_ack(const wire::Ack& ack, Instant now) {
    if (ack.ranges.size() < 2 || ack.ranges.front().first <= gaps_known_to_) return;
    gaps_known_to_ = ack.ranges.front().first;
    gap_at_ = now;
}

std::size_t Channel::seal(ByteView plaintext, MutableBytes out, std::uint64_t& number) {
    number = session_.next_counter();
    return seal_as(facts_.codec->id(), plaintext, out);
}

std::size_t Channel::seal_path_probe(ByteView plaintext, MutableBytes out) {
    note_probe(next_number());
    return seal_as(wire::kPathProbeCodec, plaintext, out);
}

std::size_t Channel::seal_as(wire::CodecId codec, ByteView plaintext, MutableBytes out) {
    wire::write_sealed_header(codec, facts_.their_session, next_number(), out);
    session_.seal(out.first(wire::kSealedAssociatedSize), plaintext,
                  out.subspan(wire::kSealedHeaderSize));
    return plaintext.size() + wire::kSealedOverhead;
}

void Channel::owe_ack(Instant now) {
    ack_due_at_ = std::min(ack_due_at_, now);
    unacked_ = std::max(unacked_, kAckEvery);
}

std::optional<Instant> Channel::ack_deadline() const {
    if (unacked_ == 0) return std::nullopt;
    return ack_due_at_;
}

wire::Ack Channel::take_ack(std::span<wire::NumberRange> ranges, Instant now) {
    wire::Ack ack;
    const auto waited = std::chrono::duration_cast<std::chrono::microseconds>(now - largest_at_);
    ack.delay_us = static_cast<std::uint32_t>(std::clamp<std::int64_t>(waited.count(), 0, 1 << 30));
    const std::uint64_t lowest = std::ranges::min(lowest_arrived_);
    std::size_t count = received_.copy_newest(ranges);
    // One older range stays, so that the peer sees the gap before the others.
    while (count > 1 && ranges[count - 2].last < lowest) --count;
    ack.ranges = ranges.first(count);
    std::shift_right(lowest_arrived_.begin(), lowest_arrived_.end(), 1);
    lowest_arrived_.front() = UINT64_MAX;
    unacked_ = 0;
    return ack;
}

void Channel::write_ack(wire::PlaintextWriter& writer, Instant now,
                        std::span<const wire::Credit> credits) {
    const std::size_t arrived = unacked_;
    std::array<wire::NumberRange, wire::kAckRangesMax> ranges;
    wire::Ack ack = take_ack(ranges, now);
    ack.credits = credits;
    writer.add(*facts_.codec, ack);
    if (facts_.receive_budget == nullptr) return;
    window_granted_ = facts_.receive_budget->grant(facts_.our_session, arrived, now);
    window_granted_at_ = now;
    Bytes window;
    ByteWriter(window).u16(static_cast<std::uint16_t>(window_granted_));
    writer.add_extra(wire::Extra::window, window);
}

void Channel::handle_window(ByteView bytes, const RoundTrip& round_trip, Instant now) {
    recovery_.flow_control().handle_window(ByteReader(bytes).u16(), round_trip.least(), now);
}

std::optional<Instant> Channel::auth_deadline() const {
    if (is_confirmed_ || facts_.auth_i.empty()) return std::nullopt;
    return auth_again_at_;
}

void Channel::resend_auth(Outbox& outbox, Instant now) {
    outbox.send_copy(facts_.at, facts_.auth_i, facts_.local);
    auth_again_at_ = now + kAuthRetry;
}

// ---- what was received --------------------------------------------------------------------------

bool PacketRanges::add(std::uint64_t number) {
    const std::size_t index = first_at_or_after(number);
    if (index < count_ && ranges_[index].first <= number) return false;
    // Neither sum overflows: the range below ends below `number`, the one above begins above it.
    const bool joins_below = index > 0 && ranges_[index - 1].last + 1 == number;
    const bool joins_above = index < count_ && number + 1 == ranges_[index].first;
    if (joins_below && joins_above) {
        ranges_[index - 1].last = ranges_[index].last;
        remove_at(index, 1);
    } else if (joins_below) {
        ranges_[index - 1].last = number;
    } else if (joins_above) {
        ranges_[index].first = number;
    } else {
        return insert_at(index, number);
    }
    return true;
}

bool PacketRanges::contains(std::uint64_t number) const {
    const std::size_t index = first_at_or_after(number);
    return index < count_ && ranges_[index].first <= number;
}

std::size_t PacketRanges::copy_newest(std::span<wire::NumberRange> out) const {
    const std::size_t copied = std::min(out.size(), count_);
    for (std::size_t i = 0; i < copied; ++i) out[i] = ranges_[count_ - 1 - i];
    return copied;
}

std::uint64_t PacketRanges::largest() const {
    INSIST(count_ > 0);
    return ranges_[count_ - 1].last;
}

// Index of the oldest range that ends at or after `number`. From the newest: that is where
// packets arrive.
std::size_t PacketRanges::first_at_or_after(std::uint64_t number) const {
    std::size_t index = count_;
    while (index > 0 && ranges_[index - 1].last >= number) --index;
    return index;
}

bool PacketRanges::insert_at(std::size_t index, std::uint64_t number) {
    if (count_ == kRangesMax) {
        if (index == 0) return false;
        remove_at(0, 1);
        --index;
    }
    std::copy_backward(ranges_.begin() + static_cast<std::ptrdiff_t>(index),
                       ranges_.begin() + static_cast<std::ptrdiff_t>(count_),
                       ranges_.begin() + static_cast<std::ptrdiff_t>(count_ + 1));
    ranges_[index] = {number, number};
    ++count_;
    return true;
}

void PacketRanges::remove_at(std::size_t index, std::size_t count) {
    std::copy(ranges_.begin() + static_cast<std::ptrdiff_t>(index + count),
              ranges_.begin() + static_cast<std::ptrdiff_t>(count_),
              ranges_.begin() + static_cast<std::ptrdiff_t>(index));
    count_ -= count;
}

void PacketRanges::check_invariants() const {
    INSIST(count_ <= kRangesMax);
    for (std::size_t i = 0; i < count_; ++i) {
        INSIST(ranges_[i].first <= ranges_[i].last);
        INSIST(i == 0 || ranges_[i].first > ranges_[i - 1].last + 1);
    }
}

}  // namespace hearsay::gossip
