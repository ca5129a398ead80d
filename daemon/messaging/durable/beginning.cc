#include "daemon/messaging/durable/beginning.h"

#include "wire/limits.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kBeginningEpoch = std::uint64_t{1} << 62;
// The rest of a name's record prevents repeats, and needs the room more.
constexpr std::size_t kHeadsMax = NamedReader::kStreamsMax / 4;

// Its one number is the start time of the process in which the name began.
NamedReader::StreamName stream_of_process() { return {{}, kBeginningEpoch}; }

// It is there if the numbers also cover the routes that this host did not read.
NamedReader::StreamName stream_of_routes() { return {{}, kBeginningEpoch | 1}; }

bool began_in_this_process(const NamedReader::Saved& saved, const NodePort& node) {
    const auto process = saved.streams.find(stream_of_process());
    return process != saved.streams.end() &&
           process->second.finished.contains(node.identity().started_wall.ms);
}

}  // namespace

void record_beginning(NamedReader::Saved& saved, const NodePort& node,
                      const gossip::ReplayStart& start, WallTime now) {
    std::map<NamedReader::StreamName, std::uint64_t> heads;
    gossip::ReplayFilter filter;
    filter.has_finished = [&](const gossip::ReplayBatch& batch) {
        std::uint64_t& head = heads[{batch.header.publisher, batch.header.epoch | kBeginningEpoch}];
        head = std::max(head, batch.header.seq);
        return true;
    };
    const Duration lifetime_max = std::chrono::milliseconds(wire::kLifetimeMsMax);
    gossip::Cursor cursor =
        node.begin_replay({.since = lifetime_max, .ends_now = true, .notes_present = true});
    const gossip::Position first = node.begin_replay({start.after, start.since}).position();
    while (cursor.position() < first && node.state_of(cursor) == gossip::ReplayState::readable) {
        std::size_t looks = 1;
        node.replay(cursor, filter, looks);
    }
    if (heads.size() > kHeadsMax) return;
    auto with_routes = heads;
    with_routes[stream_of_routes()] = 1;
    const gossip::Cut known = cursor.present().heads.value_or(gossip::Cut{});
    for (const auto& [stream, head] : known.numbers)
        if (wire::route_of(stream.second) != 0)
            with_routes[{stream.first, stream.second | kBeginningEpoch}] = head;
    if (!start.after && !start.since && with_routes.size() <= kHeadsMax)
        heads = std::move(with_routes);
    heads[stream_of_process()] = node.identity().started_wall.ms;
    for (const auto& [name, head] : heads) {
        NamedReader::Stream& stream = saved.streams[name];
        stream.ends_ms = now.ms + wire::kLifetimeMsMax;
        stream.finished.add({head, head, stream.ends_ms});
    }
}

bool marks_beginning(const NamedReader::StreamName& stream) {
    return (stream.epoch & kBeginningEpoch) != 0;
}

// An offset from before the step may confirm a wrong one. So each call begins with the first date.
bool redate_beginning(NamedReader& reader, const NodePort& node,
                      std::optional<gossip::Snapshot>& hosts, Now now) {
    if (!reader.began_at) {
        reader.began_at = Now{node.identity().started, reader.saved().began};
        reader.is_older_than_process = true;
    }
    std::int64_t back_ms = -gossip::clock_step_ms(*reader.began_at, now);
    if (back_ms > gossip::kClockErrorMs) {
        if (!hosts) hosts = node.snapshot();
        // A clock that is behind after a boot looks the same, and is far more common.
        if (reader.is_older_than_process && !hosts->clock_offset_ms) return false;
        back_ms -= std::max<std::int64_t>(hosts->clock_offset_ms.value_or(0), 0);
    }
    const auto first_ms = static_cast<std::int64_t>(reader.began_at->wall.ms);
    const std::int64_t date_ms = first_ms - std::clamp<std::int64_t>(back_ms, 0, first_ms);
    WallTime& began = reader.saved().began;
    if (std::abs(date_ms - static_cast<std::int64_t>(began.ms)) <= gossip::kClockErrorMs)
        return false;
    began.ms = static_cast<std::uint64_t>(date_ms);
    return true;
}

std::optional<bool> follows_beginning(const NamedReader::Saved& saved, const NodePort& node,
                                      const gossip::Delivery& message) {
    if (!saved.streams.contains(stream_of_process())) return std::nullopt;
    const bool is_kept = message.kept_number != 0;  // numbered as in gossip::ReplayBatch
    const auto head =
        saved.streams.find({is_kept ? crypto::NodeId{} : message.publisher,
                            (is_kept ? message.kept_epoch : message.epoch) | kBeginningEpoch});
    if (head != saved.streams.end() && !head->second.finished.all().empty() &&
        (is_kept ? message.kept_number : message.seq) <= head->second.finished.all().back().last)
        return false;
    return began_in_this_process(saved, node) ? std::nullopt : std::optional(true);
}

bool follows_beginning_on_route(const NamedReader::Saved& saved, const NodePort& node,
                                const gossip::Delivery& message) {
    return wire::route_of(message.epoch) != 0 && saved.streams.contains(stream_of_routes()) &&
           follows_beginning(saved, node, message).value_or(false);
}

Duration clock_lag_of(const crypto::NodeId& publisher, const gossip::Snapshot& hosts) {
    const std::int64_t median = hosts.clock_offset_ms.value_or(0);
    std::int64_t offset = median;
    for (const gossip::LinkSnapshot& link : hosts.links)
        if (link.id == publisher) offset = link.clock_offset_ms.value_or(median);
    const std::int64_t lag = std::max(-offset, median - offset);
    return std::chrono::milliseconds(lag > gossip::kClockErrorMs ? lag + gossip::kClockErrorMs : 0);
}

}  // namespace hearsay::host
