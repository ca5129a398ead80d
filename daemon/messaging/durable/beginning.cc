#include "daemon/messaging/durable/beginning.h"

#include "wire/limits.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kBeginningEpoch = std::uint64_t{1} << 62;

// Its one number is the start time of the process in which the name began.
NamedReader::StreamName stream_of_process() { return {{}, kBeginningEpoch}; }

}  // namespace

void record_beginning(NamedReader::Saved& saved, const NodePort& node, WallTime now) {
    std::map<NamedReader::StreamName, std::uint64_t> heads;
    gossip::ReplayFilter filter;
    filter.has_finished = [&](const gossip::ReplayBatch& batch) {
        std::uint64_t& head = heads[{batch.header.publisher, batch.header.epoch | kBeginningEpoch}];
        head = std::max(head, batch.header.seq);
        return true;
    };
    const Duration lifetime_max = std::chrono::milliseconds(wire::kLifetimeMsMax);
    gossip::Cursor cursor = node.begin_replay({.since = lifetime_max, .ends_now = true});
    for (std::size_t looks = SIZE_MAX; node.state_of(cursor) == gossip::ReplayState::readable;)
        node.replay(cursor, filter, looks);
    // The rest of the record prevents repeats, and needs the room more.
    if (heads.size() > NamedReader::kStreamsMax / 4) return;
    heads[stream_of_process()] = node.identity().started_wall.ms;
    for (const auto& [name, head] : heads) {
        NamedReader::Stream& stream = saved.streams[name];
        stream.ends_ms = now.ms + wire::kLifetimeMsMax;
        stream.finished.add({head, head, stream.ends_ms});
    }
}

bool follows_beginning(const NamedReader::Saved& saved, const NodePort& node,
                       const gossip::Delivery& message) {
    const auto process = saved.streams.find(stream_of_process());
    if (process == saved.streams.end() ||
        process->second.finished.contains(node.identity().started_wall.ms))
        return false;
    const auto head = saved.streams.find({message.publisher, message.epoch | kBeginningEpoch});
    return head == saved.streams.end() || head->second.finished.all().empty() ||
           message.seq > head->second.finished.all().back().last;
}

Duration clock_lag_of(const crypto::NodeId& publisher, const gossip::Snapshot& hosts) {
    constexpr std::int64_t kMeasuringErrorMs = 250;  // a guess, for a busy link
    const std::int64_t median = hosts.clock_offset_ms.value_or(0);
    std::int64_t offset = median;
    for (const gossip::LinkSnapshot& link : hosts.links)
        if (link.id == publisher) offset = link.clock_offset_ms.value_or(median);
    const std::int64_t lag = std::max(-offset, median - offset);
    return std::chrono::milliseconds(lag > kMeasuringErrorMs ? lag + kMeasuringErrorMs : 0);
}

}  // namespace hearsay::host
