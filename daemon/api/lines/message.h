#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "daemon/gossip/types/outputs.h"

namespace hearsay::host {

// "UID/INDEX", the UID in hexadecimal.
std::string message_id_text(const gossip::MessageId& id);
void append_message_id(std::string& out, const gossip::MessageId& id);
std::optional<gossip::MessageId> message_id_from(std::string_view text);

// For lists of ids, of which most have the UID of the one before.
class MessageIdWriter {
public:
    // As a JSON string; valid until the next call.
    std::string_view quoted(const gossip::MessageId& id);

private:
    crypto::Uid uid_;
    std::string text_;
};

// Encoded headers as a JSON object. Empty if there are none.
std::string headers_json(ByteView headers);

// What a message is on the wire of the API, written once for all who get it.
struct ApiMessage {
    std::string line;                // {"event":"message",...,"size":N}\n
    std::string_view entry() const;  // {"id":...,"repeat":...}: as in a "messages" line
    ByteView payload;

    std::size_t entry_end = 0;  // in `line`, exclusive, without the closing brace

    // What the messages of a batch share is most of a line's cost, so it is kept for the next.
    struct Shared {
        crypto::NodeId publisher;
        WallTime created;
        std::uint32_t lifetime_ms = 0;
        std::uint64_t epoch = 0;
        std::uint64_t seq = 0;
        std::uint8_t hops = 0;
        bool may_repeat = false;
        bool is_out_of_order = false;
        bool operator==(const Shared&) const = default;
    };
    std::optional<Shared> shared;
    std::string publisher_text;
    std::string last_keys;  // from "created" to "out_of_order"
};

// Replaces `out`, reusing its memory. `name` and `label` (labels.h) are the publisher's.
void write_message(const gossip::Delivery& delivery, std::string_view name, std::string_view label,
                   ApiMessage& out);

// Collects messages for a reader that wants them many to a line. Messages of one signed batch with
// the same topic and headers, one after the other, may share an entry: a run.
class ApiBatch {
public:
    static constexpr std::size_t kCountMax = 256;

    // Whether it is the one after the last that was added since the last flush: so that its entry
    // would differ from that one's in the index of the id alone.
    bool continues(const gossip::Delivery& delivery) const;
    // Precondition: the first continues().
    void add_to_run(gossip::DeliveryRun run);
    // How many of these it takes until it is full, and by how much bytes() grows with them.
    std::pair<std::size_t, std::size_t> part_until_full(gossip::DeliveryRun run) const;
    void add(const gossip::Delivery& delivery, const ApiMessage& message);
    bool empty() const { return sizes_.empty(); }
    bool is_full() const { return sizes_.size() >= kCountMax || bytes() >= kBytesMax; }
    // About what it will take in the queue.
    std::size_t bytes() const {
        return entries_.size() + payloads_.size() + kSizeBytes * sizes_.size();
    }
    std::size_t capacity() const {
        return entries_.capacity() + payloads_.capacity() + sizeof(std::size_t) * sizes_.capacity();
    }
    using Write = std::function<void(std::string_view line, ByteView payloads)>;
    // Writes the line and the payloads, and starts anew.
    void flush(const Write& write);
    // A batch of its own, written at once: a payload of this size is not copied twice.
    // Precondition: empty().
    static constexpr std::size_t kAloneMin = std::size_t{64} << 10;
    void write_alone(const ApiMessage& message, const Write& write);

private:
    static constexpr std::size_t kBytesMax = std::size_t{256} << 10;
    static constexpr std::size_t kSizeBytes = 16;  // room for one size in the line

    struct Last {
        gossip::MessageId id;
        std::uint8_t hops = 0;
        bool may_repeat = false;
        bool is_out_of_order = false;
    };
    void begin_entry(const ApiMessage& message);
    void end_entry();

    std::string entries_;       // the line so far; its last entry lacks its end
    std::size_t run_size_ = 0;  // messages of the last one
    Last last_;
    std::vector<std::size_t> sizes_;
    std::string payloads_;
};

}  // namespace hearsay::host
