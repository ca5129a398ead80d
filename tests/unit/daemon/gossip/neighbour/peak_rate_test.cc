#include "daemon/gossip/neighbour/peak_rate.h"

#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

TEST_CASE("the burst that a traffic shaper passes at once is no peak rate", "[link]") {
    PeakRate rate;
    // A bucket of 32 KiB at 100 Mbit/s fills within 2.7 ms.
    for (Instant now{}; now < Instant{} + 1s; now += 2700us)
        rate.note_acked({now - 50us, 32 << 10, 28}, now);
    CHECK(rate.weight_in(1ms) == 0);
}

TEST_CASE("a peak rate counts from the first packet's sending, and outlasts a pause", "[link]") {
    PeakRate rate;
    const Instant start = Instant{} + 1h;
    rate.note_acked({start, PeakRate::kSampleBytes / 2, 101}, start + 1900us);
    CHECK(rate.weight_in(1ms) == 0);
    rate.note_acked({start + 1ms, PeakRate::kSampleBytes / 2, 100}, start + 2ms);
    CHECK(rate.weight_in(1ms) == 100);

    rate.note_acked({start + 1min, 100, 1}, start + 1min + 1ms);
    CHECK(rate.weight_in(1ms) == 100);
    rate.note_acked({start + 2min, 100, 1}, start + 2min + 1ms);
    CHECK(rate.weight_in(1ms) == 0);
}

}  // namespace
}  // namespace hearsay::gossip
