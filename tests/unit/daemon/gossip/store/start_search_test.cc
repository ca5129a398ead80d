// An exhaustive search of Progress: no age excuses a number above the start of its stream.
#include "daemon/gossip/store/progress.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip::ground {
namespace {

enum class StreamEvent : std::uint8_t {
    old_head,    // the next number, dated an hour before the join
    new_head,    // the next number, dated now
    old_repeat,  // the number before the head, dated an hour before the join
    batch,       // a signed batch behind a hole
    checkpoint,  // a neighbour dates everything before the join
    time_passes,
};
constexpr unsigned kStreamEventCount = 6;

// Plays the events that `sequence` has as digits. Returns whether a number was excused.
bool play_stream_events(Ground& ground, unsigned sequence, bool has_crashed) {
    Progress progress(ground.core, 10);
    const StreamKey key{node_of(5), kEpoch};
    progress.has_met = [](const crypto::NodeId&, Instant) { return true; };
    if (has_crashed) progress.note_crash(kStart - 1min);
    progress.note_joined(kStart);
    progress.note_all_heads(true);
    Instant now = kStart;
    std::uint64_t head = 0;
    std::uint64_t start = 0;  // the head when the publisher ceased to be new
    for (int left = 6; left > 0; --left, sequence /= kStreamEventCount) {
        using enum StreamEvent;
        const auto event = static_cast<StreamEvent>(sequence % kStreamEventCount);
        if (event == old_head) progress.note_claim(key, ++head, kStart - 1h, now);
        if (event == new_head) progress.note_claim(key, ++head, now, now);
        if (event == old_repeat && head > 1) progress.note_claim(key, head - 1, kStart - 1h, now);
        if (event == batch) progress.note_verified(key, head += 2, kStart - 1h, now);
        if (event == checkpoint) progress.note_before_join(key, head);
        if (event == time_passes) now += Progress::kJoinTime;
        if (now == kStart) start = head;
        if (head > 0 && !progress.find(key)->is_owed(start + 1)) FAIL("excused above " << start);
    }
    return head > 0 && !progress.find(key)->is_owed(1);
}

TEST_CASE("no sequence of six events excuses a number above the start", "[gaps]") {
    const bool has_crashed = GENERATE(false, true);
    Ground ground;
    unsigned sequences = 1;
    for (int i = 0; i < 6; ++i) sequences *= kStreamEventCount;
    unsigned excusing = 0;
    for (unsigned sequence = 0; sequence < sequences; ++sequence) {
        CAPTURE(sequence);
        excusing += play_stream_events(ground, sequence, has_crashed) ? 1U : 0U;
    }
    CHECK(excusing > sequences / 4);  // below the start, ages still count
}

TEST_CASE("after a crash a host is owed what is newer than its start, however late it joins",
          "[gaps]") {
    Ground ground;
    Progress progress(ground.core, 10);
    const StreamKey key{node_of(5), kEpoch};
    progress.note_crash(kStart);
    progress.note_claim(key, 3, kStart - 1s, kStart + 30s);
    progress.note_claim(key, 8, kStart + 1s, kStart + 30s);
    CHECK(progress.find(key)->first_owed() == 4);
}

}  // namespace
}  // namespace hearsay::gossip::ground
