#include "daemon/gossip/messages/delivery/start_closing.h"

#include "daemon/gossip/statements/clock.h"
#include "wire/limits.h"

namespace hearsay::gossip {
namespace {

// Returns how many milliseconds the furthest accepted neighbour's clock may be ahead of this
// host's, or behind it if `sign` is -1.
std::uint64_t largest_offset_ms(const Core& core, const Links& links, int sign, Now now) {
    std::int64_t largest = 0;
    links.for_each([&](const Link& link) {
        const Duration measured = std::chrono::milliseconds(link.clock_offset_ms().value_or(0));
        if (std::chrono::abs(measured) <= core.config.flood.clock_skew_max)
            largest = std::max(largest, sign * link.clock_offset_ms_at(now));
    });
    return static_cast<std::uint64_t>(largest > kClockErrorMs ? largest + kClockErrorMs : 0);
}

// Between the cuts a date decides, and a publisher's clock may be behind. A durable subscription
// cannot report what it loses to that, so it takes only the numbers that are older by uptime. A
// route's older numbers join every reader's lower cut, as the flood would have brought them.
void add_heads(Start& start, const Progress& progress, const Shelf& shelf, Instant now) {
    Cut& cut = start.upper.emplace(start.lower.value_or(Cut{}));
    for (const auto* each = progress.changed_after(0); each != nullptr;
         each = progress.changed_after(each->second.changed)) {
        const auto& [key, entry] = *each;
        if (now - entry.grown_at >= std::chrono::milliseconds(wire::kLifetimeMsMax)) continue;
        const Cut::Stream stream{key.publisher, key.epoch};
        const bool is_route = wire::route_of(key.epoch) != 0;
        const std::uint64_t older = entry.last_before(start.began).number;
        cut.raise(stream, start.is_shared || is_route ? entry.head : older);
        if (is_route && start.lower) start.lower->raise(stream, older);
    }
    if (!start.is_shared) return;
    for (const KeptStatement* const kept : shelf.messages())
        cut.raise({kept->says.publisher, kept->says.epoch | Cut::kDurableEpoch}, kept->says.seq);
    // A part of the cut would make jobs of the last minutes' messages, so dates decide alone.
    if (cut.numbers.size() > Start::kStreamsMax) start.upper.reset();
}

}  // namespace

bool close_start(Start& start, const Core& core, const Links& links, const Progress& progress,
                 const Shelf& shelf, bool is_fetching_routes, Now now) {
    // The heads of routes that this host has not read so far are seconds old. A group's cuts merge
    // to their minimum, so such heads would make jobs of what its other hosts know to be older.
    start.waits = start.is_shared && is_fetching_routes;
    if (start.waits) return false;
    const SyncStage stage = core.sync.overall();
    const bool is_informed = links.size() == 0
                                 ? stage == SyncStage::current
                                 : !is_catching_up(stage) && progress.has_heard_heads() &&
                                       links.clock_offset_ms() && !is_clock_skewed(core, links);
    const bool is_joining = progress.joined_at() && progress.was_joining(now.monotonic);
    start.waits = !is_informed && (is_catching_up(stage) || is_joining);
    if (!is_informed) return false;
    const std::uint64_t age_ms =
        whole_ms(now.monotonic - start.began) + largest_offset_ms(core, links, -1, now);
    // A group's date is rounded up, so that a host without its cuts takes no earlier job.
    start.date.ms = now.wall.ms - std::min(age_ms, now.wall.ms) + (start.is_shared ? 1 : 0);
    add_heads(start, progress, shelf, now.monotonic);
    return true;
}

Duration age_by_fastest_clock(WallTime date, const Core& core, const Links& links, Now now) {
    const std::uint64_t latest_ms = now.wall.ms + largest_offset_ms(core, links, 1, now);
    return std::chrono::milliseconds(std::min<std::uint64_t>(
        latest_ms - std::min(date.ms, latest_ms), KeptMessage::kLifetimeMsMax));
}

}  // namespace hearsay::gossip
