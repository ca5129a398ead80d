#include <random>

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {
namespace {

TEST_CASE("ranges are added and removed like their numbers", "[range_set]") {
    const std::uint64_t base = GENERATE(std::uint64_t{0}, UINT64_MAX - 63);
    std::mt19937 random(1);
    RangeSet set;
    std::array<bool, 64> model{};
    for (int step = 0; step < 1000; ++step) {
        const std::size_t first = random() % 64;
        const std::size_t last = std::min<std::size_t>(63, first + random() % 8);
        const wire::NumberRange range{base + first, base + last};
        const auto part = std::span(model).subspan(first, last - first + 1);
        for (const bool value : {false, true}) {
            const auto from = std::find(part.begin(), part.end(), value);
            const auto to = std::find(from, part.end(), !value);
            const auto run = value ? set.first_present(range) : set.first_absent(range);
            REQUIRE(run.has_value() == (from != to));
            if (!run) continue;
            REQUIRE(run->first - range.first == static_cast<std::uint64_t>(from - part.begin()));
            REQUIRE(run->last - run->first + 1 == static_cast<std::uint64_t>(to - from));
        }
        const bool adds = random() % 2 == 0;
        const auto present = static_cast<std::uint64_t>(std::ranges::count(part, true));
        if (adds)
            set.add(range);
        else
            REQUIRE(set.remove(range) == present);
        std::ranges::fill(part, adds);
    }
}

TEST_CASE("numbers that leave the window unsettled can still be settled, once", "[streams]") {
    std::mt19937 random(2);
    StreamWindow window(16, 1000);
    std::set<std::uint64_t> model;
    for (std::uint64_t step = 1; step <= 400; ++step) {
        const std::uint64_t seq = step % 2 == 0 ? 2 * step : 1 + random() % (2 * step);
        REQUIRE(window.settle(seq) == model.insert(seq).second);
        window.check_invariants();
    }
    StreamWindow restored(16, 1000);
    restored.settle({1, window.complete_to()});
    for (const wire::NumberRange& range : window.settled_ranges(SIZE_MAX)) restored.settle(range);
    for (std::uint64_t seq = 1; seq < 800; ++seq) {
        REQUIRE(restored.is_settled(seq) == model.contains(seq));
        const auto missing = window.next_missing(seq - 1);
        REQUIRE((missing && missing->first == seq) != model.contains(seq));
    }
    CHECK(window.given_up() == 0);
}

TEST_CASE("holes are bounded for a stream and for all", "[streams]") {
    Stage stage;
    std::size_t all = 0;
    for (std::uint64_t epoch = 1; epoch <= 10; ++epoch) {
        Stream& stream = stage.streams.get({node_of(2), epoch}, kStart);
        for (std::uint64_t i = 1; i <= Stream::kHolesMax + 10; ++i)
            stage.streams.settle(stream, {i * 100'000, i * 100'000});
        CHECK(stream.settled.hole_count() == (epoch <= 8 ? Stream::kHolesMax : 1));
        all += stream.settled.hole_count();
    }
    CHECK(all == Streams::kHolesInAllMax + 2);
    CHECK(stage.counted(Counter::streams_given_up) > 0);
}

TEST_CASE("a full store keeps a publisher's rare topic or lifetime", "[store]") {
    const int variant = GENERATE(0, 1, 2);
    CAPTURE(variant);
    config::Gossip config;
    config.limits.store = 100'000;
    Stage stage(config);
    stage.add_link(2);
    const BatchFacts rare{.topic = variant == 1 ? "logs" : "order",
                          .lifetime_ms = variant == 0 ? 60'000U : 3'600'000U};
    const Batch order = Author(5).message(1, std::string(800, 'o'), rare);
    stage.receive_and_check(2, order.chunk(), after(0s));
    for (std::uint64_t seq = 2; seq < 400; ++seq) {
        const BatchFacts logs{.topic = variant == 2 ? "logs/" + std::to_string(seq) : "logs"};
        stage.receive_and_check(2, Author(5).message(seq, "line", logs).chunk(), after(0s));
    }
    stage.check_invariants();
    CHECK(stage.counted(Counter::store_evicted) > 100);
    CHECK(stage.store.find(order.uid) != nullptr);
}

}  // namespace
}  // namespace hearsay::gossip::ground
