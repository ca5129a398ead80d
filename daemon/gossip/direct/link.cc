#include "daemon/gossip/direct/link.h"

#include "daemon/gossip/neighbour/link.h"

namespace hearsay::gossip {

DirectLink::DirectLink(Core& core, Uplink& uplink, Established established, Instant now)
    : core_(core),
      uplink_(uplink),
      channel_(std::move(established), now),
      sender_(core),
      heard_at_(now) {
    if (facts().round_trip) round_trip_.add_sample(*facts().round_trip, Duration::zero());
    if (!facts().is_initiator) sender_.greet(facts());
}

Instant DirectLink::end_at() const {
    const Instant end = std::min(heard_at_ + kIdleMax, channel_.opened_at() + kAgeMax);
    const LossRecovery& recovery = channel_.recovery();
    // The first ack cannot come sooner than the handshake's packets did.
    const Duration first_ack = round_trip_.has_sample() ? Duration{} : 3 * facts().round_trip_max;
    const Duration patience = std::max({kBrokenAfter, 4 * round_trip_.probe_timeout(), first_ack});
    if (!is_confirmed()) return channel_.opened_at() + patience;
    if (recovery.in_flight() == 0) return end;
    const Instant since = std::max(progress_at(), heard_at_);
    return std::min(end,
                    since + patience + (is_congested(since) ? kCongestionPatience : Duration{}));
}

bool DirectLink::is_stalled(Instant now) const {
    return channel_.recovery().in_flight() > 0 &&
           now - progress_at() > std::max(Link::kStalledAfterMin, 3 * round_trip_.probe_timeout());
}

// Behind a full queue the flood would only add to it.
std::optional<Instant> DirectLink::urgent_at() const {
    if (sender_.stall_max() >= kBrokenAfter || channel_.recovery().in_flight() == 0 ||
        is_congested(progress_at()))
        return std::nullopt;
    return progress_at() + std::max(sender_.stall_max(), 2 * round_trip_.probe_timeout());
}

std::vector<DirectLetter> DirectLink::take_urgent(Instant now) {
    if (urgent_at().value_or(Instant::max()) > now) return {};
    return sender_.take_urgent(now - progress_at(), facts());
}

// ---- receiving ----------------------------------------------------------------------------------

void DirectLink::handle_packet(const wire::Sealed& packet, std::size_t room, const TakeBatch& take,
                               wire::FrameArena& arena, Instant now) {
    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax + crypto::kTagSize> plain;
    const auto opened = channel_.open(packet, plain);
    if (!opened)
        return core_.count(opened.error() == crypto::OpenError::replayed ? Counter::refused_replayed
                                                                         : Counter::refused_forged);
    heard_at_ = now;
    wire::Codec* const codec = core_.codecs->find(packet.codec);
    if (codec == nullptr) return core_.count(Counter::refused_codec);
    arena.reset();
    using Step = wire::PlaintextReader::Step;
    wire::PlaintextReader reader(ByteView(plain).first(*opened), *codec, arena);
    wire::Frame frame;
    bool has_segments = false;
    bool is_taken = true;
    for (Step step = reader.next(frame); step != Step::end; step = reader.next(frame)) {
        if (step == Step::malformed) return core_.count(Counter::refused_malformed_frames);
        if (step == Step::extra && (reader.extra() == wire::Extra::segment ||
                                    reader.extra() == wire::Extra::routed_segment ||
                                    reader.extra() == wire::Extra::unsigned_segment)) {
            has_segments = true;
            is_taken &= handle_segment(reader.extra(), reader.extra_bytes(), room, take);
        } else if (step == Step::extra && reader.extra() == wire::Extra::window) {
            channel_.handle_window(reader.extra_bytes(), round_trip_, now);
        } else if (step == Step::frame) {
            if (const auto* ack = std::get_if<wire::Ack>(&frame)) handle_ack(*ack, now);
            is_closed_ |= std::holds_alternative<wire::Close>(frame);
        }
    }
    if (is_taken) channel_.note_received(packet.counter, has_segments, now);
}

bool DirectLink::handle_segment(wire::Extra kind, ByteView frame, std::size_t room,
                                const TakeBatch& take) {
    const auto segment = wire::decode_segment(frame, kind != wire::Extra::unsigned_segment);
    if (segment && received_.contains(segment->batch)) return true;
    auto found = segment ? partial_.find(segment->batch) : partial_.end();
    // A sender leaves no more gaps than it may have open batches.
    if (!segment || received_.range_count() + partial_.size() > 4 * BatchSender::kOpenMax ||
        (found != partial_.end() && found->second.bytes.size() != segment->batch_size)) {
        core_.count(Counter::refused_malformed_frames);
        return false;
    }
    if (found == partial_.end()) {
        if (segment->batch_size > std::min(room, kPartialBytesMax - partial_bytes_)) {
            core_.count(Counter::refused_verify_busy);
            return false;
        }
        const std::size_t count = wire::segment_count(segment->batch_size);
        if (count == 1) {
            whole_.assign(segment->bytes.begin(), segment->bytes.end());
            if (!take(kind, segment->batch, whole_)) return false;
            received_.add(segment->batch);
            return true;
        }
        found = partial_
                    .emplace(segment->batch,
                             Partial{Bytes(segment->batch_size), std::vector<bool>(count), count})
                    .first;
        partial_bytes_ += segment->batch_size;
    }
    Partial& batch = found->second;
    if (batch.has_segment[segment->index]) return true;
    std::copy_n(segment->bytes.data(), segment->bytes.size(),
                batch.bytes.data() + segment->index * wire::kSegmentSize);
    if (batch.missing > 1) {
        batch.has_segment[segment->index] = true;
        --batch.missing;
        return true;
    }
    if (!take(kind, segment->batch, batch.bytes)) return false;
    received_.add(segment->batch);
    partial_bytes_ -= segment->batch_size;
    partial_.erase(found);
    return true;
}

void DirectLink::handle_ack(const wire::Ack& ack, Instant now) {
    if (!channel_.has_sent(ack)) return core_.count(Counter::refused_bad_ack);
    segments_.clear();
    channel_.recovery().keep_queues_short(core_.has_quiet_publishers);
    channel_.recovery().handle_ack(ack, round_trip_, now, segments_);
    const std::size_t before = on_way_.size();
    const std::uint64_t newest = ack.ranges.empty() ? 0 : ack.ranges.front().last;
    std::optional<Instant> sent_at;
    for (; !on_way_.empty() && on_way_.front().first <= newest; on_way_.pop_front())
        sent_at = on_way_.front().second;
    if (sent_at && channel_.recovery().own_acked().empty())
        round_trip_.add_sample(now - *sent_at, std::chrono::microseconds(ack.delay_us));
    if (sent_at)
        uplink_.note_arrived(before - on_way_.size(), !segments_.empty(), round_trip_, now);
    sender_.handle_acked(channel_.recovery().own_acked());
    sender_.handle_lost(segments_);
    if (!segments_.empty()) core_.count(Counter::packets_lost);
}

// ---- sending ------------------------------------------------------------------------------------

std::optional<Instant> DirectLink::send_at() const {
    const LossRecovery& recovery = channel_.recovery();
    const bool has_short = sender_.has_segments(BatchSender::kShort);
    if ((!has_short && !sender_.has_segments(BatchSender::kLong)) || !recovery.has_room() ||
        recovery.is_way_full() || !(may_probe_ || uplink_.has_room(on_way_.size())))
        return std::nullopt;
    return std::max(pacer_.paused_until(),
                    has_short ? uplink_.short_resume_at() : uplink_.long_resume_at());
}

void DirectLink::add_ack(wire::PlaintextWriter& writer, Instant now) {
    if (channel_.has_ack_pending()) channel_.write_ack(writer, now);
}

std::uint64_t DirectLink::send(ByteView plaintext) {
    std::uint64_t number = 0;
    core_.outbox.send(facts().at, channel_.seal(plaintext, core_.outbox.datagram(), number),
                      facts().local);
    return number;
}

void DirectLink::handle_timeout(Instant now) {
    LossRecovery& recovery = channel_.recovery();
    segments_.clear();
    recovery.handle_timeout(round_trip_, now, segments_);
    may_probe_ |= !segments_.empty();
    if (recovery.in_flight() == 0) recovery.flow_control().note_idle(now);
    sender_.handle_lost(segments_);
    if (!segments_.empty()) core_.count(Counter::packets_lost);
    if (const auto auth = channel_.auth_deadline(); auth && *auth <= now)
        channel_.resend_auth(core_.outbox, now);
    while (core_.outbox.has_room()) {
        const bool may_send = send_at().value_or(Instant::max()) <= now;
        if (!may_send && channel_.ack_deadline().value_or(Instant::max()) > now) return;
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain;
        wire::PlaintextWriter writer(plain);
        add_ack(writer, now);
        segments_.clear();
        const auto longest =
            uplink_.long_resume_at() <= now ? BatchSender::kLong : BatchSender::kShort;
        if (may_send) sender_.fill(writer, longest, facts(), now, segments_);
        if (writer.is_empty()) return;
        const std::uint64_t number = send(writer.written());
        if (segments_.empty()) continue;
        const std::size_t size = writer.size() + wire::kSealedOverhead;
        core_.own_bytes_sent += size + kCableOverhead;
        uplink_.note_sent(size + kCableOverhead, now);
        recovery.note_sent({number, now, size, segments_});
        on_way_.emplace_back(number, now);
        uplink_.note_in_flight(on_way_.size() - 1, on_way_.size(), now);
        may_probe_ = false;
        pacer_.note_sent(weight_of(size), recovery.window(), round_trip_, now);
    }
}

Instant DirectLink::next_deadline() const {
    Instant next = earliest(end_at(), channel_.ack_deadline());
    next = earliest(next, channel_.auth_deadline());
    next = earliest(next, urgent_at());
    next = earliest(next, channel_.recovery().next_deadline(round_trip_));
    return earliest(next, send_at());
}

void DirectLink::close(wire::CloseReason reason, Instant now) {
    uplink_.note_in_flight(std::exchange(on_way_, {}).size(), 0, now);
    if (std::exchange(is_closed_, true) || now - heard_at_ >= kStaleAfter) return;
    if (!core_.outbox.has_room()) return;
    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain;
    wire::PlaintextWriter writer(plain);
    add_ack(writer, now);
    writer.add(*facts().codec, wire::Close{reason, {}});
    send(writer.written());
}

}  // namespace hearsay::gossip
