#include "base/byte_io.h"
#include "daemon/gossip/neighbour/link.h"

// What leaves on a link, and when.
namespace hearsay::gossip {

// A little early when the turn is there anyway: an idle node's cost is its wake-ups, and so the
// heartbeats of several links leave in one.
bool Link::is_heartbeat_due(Instant now) const {
    return next_heartbeat_ <= now + core_.config.link.heartbeat_interval / 10;
}

bool Link::is_flush_due(Instant now) const {
    if (!controls_.empty() || reply_due_ || reply_asked_ || is_heartbeat_due(now)) return true;
    if (now - last_received_ >= core_.config.link.probe_after && next_asking_ <= now) return true;
    for (const auto& channel : channels_)
        if (const auto ack = channel->ack_deadline(); ack && *ack <= now) return true;
    return may_send_chunks(now);
}

bool Link::may_send_chunks(Instant now) const {
    return preferred().is_confirmed() && chunks_.may_send(preferred().recovery()) &&
           pacer_.has_room(now);
}

// The first interval is drawn wide, the later ones narrow: links opened in one moment spread
// their heartbeats over the interval instead of sending them all in one turn.
void Link::set_next_heartbeat(Instant now) {
    const Duration interval = core_.config.link.heartbeat_interval;
    const bool is_first = !has_sent_heartbeat_;
    has_sent_heartbeat_ = true;
    next_heartbeat_ = now + core_.random.between(interval * (is_first ? 1 : 9) / 10,
                                                 interval * (is_first ? 10 : 11) / 10);
}

// Beside each says what else this node reads, until one has been echoed: then that has arrived.
// Anew with each session: the neighbour may have begun it because it had lost the link and all it
// knew.
void Link::add_heartbeat(wire::PlaintextWriter& writer, Now now, bool wants_reply) {
    writer.add(*preferred().facts().codec, make_heartbeat(now, wants_reply));
    if (!reads_extras() || echoed_at_ >= reading_since_) return;
    const std::uint64_t but = wants_whole_paths_ ? wire::bit_of(wire::Extra::short_paths) : 0;
    Bytes bits;
    ByteWriter(bits).u64(wire::kExtrasRead & ~but);
    writer.add_extra(wire::Extra::reads, bits);
}

// It hears at once what this node reads, not with the next heartbeat: its values wait for that.
void Link::set_extras_read(std::uint64_t bits) {
    touch();
    extras_read_ = bits;
    reply_due_ |= echoed_at_ < reading_since_;
}

bool Link::ask_whole_paths(Instant now) {
    if (std::exchange(wants_whole_paths_, true)) return now - reading_since_ < kHeardAfter;
    touch();
    reading_since_ = now;
    reply_due_ = true;
    return true;
}

void Link::fill_control(wire::PlaintextWriter& writer, Now now) {
    Channel& channel = preferred();
    wire::Codec& codec = *channel.facts().codec;
    const bool is_silent = now.monotonic - last_received_ >= core_.config.link.probe_after;
    const bool is_asking_due = is_silent && next_asking_ <= now.monotonic;
    if (channel.has_ack_pending()) {
        std::array<wire::NumberRange, wire::kAckRangesMax> ranges;
        wire::Ack ack = channel.take_ack(ranges, now.monotonic);
        ack.credits = credits_;
        writer.add(codec, ack);
        credits_.clear();
    }
    if (reply_due_ || reply_asked_ || is_asking_due || is_heartbeat_due(now.monotonic)) {
        add_heartbeat(writer, now, is_silent || reply_asked_);
        reply_due_ = false;
        reply_asked_ = false;
        next_asking_ = now.monotonic + kAskInterval;
        if (is_heartbeat_due(now.monotonic)) set_next_heartbeat(now.monotonic);
    }
    while (!controls_.empty() && writer.add_extra(controls_.front().extra, controls_.front().bytes))
        controls_.pop_front();
}

void Link::fill_chunks(wire::PlaintextWriter& writer, ChunkStore& store, ChunkEncodings& encodings,
                       Instant now) {
    SendQueue::Lane* lane = &chunks_.next_lane(preferred().recovery());
    while (lane != nullptr && fill_from(*lane, writer, store, encodings, now))
        lane = chunks_.next_filled();
}

bool Link::fill_from(SendQueue::Lane& lane, wire::PlaintextWriter& writer, ChunkStore& store,
                     ChunkEncodings& encodings, Instant now) {
    wire::Codec& codec = *preferred().facts().codec;
    while (!lane.empty()) {
        const ChunkRef ref = lane.front();
        StoredBatch* batch = store.find(ref);
        if (batch != nullptr && (batch->chunks[ref.index].held_by & mask()) == 0) {
            const bool has_short_path = ref.is_bulk && reads(wire::Extra::short_paths);
            const ByteView encoded = encodings.get(codec, *batch, ref.index, has_short_path);
            if (writer.add_encoded(encoded)) {
                sending_.push_back(ref);
                core_.count(Counter::chunks_sent);
            } else if (!writer.is_empty()) {
                path_.want_larger(now);
                return false;  // it opens the next datagram
            }
        }
        if (batch != nullptr) batch->chunks[ref.index].queued_for &= ~mask();
        lane.pop_front();
    }
    return true;
}

std::uint64_t Link::send(Channel& channel, ByteView plaintext) {
    std::uint64_t number = 0;
    const std::size_t size = channel.seal(plaintext, core_.outbox.datagram(), number);
    core_.outbox.send(channel.facts().at, size);
    ++packets_sent_;
    bytes_sent_ += size;
    return number;
}

void Link::send_size_probe(Now now) {
    Channel& channel = preferred();
    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax> plain;
    const std::size_t room = path_.probe_due() - wire::kSealedOverhead;
    wire::PlaintextWriter writer(MutableBytes(plain).first(room));
    add_heartbeat(writer, now, false);
    writer.pad();
    path_.note_probe(channel.facts().our_session, send(channel, writer.written()), now.monotonic);
    core_.count(Counter::path_probes_sent);
}

bool Link::flush(ChunkStore& store, ChunkEncodings& encodings, Now now) {
    touch();
    // Acks owed in an old session leave in that session.
    for (auto& channel : channels_) {
        if (channel.get() == &preferred() || !channel->has_ack_pending()) continue;
        if (*channel->ack_deadline() > now.monotonic || !core_.outbox.has_room()) continue;
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax> plain;
        std::array<wire::NumberRange, wire::kAckRangesMax> ranges;
        wire::PlaintextWriter writer(plain);
        writer.add(*channel->facts().codec, channel->take_ack(ranges, now.monotonic));
        std::uint64_t number = 0;
        const std::size_t size = channel->seal(writer.written(), core_.outbox.datagram(), number);
        core_.outbox.send(channel->facts().at, size);
    }
    if (path_.probe_due() > 0 && core_.outbox.has_room()) send_size_probe(now);
    while (is_flush_due(now.monotonic)) {
        if (!core_.outbox.has_room()) return true;
        Channel& channel = preferred();
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeMax> plain;
        wire::PlaintextWriter writer(MutableBytes(plain).first(wire::kPlaintextSizeDefault));
        fill_control(writer, now);
        sending_.clear();
        if (may_send_chunks(now.monotonic)) {
            // Only chunks are acknowledged: whatever is larger holds some, or its loss went unseen.
            writer.widen(MutableBytes(plain).first(path_.size() - wire::kSealedOverhead));
            fill_chunks(writer, store, encodings, now.monotonic);
        }
        if (writer.is_empty()) continue;
        const std::uint64_t number = send(channel, writer.written());
        if (sending_.empty()) continue;
        const std::size_t size = writer.size() + wire::kSealedOverhead;
        channel.recovery().note_sent({number, now.monotonic, size, sending_});
        pacer_.note_sent(weight_of(size), channel.recovery().window(), round_trip_, now.monotonic);
    }
    return false;
}

}  // namespace hearsay::gossip
