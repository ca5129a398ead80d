#pragma once

#include <deque>
#include <string>
#include <vector>

#include "base/time.h"
#include "daemon/gossip/messages/batch_builder.h"
#include "daemon/gossip/told/outputs.h"

namespace hearsay::gossip {

// Messages that local applications have published and that wait to be signed: those of one topic,
// lifetime and letter share a batch, and with it a signature.
//
// When a batch leaves (as Nagle did for TCP, RFC 896, but bounded in time): at once if the last
// one left at least `delay` ago, so that a lone message never waits; else when `delay` has passed,
// or as soon as it fills kChunksMax chunks. So messages wait for company only while they have any.
//
// Where processors are short, batches leave late; then the delay stretches, up to kStretchMax
// times, and more messages share what each batch costs every node. With 16 nodes on two cores and
// four of them publishing 30,000 messages a second together that halved what half of the messages
// took.
//
// Order: messages of one topic and lifetime leave in the order they came in. Those of different
// topics may overtake each other by one batch.
//
// Bounds: kMessagesMax messages and kBytesMax bytes wait; the caller answers "busy" beyond.
class PublishQueue {
public:
    static constexpr std::size_t kMessagesMax = 16'384;
    static constexpr std::size_t kBytesMax = 16 << 20;
    static constexpr std::size_t kChunksMax = wire::kFloodedChunksMax;
    // Batches that are still open to more messages, one for each topic and lifetime.
    static constexpr std::size_t kOpenMax = 16;
    static constexpr double kStretchMax = 4;
    static constexpr double kStretchGrowth = 1.25;  // with each batch that is late by delay / 4
    static constexpr double kStretchDecay = 0.97;   // with any other

    struct Batch {
        std::string topic;
        std::uint32_t lifetime_ms = 0;
        // Of its first message: a clock that steps while they wait must not date them.
        Now created;
        Bytes bytes;  // of all payloads, one after the other
        std::vector<std::size_t> sizes;
        std::vector<PublishTicket> tickets;
        Bytes letter;  // encoded; none: for everybody

        std::vector<ByteView> payloads() const;
    };

    bool has_room(std::size_t payload_size) const {
        return message_count_ < kMessagesMax && byte_count_ + payload_size <= kBytesMax;
    }
    // Precondition: has_room(), and a topic and payload within the protocol's limits.
    void push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
              PublishTicket ticket, Now now, Bytes letter = {});
    // The next batch, if it is due; it counts as having left at `now`.
    std::optional<Batch> take(Duration delay, Instant now);
    std::optional<Instant> next_deadline(Duration delay) const;
    bool is_empty() const { return waiting_.empty(); }
    // The next batch is one message of more than kChunksMax chunks.
    bool is_next_large() const { return !waiting_.empty() && waiting_.front().is_large; }
    std::size_t size() const { return message_count_; }

private:
    struct Waiting {
        Batch batch;
        std::size_t room;  // bytes of its body that still fit kChunksMax chunks
        bool is_open = true;
        bool is_large = false;

        // False when a payload of so many bytes no longer fits: nothing has changed then.
        bool take_room(std::size_t payload_size);
    };

    Waiting& batch_for(std::string_view topic, std::size_t payload_size, std::uint32_t lifetime_ms,
                       Bytes letter, Now now);
    Instant due_at(Duration delay) const;
    void note_lateness(Duration delay, Instant now);

    std::deque<Waiting> waiting_;  // in the order they were begun
    std::optional<Instant> last_left_;
    double stretch_ = 1;  // of the delay
    std::size_t message_count_ = 0;
    std::size_t byte_count_ = 0;
};

}  // namespace hearsay::gossip
