#include "daemon/gossip/neighbour/pacer.h"

#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr Instant kStart{1h};

// Sends whenever it may.
struct Sender {
    explicit Sender(Duration trip) { round_trip.add_sample(trip, {}); }

    // Packets of that weight sent within `duration`; `window` is never used up.
    std::size_t send_for(Duration duration, std::size_t weight = 1) {
        std::size_t sent = 0;
        for (const Instant end = now + duration; now < end; now = pacer.paused_until()) {
            ++wakes;
            burst = 0;
            while (pacer.has_room(now) && burst < 10'000) {
                pacer.note_sent(weight, window, round_trip, now);
                ++burst;
            }
            sent += burst;
            if (pacer.has_room(now)) break;  // nothing holds it back
        }
        return sent;
    }

    RoundTrip round_trip;
    Pacer pacer;
    std::size_t window = 400;
    Instant now = kStart;
    std::size_t burst = 0;
    std::size_t wakes = 0;
};

TEST_CASE("on a short way nothing waits, however busy the hosts are", "[pacer]") {
    Sender sender(300us);
    CHECK(sender.send_for(1s) == 10'000);
    for (int i = 0; i < 100; ++i) sender.round_trip.add_sample(50ms, {});
    CHECK(sender.send_for(1s) == 10'000);
}

TEST_CASE("on a long way a quarter more than the window leaves in a round trip", "[pacer]") {
    Sender sender(20ms);
    const std::size_t first = sender.send_for(20ms);
    CHECK(first >= 500 + Pacer::kBurst - 30);
    CHECK(first <= 500 + Pacer::kBurst + 30);
    sender.wakes = 0;
    const std::size_t later = sender.send_for(1s);
    CHECK(later >= 50 * 500 - 60);
    CHECK(later <= 50 * 500 + 60);
    CHECK(sender.wakes <= 1000);      // a timer costs more than a packet
    CHECK(sender.burst <= 25 + 1);    // a millisecond's share
}

TEST_CASE("large packets leave as much less often as they are larger", "[pacer]") {
    Sender sender(20ms);
    sender.send_for(100ms, 7);
    const std::size_t sent = sender.send_for(1s, 7);
    CHECK(sent >= 50 * 500 / 7 - 20);
    CHECK(sent <= 50 * 500 / 7 + 20);
}

TEST_CASE("after a pause a burst may leave at once, and no more than that", "[pacer]") {
    Sender sender(20ms);
    sender.send_for(100ms);
    sender.now += 1h;
    std::size_t burst = 0;
    for (; sender.pacer.has_room(sender.now); ++burst)
        sender.pacer.note_sent(1, sender.window, sender.round_trip, sender.now);
    CHECK(burst == Pacer::kBurst + 1);
}

}  // namespace
}  // namespace hearsay::gossip
