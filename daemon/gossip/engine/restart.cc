#include "daemon/gossip/engine/parts.h"

// What outlives a restart: saved, and taken up again.
namespace hearsay::gossip {
namespace {

// All of the range but what is awaited, which is ascending.
void settle_others(StreamWindow& window, wire::NumberRange range,
                   std::span<const std::uint64_t> awaited) {
    for (const std::uint64_t seq : awaited) {
        if (seq < range.first) continue;
        if (seq > range.last) break;
        if (seq > range.first) window.settle({range.first, seq - 1});
        if (seq == range.last) return;
        range.first = seq + 1;
    }
    window.settle(range);
}

// Whether there was anybody who may still have what was delivered.
bool has_others(const PastDeliveries& past, const SavedState& state, const crypto::NodeId& self) {
    return !state.members.empty() ||
           std::any_of(past.arrived.begin(), past.arrived.end(), [&](const auto& batch) {
               return batch.seq != 0 && batch.stream.publisher != self;
           });
}

}  // namespace

void Engine::Parts::restore(ByteView saved, ByteView saved_deliveries, bool is_first_start,
                            Now now) {
    const auto state = decode_state(saved);
    const auto past = state ? decode_deliveries(saved_deliveries, saved) : std::nullopt;
    if (past)
        deliverer.history().restore(*past, has_others(*past, *state, core.self_id), now);
    else if (!is_first_start)
        deliverer.history().note_restart(now.monotonic);
    if (state && core.config.discovery.remember)
        for (const Whereabouts& member : state->members)
            for (const Endpoint& at : member.addresses)
                overlay.add(at, LearntFrom::remembered, member.id, now.monotonic);
    if (!state || !state->has_streams) {
        saved_epoch.reset();
        if (!is_first_start) expect_repeats(now);
        return;
    }
    if (past) saved_epoch = past->epoch;
    deliverer.expect_repeats(state->repeats_until_ms);
    restore_streams(*state, now.monotonic);
}

void Engine::Parts::expect_repeats(Now now) {
    // A publisher's clock may be ahead of ours by as much as is accepted.
    const auto skew =
        std::chrono::duration_cast<std::chrono::milliseconds>(core.config.flood.clock_skew_max);
    deliverer.expect_repeats(now.wall.ms + static_cast<std::uint64_t>(skew.count()), now);
    deliverer.history().note_restart(now.monotonic);
}

// A neighbour remembers a run of this node between the one that saved the state and this one: an
// older copy of the state was restored, and does not know what that run has delivered.
void Engine::Parts::watch_for_rollback(std::uint64_t known_epoch, Now now) {
    if (!saved_epoch || known_epoch <= *saved_epoch || known_epoch >= first_epoch) return;
    saved_epoch.reset();
    expect_repeats(now);
}

void Engine::Parts::restore_streams(const SavedState& state, Instant now) {
    const auto awaited = deliverer.history().awaited();
    for (const SavedState::SettledStream& settled : state.streams) {
        Stream& stream = streams.get(settled.key, now);
        const auto found = awaited.find(settled.key);
        const std::span<const std::uint64_t> wanted =
            found == awaited.end() ? std::span<const std::uint64_t>() : found->second;
        if (settled.floor > 0) settle_others(stream.settled, {1, settled.floor}, wanted);
        for (const wire::NumberRange& range : settled.ranges)
            settle_others(stream.settled, range, wanted);
        stream.passed = settled.ranges.empty() ? settled.floor : settled.ranges.back().last;
    }
}

Bytes Engine::save_members(Now) const {
    SavedState state;
    state.members = parts_->membership.remembered();
    return encode_state(state);
}

Bytes Engine::save(Now) const {
    constexpr std::size_t kRangesPerStream = 4096;
    SavedState state;
    state.members = parts_->membership.remembered();
    state.has_streams = true;
    state.repeats_until_ms = parts_->deliverer.repeats_until_ms();
    const auto awaited = parts_->deliverer.history().awaited();
    for (const auto& [key, stream] : parts_->streams.all()) {
        StreamWindow settled = stream.settled;
        if (const auto found = awaited.find(key); found != awaited.end())
            for (const std::uint64_t seq : found->second) settled.settle(seq);
        state.streams.push_back({key, settled.floor(), settled.settled_ranges(kRangesPerStream)});
    }
    return encode_state(state);
}

Bytes Engine::save_deliveries(ByteView saved, Now now) const {
    PastDeliveries past = parts_->deliverer.history().save(now);
    past.epoch = parts_->core.epoch;
    return encode_deliveries(past, saved);
}

}  // namespace hearsay::gossip
