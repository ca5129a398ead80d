#include "daemon/gossip/messages/batch/opening.h"
#include "daemon/gossip/messages/batch/portable.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

// Wide batches: how they are gathered, and how they pass between this release and 0.6.0.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::kStart;

constexpr Duration kDelay = 3ms;

struct WideQueue : PublishQueue {
    WideQueue() {
        may_widen = [](const Draft&, Instant) { return true; };
    }
    void add(std::size_t count, std::size_t size, Duration now = 0s, const Bytes& letter = {}) {
        for (std::size_t i = 0; i < count; ++i)
            push("t", Bytes(size), 60'000, 1, after(now), letter);
    }
};

struct WideScene : ground::Stage {
    explicit WideScene(std::size_t messages = 150)
        : wide(author.messages(1, std::vector(messages, std::string(1000, 'x')))) {
        wide.header.flags |= wire::kFlagWide;
        author.sign(wide);
        add_member(5);
        for (const unsigned number : {2U, 3U}) add_link(number);
        for (const unsigned number : {2U, 3U}) flush_to(number, after(0s));
    }
    ground::Author author{5};
    ground::Batch wide;
};

TEST_CASE("a full batch becomes wide, and stays within the limit of the flood", "[wide]") {
    WideQueue queue;
    queue.add(1000, 1000);
    const Draft draft = queue.take(kDelay, kStart).value();
    CHECK(draft.is_wide);
    CHECK(draft.build().chunks.size() <= wire::kWideChunksMax);
    CHECK(draft.build().chunks.size() >= wire::kWideChunksMax - 2);
}

TEST_CASE("a batch that is not full, and a large message, are never wide", "[wide]") {
    WideQueue queue;
    queue.add(44, 1000);
    queue.add(1, 60'000);
    CHECK_FALSE(queue.take(kDelay, kStart).value().is_wide);
    CHECK_FALSE(queue.take(kDelay, kStart).value().is_wide);
    CHECK(queue.is_empty());
}

TEST_CASE("a wide batch has no more messages than a receiver reads", "[wide]") {
    WideQueue queue;
    queue.add(kMessagesPerBatchMax, 0, 0s, encode_letter({}));
    const Draft draft = queue.take(kDelay, kStart + kDelay).value();
    std::vector<ByteView> payloads;
    CHECK(draft.is_wide);
    CHECK(split_body(draft.build().body, payloads));
}

TEST_CASE("a wide batch leaves when it stops growing, or after the delay", "[wide]") {
    WideQueue queue;
    queue.add(50, 1000);
    CHECK_FALSE(queue.take(kDelay, kStart));
    CHECK(queue.next_deadline(kDelay) == kStart + PublishQueue::kLinger);
    SECTION("nothing follows") { CHECK(queue.take(kDelay, kStart + PublishQueue::kLinger)); }
    SECTION("a trickle follows") {
        for (Duration now = 50us; now < kDelay; now += 50us) {
            queue.add(1, 10, now);
            REQUIRE_FALSE(queue.take(kDelay, kStart + now));
        }
        queue.add(1, 10, kDelay);
        CHECK(queue.take(kDelay, kStart + kDelay));
    }
}

TEST_CASE("a wide batch is relayed whole, and opens when it was stored", "[wide]") {
    WideScene scene;
    const std::size_t count = scene.wide.built.chunks.size();
    for (std::size_t i = 0; i < count; ++i)
        scene.receive_and_check(2, scene.wide.chunk(i), after(0s));
    CHECK(scene.link(3).chunks_queued() == count);
    CHECK(scene.put.deliveries.size() == 150);
    const auto opened = open_portable(to_portable(*scene.store.find(scene.wide.uid)),
                                      scene.core.network.id, nullptr);
    REQUIRE(opened != nullptr);
    CHECK(opened->messages.size() == 150);
}

TEST_CASE("a batch beyond the limit is fetched, whatever its flags say", "[wide]") {
    WideScene scene(400);
    REQUIRE(scene.wide.built.chunks.size() > wire::kWideChunksMax);
    scene.receive_and_check(2, scene.wide.chunk(0), after(0s));
    CHECK(scene.fetch.size() == 1);
}

TEST_CASE("a relay of 0.6.0 sends one chunk of a wide batch, and is asked for the rest", "[wide]") {
    WideScene scene;
    scene.receive_and_check(2, scene.wide.chunk(0), after(0s));
    const wire::NumberRange first{1, 1};
    const wire::StreamRanges stream{scene.author.id(), ground::kEpoch, 0, 1, {&first, 1}};
    wire::Have have;
    have.streams = {&stream, 1};
    scene.repair.handle_have(scene.link(2), have, after(0s));
    scene.repair.handle_timeout(after(20ms).monotonic);
    for (const wire::Want& want : ground::only<wire::Want>(scene.flush_to(2, after(20ms))))
        for (const wire::WantedChunks& wanted : want.chunks)
            for (std::size_t i = wanted.first; i <= wanted.last; ++i)
                scene.receive_and_check(2, scene.wide.short_chunk(i), after(21ms));
    CHECK(scene.put.deliveries.size() == 150);
}

}  // namespace
}  // namespace hearsay::gossip
