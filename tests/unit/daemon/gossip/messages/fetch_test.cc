#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

// Large messages: who is asked for which piece, who gets it, and what it costs if it does not come.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::Batch;
using ground::only;
using ground::Stage;
using Indices = std::set<std::uint16_t>;

constexpr std::size_t kPayload = 600'000;  // 1,103 chunks: more than two windows

struct Scene : Stage {
    Scene() {
        add_member(5);
        for (const unsigned number : {2U, 3U, 4U}) add_link(number);
        for (const unsigned number : {2U, 3U, 4U}) flush_to(number, after(0s));
    }
    // The chunks that neighbour `number` is asked for in the turn at `now`.
    Indices asked(unsigned number, Duration now) {
        fetch.handle_timeout(after(now).monotonic);
        Indices indices;
        for (const wire::Want& want : only<wire::Want>(flush_to(number, after(now))))
            for (const wire::WantedChunks& wanted : want.chunks)
                for (unsigned i = wanted.first; i <= wanted.last; ++i)
                    CHECK(indices.insert(static_cast<std::uint16_t>(i)).second);
        check_invariants();
        return indices;
    }
    void want(unsigned number, const Batch& batch, std::uint16_t first, std::uint16_t last,
              Duration now = 0s) {
        const wire::WantedChunks wanted{batch.uid, first, last};
        wire::Want frame;
        frame.chunks = {&wanted, 1};
        repair.handle_want(link(number), frame, after(now).monotonic);
    }
    void bring(unsigned number, const Batch& batch, const Indices& indices, Duration now) {
        for (const std::uint16_t index : indices)
            receive(number, batch.short_chunk(index), after(now));
    }
    void offer_to_all() { offers.handle_timeout(after(Offers::kAllAfter).monotonic); }
    std::vector<wire::Chunk> chunks_to(unsigned number, Duration now = 0s) {
        return only<wire::Chunk>(flush_to(number, after(now)));
    }
    Author author{5};
    Batch large = author.message(1, std::string(kPayload, 'x'));
};

bool are_apart(const Indices& a, const Indices& b) {
    return std::none_of(a.begin(), a.end(), [&](std::uint16_t index) { return b.contains(index); });
}

}  // namespace

TEST_CASE("of a large message nobody is sent more than its first chunk unasked", "[fetch]") {
    Scene scene;
    scene.publish(std::string(kPayload, 'x'), after(0s));
    scene.offer_to_all();
    for (const unsigned number : {2U, 3U, 4U}) {
        const auto chunks = scene.chunks_to(number);
        REQUIRE(chunks.size() == 1);
        CHECK(chunks[0].index == 0);
        CHECK(chunks[0].has_header);
    }
}

TEST_CASE("a message of 64 chunks is flooded whole, with headers", "[fetch]") {
    Scene scene;
    scene.publish(std::string(wire::kFloodedChunksMax * 700, 'x'), after(0s));
    const auto chunks = scene.chunks_to(2);
    CHECK(chunks.size() + scene.link(2).chunks_queued() == wire::kFloodedChunksMax);
    for (const wire::Chunk& chunk : chunks) CHECK(chunk.has_header);
}

TEST_CASE("who asks for pieces gets them, and without the header it has", "[fetch]") {
    Scene scene;
    scene.receive_and_check(2, scene.large.chunk(), after(0s));
    scene.bring(2, scene.large, {1, 2, 3}, 0s);
    scene.offer_to_all();
    CHECK(scene.chunks_to(3).size() == 1);
    scene.want(3, scene.large, 2, 3);
    const auto chunks = scene.chunks_to(3);
    REQUIRE(chunks.size() == 2);
    for (const wire::Chunk& chunk : chunks) {
        CHECK_FALSE(chunk.has_header);
        CHECK(chunk.uid == scene.large.uid);
    }
    CHECK(scene.chunks_to(4).size() == 1);
}

TEST_CASE("a piece that was asked for too early is sent as soon as it is here", "[fetch]") {
    Scene scene;
    scene.receive_and_check(2, scene.large.chunk(), after(0s));
    scene.chunks_to(3);
    scene.want(3, scene.large, 1, 100);
    CHECK(scene.chunks_to(3).empty());
    scene.bring(2, scene.large, {7}, 1ms);
    scene.bring(2, scene.large, {101}, 1ms);
    const auto chunks = scene.chunks_to(3, 1ms);
    REQUIRE(chunks.size() == 1);
    CHECK(chunks[0].index == 7);
    scene.bring(3, scene.large, {8}, 2ms);  // it has it by now
    CHECK(scene.chunks_to(3, 2ms).empty());
}

TEST_CASE("a short message waits for one piece of a large one, not for all", "[fetch]") {
    Scene scene;
    const MessageId id = scene.publish(std::string(kPayload, 'x'), after(0s));
    scene.chunks_to(2);
    Batch ours;
    ours.uid = id.uid;
    scene.want(2, ours, 1, 1'000);
    CHECK(scene.link(2).bulk_queued() == 1'000);
    CHECK(scene.link(2).chunks_queued() == 0);
    scene.publish("short", after(0s));
    const auto chunks = scene.chunks_to(2);
    REQUIRE(chunks.size() > 10);
    CHECK((chunks[0].has_header || chunks[1].has_header));
}

TEST_CASE("pieces of large messages have a queue and a bound of their own", "[fetch]") {
    Scene scene;
    for (int i = 0; i < 5; ++i) {
        Batch ours;
        ours.uid = scene.publish(std::string(kPayload, 'x'), after(0s)).uid;
        scene.want(2, ours, 1, 65'535);
    }
    CHECK(scene.link(2).bulk_queued() == Link::kBulkQueuedMax);
    CHECK(scene.counted(Counter::queue_dropped) > 0);
    CHECK(scene.link(2).chunks_queued() < Link::kChunksQueuedMax);
}

TEST_CASE("each piece is asked of one of those that brought the first", "[fetch]") {
    Scene scene;
    scene.receive(2, scene.large.chunk(), after(0s));
    scene.receive(3, scene.large.chunk(), after(0s));
    scene.run_checks(after(0s));
    const Indices of_2 = scene.asked(2, 0s);
    const Indices of_3 = scene.asked(3, 0s);
    CHECK(of_2.size() == Fetch::kWindow);
    CHECK(of_3.size() == Fetch::kWindow);
    CHECK(are_apart(of_2, of_3));
    CHECK(scene.asked(4, 0s).empty());
}

TEST_CASE("who brings more is asked for more, until all is here", "[fetch]") {
    Scene scene;
    scene.receive(2, scene.large.chunk(), after(0s));
    scene.receive(3, scene.large.chunk(), after(0s));
    scene.run_checks(after(0s));
    std::size_t brought = 0;
    scene.asked(3, 0s);  // brings nothing, but not for so long that it has failed
    for (Duration now = 0s; now < 40ms; now += 1ms) {
        const Indices asked = scene.asked(2, now);
        scene.bring(2, scene.large, asked, now);
        brought += asked.size();
    }
    CHECK(brought + Fetch::kWindow == scene.large.built.chunks.size() - 1);
    CHECK(scene.put.deliveries.empty());
    for (Duration now = 40ms; now < 200ms; now += 1ms)
        scene.bring(2, scene.large, scene.asked(2, now), now);
    CHECK(scene.fetch.size() == 0);
    scene.collect();
    REQUIRE(scene.put.deliveries.size() == 1);
    CHECK(scene.put.deliveries[0].payload == std::string(kPayload, 'x'));
    CHECK(scene.counted(Counter::sources_failed) == 1);
    CHECK(scene.fetch.next_deadline() == std::nullopt);
}

// Both may have heard of it by the same third: then each would wait for the other.
TEST_CASE("who brought the first chunk later is asked only when the others fail", "[fetch]") {
    Scene scene;
    scene.receive_and_check(2, scene.large.chunk(), after(0s));
    scene.receive(3, scene.large.chunk(), after(0s));
    const Indices asked = scene.asked(2, 0s);
    CHECK(asked.size() == Fetch::kWindow);
    for (Duration now = 0s; now < Fetch::kPatience; now += 1ms)
        CHECK(scene.asked(3, now).empty());
    CHECK_FALSE(scene.asked(3, Fetch::kPatience).empty());
}

TEST_CASE("a want that was lost is repeated, less and less often", "[fetch]") {
    Scene scene;
    scene.receive_and_check(2, scene.large.chunk(), after(0s));
    std::vector<Duration> times;
    for (Duration now = 0s; now < 10s; now += 5ms)
        if (!scene.asked(2, now).empty()) times.push_back(now);
    REQUIRE(times.size() > 5);
    CHECK(times.size() < 20);
    CHECK(times[1] == Fetch::kPatience);
    CHECK(times.back() - times[times.size() - 2] == Fetch::kPatienceMax);
}

TEST_CASE("a neighbour that sends a piece now and then holds nobody up for long", "[fetch]") {
    Scene scene;
    scene.receive_and_check(2, scene.large.chunk(), after(0s));
    scene.receive(3, scene.large.chunk(), after(0s));
    scene.asked(2, 0s);
    std::uint16_t next = 1;
    Duration now = 40ms;
    for (; now < 10s && scene.asked(3, now).empty(); now += 40ms)
        scene.bring(2, scene.large, {next++}, now);
    CHECK(now <= Fetch::kPieceTime + 40ms);
}

TEST_CASE("when a source goes its pieces are asked of another at once", "[fetch]") {
    Scene scene;
    scene.receive(2, scene.large.chunk(), after(0s));
    scene.receive(3, scene.large.chunk(), after(0s));
    scene.run_checks(after(0s));
    const Indices of_2 = scene.asked(2, 0s);
    scene.bring(3, scene.large, scene.asked(3, 0s), 1ms);
    const std::size_t slot = scene.link(2).slot();
    scene.links.drop(scene.link(2), "test");
    scene.fetch.handle_link_down(slot);
    const Indices of_3 = scene.asked(3, 1ms);
    CHECK(std::includes(of_3.begin(), of_3.end(), of_2.begin(), of_2.end()));
}

TEST_CASE("who announces all of a message is asked for the rest of it", "[fetch]") {
    Scene scene;
    scene.receive_and_check(2, scene.large.chunk(), after(0s));
    const std::size_t slot = scene.link(2).slot();
    scene.links.drop(scene.link(2), "test");
    scene.fetch.handle_link_down(slot);
    CHECK(scene.asked(4, 0s).empty());
    const wire::NumberRange range{1, 1};
    const wire::StreamRanges stream{scene.author.id(), ground::kEpoch, 0, 1, {&range, 1}};
    wire::Have have;
    have.streams = {&stream, 1};
    scene.repair.handle_have(scene.link(4), have, after(0s));
    scene.repair.handle_timeout(after(20ms).monotonic);
    CHECK(scene.asked(4, 20ms).size() == Fetch::kWindow);
}

TEST_CASE("whoever lacks a large message is sent its first chunk by repair", "[fetch]") {
    Scene scene;
    scene.publish(std::string(kPayload, 'x'), after(0s));
    scene.chunks_to(2);
    const wire::NumberRange range{1, 1};
    const wire::StreamRanges stream{scene.core.self_id, scene.core.epoch, 0, 0, {&range, 1}};
    wire::Want want;
    want.streams = {&stream, 1};
    scene.repair.handle_want(scene.link(2), want, after(0s).monotonic);
    CHECK(scene.chunks_to(2).size() == 1);
}

TEST_CASE("of one publisher a few large messages are fetched at a time", "[fetch]") {
    Scene scene;
    const auto begin = [&](std::uint64_t seq, Duration now) {
        const Batch batch = scene.author.message(seq, std::string(60'000, 'x'));
        scene.receive_and_check(2, batch.chunk(), after(now));
        scene.check_invariants();
        return scene.store.find(batch.uid) != nullptr;
    };
    for (std::uint64_t seq = 1; seq <= Fetch::kPerPublisherMax; ++seq) CHECK(begin(seq, 0s));
    CHECK_FALSE(begin(100, Fetch::kStalledAfter - 1ms));
    CHECK(scene.counted(Counter::partial_evicted) == 1);
    // Somebody else is not in their way.
    const Batch other = Author(6).message(1, std::string(60'000, 'x'));
    scene.receive_and_check(2, other.chunk(), after(0s));
    CHECK(scene.store.find(other.uid) != nullptr);
    // One that gets nothing more makes room, and may come again.
    CHECK(begin(101, Fetch::kStalledAfter));
    CHECK(scene.counted(Counter::partial_evicted) == 2);
    CHECK(scene.intake.is_missing({scene.author.id(), ground::kEpoch}, 1));
    CHECK(scene.fetch.size() == Fetch::kPerPublisherMax + 1);
}

TEST_CASE("large messages that never become whole are bounded in all", "[fetch]") {
    Scene scene;
    for (unsigned i = 0; i < 1'000; ++i) {
        scene.add_member(100 + i);
        const Batch batch = Author(100 + i).message(1, std::string(60'000, 'x'));
        scene.receive_and_check(2, batch.chunk(), after(i * 10ms));
        REQUIRE(scene.fetch.size() <= Fetch::kFetchesMax);
    }
    scene.check_invariants();
    CHECK(scene.fetch.size() == Fetch::kFetchesMax);
    CHECK(scene.counted(Counter::partial_evicted) == 1'000 - Fetch::kFetchesMax);
}

TEST_CASE("the next large message of our own waits for the one before, for a second at most",
          "[fetch]") {
    Scene scene;
    CHECK(scene.fetch.may_publish(after(0s).monotonic));
    const MessageId id = scene.publish(std::string(60'000, 'x'), after(0s));
    CHECK_FALSE(scene.fetch.may_publish(after(0s).monotonic));
    CHECK(scene.fetch.may_publish(after(Fetch::kSpreadTime).monotonic));
    const std::size_t count = scene.store.find(id.uid)->chunks.size();
    Batch ours;
    ours.uid = id.uid;
    scene.want(3, ours, 1, static_cast<std::uint16_t>(count - 2));
    CHECK_FALSE(scene.fetch.may_publish(after(0s).monotonic));
    scene.want(3, ours, 1, static_cast<std::uint16_t>(count - 1));
    CHECK(scene.fetch.may_publish(after(0s).monotonic));
}

// Goal: whatever comes from whom, in whatever order, the books stay right and all is got.
TEST_CASE("pieces may come from anybody in any order", "[fetch]") {
    Scene scene;
    crypto::Random random(ground::secret_of(9));
    scene.receive_and_check(2, scene.large.chunk(), after(0s));
    Duration now = 0s;
    for (; now < 30s && scene.fetch.size() > 0; now += 1ms) {
        const unsigned number = 2 + static_cast<unsigned>(random.below(3));
        if (random.below(10) == 0) scene.receive(number, scene.large.chunk(), after(now));
        const Indices asked = scene.asked(number, now);
        for (const std::uint16_t index : asked)
            if (random.below(3) != 0) scene.bring(number, scene.large, {index}, now);
        const auto any = random.below(scene.large.built.chunks.size());
        scene.bring(number, scene.large, {static_cast<std::uint16_t>(any)}, now);
    }
    scene.collect();
    CHECK(scene.put.deliveries.size() == 1);
}

}  // namespace hearsay::gossip
