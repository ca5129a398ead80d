#pragma once

#include "base/byte_io.h"
#include "daemon/gossip/store/progress.h"

namespace hearsay::gossip {

// The extras about the delivery of messages; their bytes are in PROTOCOL.md.
// Each decoder returns nullopt for bytes that are cut short, too long or out of bounds.

// The highest number that a stream is known to have.
struct Head {
    static constexpr std::size_t kPerFrameMax = 22;  // of 52 bytes each

    StreamKey stream;
    std::uint64_t number = 0;
    std::uint32_t age_ms = 0;
};
Bytes encode_heads(std::span<const Head> heads);
std::optional<std::vector<Head>> decode_heads(ByteView bytes);

// "What do you know of these numbers?" A Listing with the same id answers.
struct Inquiry {
    StreamKey stream;
    std::uint32_t id = 0;
    wire::NumberRange range;
};
Bytes encode_inquiry(const Inquiry& inquiry);
std::optional<Inquiry> decode_inquiry(ByteView bytes);

// What its sender knows of consecutive numbers of a stream.
struct Listing {
    static constexpr std::size_t kRunsMax = 120;  // of 9 bytes each

    enum class State : std::uint8_t {
        absent,
        held,      // it can be asked for
        expected,  // it may be there soon
        filtered,  // it is not for the leaf that is told
    };
    struct Run {
        State state{};
        wire::NumberRange range;
    };

    StreamKey stream;
    std::uint32_t inquiry = 0;  // 0: unasked, and State::absent says nothing
    std::uint32_t filter_version = 0;
    bool has_evicted = false;  // a batch of this stream that would still live
    std::vector<Run> runs{};   // not empty; each begins behind the one before

    // False: it is full.
    bool append(State state, wire::NumberRange range);
    std::uint64_t last() const { return runs.back().range.last; }
};
Bytes encode_listing(const Listing& listing);
std::optional<Listing> decode_listing(ByteView bytes);

// See Progress::Entry::requests.
struct RequestNumbers {
    StreamKey stream;                       // of letters
    std::vector<wire::NumberRange> ranges;  // 1 to Progress::kRequestRangesMax
};
Bytes encode_request_numbers(const RequestNumbers& numbers);
std::optional<RequestNumbers> decode_request_numbers(ByteView bytes);

// Asks which of these numbers concern its sender. It goes with the Inquiry of the same id.
struct CheckpointRequest {
    Inquiry inquiry;
    Duration joined_ago{};
    // When that was measured, at the earliest, on the clock of the receiver's heartbeats. So the
    // join does not seem later if the request is slow.
    std::uint64_t asked_us = 0;
};
Bytes encode_checkpoint_request(const CheckpointRequest& request);
std::optional<CheckpointRequest> decode_checkpoint_request(ByteView bytes);

struct Checkpoint {
    StreamKey stream;
    std::uint32_t inquiry = 0;
    std::uint64_t old_to = 0;  // the numbers up to here were published before the asker joined
    StreamTopics::Part topics{};
};
Bytes encode_checkpoint(const Checkpoint& checkpoint);
std::optional<Checkpoint> decode_checkpoint(ByteView bytes);

// Asks a publisher for the first number that it signed within the last `age`: see StartQueries.
struct StartQuery {
    static constexpr std::size_t kHopsMax = 64;
    static constexpr std::uint64_t kNever = UINT64_MAX;  // the publisher's run has ended

    StreamKey stream;
    std::uint64_t number = 0;  // of the batch whose way it follows; in a reply, the start
    StreamKey origin;          // the host that asks, and its run
    std::uint64_t id = 0;
    Duration age{};
    bool is_reply = false;
    Bytes path{};  // at each relay, the slot of the link that the query came on
};
Bytes encode_start_query(const StartQuery& query);
std::optional<StartQuery> decode_start_query(ByteView bytes);

// What a leaf wants of a neighbour. Extras come in any order, so the highest version counts.
struct Filter {
    std::uint32_t version = 0;
    bool is_primary = false;  // this neighbour also pushes batches of several chunks
    std::vector<std::string> topics;
    bool wants_all = false;      // it has no hub and relays like a full host, or tries its link
    bool is_waited_for = false;  // publishers wait for it, as for a full host: see AutoLeaf
    bool is_full = false;        // it is a leaf no more
    bool has_other_hub = false;
};
Bytes encode_filter(const Filter& filter);
std::optional<Filter> decode_filter(ByteView bytes);

// A publisher's messages queue up before `host`. It travels back the way that `batch` came.
struct CongestionNotice {
    crypto::NodeId publisher;
    crypto::Uid batch;
    crypto::NodeId host;
    std::uint32_t wait_ms = 0;    // of that publisher's newest chunk
    std::uint32_t share = 0;      // bytes a second that the link carries for it
    std::uint32_t host_rate = 0;  // bytes a second that `host` receives in all
    std::uint8_t hops = 0;
};
Bytes encode_notice(const CongestionNotice& notice);
std::optional<CongestionNotice> decode_notice(ByteView bytes);

// A leaf wants only some messages of this mixed batch. It travels back the way that `batch` came.
struct MixingNotice {
    crypto::NodeId publisher;
    crypto::Uid batch;
    std::uint8_t hops = 0;
    std::vector<std::string> patterns{};  // that match them; those that fit a frame are sent
};
Bytes encode_mixing_notice(const MixingNotice& notice);
std::optional<MixingNotice> decode_mixing_notice(ByteView bytes);

void write_stream_key(ByteWriter& writer, const StreamKey& key);
StreamKey read_stream_key(ByteReader& reader);

}  // namespace hearsay::gossip
