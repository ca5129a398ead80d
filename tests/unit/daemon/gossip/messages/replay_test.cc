// What was delivered is read again from the chunk store: order, gaps, and what is remembered.
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::Batch;
using ground::BatchFacts;
using ground::Stage;
using Texts = std::vector<std::string>;

const ReplayFilter kAll;

// Neighbour 2 brings what authors 5 and 6 publish.
struct Scene : Stage {
    explicit Scene(const config::Gossip& config = {}) : Stage(config) {
        add_member(5);
        add_member(6);
        add_link(2);
    }
    void bring(const Batch& batch, Now now) { receive_and_check(2, batch.chunk(), now); }
    void bring(const Author& author, std::uint64_t seq, const std::string& payload, Now now) {
        bring(author.message(seq, payload), now);
    }
    Cursor begin(const ReplayStart& start, Now now) {
        return deliverer.history().begin(start, now.monotonic);
    }
    // Everything from the place on; a gap as its name and count.
    Texts read(Cursor& place, const ReplayFilter& wants = kAll) {
        Texts texts;
        while (true) {
            std::size_t looks = 1'000'000;
            const ReplayStep step = deliverer.replay(place, wants, looks);
            if (step.gap)
                texts.push_back(std::string(name_of(step.gap.reason)) + " " +
                                std::to_string(step.gap.missed));
            else if (step.messages.empty())
                return texts;
            for (const Delivery& delivery : step.messages)
                texts.emplace_back(text_of(delivery.payload));
        }
    }
    bool has_more(const Cursor& cursor) const {
        return deliverer.history().state_of(cursor) == ReplayState::readable;
    }
    Texts read_from(const ReplayStart& start, Now now) {
        Cursor place = begin(start, now);
        return read(place);
    }
    Author five{5};
    Author six{6};
};

ReplayStart behind(const crypto::Uid& uid, std::uint32_t index) {
    return {MessageId{uid, index}, std::nullopt, false};
}
ReplayStart since(Duration duration) { return {std::nullopt, duration, false}; }

}  // namespace

TEST_CASE("a batch that waits for its order is read before it expires", "[replay]") {
    Scene scene;
    scene.bring(scene.five, 1, "a", after(0s));
    scene.intake.handle_timeout(after(2s).monotonic);
    Cursor early = scene.begin({.in_order = true}, after(2s));
    scene.bring(scene.five.message(3, "c", {.lifetime_ms = 4000}), after(2s));
    Cursor late = scene.begin({.in_order = true}, after(5s));
    Texts of_early;
    Texts of_late;
    for (Duration at = 5s; at <= 8s; at += 100ms) {
        scene.intake.handle_timeout(after(at).monotonic);
        std::ranges::move(scene.read(early), std::back_inserter(of_early));
        std::ranges::move(scene.read(late), std::back_inserter(of_late));
    }
    CHECK(of_early == Texts{"c"});
    CHECK(of_late == Texts{"c"});
}

TEST_CASE("what was delivered is read from a time, from a message, or from now on", "[replay]") {
    Scene scene;
    const Batch batch = scene.five.messages(1, {"a", "b", "c"});
    scene.bring(batch, after(0s));
    scene.publish("d", after(10s));
    scene.bring(scene.six, 1, "e", after(20s));
    const Now now = after(25s);
    CHECK(scene.read_from(since(60s), now) == Texts{"a", "b", "c", "d", "e"});
    CHECK(scene.read_from(since(15s), now) == Texts{"d", "e"});
    CHECK(scene.read_from(since(0s), now).empty());
    CHECK(scene.read_from(behind(batch.uid, 0), now) == Texts{"b", "c", "d", "e"});
    CHECK(scene.read_from(behind(batch.uid, 2), now) == Texts{"d", "e"});
    CHECK(scene.read_from(behind(batch.uid, UINT32_MAX), now) == Texts{"d", "e"});
    Cursor place = scene.begin({}, now);
    CHECK_FALSE(scene.has_more(place));
    scene.publish("f", now);
    CHECK(scene.has_more(place));
    CHECK(scene.read(place) == Texts{"f"});
    CHECK_FALSE(scene.has_more(place));
    scene.check_invariants();
}

TEST_CASE("only wanted topics are read, and no more is looked at than was allowed", "[replay]") {
    Scene scene;
    for (int i = 0; i < 10; ++i) scene.publish("x", after(0s), "other");
    scene.publish("y", after(0s), "mine");
    Cursor place = scene.begin(since(1s), after(0s));
    const ReplayFilter mine{[](std::string_view topic) { return topic == "mine"; }};
    std::size_t looks = 10;
    CHECK(scene.deliverer.replay(place, mine, looks).messages.empty());
    CHECK(looks == 0);
    CHECK(scene.has_more(place));
    CHECK(scene.read(place, mine) == Texts{"y"});
}

TEST_CASE("a replayed message is what was delivered, word for word", "[replay]") {
    Scene scene;
    scene.bring(scene.five.messages(1, {"a", "b"}), after(0s));
    scene.collect();
    Cursor place = scene.begin(since(1s), after(0s));
    std::size_t looks = 10;
    const ReplayStep step = scene.deliverer.replay(place, kAll, looks);
    REQUIRE(step.messages.size() == 2);
    for (std::size_t i = 0; i < 2; ++i) {
        const Delivery& again = step.messages[i];
        const Delivery& first = scene.put.deliveries[i].facts;
        CHECK(again.id == first.id);
        CHECK(again.publisher == first.publisher);
        CHECK(std::tie(again.epoch, again.seq, again.created, again.lifetime_ms, again.hops,
                       again.may_repeat) == std::tie(first.epoch, first.seq, first.created,
                                                     first.lifetime_ms, first.hops,
                                                     first.may_repeat));
        CHECK(again.topic == scene.put.deliveries[i].topic);
    }
}

TEST_CASE("a batch that is asked for again is whole, whatever was read between", "[replay]") {
    Scene scene;
    const Batch first = scene.five.messages(1, {"a", "b"});
    scene.bring(first, after(0s));
    Cursor place = scene.begin(since(1s), after(0s));
    std::size_t looks = 10;
    const Position position = scene.deliverer.replay(place, kAll, looks).batch;
    const auto again = [&] {
        Texts texts;
        const auto messages = scene.deliverer.replay_batch(position).value();
        for (const Delivery& one : messages) texts.emplace_back(text_of(one.payload));
        return texts;
    };
    CHECK(again() == Texts{"a", "b"});
    scene.bring(scene.six, 1, "c", after(0s));
    CHECK(again() == Texts{"a", "b"});
    CHECK(scene.read(place) == Texts{"c"});
    CHECK(again() == Texts{"a", "b"});
    CHECK(scene.read_from(behind(first.uid, 0), after(0s)) == Texts{"b", "c"});
    Cursor rest = scene.begin(behind(first.uid, 0), after(0s));
    CHECK(scene.deliverer.replay(rest, kAll, looks).messages.size() == 1);
    CHECK(again() == Texts{"a", "b"});
}

TEST_CASE("what has expired is missed by nobody who comes later, and known by name", "[replay]") {
    Scene scene;
    const Batch old = scene.five.message(1, "old", {.lifetime_ms = 10'000});
    scene.bring(old, after(0s));
    Cursor slow = scene.begin(since(60s), after(5s));
    scene.intake.handle_timeout(after(20s).monotonic);
    scene.bring(scene.five, 2, "new", after(20s));
    CHECK(scene.read_from(behind(old.uid, 0), after(21s)) == Texts{"new"});
    CHECK(scene.read_from(since(60s), after(21s)) == Texts{"new"});
    // But who was there in time and did not read is told.
    CHECK(scene.read(slow) == Texts{"dropped 1", "new"});
}

TEST_CASE("what the store had no room for is told where it is missing", "[replay]") {
    config::Gossip config;
    config.limits.store = 10'000;
    Scene scene(config);
    for (std::uint64_t seq = 1; seq <= 30; ++seq)
        scene.bring(scene.five, seq, std::to_string(seq) + std::string(500, '.'), after(0s));
    const Texts texts = scene.read_from(since(60s), after(1s));
    REQUIRE(texts.size() > 3);
    CHECK(texts[0] == "dropped " + std::to_string(30 - (texts.size() - 1)));
    CHECK(texts.back().starts_with("30."));
}

TEST_CASE("a message nobody remembers, or a start since, is told before all that is there",
          "[replay]") {
    Scene scene;
    scene.publish("a", after(0s));
    CHECK(scene.read_from(behind(crypto::Uid{{9}}, 0), after(1s)) == Texts{"unknown_id 0", "a"});
    CHECK(scene.read_from(since(60s), after(1s)) == Texts{"a"});
    scene.deliverer.history().note_restart(after(0s).monotonic);
    CHECK(scene.read_from(since(60s), after(1s)) == Texts{"restarted 0", "a"});
    CHECK(scene.read_from(since(500ms), after(1s)).empty());
    // What was there before has expired by now.
    CHECK(scene.read_from(since(2h), after(61min)) == Texts{"a"});
}

TEST_CASE("behind a message from before a crash everything comes, in whatever order it came back",
          "[replay]") {
    Scene scene;
    const Now now = after(1s);
    scene.deliverer.expect_repeats(now.wall.ms + 300'000, now);
    scene.deliverer.history().note_restart(now.monotonic);
    scene.bring(scene.six, 1, "unread", now);  // had come last before the crash
    const Batch read = scene.five.message(1, "read");
    scene.bring(read, now);
    const Now later = after(30s);
    const Batch fresh = scene.five.message(2, "fresh", {.created_ms = later.wall.ms});
    scene.bring(fresh, later);
    CHECK(scene.read_from(behind(read.uid, 0), later) ==
          Texts{"unknown_id 0", "unread", "read", "fresh"});
    CHECK(scene.read_from(behind(fresh.uid, 0), later).empty());
}

TEST_CASE("a place of an engine that is gone leads to all there is now", "[replay]") {
    Scene scene;
    Cursor of_none;
    ground::Lan other;
    Cursor of_another =
        other.add(1, [](EngineSetup& setup) { ++setup.epoch; }).begin_replay({}, other.now());
    scene.publish("a", after(0s));
    CHECK(scene.has_more(of_none));
    CHECK(scene.read(of_none) == Texts{"a"});
    CHECK(scene.read(of_another) == Texts{"restarted 0", "a"});
}

TEST_CASE("a batch stays in a busy log as long as a copy of it can be read", "[replay]") {
    ChunkStore store(1 << 20, {});
    DeliveryLog log(store);
    const Instant now = after(1s).monotonic;
    const auto add_many = [&] {
        for (std::size_t i = 0; i < 3 * DeliveryLog::kRemembered; ++i)
            log.add({0, {}, DeliveryLog::kNoSlot, 0, 1, {}, now}, now);
    };
    log.has_copy = [](const DeliveryLog::Entry& entry) { return entry.number == 1; };
    add_many();
    CHECK(log.at(1) != nullptr);
    CHECK(log.at(2) == nullptr);
    log.has_copy = nullptr;
    add_many();
    CHECK(log.at(1) == nullptr);
}

TEST_CASE("names are remembered for a while after their messages, in bounded memory", "[replay]") {
    ChunkStore store(1 << 30, {});
    DeliveryLog log(store);
    const auto uid_of = [](std::uint64_t number) {
        crypto::Uid uid;
        for (std::size_t i = 0; i < 8; ++i)
            uid.bytes[i] = static_cast<std::uint8_t>(number >> (8 * i));
        return uid;
    };
    std::vector<RemovedBatch> removed;
    const auto add = [&](std::uint64_t number, Duration lifetime) {
        const Now now = after(1ms * number);
        wire::BatchHeader header;
        header.chunk_count = 1;
        header.topic = "t";
        StoredBatch& batch = store.add(header, uid_of(number), {}, {}, now.monotonic + lifetime);
        DeliveryLog::Entry entry{0, batch.uid, batch.slot, batch.generation, 1, {}, batch.deadline};
        entry.topics = PackedTopics(header.topic);
        log.add(entry, now.monotonic);
        store.expire(now.monotonic, removed);
    };
    add(1, 1h);  // stays, and must neither be forgotten nor keep the others
    DeliveryLog::Entry gone{0, uid_of(0), DeliveryLog::kNoSlot, 0, 1, {}, after(1h).monotonic};
    gone.topics = PackedTopics("t");
    log.add(gone, after(1ms).monotonic);
    for (std::uint64_t number = 2; number < 100'000; ++number) {
        add(number, 1s);
        REQUIRE(log.size() <= 2 * (1002 + DeliveryLog::kRemembered));
    }
    log.check_invariants();
    CHECK(log.find(uid_of(1)) != nullptr);
    CHECK(log.find(uid_of(100'000 - DeliveryLog::kRemembered)) != nullptr);
    CHECK(log.find(uid_of(2)) == nullptr);
    // They lived while a reader that has stalled was there, but not when one begins now.
    CHECK(log.last_lost(3, after(0s).monotonic, nullptr) > 0);
    CHECK(log.last_lost(3, after(100s).monotonic, nullptr) == 0);
    CHECK(log.last_lost(2, after(100s).monotonic, nullptr) >
          0);  // it has gone, and would still live
    CHECK(log.last_lost(2, after(0s).monotonic, [](auto topic) { return topic != "t"; }) == 0);
}

}  // namespace hearsay::gossip
