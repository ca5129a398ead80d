#include "daemon/gossip/messages/flood.h"

// What a chunk has to pass before anything is spent on it: cheap, and without a trace.
namespace hearsay::gossip {
namespace {

std::uint64_t saturating_add(std::uint64_t a, std::uint64_t b) {
    return a > UINT64_MAX - b ? UINT64_MAX : a + b;
}

std::uint64_t milliseconds(Duration duration) {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

}  // namespace

Flood::Gate Flood::check_known(Link& from, const wire::Chunk& chunk, Now now) {
    if (wire::is_record(chunk.header.kind)) return check_record(from, chunk, now.monotonic);
    if (check_lifetime(chunk.header, now.wall) == Gate::refused) return Gate::refused;
    if (wire::is_known(chunk.header.kind) && check_message(from, chunk, now) == Gate::refused)
        return Gate::refused;
    return check_right(chunk.header);
}

// Without a trace: who may say it later has it asked for again.
Flood::Gate Flood::check_right(const wire::BatchHeader& header) {
    const auto refused = parts_.keeping.refusal(header.publisher, header.topic);
    if (refused) core_.count(*refused);
    return refused ? Gate::refused : Gate::pass;
}

Flood::Gate Flood::check_lifetime(const wire::BatchHeader& header, WallTime now) {
    const std::uint64_t skew = milliseconds(core_.config.flood.clock_skew_max);
    if (header.created_ms > saturating_add(now.ms, skew)) {
        core_.count(Counter::refused_from_future);
        return Gate::refused;
    }
    const std::uint64_t ends = saturating_add(header.created_ms, header.lifetime_ms);
    if (saturating_add(ends, skew) <= now.ms) {
        core_.count(Counter::refused_expired);
        return Gate::refused;
    }
    return Gate::pass;
}

Flood::Gate Flood::check_message(Link& from, const wire::Chunk& chunk, Now now) {
    Stream* stream = parts_.streams.find(stream_of(chunk.header));
    if (stream == nullptr) return Gate::pass;
    const auto stored = stream->slots.find(chunk.header.seq);
    if (stored != stream->slots.end()) {
        StoredBatch& batch = parts_.store.at(stored->second);
        if (batch.signature == chunk.signature) {
            handle_known_chunk(from, batch, chunk, now);
            return Gate::refused;
        }
        // Another batch at a taken seq: checked only to catch a publisher that signs two.
        if (equivocation_bucket_.take(1, now.monotonic)) return Gate::pass;
        core_.count(Counter::refused_verify_busy);
        return Gate::refused;
    }
    if (stream->settled.is_settled(chunk.header.seq)) {
        core_.count(Counter::duplicates);
        return Gate::refused;
    }
    return Gate::pass;
}

Flood::Gate Flood::check_record(Link& from, const wire::Chunk& chunk, Instant now) {
    if (parts_.membership.is_ignored(chunk.header, now)) {
        core_.count(Counter::refused_publisher_rate);
        return Gate::refused;
    }
    switch (parts_.membership.standing_of(chunk.header)) {
        case Membership::Standing::news:
            return Gate::pass;
        case Membership::Standing::known: {
            const Record* held = parts_.records.find(chunk.header.publisher);
            StoredBatch* batch = parts_.store.find(held->uid);
            if (batch != nullptr) batch->chunks[0].held_by |= from.mask();
            core_.count(Counter::duplicates);
            return Gate::refused;
        }
        case Membership::Standing::stale:
            core_.count(Counter::refused_stale_record);
            return Gate::refused;
    }
    return Gate::refused;
}

}  // namespace hearsay::gossip
