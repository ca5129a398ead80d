#include "daemon/gossip/messages/publish/publishing.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip {
namespace {

using ground::kStart;
using namespace std::chrono_literals;

constexpr Duration kDelay = 1ms;

struct Scene {
    void push(std::string_view payload, std::string_view topic = "t",
              std::uint32_t lifetime_ms = 60'000) {
        queue.push(topic, bytes_of(payload), lifetime_ms, ++ticket, ground::after(0s));
    }
    void push_by(std::uint8_t program, std::string_view topic, std::size_t size) {
        queue.push(topic, Bytes(size), 60'000, ++ticket, ground::after(0s), {}, program);
    }
    // The tickets of each batch that leaves at `elapsed`.
    std::vector<std::vector<PublishTicket>> take(Duration elapsed) {
        std::vector<std::vector<PublishTicket>> result;
        while (auto batch = queue.take(kDelay, kStart + elapsed)) result.push_back(batch->tickets);
        return result;
    }
    void use_up_credit() {
        for (int i = 0; i < PublishQueue::kBurst; ++i)
            queue.push("t", {}, 60'000, 0, ground::after(0s));
        take(0s);
    }
    // A program that publishes each message when the one before has left. Returns when it is done.
    Instant call_in_a_row(int calls, Instant now) {
        for (int i = 0; i < calls; ++i) {
            queue.push("t", {}, 60'000, 0, ground::after(now - kStart));
            now = std::max(now, queue.next_deadline(kDelay).value());
            REQUIRE(queue.take(kDelay, now));
        }
        return now;
    }
    PublishQueue queue;
    PublishTicket ticket = 0;
};

using Batches = std::vector<std::vector<PublishTicket>>;

TEST_CASE("further payloads join a batch as far as they have come and fit", "[publish]") {
    const std::vector<std::uint64_t> sizes(1000, 100);
    const Bytes bytes(sizes.size() * 100, 7);
    const auto push = [&](PublishQueue& queue, std::size_t here) {
        FurtherPayloads further{sizes, ByteView(bytes).first(here)};
        queue.push("t", Bytes(100, 7), 60'000, 5, ground::after(0s), {}, 1, false, {}, {},
                   &further);
        CHECK(further.taken_bytes == 100 * further.taken);
        return further.taken;
    };
    PublishQueue queue;
    CHECK(push(queue, 299) == 2);
    CHECK(queue.take(kDelay, kStart).value().tickets ==
          std::vector<PublishTicket>{5, Draft::kFurther, Draft::kFurther});

    const std::size_t fit = PublishQueue::room_for("t") / (100 + wire::kMessageOverhead);
    CHECK(push(queue, bytes.size()) == fit - 1);
    while (queue.has_room(100)) push(queue, bytes.size());
    CHECK(queue.size() == PublishQueue::kMessagesMax);
}

TEST_CASE("a hundred calls in a row never wait, and beyond them a loop needs early release",
          "[publish]") {
    Scene scene;
    CHECK(scene.call_in_a_row(100, kStart) == kStart);
    CHECK(scene.call_in_a_row(1000, kStart) == kStart + 1000 * kDelay);
    const Instant later = kStart + 1030 * kDelay;
    CHECK(scene.call_in_a_row(30, later) == later);
    CHECK(scene.call_in_a_row(101, kStart + 1h) == kStart + 1h + kDelay);
}

TEST_CASE("however messages come, none waits longer than the delay, and batches keep the rate",
          "[publish]") {
    crypto::Random random(crypto::Secret{});
    for (const std::uint64_t pause_max_us : {10U, 300U, 2'000U, 50'000U}) {
        Scene scene;
        Duration elapsed{};
        double batches = 0;
        for (int i = 0; i < 5000; ++i) {
            scene.queue.push("t", {}, 60'000, 0, ground::after(elapsed));
            const Duration next = elapsed + std::chrono::microseconds(random.below(pause_max_us));
            const Instant due = std::max(*scene.queue.next_deadline(kDelay), kStart + elapsed);
            REQUIRE(due <= kStart + elapsed + kDelay);
            if (due <= kStart + next && scene.queue.take(kDelay, due)) ++batches;
            elapsed = next;
            REQUIRE(batches <= PublishQueue::kBurst + 1 + static_cast<double>(elapsed / kDelay));
        }
    }
}

TEST_CASE("without credit, messages wait for company", "[publish]") {
    Scene scene;
    scene.use_up_credit();
    scene.ticket = 1;
    scene.push("b");
    scene.push("c");
    CHECK(scene.take(500us).empty());
    CHECK(scene.queue.next_deadline(kDelay) == kStart + kDelay);
    CHECK(scene.take(kDelay) == Batches{{2, 3}});
    scene.push("d");
    CHECK(scene.take(1s) == Batches{{4}});
    CHECK_FALSE(scene.queue.next_deadline(kDelay));
}

TEST_CASE("programs take turns, and each program and each topic keeps its order", "[publish]") {
    Scene scene;
    for (const char* topic : {"a", "a", "b"}) scene.push_by(1, topic, 50'000);
    for (const char* topic : {"c", "b", "d"}) scene.push_by(2, topic, 50'000);
    CHECK(scene.take(0s) == Batches{{1}, {4}, {2}, {3}, {5}, {6}});
}

TEST_CASE("a program gets its turn behind thousands of batches of another", "[publish]") {
    Scene scene;
    for (int i = 0; i < 5000; ++i) scene.push_by(1, i % 2 == 0 ? "logs/a" : "logs/b", 3000);
    scene.push_by(2, "table", 3000);
    scene.push_by(3, "alarm", 10);
    CHECK(scene.queue.take_short(BusyTopics(), kStart).value().topic == "alarm");
    CHECK(scene.queue.take(kDelay, kStart).value().topic == "logs/a");
    CHECK(scene.queue.take(kDelay, kStart + kDelay).value().topic == "table");
}

TEST_CASE("a program that changes topics keeps its order, and still waits for company",
          "[publish]") {
    Scene scene;
    scene.push("first");
    scene.use_up_credit();
    for (const char* topic : {"a", "a", "b", "a"}) scene.push_by(1, topic, 10);
    scene.push_by(2, "b", 10);
    CHECK(scene.take(500us).empty());
    CHECK(scene.take(kDelay) == Batches{{2, 3}, {4, 6}, {5}});
}

TEST_CASE("out of turn leaves only what is short, of another topic and program", "[publish]") {
    Scene scene;
    scene.push_by(1, "logs", 50'000);
    scene.push_by(1, "done", 10);
    scene.push_by(2, "logs", 10);
    scene.push_by(3, "table", PublishQueue::kShortMax + 1);
    const auto take_beside = [&](std::string_view flood) {
        BusyTopics busy;
        busy.note(flood, 50'000, kStart);
        return scene.queue.take_short(busy, kStart);
    };
    CHECK_FALSE(take_beside("other"));
    scene.push_by(4, "alarm", 10);
    CHECK_FALSE(take_beside("alarm"));
    CHECK(take_beside("logs").value().topic == "alarm");
    CHECK(scene.queue.size() == 4);
}

TEST_CASE("what has waited long leaves with all of its lifetime", "[publish]") {
    Scene scene;
    scene.push("a");
    const Now created = scene.queue.take(kDelay, kStart + 2min).value().created;
    CHECK(created.monotonic == kStart + 2min);
    CHECK(created.wall == ground::after(2min).wall);
}

TEST_CASE("the delay stretches while batches leave late", "[publish]") {
    Scene scene;
    scene.use_up_credit();
    Instant last_left = kStart;
    // How long the next batch has to wait; it leaves so much later.
    const auto spacing = [&](Duration late) {
        scene.push("b");
        scene.push("c");
        const Duration result = *scene.queue.next_deadline(kDelay) - last_left;
        last_left += result + late;
        REQUIRE(scene.queue.take(kDelay, last_left));
        return result;
    };
    for (int i = 0; i < 10; ++i) CHECK(spacing(kDelay / 4) == kDelay);
    for (int i = 0; i < 10; ++i) spacing(kDelay / 2);
    CHECK(spacing(0s) == 4 * kDelay);
    for (int i = 0; i < 100; ++i) spacing(0s);
    CHECK(spacing(0s) == kDelay);
}

TEST_CASE("messages share a batch by topic and lifetime, each keeping its order", "[publish]") {
    Scene scene;
    scene.push("1", "a");
    scene.push("2", "b");
    scene.push("3", "a");
    scene.push("4", "a", 1'000);
    scene.push("5", "b");
    const auto first = scene.queue.take(kDelay, kStart);
    REQUIRE(first);
    CHECK(first->topic == "a");
    CHECK(first->lifetime_ms == 60'000);
    REQUIRE(first->payloads().size() == 2);
    CHECK(text_of(first->payloads()[0]) == "1");
    CHECK(text_of(first->payloads()[1]) == "3");
    // What is due is due for all that wait.
    CHECK(scene.take(0s) == Batches{{2, 5}, {4}});
}

TEST_CASE("a batch that fills its chunks leaves before its time", "[publish]") {
    Scene scene;
    scene.push("first");
    scene.use_up_credit();
    constexpr std::size_t kFull = PublishQueue::kChunksMax;
    const std::size_t room = wire::chunk_bytes_max(1, kFull) - wire::kMessageOverhead;
    const std::string payload(room, 'x');  // one fills a chunk
    for (std::size_t i = 0; i < 2 * kFull + 3; ++i) scene.push(payload);
    const Batches full = scene.take(0s);
    REQUIRE(full.size() == 2);
    CHECK(full[0].size() == kFull);
    CHECK(full[1].size() == kFull);
    CHECK(full[0].front() == 2);
    CHECK(full[1].front() == 2 + kFull);
    CHECK(scene.take(kDelay) == Batches{{2 + 2 * kFull, 3 + 2 * kFull, 4 + 2 * kFull}});
}

TEST_CASE("what the queue packs, the builder cuts into as many chunks", "[publish]") {
    crypto::Random random(crypto::Secret{});
    for (int round = 0; round < 200; ++round) {
        Scene scene;
        const std::size_t size_max = 1 + random.below(1'500);
        for (int i = 0; i < 300; ++i) scene.push(std::string(random.below(size_max), 'x'));
        std::size_t count = 0;
        for (Duration now{}; count < 300; now += kDelay)
            while (const auto batch = scene.queue.take(kDelay, kStart + now)) {
                const BuiltBatch built = build_batch(batch->payloads(), batch->topic.size());
                REQUIRE(built.chunks.size() <= PublishQueue::kChunksMax);
                count += batch->sizes.size();
                REQUIRE(batch->tickets.back() == count);
            }
    }
}

TEST_CASE("a message larger than a shared batch is one of its own", "[publish]") {
    Scene scene;
    scene.push("small");
    scene.push(std::string(wire::kPayloadSizeMax, 'x'));
    scene.push("small");
    CHECK(scene.take(0s) == Batches{{1}, {2}, {3}});
}

TEST_CASE("the queue has room for so many messages and bytes", "[publish]") {
    Scene scene;
    for (std::size_t i = 0; i < PublishQueue::kMessagesMax; ++i) {
        REQUIRE(scene.queue.has_room(1));
        scene.push("x", std::to_string(i % 40));
    }
    CHECK_FALSE(scene.queue.has_room(1));
    std::size_t taken = 0;
    for (Duration now{}; now < 1s; now += kDelay)
        for (const auto& batch : scene.take(now)) taken += batch.size();
    CHECK(taken == PublishQueue::kMessagesMax);
    CHECK(scene.queue.has_room(PublishQueue::kBytesMax));
    CHECK_FALSE(scene.queue.has_room(PublishQueue::kBytesMax + 1));
}

}  // namespace
}  // namespace hearsay::gossip
