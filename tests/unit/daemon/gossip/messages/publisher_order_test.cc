// Each publisher's messages in the order it published them, for those who ask.
#include "daemon/gossip/messages/delivery/deliveries.h"

#include <algorithm>
#include <random>

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::kStart;
using Seqs = std::vector<std::uint64_t>;

// Batches that are only names: publisher and number are in the uid.
struct Scene {
    ground::Ground ground;
    ChunkStore store{1 << 20, {}};
    Streams streams{ground.core, 64};
    DeliveryLog ordered{store};
    PublisherOrder order{ground.core, streams, ordered};
    Duration lifetime = 1h;  // of the next batches

    StreamKey key(unsigned publisher) const { return {ground::node_of(publisher), 1}; }
    Stream& stream(unsigned publisher) { return streams.get(key(publisher), kStart); }
    void deliver(unsigned publisher, std::uint64_t seq, Duration at = 0s) {
        deliver(key(publisher), {.seq = seq, .created_ms = 1'000'000}, publisher, seq, at);
    }
    // passed(publisher) lists it as `label`.
    void deliver(const StreamKey& key, const PublisherOrder::Place& place, unsigned publisher,
                 std::uint64_t label, Duration at) {
        Stream& stream = streams.get(key, kStart);
        stream.settled.settle(place.seq);
        DeliveryLog::Entry entry;
        entry.deadline = kStart + at + lifetime;
        entry.uid.bytes[0] = static_cast<std::uint8_t>(publisher);
        for (std::size_t i = 0; i < 8; ++i)
            entry.uid.bytes[8 + i] = static_cast<std::uint8_t>(label >> (8 * i));
        order.add(stream, place, entry, kStart + at);
        // It costs time in the size of the table.
        if (order.size() < 100 || place.seq % 8000 == 1) order.check_invariants();
    }
    // The numbers of a publisher as they were passed on.
    Seqs passed(unsigned publisher) const {
        Seqs seqs;
        const DeliveryLog::Entry* entry = ordered.at_or_after(0);
        for (; entry != nullptr; entry = ordered.at_or_after(entry->number + 1)) {
            if (entry->uid.bytes[0] != publisher) continue;
            std::uint64_t seq = 0;
            for (std::size_t i = 8; i-- > 0;) seq = seq << 8 | entry->uid.bytes[8 + i];
            seqs.push_back(seq);
        }
        return seqs;
    }
    std::uint64_t given_up() const { return ground.counted(Counter::order_given_up); }
};

}  // namespace

TEST_CASE("what came early waits for what is missing before it, other publishers do not",
          "[in_order]") {
    Scene scene;
    scene.deliver(1, 1);
    scene.deliver(1, 4);
    scene.deliver(1, 3);
    scene.deliver(2, 1);
    CHECK(scene.passed(1) == Seqs{1});
    CHECK(scene.passed(2) == Seqs{1});
    scene.deliver(1, 2);
    CHECK(scene.passed(1) == Seqs{1, 2, 3, 4});
    CHECK(scene.order.size() == 0);
    CHECK_FALSE(scene.order.next_deadline());
}

TEST_CASE("what will never come is not waited for", "[in_order]") {
    Scene scene;
    scene.deliver(1, 1);
    scene.deliver(1, 3);
    scene.stream(1).settled.settle(2);  // refused, or expired in parts
    scene.order.note_skipped();
    REQUIRE(scene.order.next_deadline());
    scene.order.handle_timeout(kStart);
    CHECK(scene.passed(1) == Seqs{1, 3});
    CHECK(scene.given_up() == 0);
}

TEST_CASE("patience ends, is counted, and what comes later still is passed on", "[in_order]") {
    Scene scene;
    scene.deliver(1, 1);
    scene.deliver(1, 3);
    scene.order.handle_timeout(kStart + 1s);
    scene.deliver(1, 5, 1s);
    CHECK(scene.order.next_deadline() == kStart + PublisherOrder::kPatience);
    scene.order.handle_timeout(kStart + PublisherOrder::kPatience - 1ns);
    CHECK(scene.passed(1) == Seqs{1});
    scene.order.handle_timeout(kStart + PublisherOrder::kPatience);
    CHECK(scene.passed(1) == Seqs{1, 3});
    CHECK(scene.given_up() == 1);
    scene.deliver(1, 2, 5500ms);
    CHECK(scene.passed(1) == Seqs{1, 3, 2});
    scene.deliver(1, 4, 5600ms);
    CHECK(scene.passed(1) == Seqs{1, 3, 2, 4, 5});
    scene.deliver(1, 6, 5700ms);  // what was given up once delays nothing any more
    CHECK(scene.passed(1) == Seqs{1, 3, 2, 4, 5, 6});
}

// Method: the even numbers live shortly, and all arrive shuffled behind a hole.
TEST_CASE("what would expire in the wait goes ahead, and the rest keeps its order", "[in_order]") {
    const Duration brief = GENERATE(1s, 2s, 4s, 5s);
    const bool is_repaired = GENERATE(false, true);
    Seqs arrivals{3, 4, 5, 6};
    do {
        Scene scene;
        scene.deliver(1, 1);
        Duration at{};
        for (const std::uint64_t seq : arrivals) {
            scene.lifetime = seq % 2 == 0 ? brief : 1h;
            scene.deliver(1, seq, at += 10ms);
        }
        scene.order.handle_timeout(kStart + brief - 100ms);
        scene.order.check_invariants();
        REQUIRE(scene.passed(1) == Seqs{1, 4, 6});
        CHECK(scene.order.held().size() == 2);
        if (is_repaired) scene.deliver(1, 2, 4950ms);
        scene.order.handle_timeout(kStart + 6s);
        REQUIRE(scene.passed(1) == (is_repaired ? Seqs{1, 4, 6, 2, 3, 5} : Seqs{1, 4, 6, 3, 5}));
        CHECK(scene.order.size() == 0);
    } while (std::ranges::next_permutation(arrivals).found);
}

TEST_CASE("on a route that nobody reads only spare copies wait for lower numbers", "[in_order]") {
    const bool is_routed = GENERATE(false, true);
    Scene scene;
    const StreamKey route{ground::node_of(5), 1 | std::uint64_t{1} << wire::kRouteShift};
    scene.streams.progress().note_verified(route, 1, kStart, kStart);
    scene.streams.progress().set_unwanted_from(route, 1, kStart);
    for (const std::uint64_t seq : Seqs{2, 1})
        scene.deliver(route, {.seq = seq, .created_ms = 1'000'000, .is_routed = is_routed}, 5, seq,
                      0s);
    CHECK(scene.passed(5) == (is_routed ? Seqs{1, 2} : Seqs{2, 1}));
}

TEST_CASE("of a stream first heard of in its middle all that may still be fetched is waited for",
          "[in_order]") {
    Scene scene;
    scene.streams.progress().note_verified(scene.key(2), 1000, kStart, kStart);
    scene.streams.progress().set_excused_to(scene.key(2), 999);
    scene.deliver(2, 1001);
    scene.deliver(2, 1000, 10ms);
    CHECK(scene.passed(2).empty());
    RangeSet offered;
    offered.add(999);
    for (Duration at = 1s; at <= 20s; at += 1s) {
        scene.order.availability().note(scene.key(2), {1, 1000}, offered, true, kStart + at);
        scene.order.handle_timeout(kStart + at);
    }
    CHECK(scene.passed(2).empty());
    scene.deliver(2, 999, 20s);
    CHECK(scene.passed(2) == Seqs{999, 1000, 1001});
    CHECK(scene.given_up() == 0);
    scene.deliver(2, 1002, 21s);
    CHECK(scene.passed(2).back() == 1002);
}

TEST_CASE("a publisher that leaves gaps fills no table, and disorders only its own", "[in_order]") {
    Scene scene;
    for (unsigned publisher = 1; publisher <= 20; ++publisher) scene.deliver(publisher, 1);
    scene.deliver(20, 3);
    for (std::uint64_t i = 1; i <= 2 * PublisherOrder::kHeldMax; ++i) scene.deliver(1, 2 * i + 1);
    CHECK(scene.order.size() == PublisherOrder::kHeldMax + 1);
    CHECK(scene.given_up() == PublisherOrder::kHeldMax);
    for (unsigned publisher = 2; publisher < 6; ++publisher)
        for (std::uint64_t i = 1; i <= PublisherOrder::kHeldMax; ++i)
            scene.deliver(publisher, 2 * i + 1);
    CHECK(scene.order.size() == PublisherOrder::kHeldInAllMax);
    scene.deliver(20, 2);
    CHECK(scene.passed(20) == Seqs{2, 3});  // the log has forgotten the first
}

TEST_CASE("a stream that is forgotten keeps nothing back", "[in_order]") {
    Scene scene;
    scene.deliver(1, 1);
    scene.deliver(1, 3);
    scene.streams.expire(kStart + 24h);
    REQUIRE(scene.streams.size() == 0);
    scene.order.handle_timeout(kStart + 24h);
    CHECK(scene.passed(1) == Seqs{1, 3});
    scene.order.check_invariants();
}

// Goal: whatever the order of arrival, each comes out once, and in order as long as nothing was
// missing for longer than the patience. Method: numbers are shuffled within a window of time.
TEST_CASE("shuffled within its patience every stream comes out in order", "[in_order]") {
    const auto seed = GENERATE(take(3, random(1, 1'000'000)));
    CAPTURE(seed);
    std::mt19937 random_bits(static_cast<unsigned>(seed));
    Scene scene;
    constexpr std::uint64_t kCount = 300;
    std::vector<std::tuple<Duration, unsigned, std::uint64_t>> arrivals;
    for (unsigned publisher = 1; publisher <= 3; ++publisher)
        for (std::uint64_t seq = 1; seq <= kCount; ++seq) {
            // The first is not overtaken by more than the patience for first ones.
            const auto late = 1ms * (random_bits() % (seq <= 50 ? 200 : 4'000));
            arrivals.emplace_back(20ms * seq + late, publisher, seq);
        }
    std::sort(arrivals.begin(), arrivals.end());
    for (const auto& [at, publisher, seq] : arrivals) {
        scene.order.handle_timeout(kStart + at);
        scene.deliver(publisher, seq, at);
    }
    for (unsigned publisher = 1; publisher <= 3; ++publisher) {
        const Seqs seqs = scene.passed(publisher);
        CHECK(seqs.size() == kCount);
        CHECK(std::is_sorted(seqs.begin(), seqs.end()));
    }
    CHECK(scene.given_up() == 0);
}

TEST_CASE("the number that a batch follows is found again from any number near it", "[in_order]") {
    CHECK(flags_for_following(0, 9) == 0);
    CHECK(number_followed(wire::kFlagMixed, 9) == 0);
    for (const std::uint64_t last : {1UL, 4094UL, 4095UL, 4096UL, 1'000'000UL})
        for (std::uint64_t near = last - std::min<std::uint64_t>(last, 3000); near < last + 1024;
             ++near)
            REQUIRE(number_followed(flags_for_following(last, last + 9), near) == last);
    CHECK(number_followed(flags_for_following(1, 100'000), 100'000) == 100'000 - 256);
}

// Method: one publisher restarts twice and changes between its two streams. Each batch is up to a
// second late, which is also how long the neighbours take to tell of it.
TEST_CASE("a publisher's streams and runs come out in the order of signing", "[in_order]") {
    const unsigned seed = GENERATE(range(1U, 20U));
    CAPTURE(seed);
    std::mt19937 random_bits(seed);
    struct Signed {
        StreamKey key;
        PublisherOrder::Place place;
        std::uint64_t label;
    };
    std::multimap<Duration, Signed> arrivals;
    std::uint64_t ms = 0;
    for (int run = 0; run < 3; ++run) {
        const std::uint64_t epoch = ++ms;
        std::array<std::uint64_t, 2> tops{};
        for (auto left = 1 + random_bits() % 200; left > 0; --left) {
            const std::size_t kind = random_bits() % 2;
            ms += random_bits() % 30;
            const std::uint16_t flags = flags_for_following(tops.at(1 - kind), tops.at(1 - kind));
            arrivals.emplace(1ms * (ms + random_bits() % 1000),
                             Signed{{ground::node_of(5), epoch | kind * wire::kLetterEpoch},
                                    {++tops.at(kind), flags, ms},
                                    arrivals.size()});
        }
    }
    Scene scene;
    for (const auto& [at, batch] : arrivals) {
        scene.order.handle_timeout(kStart + at);
        scene.deliver(batch.key, batch.place, 5, batch.label, at);
    }
    scene.order.handle_timeout(kStart + 1ms * ms + 3s);
    const Seqs labels = scene.passed(5);
    CHECK(labels.size() == arrivals.size());
    CHECK(std::ranges::is_sorted(labels));
    CHECK(scene.given_up() == 0);
}

// Method: all are signed in one millisecond, and arrive in each possible order. The daemon's own
// flooded batch names no route, and no route names it.
TEST_CASE("routes keep their order beside a batch that names none of them", "[in_order]") {
    constexpr std::uint64_t kRun = 1;
    std::array<std::uint64_t, 5> arrivals{0, 1, 2, 3, 4};
    const Seqs route_of_label =
        GENERATE(Seqs{0, 1, 2, 3, 4}, Seqs{0, 4, 3, 2, 1}, Seqs{2, 1, 4, 3, 5});
    const auto epoch_of = [&](std::uint64_t label) {
        return kRun | route_of_label.at(label) << wire::kRouteShift;
    };
    do {
        Scene scene;
        scene.order.pause(ground::node_of(5));
        Duration at{};
        for (const std::uint64_t label : arrivals) {
            PublisherOrder::Place place{.seq = 1, .created_ms = 1'000'000};
            for (std::uint64_t before = 1; before < label; ++before)
                place.follows.push_back({epoch_of(before), 1});
            scene.deliver({ground::node_of(5), epoch_of(label)}, place, 5, label, at += 1ms);
        }
        scene.order.resume(ground::node_of(5));
        scene.order.handle_timeout(kStart + 1s);
        Seqs labels = scene.passed(5);
        std::erase(labels, 0);
        REQUIRE(labels == Seqs{1, 2, 3, 4});
    } while (std::ranges::next_permutation(arrivals).found);
}

}  // namespace hearsay::gossip
