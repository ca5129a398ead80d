#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

// Batches of kinds that only later versions know.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::Batch;
using ground::kEpoch;
using ground::only;

struct LaterScene : ground::Stage {
    explicit LaterScene(const config::Gossip& config = {}) : Stage(config) {
        add_member(5);
        for (const unsigned number : {2U, 3U, 4U}) add_link(number);
        collect();
    }
    Batch later(std::uint64_t number, std::size_t size, std::uint32_t lifetime_ms = 60'000) const {
        Batch batch = author.message(number, std::string(size, 'x'), {.lifetime_ms = lifetime_ms});
        batch.header.kind = static_cast<wire::Kind>(77);
        author.sign(batch);
        return batch;
    }
    void receive_all(unsigned from, const Batch& batch, Duration elapsed = 0s) {
        for (std::size_t i = 0; i < batch.built.chunks.size(); ++i)
            receive_and_check(from, batch.chunk(i), after(elapsed));
    }
    std::vector<wire::Chunk> chunks_to(unsigned number, Duration elapsed = 0s) {
        return only<wire::Chunk>(flush_to(number, after(elapsed)));
    }
    Author author{5};
};

TEST_CASE("a later kind of several chunks is passed on with its paths", "[flood][later]") {
    LaterScene scene;
    const Batch batch = scene.later(1, 2'500);
    scene.receive_all(2, batch);
    const auto relayed = scene.chunks_to(4);
    REQUIRE(relayed.size() == batch.built.chunks.size());
    for (std::size_t i = 0; i < relayed.size(); ++i) {
        REQUIRE(relayed[i].index == i);
        const auto& path = batch.paths[i];
        CHECK(std::equal(relayed[i].path.begin(), relayed[i].path.end(), path.begin(), path.end()));
    }
    CHECK(scene.put.deliveries.empty());

    // So the next one takes it too, and nobody is called a forger.
    LaterScene next;
    for (const wire::Chunk& chunk : relayed) next.receive_and_check(2, chunk, after(0s));
    CHECK(next.counted(Counter::refused_bad_signature) == 0);
    CHECK(next.chunks_to(4).size() == relayed.size());
    next.check_invariants();
}

TEST_CASE("a later kind is passed on once, for as long as it lives", "[flood][later]") {
    LaterScene scene;
    const Batch batch = scene.later(1, 2'500, 600'000);
    scene.receive_all(2, batch, 500s);
    CHECK(scene.chunks_to(4, 500s).size() == batch.built.chunks.size());
    const Duration skew = scene.core.config.flood.clock_skew_max;
    for (const Duration at : {501s + 0ns, 599s + 0ns, 601s + 0ns, 600s + skew - 1s}) {
        scene.intake.handle_timeout(after(at).monotonic);
        scene.receive_all(3, batch, at);
        CHECK(scene.chunks_to(4, at).empty());
        CHECK(scene.counted(Counter::batches_verified) == 1);
    }
    const std::uint64_t expired = scene.counted(Counter::refused_expired);
    scene.receive_all(3, batch, 600s + skew);
    CHECK(scene.counted(Counter::refused_expired) == expired + batch.built.chunks.size());
}

TEST_CASE("later kinds have a rate of their own and take none of the records'", "[flood][later]") {
    LaterScene scene;
    const auto take = [&](std::uint64_t first, std::uint64_t count, Duration elapsed) {
        const std::uint64_t before = scene.counted(Counter::batches_verified);
        for (std::uint64_t i = 0; i < count; ++i)
            scene.receive_all(2, scene.later(first + i, 10), elapsed);
        return scene.counted(Counter::batches_verified) - before;
    };
    CHECK(take(1, 200, 0s) == static_cast<std::uint64_t>(FloodRates::kLaterBurst));
    CHECK(take(1'000, 200, 2s) == static_cast<std::uint64_t>(2 * FloodRates::kLaterRate));
    CHECK(scene.counted(Counter::refused_publisher_rate) > 0);
    scene.receive_and_check(2, scene.author.presence(kEpoch, 2).chunk(), after(2s));
    CHECK(scene.records.find(scene.author.id())->version() == 2);
}

TEST_CASE("every chunk of a long later batch comes through, though its rate is used up",
          "[flood][later]") {
    LaterScene scene;
    for (std::uint64_t i = 1; i < static_cast<std::uint64_t>(FloodRates::kLaterBurst); ++i)
        scene.receive_all(2, scene.later(i, 10));
    scene.chunks_to(4);
    const Batch last = scene.later(1'000, 40'000);
    REQUIRE(last.built.chunks.size() > 40);
    scene.receive_all(2, last);
    CHECK(scene.store.find(last.uid)->is_whole());
}

}  // namespace
}  // namespace hearsay::gossip
