#include "daemon/gossip/direct/batch_sender.h"

#include "base/byte_io.h"
#include "config/text/acl.h"

namespace hearsay::gossip {
namespace {

std::size_t backlog_of(const DirectLetter& one) {
    return one.routed && one.routed->is_live ? one.size() : 0;
}

}  // namespace

Duration DirectLetter::stall_max() const {
    return letter.patience_ms == 0 ? Duration::max()
                                   : Duration(std::chrono::milliseconds(letter.patience_ms)) / 4;
}

std::uint32_t DirectLetter::patience_ms_at(Instant now) const {
    const auto waited = static_cast<std::uint64_t>(std::max(now - created.monotonic, Duration{}) /
                                                   std::chrono::milliseconds(1));
    return letter.patience_ms -
           static_cast<std::uint32_t>(std::min<std::uint64_t>(waited, letter.patience_ms));
}

bool needs_signature(std::string_view topic, const Letter& letter, bool takes_unsigned_questions) {
    if (letter.is_sealed) return true;
    if (letter.kind != Letter::Kind::question || topic.starts_with(config::kAclGroupPrefix) ||
        topic.starts_with(config::kAclQueuePrefix))
        return false;
    constexpr std::string_view kOwnPrefix =
        config::kInternalTopics.substr(0, config::kInternalTopics.find('*'));
    return !takes_unsigned_questions || topic.starts_with(kOwnPrefix);
}

void BatchSender::push(DirectLetter&& letter) {
    stall_max_ = std::min(bytes_ == 0 ? Duration::max() : stall_max_, letter.stall_max());
    bytes_ += letter.size();
    backlog_ += backlog_of(letter);
    const bool is_short =
        letter.routed ? letter.routed->is_urgent : letter.payload.size() <= kShortMax;
    lanes_[is_short ? kShort : kLong].letters.push_back(std::move(letter));
}

const DirectLetter& BatchSender::pop(Lane& lane, std::list<DirectLetter>& to) {
    to.splice(to.end(), lane.letters, lane.letters.begin());
    backlog_ -= backlog_of(to.back());
    return to.back();
}

void BatchSender::list_routed(std::set<crypto::Uid>& uids) const {
    const auto add = [&](const auto& letters) {
        for (const DirectLetter& one : letters)
            if (one.routed) uids.insert(one.routed->uid);
    };
    for (const auto& [number, batch] : open_) add(batch.letters);
    for (const Lane& lane : lanes_) add(lane.letters);
}

void BatchSender::greet(const Established& link) { begin_batch(lanes_[kShort], link, {}); }

bool BatchSender::has_segments(Length length) const {
    const Lane& lane = lanes_[length];
    return !lane.segments.empty() || (!lane.letters.empty() && open_.size() < kOpenMax);
}

void BatchSender::write_letters(Batch& batch, Lane& lane, const Established& link, Instant now) {
    // For the usual topic, letter and payload of each.
    constexpr std::size_t kEntrySize = 256;
    const std::size_t count = std::min(lane.letters.size(), kBatchSize / kEntrySize);
    batch.bytes.reserve(crypto::Signature::kSize + count * kEntrySize);
    batch.bytes.resize(crypto::Signature::kSize);
    bool is_signed = false;
    const Letter* sealed = nullptr;
    while (!lane.letters.empty() && !lane.letters.front().routed &&
           (batch.letters.empty() ||
            batch.bytes.size() + lane.letters.front().payload.size() < kBatchSize)) {
        // The receiver makes one key exchange for a batch.
        const Letter& waiting = lane.letters.front().letter;
        if (sealed != nullptr && waiting.is_sealed && !sealed->shares_key_with(waiting)) break;
        const DirectLetter& next = pop(lane, batch.letters);
        if (next.until <= now) continue;
        encode_letter(next.letter, next.patience_ms_at(now), letter_);
        wire::append_direct_entry(
            {next.nonce, next.created.wall.ms, next.topic, letter_, next.payload}, batch.bytes);
        is_signed |= needs_signature(next.topic, next.letter, link.takes_unsigned_questions);
        if (next.letter.is_sealed) sealed = &next.letter;
    }
    // No segment can carry an empty batch, as the greeting would be.
    if (!is_signed && batch.bytes.size() > crypto::Signature::kSize) {
        batch.bytes.erase(batch.bytes.begin(), batch.bytes.begin() + crypto::Signature::kSize);
        batch.extra = wire::Extra::unsigned_segment;
        return;
    }
    const crypto::Signature signature = core_.signer->sign(wire::direct_signed_bytes(
        core_.network.id, {core_.self_id, link.peer, link.their_session, last_batch_},
        ByteView(batch.bytes).subspan(crypto::Signature::kSize)));
    std::ranges::copy(signature.view(), batch.bytes.begin());
}

void BatchSender::begin_batch(Lane& lane, const Established& link, Instant now) {
    Batch& batch = open_[++last_batch_];
    if (!lane.letters.empty() && lane.letters.front().routed) {
        const DirectLetter& one = pop(lane, batch.letters);
        batch.extra = wire::Extra::routed_segment;
        batch.bytes.reserve(sizeof(std::uint32_t) + one.payload.size());
        ByteWriter writer(batch.bytes);
        writer.u32(static_cast<std::uint32_t>(std::max(now - one.created.monotonic, Duration{}) /
                                              std::chrono::milliseconds(1)));
        writer.bytes(one.payload);
    } else {
        write_letters(batch, lane, link, now);
    }
    batch.unacked = wire::segment_count(batch.bytes.size());
    for (std::size_t i = 0; i < batch.unacked; ++i)
        lane.segments.push_back({.slot = last_batch_,
                                 .index = static_cast<std::uint16_t>(i),
                                 .is_bulk = &lane == &lanes_[kLong],
                                 .is_own = true});
}

BatchSender::Lane* BatchSender::next_lane(Length longest, const Established& link, Instant now) {
    const std::size_t count = longest + 1U;
    for (std::size_t i = 0; i < count; ++i) {
        Lane& lane = lanes_[(turn_ + i) % count];
        std::list<DirectLetter> expired;
        while (!lane.letters.empty() && lane.letters.front().until <= now)
            bytes_ -= pop(lane, expired).size();
        if (lane.segments.empty() && !lane.letters.empty() && open_.size() < kOpenMax)
            begin_batch(lane, link, now);
        if (!lane.segments.empty()) return &lane;
    }
    return nullptr;
}

void BatchSender::fill(wire::PlaintextWriter& writer, Length longest, const Established& link,
                       Instant now, std::vector<ChunkRef>& written) {
    while (Lane* const lane = next_lane(longest, link, now)) {
        const ChunkRef next = lane->segments.front();
        const Batch& batch = open_.at(next.slot);
        wire::encode_segment(next.slot, batch.bytes, next.index, frame_);
        if (!writer.add_extra(batch.extra, frame_)) return;
        written.push_back(next);
        lane->segments.pop_front();
        ++turn_;
    }
}

// A segment is in one packet in flight at most, so it is acknowledged once.
void BatchSender::handle_acked(std::span<const ChunkRef> segments) {
    acked_segments_ += segments.size();
    for (const ChunkRef& segment : segments) {
        Batch& batch = open_.at(segment.slot);
        if (--batch.unacked > 0) continue;
        for (const DirectLetter& letter : batch.letters) {
            bytes_ -= letter.size();
            if (letter.routed) acked_.push_back(letter.routed->uid);
        }
        open_.erase(segment.slot);
    }
}

void BatchSender::handle_lost(std::span<const ChunkRef> segments) {
    for (std::size_t i = segments.size(); i-- > 0;)
        lanes_[segments[i].is_bulk ? kLong : kShort].segments.push_front(segments[i]);
}

// The receiver recognises a routed batch that comes on both links.
void BatchSender::pass_routed_to(BatchSender& next) {
    const auto pass_from = [&](std::list<DirectLetter>& letters) {
        for (DirectLetter& one : std::exchange(letters, {})) {
            if (one.routed) {
                bytes_ -= one.size();
                next.push(std::move(one));
            } else {
                letters.push_back(std::move(one));
            }
        }
    };
    for (auto& [number, batch] : open_) pass_from(batch.letters);
    for (Lane& lane : lanes_) pass_from(lane.letters);
    backlog_ = 0;
}

std::vector<DirectLetter> BatchSender::take_urgent(Duration stall, const Established& link) {
    std::vector<DirectLetter> urgent;
    stall_max_ = Duration::max();
    const auto take_from = [&](auto& letters, std::uint32_t batch) {
        for (DirectLetter& one : std::exchange(letters, {})) {
            if (one.stall_max() > stall) {
                stall_max_ = std::min(stall_max_, one.stall_max());
                letters.push_back(std::move(one));
                continue;
            }
            bytes_ -= one.size();
            if (batch == 0) backlog_ -= backlog_of(one);
            if (one.letter.kind == Letter::Kind::question)
                one.letter.resent = {first_bytes_of(link.peer), link.their_session, batch,
                                     one.nonce};
            urgent.push_back(std::move(one));
        }
    };
    for (auto& [number, batch] : open_) take_from(batch.letters, number);
    for (Lane& lane : lanes_) take_from(lane.letters, 0);
    return urgent;
}

}  // namespace hearsay::gossip
