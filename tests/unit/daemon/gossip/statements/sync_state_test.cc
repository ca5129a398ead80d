#include "daemon/gossip/statements/sync/sync_state.h"

#include <random>

#include "crypto/keeping.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"
#include "tests/unit/daemon/gossip/stage.h"

// The rule under test: a host says `current` only once it has what the others held throughout.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// Host 1 has the admin key.
struct SyncLan : ground::Lan {
    explicit SyncLan(unsigned hosts) : count(hosts) {
        checks_invariants = false;
        for (unsigned number = 1; number <= count; ++number) start(number);
        REQUIRE(run_until([&] { return is_complete() && are_all(SyncStage::current); }));
    }
    ~SyncLan() {
        remove(1);  // It uses the key, which is destroyed before the base class.
    }

    void start(unsigned number, const Change& change = {}) {
        add(number, [&](EngineSetup& setup) {
            setup.network.id = crypto::kept_network_id(admin.id());
            setup.keeping.keeper = number == 1 ? &admin : nullptr;
            setup.expects_others = number != 1;
            if (change) change(setup);
        });
    }
    // It keeps only its own values and its memory of the other hosts.
    void restart(unsigned number) {
        const Bytes values = engine(number).save_values();
        const Bytes members = engine(number).save_members(now());
        remove(number);
        start(number, [&](EngineSetup& setup) {
            setup.values = values;
            setup.saved = members;
            setup.is_first_start = false;
            setup.epoch += ++restarts;
            setup.seed = ground::secret_of(static_cast<std::uint8_t>(restarts));
        });
    }
    void set(unsigned number, const std::string& key, bool is_held = false) {
        REQUIRE_FALSE(engine(number).set_value({key, "text", 0, is_held}, now()));
    }
    void cut_off(unsigned number) {
        loses = [=](unsigned from, unsigned to, ByteView) {
            return from == number || to == number;
        };
    }
    std::size_t value_count(unsigned number) { return engine(number).values(now()).size(); }
    SyncStage stage(unsigned number) { return engine(number).sync().overall(); }
    bool are_all(SyncStage wanted) {
        for (unsigned number = 1; number <= count; ++number)
            if (has(number) && stage(number) != wanted) return false;
        return true;
    }
    // Runs until all are current. False: that never came, or one said so with fewer values.
    bool become_current_with(std::size_t values, Duration limit) {
        bool is_wrong = false;
        const auto is_over = [&] {
            for (unsigned number = 1; number <= count; ++number)
                is_wrong |= has(number) && engine(number).sync().values == SyncStage::current &&
                            value_count(number) < values;
            return is_wrong || are_all(SyncStage::current);
        };
        return run_until(is_over, limit) && !is_wrong;
    }

    const sim::CheapSigner admin{ground::kCryptoSecret, 999};
    unsigned count;
    unsigned restarts = 0;
};

TEST_CASE("a network of one host is current from its start", "[sync]") {
    SyncLan lan(1);
    lan.restart(1);
    CHECK(lan.stage(1) == SyncStage::current);
    lan.run_for(5s);
    CHECK(lan.put(1).count(EventKind::sync_changed) == 0);
}

TEST_CASE("a host is current only with all values, decisions and durable messages", "[sync]") {
    const Duration late = GENERATE(0s, 8s, 30s);
    const unsigned loss = GENERATE(0U, 20U);
    CAPTURE(late / 1s, loss);
    SyncLan lan(3);
    for (int i = 0; i < 150; ++i) lan.set(2, "key/" + std::to_string(i), i % 2 == 0);
    for (int i = 0; i < 70; ++i) lan.publish(2, std::to_string(i), {.lifetime = 48h});
    REQUIRE_FALSE(lan.engine(1).decide(LimitTopics{"pay/*", {"payer"}}, lan.now()));
    lan.run_for(1s);

    lan.cut_off(3);
    lan.restart(3);
    CHECK(lan.stage(3) == SyncStage::searching);
    lan.run_for(late);
    CHECK(lan.stage(3) == (late > 0s ? SyncStage::isolated : SyncStage::searching));
    lan.loses = [loss, random = std::mt19937(loss)](unsigned, unsigned, ByteView) mutable {
        return random() % 100 < loss;
    };
    const Engine& engine = lan.engine(3);
    REQUIRE(lan.run_until(
        [&] {
            const SyncStatus sync = engine.sync();
            if (sync.members == SyncStage::current) REQUIRE(engine.alive_count() == 3);
            if (sync.access == SyncStage::current) REQUIRE(engine.keeping().rules.size() == 1);
            if (sync.values == SyncStage::current) REQUIRE(lan.value_count(3) == 150);
            if (sync.kept == SyncStage::current) REQUIRE(engine.kept(lan.now()).size() == 70);
            return sync.overall() == SyncStage::current;
        },
        60s));
    CHECK(lan.put(3).count(EventKind::sync_changed) > 0);
}

TEST_CASE("a host catches up with neighbours whose digests never equal its own", "[sync]") {
    SyncLan lan(3);
    for (int i = 0; i < 150; ++i) lan.set(2, "key/" + std::to_string(i));
    // The others go on holding this value, which the restarted host refuses.
    lan.set(2, "pay/day");
    lan.run_for(100ms);
    REQUIRE_FALSE(lan.engine(1).decide(LimitTopics{"pay/*", {"payer"}}, lan.now()));
    lan.run_for(1s);
    lan.restart(3);
    for (int ms = 0; ms < 2000 && lan.stage(3) != SyncStage::current; ++ms) {
        if (ms % 2 == 0) lan.set(1, "busy");
        lan.run_for(1ms);
    }
    CHECK(lan.stage(3) == SyncStage::current);
    CHECK(lan.value_count(3) >= 151);
}

TEST_CASE("hosts in a chain that start together are current with the farthest value", "[sync]") {
    SyncLan lan(5);
    for (unsigned number = 1; number <= 5; ++number) lan.set(number, "own");
    lan.run_for(1s);
    lan.loses = [](unsigned from, unsigned to, ByteView) {
        return from + 1 != to && to + 1 != from;
    };
    for (unsigned number = 1; number <= 5; ++number) lan.restart(number);
    CHECK(lan.become_current_with(5, 10s));
}

TEST_CASE("hosts that start together wait for one that they remember", "[sync]") {
    SyncLan lan(3);
    lan.set(3, "db");
    lan.run_for(1s);
    lan.cut_off(3);
    lan.restart(1);
    lan.restart(2);
    lan.run_for(30s);
    CHECK(lan.stage(1) == SyncStage::isolated);
    CHECK(lan.stage(2) == SyncStage::isolated);
    CHECK(lan.engine(2).keeping().has_compared);
    SECTION("until it comes") {
        lan.loses = {};
        lan.act(3, lan.engine(3).add_candidate(ground::place(1), LearntFrom::operator_, lan.now()));
        CHECK(lan.become_current_with(1, 10s));
    }
    SECTION("until it is forgotten") {
        REQUIRE(lan.engine(1).forget(ground::node_of(3), lan.now()));
        CHECK(lan.become_current_with(0, 3s));
    }
    SECTION("until it counts as failed") {
        CHECK(lan.become_current_with(0, SyncState::kFailedAfter - 25s));
    }
}

TEST_CASE("a host with a wrong clock is not current, and keeps nobody else from it", "[sync]") {
    SyncLan lan(4);
    lan.set(1, "db");
    lan.run_for(1s);
    lan.clocks_behind[4] = 2h;
    for (unsigned number = 1; number <= 4; ++number) lan.restart(number);
    lan.run_for(10s);
    for (unsigned number = 1; number <= 3; ++number) CHECK(lan.stage(number) == SyncStage::current);
    CHECK(lan.stage(4) == SyncStage::isolated);
    lan.clocks_behind.clear();
    CHECK(lan.become_current_with(1, 20s));
}

TEST_CASE("a host that finds nobody stays isolated until the others are forgotten", "[sync]") {
    SyncLan lan(2);
    lan.remove(1);
    lan.run_for(10s);
    CHECK(lan.stage(2) == SyncStage::current);
    lan.restart(2);
    lan.run_for(2 * SyncState::kFailedAfter);
    CHECK(lan.stage(2) == SyncStage::isolated);
    REQUIRE(lan.engine(2).forget(ground::node_of(1), lan.now()));
    lan.run_for(2ms);
    CHECK(lan.stage(2) == SyncStage::current);
}

TEST_CASE("a host that was cut off catches up again", "[sync]") {
    SyncLan lan(3);
    lan.set(1, "before", true);
    lan.run_for(1s);
    lan.cut_off(3);
    lan.run_for(12s);
    lan.set(2, "meanwhile");
    lan.run_for(1s);
    lan.loses = {};
    REQUIRE(lan.run_until([&] { return lan.engine(3).link_count() > 0; }, 40s));
    CHECK(lan.stage(3) == SyncStage::syncing);
    CHECK(lan.become_current_with(2, 3s));
}

}  // namespace
}  // namespace hearsay::gossip
