#include "daemon/gossip/messages/publish/mixing.h"

#include "crypto/keeping.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"
#include "tests/unit/daemon/gossip/stage.h"

// Batches of several topics between whole engines.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

const sim::CheapSigner kMixingKeeper(ground::kCryptoSecret, 999);

struct MixingLan : ground::Lan {
    // Node 1 keeps the network. `third` changes node 3.
    explicit MixingLan(const Change& third = {}) {
        for (unsigned number = 1; number <= 3; ++number)
            add(number, [&](EngineSetup& setup) {
                setup.network.id = crypto::kept_network_id(kMixingKeeper.id());
                if (number == 1) setup.keeping.keeper = &kMixingKeeper;
                if (number == 3 && third) third(setup);
            });
        REQUIRE(run_until([&] { return is_complete(); }));
        run_for(2s);
    }
    // Node 2 publishes PREFIX0, PREFIX1 and so on for each prefix in turn, as topic and payload.
    Texts burst(const Texts& prefixes, std::size_t count, const PublishOptions& options = {}) {
        Texts sent;
        for (std::size_t i = 0; i < count; ++i)
            for (const std::string& prefix : prefixes) {
                sent.push_back(prefix + std::to_string(i));
                REQUIRE(try_publish(2, sent.back(), sent.back(), options));
            }
        std::ranges::sort(sent);
        return sent;
    }
    // What was delivered there since the last call, sorted.
    Texts take(unsigned number) {
        for (const auto& delivery : put(number).deliveries)
            REQUIRE(delivery.topic == delivery.payload);
        Texts got = payloads(number);
        put(number).deliveries.clear();
        std::ranges::sort(got);
        return got;
    }
    Texts replayed(unsigned number) {
        Cursor cursor = engine(number).begin_replay({std::nullopt, 60s, false}, now());
        Texts got;
        for (std::size_t looks = 10'000;
             engine(number).state_of(cursor) == ReplayState::readable && looks > 0;)
            for (const Delivery& delivery : engine(number).replay(cursor, {}, looks).messages)
                got.emplace_back(delivery.topic);
        std::ranges::sort(got);
        return got;
    }
    std::uint64_t signatures() { return counted(2, Counter::batches_published); }
};

Texts beginning_with(std::string_view prefix, Texts texts) {
    std::erase_if(texts, [&](const std::string& text) { return !text.starts_with(prefix); });
    return texts;
}

TEST_CASE("many topics come once each under few signatures, with the ids that were told",
          "[mixing]") {
    MixingLan lan;
    const Texts sent = lan.burst({"jobs/"}, 1000);
    lan.run_for(1s);
    std::map<PublishTicket, MessageId> told;
    for (const Event& event : lan.put(2).events)
        if (event.kind == EventKind::accepted) told[event.ticket] = event.id;
    REQUIRE(told.size() == sent.size());
    for (const auto& delivery : lan.put(3).deliveries)
        REQUIRE(told.at(told.begin()->first + std::stoul(delivery.topic.substr(5))) ==
                delivery.facts.id);
    for (unsigned number = 1; number <= 3; ++number) CHECK(lan.take(number) == sent);
    CHECK(lan.replayed(3) == sent);
    CHECK(lan.signatures() <= 2);
}

TEST_CASE("topics that need other roles share no batch", "[mixing]") {
    MixingLan lan;
    REQUIRE_FALSE(lan.engine(1).decide(SetRole{ground::node_of(2), "ops"}, lan.now()));
    REQUIRE_FALSE(lan.engine(1).decide(LimitTopics{"deploy/*", {"ops"}}, lan.now()));
    lan.run_for(1s);
    const Texts sent = lan.burst({"deploy/", "jobs/"}, 50);
    lan.run_for(1s);
    CHECK(lan.take(3) == sent);
    CHECK(lan.signatures() == 2);
}

TEST_CASE("a forbidden topic in a mixed batch is neither delivered nor replayed", "[mixing]") {
    MixingLan lan;
    // Its publisher has not heard of the rule yet.
    lan.loses = [](unsigned, unsigned to, ByteView) { return to == 2; };
    REQUIRE_FALSE(lan.engine(1).decide(LimitTopics{"deploy/*", {"ops"}}, lan.now()));
    lan.run_for(100ms);
    const Texts allowed = beginning_with("jobs/", lan.burst({"jobs/", "deploy/"}, 10));
    lan.run_for(100ms);
    CHECK(lan.signatures() == 1);
    CHECK(lan.take(3) == allowed);
    CHECK(lan.replayed(3) == allowed);
    CHECK(lan.counted(3, Counter::refused_no_role) == 10);
}

TEST_CASE("a leaf gets its topics from a mixed batch, and then batches of its own", "[mixing]") {
    MixingLan lan([](EngineSetup& setup) {
        setup.config.flood.leaf = true;
        setup.config.flood.topics = {"alarm/*"};
    });
    // The notice goes to the publisher directly, or through the hub that has brought the batch.
    if (GENERATE(false, true)) {
        lan.loses = [](unsigned from, unsigned to, ByteView) { return from * to == 6; };
        lan.run_for(8s);
        REQUIRE(lan.engine(3).link_count() == 1);
    }
    const Texts alarms = beginning_with("alarm/", lan.burst({"logs/", "alarm/"}, 100));
    lan.run_for(2s);
    CHECK(beginning_with("alarm/", lan.take(3)) == alarms);
    CHECK(lan.signatures() == 1);
    lan.burst({"logs/", "alarm/"}, 100);
    lan.run_for(2s);
    CHECK(lan.take(3) == alarms);
    CHECK(lan.signatures() == 3);
    CHECK(lan.put(3).count(EventKind::messages_missed) == 0);
}

TEST_CASE("a leaf gets a large message with headers, and only on its topics", "[headers]") {
    MixingLan lan([](EngineSetup& setup) {
        setup.config.flood.leaf = true;
        setup.config.flood.topics = {"alarm"};
    });
    PublishOptions options;
    options.headers = bytes_of("any");
    const std::string large(200'000, 'x');
    for (const char* topic : {"logs", "alarm"}) REQUIRE(lan.try_publish(2, large, topic, options));
    lan.run_for(3s);
    CHECK(lan.payloads(1).size() == 2);
    REQUIRE(lan.payloads(3).size() == 1);
    CHECK(lan.put(3).deliveries[0].topic == "alarm");
    CHECK(lan.signatures() == 2);
}

TEST_CASE("addressed messages mix with those for the same hosts, questions never", "[mixing]") {
    MixingLan lan;
    PublishOptions first;
    first.letter.emplace().to = {crypto::to_text(ground::node_of(1))};
    PublishOptions third;
    third.letter.emplace().to = {crypto::to_text(ground::node_of(3))};
    const Texts for_first = lan.burst({"a/"}, 50, first);
    const Texts for_third = lan.burst({"b/"}, 50, third);
    lan.run_for(1s);
    CHECK(lan.take(1) == for_first);
    CHECK(lan.take(2).empty());
    CHECK(lan.take(3) == for_third);
    CHECK(lan.replayed(3) == for_third);
    CHECK(lan.signatures() == 2);
    third.letter->kind = Letter::Kind::question;
    const Texts asked = lan.burst({"q/"}, 5, third);
    lan.run_for(1s);
    CHECK(lan.take(3) == asked);
    CHECK(lan.signatures() == 7);
}

TEST_CASE("a stop counts the unsent messages of a mixed batch by topic", "[mixing]") {
    MixingLan lan;
    lan.loses = [](unsigned, unsigned, ByteView) { return true; };
    PublishOptions options;
    options.lifetime = GENERATE(1s, 60s);  // the first expires while the host waits
    lan.burst({"a/", "b/", "a/"}, 1, options);
    lan.engine(2).leave(false);
    REQUIRE(lan.run_until([&] { return lan.engine(2).has_left(); }, 30s));
    CHECK(lan.signatures() == 1);
    CHECK(lan.engine(2).unsent() == std::map<std::string, std::size_t>{{"a/0", 2}, {"b/0", 1}});
}

struct MixingStage : ground::Stage {
    Mixing mixing{core, links, membership, keeping};
};

TEST_CASE("mixing begins once the host has caught up, and does not pause again", "[mixing]") {
    MixingStage stage;
    Mixing& mixing = stage.mixing;
    for (const SyncStage stage_now : {SyncStage::syncing, SyncStage::current}) {
        stage.core.sync.values = stage_now;
        mixing.handle_timeout(ground::kStart);
        CHECK(mixing.is_on(ground::kStart) == (stage_now == SyncStage::current));
    }
    stage.core.sync.values = SyncStage::syncing;
    CHECK(mixing.is_on(ground::kStart));
}

TEST_CASE("a copy that a host of 0.6.0 has signed is relayed, but not delivered", "[mixing]") {
    ground::Stage stage;
    stage.add_link(2);
    stage.add_link(3);
    const ground::Author publisher(5);
    ground::Batch copy = publisher.message(1, "again");
    copy.header.flags = wire::kFlagCopy;
    publisher.sign(copy);
    stage.receive_and_check(2, copy.chunk(), ground::after(0s));
    CHECK(ground::only<wire::Chunk>(stage.flush_to(3, ground::after(0s))).size() == 1);
    CHECK(stage.counted(Counter::messages_delivered) == 0);
    stage.receive_and_check(2, publisher.message(2, "new").chunk(), ground::after(0s));
    CHECK(stage.counted(Counter::messages_delivered) == 1);
}

TEST_CASE("a publisher that starts after a goodbye mixes", "[mixing]") {
    ground::Lan lan;
    lan.add(1);
    lan.add(3);
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    lan.engine(3).leave(false);
    REQUIRE(lan.run_until([&] { return lan.engine(3).has_left(); }));
    lan.remove(3);
    lan.run_for(5s);
    lan.add(2);
    lan.run_for(2s);
    REQUIRE(lan.engine(2).snapshot(lan.now()).members.size() == 3);
    for (const char* topic : {"a", "b", "c"}) REQUIRE(lan.try_publish(2, topic, topic));
    lan.run_for(1s);
    CHECK(lan.counted(2, Counter::batches_published) == 1);
}

TEST_CASE("the pattern of a leaf parts topics until it has lapsed", "[mixing]") {
    MixingStage stage;
    const auto are_alike = [&] {
        return stage.mixing.group_of({"alarm/1", 0, {}}) == stage.mixing.group_of({"logs", 0, {}});
    };
    stage.mixing.handle_notice({stage.core.self_id, {}, 0, {"other"}}, ground::kStart);
    CHECK(are_alike());
    stage.mixing.handle_notice({stage.core.self_id, {}, 0, {"alarm/*"}}, ground::kStart);
    CHECK_FALSE(are_alike());
    stage.mixing.handle_notice({stage.core.self_id, {}, 0, {"*"}}, ground::kStart + 1s);
    CHECK_FALSE(are_alike());
    stage.mixing.handle_timeout(ground::kStart + Mixing::kPatternLifetime);
    CHECK(are_alike());
    CHECK_FALSE(stage.mixing.group_of({"hearsay/run", 0, {}}));
}

}  // namespace
}  // namespace hearsay::gossip
