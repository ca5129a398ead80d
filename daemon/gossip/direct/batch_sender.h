#pragma once

#include <array>
#include <deque>
#include <list>
#include <map>
#include <set>

#include "daemon/gossip/neighbour/channel.h"
#include "wire/direct.h"
#include "wire/plaintext.h"

namespace hearsay::gossip {

// A letter on its way to one host.
struct DirectLetter {
    std::string topic;
    Letter letter;
    Bytes payload;
    std::uint64_t nonce = 0;
    Now created;
    Instant until;  // nobody waits for it after that
    std::uint8_t program = 0;
    // The payload is a whole batch of a route, and `created` says when it was published.
    struct Routed {
        crypto::Uid uid;
        bool is_live = false;  // nobody has asked for it, so its publisher may wait for the link
        bool is_urgent = false;
    };
    std::optional<Routed> routed{};
    // Of a question for one. Its letter need not name the host unless it is flooded.
    crypto::NodeId only_host{};

    // As it counts against the bounds.
    std::size_t size() const { return sizeof(*this) + letter.bulk() + payload.size(); }
    // So long it waits on a link that makes no progress: a quarter of the asker's time, since its
    // answer may have to wait as long. Duration::max(): nobody waits for it.
    Duration stall_max() const;
    // The asker's patience has been running while the letter waited here.
    std::uint32_t patience_ms_at(Instant now) const;
};

// Whether a letter is signed although its link proves who has sent it. Both ends decide by this.
// docs/operate/SECURITY.md#signatures.
bool needs_signature(std::string_view topic, const Letter& letter, bool takes_unsigned_questions);

// The sending half of a direct link. Letters wait here until the link has room for them, so that
// all that have come by then share a batch. It is signed if one of them needs that. Short and long
// letters take turns, segment by segment, so that a short one never waits for a long one. Routed
// batches are signed already. They count as long unless they are urgent, which keeps them in order.
class BatchSender {
public:
    static constexpr std::size_t kShortMax = 2048;  // of a payload
    // A batch takes no further letter once it has this size.
    static constexpr std::size_t kBatchSize = std::size_t{16} << 10;
    // Of batches that have begun to leave, and are not yet acknowledged in full.
    static constexpr std::size_t kOpenMax = 256;

    enum Length : std::uint8_t { kShort, kLong };

    explicit BatchSender(Core& core) : core_(core) {}

    void push(DirectLetter&& letter);
    // A batch without letters, by which the other end learns that the link stands.
    void greet(const Established& link);
    // Of all letters that have not been acknowledged.
    std::size_t bytes() const { return bytes_; }
    bool has_segments(Length length) const;
    // Of live routed batches that have not begun to leave.
    std::size_t backlog() const { return backlog_; }
    std::uint64_t acked_segments() const { return acked_segments_; }
    // Adds the routed batches that have not been acknowledged.
    void list_routed(std::set<crypto::Uid>& uids) const;
    // Those that have been since the last call.
    std::vector<crypto::Uid> take_acked() { return std::exchange(acked_, {}); }

    // Adds as many segments as fit, of letters up to that length, and names them in `written` for
    // LossRecovery.
    void fill(wire::PlaintextWriter& writer, Length longest, const Established& link, Instant now,
              std::vector<ChunkRef>& written);
    void handle_acked(std::span<const ChunkRef> segments);
    void handle_lost(std::span<const ChunkRef> segments);
    // No letter here has a shorter DirectLetter::stall_max().
    Duration stall_max() const { return stall_max_; }
    // Gives up the letters that may not have arrived, and do not wait longer than `stall`. A batch
    // that has begun is still sent whole. A question says how it was sent.
    std::vector<DirectLetter> take_urgent(Duration stall, const Established& link);
    // Passes the routed batches that may not have arrived to another link, in their order.
    void pass_routed_to(BatchSender& next);
    // When the link ends.
    std::vector<DirectLetter> take_all(const Established& link) {
        return take_urgent(Duration::max(), link);
    }

private:
    struct Batch {
        std::list<DirectLetter> letters;  // but for those that were given up
        Bytes bytes;
        std::size_t unacked = 0;  // segments
        wire::Extra extra = wire::Extra::segment;
    };
    struct Lane {
        std::list<DirectLetter> letters;
        std::deque<ChunkRef> segments;  // lost ones first
    };

    // Null: there is nothing to send.
    Lane* next_lane(Length longest, const Established& link, Instant now);
    void begin_batch(Lane& lane, const Established& link, Instant now);
    void write_letters(Batch& batch, Lane& lane, const Established& link, Instant now);
    // Moves the first letter of the lane to the end of `to`.
    const DirectLetter& pop(Lane& lane, std::list<DirectLetter>& to);

    Core& core_;
    std::array<Lane, 2> lanes_;  // by Length
    std::size_t turn_ = 0;
    std::map<std::uint32_t, Batch> open_;
    std::uint32_t last_batch_ = 0;
    std::size_t bytes_ = 0;
    std::size_t backlog_ = 0;
    std::uint64_t acked_segments_ = 0;
    std::vector<crypto::Uid> acked_;
    Duration stall_max_ = Duration::max();
    Bytes frame_;   // scratch
    Bytes letter_;  // scratch
};

}  // namespace hearsay::gossip
