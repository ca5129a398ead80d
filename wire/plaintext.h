#pragma once

#include "wire/codec.h"

// The plaintext of a SEALED packet: a list of frames, each
//     size u16 | extra u8 | zero[5] | frame[size] | zeros up to a multiple of 8
// `extra` is 0 for frames of the codec. 1 to kFramesPerDatagramMax frames, none above kFrameSizeMax
// however large the datagram: what one link carries, all can. At least 8 zeros may follow the last,
// and nothing else: padding, by which a sender finds out whether so large a datagram arrives.
namespace hearsay::wire {

// Frames beside those of wire/frame.h: of one layout each, whatever the codec, so that what is
// added later needs no new edition of codecs.
enum class Extra : std::uint8_t {
    reads = 1,     // u64: bit i says that its sender reads the extra i
    digest = 2,    // of the decisions held (gossip::Keeping): keeper[32] | u64 | wants_answer u8
    hashes = 3,    // the same in 64 parts, u64 each
    decision = 4,  // one of them
    forget = 5,    // a member that is gone for good: member[32] | epoch u64
    letters = 6,   // never sent: its bit says that wire::Kind::letter is known
    // What hosts say about keys (gossip::Board):
    value = 7,
    value_digest = 8,   // u64, of all that are held
    value_buckets = 9,  // the same in 64 buckets, u64 each
    value_parts = 10,   // of one of them: bucket u8 | 64 parts, u64 each
    // Never sent: its bit says that pieces of large messages may come with short paths.
    short_paths = 11,
    fragment = 12,  // of a bundle: wire/bundle.h
    hints = 13,     // about the packet that it is in: u8, see kHintAckMayWait
    window = 14,    // beside each ack of a host with kFlagSmallBuffer: u16, in packets
    // A new secret of the network (gossip::Secrets):
    secret_wanted = 16,  // its print[16] | u64, the digest of the decisions held
    secret = 17,
    // Kept messages (gossip::Kept). The bit of the first stands for all six.
    kept_digest = 24,   // u64 | wants_answer u8
    kept_buckets = 25,  // as those of values
    kept_parts = 26,
    kept_offers = 27,  // gossip::Courier
    kept_wants = 28,
    kept_piece = 29,
    // The delivery of messages (daemon/gossip/messages/batch/delivery_frames.h):
    heads = 32,
    inquiry = 33,
    listing = 34,
    filter = 35,
    backlog = 36,
    receive_rate = 37,
    congestion = 38,
    // Which members live (gossip::FailureReports). The bit of the first stands for all three.
    living_digest = 40,
    living_buckets = 41,
    failures = 42,
    routes = 43,  // between sites (gossip::Sites)
    // Offline hosts that a neighbour remembers (host::Roll). The bit of the first stands for both.
    roll_wanted = 44,  // since which day, u64
    roll = 45,
    // The receiver holds publishers back (gossip::QueueWatch): zero u8. The bit also says that a
    // filter may change a neighbour between leaf and full host.
    too_slow = 46,
    mixing_notice = 47,    // see gossip::Mixing
    request_numbers = 48,  // gossip::RequestNumbers
    // The bit of the first stands for all three.
    checkpoint_request = 49,  // gossip::CheckpointRequest
    checkpoint = 50,
    start_query = 51,  // gossip::StartQuery
    // The record of a member that has failed or left, with its age (gossip::PastRecord). The bit
    // also says that its sender passes a presence on as a chunk only while it lists it as living.
    past_record = 52,
    // Whether a host has caught up (gossip::SyncState). The bit of the first stands for all three.
    sync_levels = 57,
    catalog_request = 58,
    catalog_page = 59,
    segment = 60,           // only on a direct link: wire/direct.h
    routed_segment = 61,    // the same, of a routed batch
    unsigned_segment = 62,  // the same, of a batch without a signature
};
constexpr std::uint64_t bit_of(Extra extra) {
    return std::uint64_t{1} << static_cast<std::uint8_t>(extra);
}
// Only the bit of short_paths is tested. Hosts of 0.6.0 send no extra whose bit is missing.
inline constexpr std::uint64_t kExtrasRead =
    bit_of(Extra::roll_wanted) | bit_of(Extra::reads) | bit_of(Extra::digest) |
    bit_of(Extra::hashes) | bit_of(Extra::decision) | bit_of(Extra::forget) |
    bit_of(Extra::letters) | bit_of(Extra::value) | bit_of(Extra::value_digest) |
    bit_of(Extra::value_buckets) | bit_of(Extra::value_parts) | bit_of(Extra::short_paths) |
    bit_of(Extra::secret_wanted) | bit_of(Extra::secret) | bit_of(Extra::fragment) |
    bit_of(Extra::kept_digest) | bit_of(Extra::living_digest) | bit_of(Extra::routes) |
    bit_of(Extra::too_slow) | bit_of(Extra::mixing_notice) | bit_of(Extra::hints) |
    bit_of(Extra::request_numbers) | bit_of(Extra::checkpoint_request) |
    bit_of(Extra::past_record) | bit_of(Extra::sync_levels);
// In Extra::hints: the ack may wait 50 ms instead of 5.
inline constexpr std::uint8_t kHintAckMayWait = 1;
// Likewise: the packet before was a probe, whose absence is no loss.
inline constexpr std::uint8_t kHintFollowsProbe = 2;
// Likewise: its sender has found that the path carries less than kDatagramSizeDefault.
inline constexpr std::uint8_t kHintPathTooNarrow = 4;
// In the flags of a presence's header: the upper byte is a mark of the secrets that its sender has
// (gossip::Secrets).
inline constexpr unsigned kSecretsMarkShift = 8;
// In the flags of an AuthPayload and of a presence's header: its sender is a leaf.
inline constexpr std::uint16_t kFlagLeaf = 16;
// In a presence's header: it routes by sites (gossip::Sites).
inline constexpr std::uint16_t kFlagHasSite = 128;
// In the AuthPayload of AUTH_R: its sender accepts direct links. In that of AUTH_I: this is one.
inline constexpr std::uint16_t kFlagDirect = 256;
// With it: its sender takes answers, reminders and the updates of groups and queues without a
// signature on this link.
inline constexpr std::uint16_t kFlagTakesUnsigned = 512;
// With that: and the questions of programs.
inline constexpr std::uint16_t kFlagTakesUnsignedQuestions = 1024;
// In the flags of an AuthPayload: its sender has a small receive buffer, and sends Extra::window.
inline constexpr std::uint16_t kFlagSmallBuffer = 4096;
// Likewise: its sender reads the probes of wire/path_probe.h. Releases before 0.6.0 lack this flag,
// and are refused by it.
inline constexpr std::uint16_t kFlagProbesPaths = 8192;
// Hosts of 0.6.0 withhold features from a host that lacks the following bits, so every handshake
// and every presence has them. PROTOCOL.md says what each one means.
inline constexpr std::uint16_t kHandshakeFlagsAlways = 2 | 32 | 2048 | kFlagProbesPaths;
inline constexpr std::uint16_t kPresenceFlagsAlways = 2 | 4 | 8 | 32 | 64;

class PlaintextWriter {
public:
    // `buffer` must outlive the writer and be aligned to 8.
    explicit PlaintextWriter(MutableBytes buffer) : buffer_(buffer) {}

    // False when the frame does not fit what is left; nothing is written then.
    bool add(Codec& codec, const Frame& frame);
    // Adds a frame that is already encoded.
    bool add_encoded(ByteView frame) { return add_frame(frame, {}, 0); }
    // The frame consists of `head` and `rest`.
    bool add_extra(Extra extra, ByteView head, ByteView rest = {}) {
        return add_frame(head, rest, static_cast<std::uint8_t>(extra));
    }
    // `buffer` begins with the one before and is as long or longer: there is more room.
    void widen(MutableBytes buffer);
    // Zeros up to the end of the buffer. Precondition: a frame is in, at least 8 bytes are left.
    void pad() { pad(room()); }
    // Only so many, at least 8. Nothing may be added behind them.
    void pad(std::size_t size);

    std::size_t size() const { return used_; }
    std::size_t room() const { return buffer_.size() - used_; }
    bool is_empty() const { return used_ == 0; }
    ByteView written() const { return buffer_.first(used_); }
    // The longest frame that may be added now; 0 when none.
    std::size_t frame_room() const;

private:
    bool add_frame(ByteView head, ByteView rest, std::uint8_t extra);
    void close_frame(std::size_t size, std::uint8_t extra);

    MutableBytes buffer_;
    std::size_t used_ = 0;
    std::size_t frames_ = 0;
};

class PlaintextReader {
public:
    // `unreadable`: the codec reads no frame in it, or one of a later version. The next follows.
    enum class Step { frame, extra, unreadable, end, malformed };

    // `plaintext` must be aligned to 8 and outlive the frames read.
    PlaintextReader(ByteView plaintext, Codec& codec, FrameArena& arena);

    // After `malformed` nothing more is read. An empty plaintext is malformed.
    Step next(Frame& frame);
    // After `end`: there was padding.
    bool is_padded() const { return is_padded_; }
    // After `extra`: which, perhaps none that is known, and what it says.
    Extra extra() const { return extra_; }
    ByteView extra_bytes() const { return extra_bytes_; }

private:
    Step read(Frame& frame);
    bool skip_padding();

    ByteView rest_;
    Codec& codec_;
    FrameArena& arena_;
    std::size_t frames_ = 0;
    bool is_malformed_ = false;
    bool is_padded_ = false;
    Extra extra_{};
    ByteView extra_bytes_;
};

}  // namespace hearsay::wire
