#include "daemon/gossip/messages/publish/publishing.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

// How this node's publishing makes way for others'.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::kStart;
using ground::node_of;

// This node publishes all it may of `offered` bytes a second, in batches of 10 KB; node 2 says
// something every 20 ms, which comes `late` after it was said.
struct Scene {
    double publish_for(Duration duration, Duration late, double offered = 10e6) {
        double taken = 0;
        for (const Duration end = time + duration; time < end; time += 1ms) {
            const Now now = after(time);
            if (others > 0 && time % 20ms == 0ms)
                pace.note_heard(node_of(2), now.wall.ms - 1'000 - ms(late), others, now);
            offer += offered / 1000;
            while (offer >= 10e3 && pace.next_at() <= now.monotonic) {
                offer -= 10e3;
                taken += 10e3;
                pace.note_published(10'000, now.monotonic);
            }
            offer = std::min(offer, 100e3);
        }
        return taken / std::chrono::duration<double>(duration).count();
    }
    static std::uint64_t ms(Duration duration) {
        return static_cast<std::uint64_t>(duration / 1ms);
    }

    PublishPace pace;
    Duration time = 10s;
    double offer = 0;
    std::size_t others = 100;  // bytes that node 2 says at a time
};

TEST_CASE("who speaks alone is as fast as there is room", "[pace]") {
    Scene scene;
    scene.others = 0;
    CHECK(scene.publish_for(1s, 0ms) > 9.9e6);
}

TEST_CASE("a publisher is quiet beside a busy one, not beside its like", "[pace]") {
    PublishPace pace;
    pace.note_heard(node_of(2), 1, 100, after(1s));
    pace.note_heard(node_of(3), 1, 100, after(1s));
    CHECK_FALSE(pace.has_quiet(kStart, kStart + 1s));
    pace.note_heard(node_of(3), 1, 100'000, after(1min));
    CHECK(pace.has_quiet(kStart, kStart + 1min));
    CHECK_FALSE(pace.has_quiet(kStart + 2s, kStart + 1min));
    CHECK_FALSE(pace.has_quiet(kStart, kStart + 2min));
    pace.note_published(1 << 20, kStart + 2min, true);
    CHECK(pace.has_quiet(kStart, kStart + 2min));
}

TEST_CASE("who begins while others speak begins slowly", "[pace]") {
    Scene scene;
    scene.pace.note_heard(node_of(2), 1, 100, after(9s));
    CHECK(scene.publish_for(100ms, 0ms) < 1.5 * PublishPace::kRateMin);
    CHECK(scene.publish_for(4s, 0ms) > 5e6);
    CHECK(scene.publish_for(1s, 0ms) > 9.9e6);
}

TEST_CASE("a burst after one message of another host is slow only for its first step", "[pace]") {
    Scene scene;
    scene.others = 0;
    scene.pace.note_heard(node_of(2), 1, 100, after(9s));
    CHECK(scene.publish_for(PublishPace::kStep, 0ms) < 1.5 * PublishPace::kRateMin);
    scene.publish_for(PublishPace::kStep / 2, 0ms);
    CHECK(scene.publish_for(PublishPace::kStep, 0ms) > 9e6);
}

TEST_CASE("when a quiet publisher speaks up this node slows down before it is late", "[pace]") {
    Scene scene;
    scene.others = 0;
    scene.publish_for(5s, 0ms);
    scene.others = 100;
    CHECK(scene.publish_for(PublishPace::kKnownAfter, 0ms) > 9e6);
    scene.publish_for(20ms, 0ms);  // until it speaks again
    const double slow = scene.publish_for(200ms, 0ms);
    CHECK(slow > PublishPace::kRateMin);
    CHECK(slow < 0.6 * 10e6);
}

TEST_CASE("while a quiet publisher's messages come late this node slows down", "[pace]") {
    Scene scene;
    scene.publish_for(3s, 0ms);
    const double fast = scene.publish_for(1s, 0ms);
    const double slow = scene.publish_for(1s, 12ms);
    CHECK(slow < fast / 2);
    CHECK(scene.publish_for(10s, 12ms) < 1.5 * PublishPace::kRateMin);
    scene.publish_for(6s, 2ms);
    CHECK(scene.publish_for(1s, 2ms) > 9.9e6);
}

TEST_CASE("one late message in ten slows this node little", "[pace]") {
    Scene scene;
    scene.publish_for(5s, 0ms);
    double taken = 0;
    for (int i = 0; i < 20; ++i)
        taken += scene.publish_for(180ms, 0ms) * 0.9 + scene.publish_for(20ms, 15ms) * 0.1;
    CHECK(taken / 20 > 8e6);
}

TEST_CASE("nobody slows this node below a bound", "[pace]") {
    Scene scene;
    scene.publish_for(20s, 0ms);
    scene.publish_for(20s, 900ms);
    CHECK(scene.publish_for(10s, 900ms) > 0.95 * PublishPace::kRateMin);
}

TEST_CASE("what an outage has held up slows nobody, nor does a clock that is put right", "[pace]") {
    Scene scene;
    scene.publish_for(5s, 0ms);
    CHECK(scene.publish_for(1s, 60s) > 9.9e6);
}

TEST_CASE("a publisher who says as much does not slow this node", "[pace]") {
    Scene scene;
    scene.others = 100'000;
    scene.publish_for(5s, 0ms);
    CHECK(scene.publish_for(2s, 50ms) > 9.9e6);
}

TEST_CASE("once the quiet one has gone nothing is slowed", "[pace]") {
    Scene scene;
    scene.publish_for(3s, 0ms);
    scene.publish_for(3s, 50ms);
    scene.others = 0;
    scene.publish_for(PublishPace::kHeardFor, 0ms);
    CHECK(scene.publish_for(1s, 0ms) > 9.9e6);
}

TEST_CASE("of more others than there is room for the one unheard for longest is forgotten",
          "[pace]") {
    PublishPace pace;
    for (unsigned i = 0; i < 3 * PublishPace::kPublishersMax; ++i)
        pace.note_heard(node_of(2 + i), 1, 100, after(1ms * i));
    pace.note_published(10'000, kStart + 1s);
    CHECK(pace.rate().has_value());
}

}  // namespace
}  // namespace hearsay::gossip
