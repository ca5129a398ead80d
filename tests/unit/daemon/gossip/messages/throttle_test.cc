#include "daemon/gossip/messages/flow/throttle.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {
namespace {

// A publisher that offers 1 MB/s, and a neighbour that tells of a long queue four times a second.
struct Throttled {
    // Returns the bytes a second that were published.
    double run(Duration time, std::uint32_t host_rate, bool is_only_way = false) {
        const std::uint64_t before = ground.core.message_bytes;
        for (const Duration end = elapsed + time; elapsed < end; elapsed += 10ms) {
            const Instant now = kStart + elapsed;
            if (elapsed % 250ms == 0ms && host_rate > 0)
                throttle.handle_notice(
                    {node_of(1), {}, node_of(host += host_step), 2000, host_rate, host_rate},
                    node_of(2), is_only_way, now);
            if (throttle.waits_for(now)) continue;
            throttle.note_published(10'000, now);
            ground.core.message_bytes += 10'000;
        }
        return static_cast<double>(ground.core.message_bytes - before) /
               std::chrono::duration<double>(time).count();
    }
    auto named() const { return throttle.slow_hosts(kStart + elapsed); }

    Ground ground;
    Throttle throttle{ground.core};
    Duration elapsed{};
    unsigned host = 3;
    unsigned host_step = 0;
};

TEST_CASE("a host below the minimum rate is waited for ten seconds, until it is faster",
          "[throttle]") {
    Throttled scene;
    CHECK(scene.run(10s, 20'000) == Throttle::kRateFloor);
    CHECK(scene.run(60s, 20'000) == 1e6);
    CHECK(scene.named().at(0).host == node_of(3));
    CHECK(scene.named().at(0).is_outrun);
    CHECK(scene.ground.counted(Counter::hosts_outrun) == 1);
    scene.run(10s, 30'000);
    CHECK(scene.run(10s, 30'000) <= Throttle::kRateFloor);
    CHECK_FALSE(scene.named().at(0).is_outrun);
}

TEST_CASE("false notices hold a publisher for under a minute, and name who brings them",
          "[throttle]") {
    Throttled scene;
    scene.host_step = GENERATE(0U, 1U);  // it may blame another host each time
    CHECK(scene.run(40s, 1'000'000) == Throttle::kRateFloor);
    CHECK(scene.named().at(0).reported_by == node_of(2));
    scene.run(20s, 1'000'000);
    CHECK(scene.run(60s, 1'000'000) == 1e6);
    CHECK(scene.named().size() <= Throttle::kEntriesMax);
}

TEST_CASE("the only way is always waited for, and afterwards the rate grows back", "[throttle]") {
    Throttled scene;
    CHECK(scene.run(100s, 1000, true) == 0);
    CHECK(scene.run(2s, 0) < 100'000);
    scene.run(5s, 0);
    CHECK(scene.run(1s, 0) == 1e6);
    CHECK(scene.named().empty());
}

TEST_CASE("a link that was idle after a probe is not taken for stalled", "[link]") {
    const bool was_idle = GENERATE(false, true);
    LossRecovery recovery;
    std::vector<ChunkRef> lost;
    recovery.note_sent({1, kStart, 100, {}});
    recovery.handle_timeout({}, kStart + 500ms, lost);
    recovery.note_sent({2, kStart + (was_idle ? 5000ms : 500ms), 100, {}});
    CHECK(recovery.progress_at() - kStart == (was_idle ? 5s : 0s));
}

TEST_CASE("a slow link is narrow, a fast one that pauses is not", "[link]") {
    DrainMeter slow;
    DrainMeter paused;
    for (Duration time{}; time < 1s; time += 10ms) {
        slow.note_sent(700);
        slow.note_progress(200, 1, kStart + time);
        if (time > 0s && time < 900ms) continue;
        for (int i = 0; i < 50; ++i) paused.note_sent(700);
        paused.note_progress(1000, 1, kStart + time);
    }
    CHECK(slow.is_narrow(kStart + 1s));
    CHECK(slow.time_for(200) == 2s);
    CHECK(slow.bytes_per_second() == 70'000);
    CHECK_FALSE(slow.is_narrow(kStart + 1s + DrainMeter::kRemembered));
    CHECK_FALSE(paused.is_narrow(kStart + 1s));
}

TEST_CASE("a narrow link without a queue is as fast as what it has carried", "[link]") {
    DrainMeter meter;
    Duration time{};
    const auto send_for_a_second = [&](int chunks_a_turn, std::size_t queued) {
        for (const Duration end = time + 1s; time < end; time += 10ms) {
            for (int i = 0; i < chunks_a_turn; ++i) meter.note_sent(700);
            meter.note_progress(queued, 1, kStart + time);
        }
    };
    send_for_a_second(1, 200);
    send_for_a_second(0, 0);
    CHECK(meter.time_for(200) == 2s);
    send_for_a_second(4, 0);
    CHECK(meter.time_for(200) == 500ms);
    CHECK(meter.bytes_per_second() == 280'000);
}

}  // namespace
}  // namespace hearsay::gossip::ground
