// Readers that come back after a restart, and state that is older than the last run.
#include "daemon/gossip/engine/saved_deliveries.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::kEpoch;
using ground::Lan;
using Texts = std::vector<std::string>;

struct Saved {
    Bytes state;
    Engine::SavedDeliveries deliveries;
};

Saved save(Lan& lan, unsigned number) {
    Saved saved;
    saved.state = lan.engine(number).save(lan.now());
    saved.deliveries = lan.engine(number).save_deliveries(saved.state, lan.now());
    return saved;
}

void start(Lan& lan, unsigned number, std::uint64_t epoch, const Saved& saved,
           bool has_seed = false, std::uint64_t last_epoch = 0) {
    lan.add(
        number,
        [&](EngineSetup& setup) {
            setup.epoch = epoch;
            setup.last_epoch = last_epoch;
            setup.saved = saved.state;
            setup.saved_deliveries = saved.deliveries.names;
            setup.saved_topics = saved.deliveries.topics;
            setup.is_first_start = false;
        },
        has_seed);
}

// All there is to read now; a gap as its name.
Texts read(Engine& engine, Cursor& place) {
    Texts texts;
    while (engine.state_of(place) == ReplayState::readable) {
        std::size_t looks = 1000;
        const ReplayStep step = engine.replay(place, {}, looks);
        if (step.gap) texts.emplace_back(name_of(step.gap.reason));
        for (const Delivery& delivery : step.messages)
            texts.emplace_back(text_of(delivery.payload));
    }
    return texts;
}

MessageId id_of(Lan& lan, unsigned number, const std::string& payload) {
    const Texts texts = lan.payloads(number);
    const auto at = std::find(texts.begin(), texts.end(), payload) - texts.begin();
    return lan.put(number).deliveries.at(static_cast<std::size_t>(at)).facts.id;
}

}  // namespace

TEST_CASE("after a clean restart readers go on where they were, and others get nothing anew",
          "[engine][restart]") {
    const bool in_order = GENERATE(false, true);
    const bool is_stopped_again = GENERATE(false, true);
    Lan lan;
    REQUIRE(lan.make_complete(3));
    for (int i = 0; i < 20; ++i) {
        lan.publish(1 + 2 * (static_cast<unsigned>(i) % 2), std::to_string(i), {60s});
        lan.run_for(5ms);
    }
    lan.run_for(1s);
    const Texts before = lan.payloads(2);
    REQUIRE(before.size() == 20);
    const MessageId last = id_of(lan, 2, before[7]);
    Saved saved = save(lan, 2);
    lan.remove(2);
    lan.run_for(1s);
    start(lan, 2, kEpoch + 1, saved);
    if (is_stopped_again) {  // before anybody could bring anything
        saved = save(lan, 2);
        lan.remove(2);
        start(lan, 2, kEpoch + 2, saved, true);
    }
    // A reader is not told of what comes before all that it waits for.
    Cursor place = lan.engine(2).begin_replay({last, std::nullopt, in_order}, lan.now());
    Texts texts = read(lan.engine(2), place);
    CHECK(texts.empty());
    lan.publish(1, "new", {60s});
    CHECK(lan.run_until([&] {
        const Texts more = read(lan.engine(2), place);
        texts.insert(texts.end(), more.begin(), more.end());
        return texts.size() >= 13;
    }));
    Texts expected(before.begin() + 8, before.end());
    expected.emplace_back("new");
    CHECK(texts == expected);
    lan.run_for(6s);
    CHECK(read(lan.engine(2), place).empty());
    CHECK(lan.payloads(2) == Texts{"new"});
}

// Method: host 2 lacks "b" when it stops, and the large "b" also comes last after the start.
TEST_CASE("a clean stop does not end the wait for an earlier message", "[engine][restart]") {
    const Duration alone = GENERATE(0s, 20s);
    const unsigned stops = GENERATE(1U, 2U);
    CAPTURE(alone / 1s, stops);
    Lan lan;
    REQUIRE(lan.make_complete(2));
    lan.publish(1, "a", {10min});
    lan.run_for(2s);
    const std::string b(900, 'b');
    const auto loses_b = [&](unsigned, unsigned to, ByteView datagram) {
        return to == 2 && datagram.size() > b.size();
    };
    lan.loses = loses_b;
    for (const std::string& text : Texts{b, "c", "d"}) {
        lan.publish(1, text, {10min});
        lan.run_for(5ms);
    }
    REQUIRE(lan.payloads(2) == Texts{"a", "c", "d"});
    const MessageId last = id_of(lan, 2, "a");
    for (unsigned stop = 1; stop <= stops; ++stop) {
        const Saved saved = save(lan, 2);
        lan.remove(2);
        start(lan, 2, kEpoch + stop, saved, true);
    }
    lan.loses = [](unsigned, unsigned, ByteView) { return true; };
    lan.run_for(alone);
    lan.loses = loses_b;
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }, 60s));
    lan.run_for(1s);
    Cursor place = lan.engine(2).begin_replay({last, std::nullopt, true}, lan.now());
    CHECK(read(lan.engine(2), place).empty());
    lan.loses = nullptr;
    lan.publish(1, "e", {10min});
    lan.run_for(4s);
    CHECK(read(lan.engine(2), place) == Texts{b, "c", "d", "e"});
    CHECK(lan.payloads(2).size() == 2);
}

TEST_CASE("who waits for what no neighbour has is told so in time", "[engine][restart]") {
    Lan lan;
    REQUIRE(lan.make_complete(2));
    lan.publish(1, "a", {60s});
    lan.publish(1, "b", {60s});
    lan.run_for(1s);
    const MessageId first = id_of(lan, 2, "a");
    const Saved saved = save(lan, 2);
    lan.remove(1);
    lan.remove(2);
    start(lan, 2, kEpoch + 1, saved);
    Cursor place = lan.engine(2).begin_replay({first, std::nullopt, false}, lan.now());
    lan.run_for(4s);
    CHECK(read(lan.engine(2), place).empty());
    lan.publish(2, "c", {60s});
    lan.run_for(2s);
    CHECK(read(lan.engine(2), place) == Texts{"restarted", "c"});
}

TEST_CASE("once batches come back late, readers wait for the rest again", "[engine][restart]") {
    Lan lan;
    REQUIRE(lan.make_complete(2));
    constexpr std::size_t kCount = 50;
    const bool has_expired_one = GENERATE(false, true);  // nobody waits for that one
    for (std::size_t i = 0; i < kCount; ++i) {
        lan.publish(1, std::string(8000, 'x'), {has_expired_one && i == 1 ? 3s : 60s});
        lan.run_for(20ms);
    }
    const MessageId first = lan.put(2).deliveries.at(0).facts.id;
    const Saved saved = save(lan, 2);
    lan.remove(2);
    lan.loses = [](unsigned, unsigned, ByteView) { return true; };
    start(lan, 2, kEpoch + 1, saved, true);
    lan.run_for(6s);
    lan.loses = nullptr;
    const auto begin = [&] {
        return lan.engine(2).begin_replay({first, std::nullopt, false}, lan.now());
    };
    REQUIRE(lan.run_until([&] { return lan.engine(2).snapshot(lan.now()).batches_stored > 10; }));
    Cursor place = begin();
    std::size_t count = read(lan.engine(2), place).size();
    lan.run_for(2s);
    count += read(lan.engine(2), place).size();
    CHECK(count == kCount - 1);  // one that has expired is a gap
}

TEST_CASE("state older than the last run is noticed, and repeats are marked", "[engine][restart]") {
    const bool has_deliveries = GENERATE(true, false);  // 9dfde4d saves none
    Lan lan;
    REQUIRE(lan.make_complete(3));
    Saved old = save(lan, 2);
    if (!has_deliveries) old.deliveries = {};
    lan.remove(2);
    lan.run_for(100ms);
    start(lan, 2, kEpoch + 1, old, false, kEpoch);
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    lan.publish(1, "new", {60s});
    lan.run_for(1s);
    REQUIRE(lan.payloads(2) == Texts{"new"});
    CHECK_FALSE(lan.put(2).deliveries[0].facts.may_repeat);
    lan.publish(1, "delivered", {60s});
    lan.run_for(1s);
    REQUIRE(lan.payloads(2) == Texts{"new", "delivered"});
    lan.remove(2);
    lan.run_for(3s);
    start(lan, 2, kEpoch + 2, old, false, kEpoch);
    lan.run_for(3s);
    REQUIRE(lan.payloads(2).size() == 2);
    CHECK(lan.put(2).deliveries[0].facts.may_repeat);
}

TEST_CASE("saved deliveries belong to the state of the same stop", "[engine][restart]") {
    PastDeliveries past;
    past.epoch = 7;
    past.restarted_ms = 8;
    past.arrived.push_back({crypto::Uid{{1}}, 2, 3, 4, {ground::node_of(5), 6}, 7, true});
    past.arrived.push_back({crypto::Uid{{2}}, 1, 3, 4, {}, 0, false});
    past.arrived.back().was_read_ahead = true;
    past.ordered = {1, 0};
    const Bytes state{1, 2, 3};
    const Bytes bytes = encode_deliveries(past, state);
    const auto read = decode_deliveries(bytes, state);
    REQUIRE(read);
    CHECK(std::tie(read->epoch, read->restarted_ms, read->arrived, read->ordered) ==
          std::tie(past.epoch, past.restarted_ms, past.arrived, past.ordered));
    CHECK_FALSE(decode_deliveries(bytes, Bytes{1, 2, 4}));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_deliveries(ByteView(bytes).first(size), state));
    past.ordered = {2};  // there is no such batch
    CHECK_FALSE(decode_deliveries(encode_deliveries(past, state), state));
}

TEST_CASE("who comes after a death learns of it, though nobody tells it again",
          "[engine][restart]") {
    Lan lan;
    REQUIRE(lan.make_complete(4));
    lan.remove(4);
    lan.run_for(20s);  // longer than accusations are repeated to new neighbours
    lan.add(5);
    const auto state_of = [&](unsigned number) {
        const Snapshot snapshot = lan.engine(5).snapshot(lan.now());
        const auto found = std::ranges::find_if(snapshot.members, [&](const auto& member) {
            return member.id == ground::node_of(number);
        });
        return found == snapshot.members.end() ? MemberState::left : found->state;
    };
    CHECK_FALSE(lan.run_until([&] { return state_of(4) == MemberState::alive; }, 3s));
    CHECK(state_of(4) == MemberState::failed);
    CHECK(state_of(2) == MemberState::alive);
}

}  // namespace hearsay::gossip
