#include "base/byte_io.h"
#include "daemon/gossip/statements/values/board.h"

#include <random>

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"

// What hosts say about keys: set, changed, unset, missed and found again.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

struct BoardLan : ground::Lan {
    explicit BoardLan(unsigned count) {
        REQUIRE(make_complete(count));
        run_for(1s);
    }
    void set(unsigned host, const std::string& key, const std::string& text,
             std::uint64_t until_ms = 0) {
        REQUIRE_FALSE(engine(host).set_value({key, text, until_ms, false}, now()));
    }
    std::string seen(unsigned host) {
        std::string all;
        for (const Value* value : engine(host).values(now()))
            all += value->key + "=" + value->text + " ";
        return all;
    }
    bool all_see(const std::string& what, unsigned count, Duration limit = 5s) {
        return run_until(
            [&] {
                for (unsigned host = 1; host <= count; ++host)
                    if (seen(host) != what) return false;
                return true;
            },
            limit);
    }
};

TEST_CASE("a value is everywhere at once, and gone when it is unset", "[board]") {
    BoardLan lan(4);
    lan.set(1, "db/primary", "db3");
    CHECK(lan.all_see("db/primary=db3 ", 4, 100ms));
    lan.set(1, "db/primary", "db4");
    CHECK(lan.all_see("db/primary=db4 ", 4, 100ms));
    CHECK_FALSE(lan.engine(1).unset_value("db/primary", lan.now()));
    CHECK(lan.all_see("", 4, 100ms));
    for (unsigned host = 1; host <= 4; ++host)  // also to who watches on the host that says it
        CHECK(lan.put(host).count(EventKind::value_changed) == 3);
    CHECK(lan.engine(1).unset_value("db/primary", lan.now()) == refusals::kNotSet);
    CHECK(lan.engine(2).unset_value("db/primary", lan.now()) == refusals::kNotSet);
}

TEST_CASE("many identities cannot fill the table of values for another host", "[board]") {
    // Each starts with its values stored, which is quicker than setting them.
    ground::Lan lan;
    lan.checks_invariants = false;
    lan.add(1);
    const std::string text(Value::kSizeMax - 10, 'x');
    for (unsigned number = 2; lan.counted(1, Counter::refused_values) == 0; ++number) {
        REQUIRE(number < 60);
        const sim::CheapSigner signer(ground::kCryptoSecret, number);
        lan.add(number, [&](EngineSetup& setup) {
            ByteWriter saved(setup.values);
            saved.bytes(setup.network.id.view());
            for (std::size_t i = 0; i < Board::kRecordsMax; ++i) {
                const Value value{signer.id(), std::to_string(i), text, lan.now().wall.ms, 1};
                const Bytes bytes = SignedValue::make(value, signer, setup.network.id).encode();
                saved.u16(static_cast<std::uint16_t>(bytes.size()));
                saved.bytes(bytes);
            }
        });
        lan.loses = [](unsigned from, unsigned to, ByteView) { return from != 1 && to != 1; };
        lan.run_for(1s);
        lan.remove(number);
    }
    lan.add(100);
    REQUIRE_FALSE(lan.engine(100).set_value({"db/primary", "db3", 0, false}, lan.now()));
    lan.run_for(5s);
    CHECK(std::ranges::count(lan.engine(1).values(lan.now()), "db3", &Value::text) == 1);
}

TEST_CASE("who comes later finds what is set, and not what was unset", "[board]") {
    BoardLan lan(3);
    lan.set(1, "a", "1");
    lan.set(2, "b", "2");
    lan.set(2, "c", "3");
    REQUIRE_FALSE(lan.engine(2).unset_value("c", lan.now()));
    lan.run_for(2s);
    lan.add(4);
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    CHECK(lan.run_until([&] { return lan.seen(4).size() == 8; }, 3s));
    lan.run_for(5s);
    CHECK(lan.seen(4) == lan.seen(1));
}

TEST_CASE("what was missed on the way is found by comparing", "[board]") {
    BoardLan lan(3);
    lan.loses = [](unsigned, unsigned to, ByteView) { return to == 3; };
    for (int i = 0; i < 40; ++i) lan.set(1, "key " + std::to_string(i), std::to_string(i));
    lan.run_for(300ms);
    CHECK(lan.seen(3).empty());
    lan.loses = {};
    CHECK(lan.run_until([&] { return lan.seen(3) == lan.seen(1) && !lan.seen(3).empty(); }, 5s));
}

TEST_CASE("with 30% loss each value arrives, and then nothing more is said", "[board]") {
    BoardLan lan(2);
    lan.checks_invariants = false;
    std::mt19937 random(7);
    std::size_t smallest = 0;
    lan.sees = [&](unsigned, const Transmit& sent) {
        smallest = std::min(smallest, sent.datagram.size());
    };
    for (int i = 0; i < 20; ++i) {
        lan.loses = [&](unsigned, unsigned, ByteView) { return random() % 10 < 3; };
        lan.set(1, "a", std::to_string(i));
        REQUIRE(lan.all_see("a=" + std::to_string(i) + " ", 2, 4s));
        lan.run_for(300ms);
        lan.loses = {};
        lan.run_for(1s);
        smallest = SIZE_MAX;
        lan.run_for(1s);
        constexpr std::size_t kDigestAlone = wire::kSealedOverhead + 2 * wire::kFrameHeaderSize + 8;
        CHECK(smallest > kDigestAlone);
    }
}

TEST_CASE("digests that are sent again behind a queue do not multiply", "[board]") {
    BoardLan lan(2);
    lan.checks_invariants = false;
    std::size_t bytes = 0;
    lan.sees = [&](unsigned, const Transmit& sent) { bytes += sent.datagram.size(); };
    lan.queue_delay = std::chrono::milliseconds(GENERATE(100, 200));
    lan.set(1, "a", "1");
    lan.run_for(5s);
    CHECK(lan.seen(2) == "a=1 ");
    CHECK(bytes < 50'000);
}

TEST_CASE("a value ends when its time is over", "[board]") {
    BoardLan lan(2);
    lan.set(1, "maintenance", "yes", lan.now().wall.ms + 2'000);
    CHECK(lan.all_see("maintenance=yes ", 2, 100ms));
    lan.run_for(2s);
    CHECK(lan.all_see("", 2, 100ms));
}

TEST_CASE("a value stays for hours while its host lives", "[board]") {
    BoardLan lan(2);
    lan.checks_invariants = false;
    lan.set(1, "a", "1");
    for (int i = 0; i < 5; ++i) {
        lan.run_for(15min);
        CHECK(lan.seen(2) == "a=1 ");
    }
}

TEST_CASE("a host that has lost its state takes over what is said in its name", "[board]") {
    BoardLan lan(3);
    lan.set(1, "kept", "1");
    lan.set(3, "lost", "1");
    REQUIRE(lan.all_see("kept=1 lost=1 ", 3));
    lan.run_for(1s);
    lan.remove(3);
    lan.run_for(5s);
    CHECK(lan.seen(1) == "kept=1 lost=1 ");
    lan.add(3, [](EngineSetup& setup) { setup.epoch += 1'000'000; });
    CHECK(lan.all_see("kept=1 lost=1 ", 3));
    lan.run_for(5s);
    CHECK(lan.put(3).count(EventKind::value_restored) == 1);
    CHECK_FALSE(lan.engine(3).unset_value("lost", lan.now()));
    CHECK(lan.all_see("kept=1 ", 3));
}

TEST_CASE("a host that comes back with its state still says what it said", "[board]") {
    BoardLan lan(3);
    lan.set(3, "a", "1");
    REQUIRE_FALSE(lan.engine(3).set_value({"held", "1", 0, true}, lan.now()));
    REQUIRE(lan.all_see("a=1 held=1 ", 3));
    const Bytes saved = lan.engine(3).save_values();
    lan.remove(3);
    lan.run_for(5s);
    CHECK(lan.seen(1) == "a=1 ");  // what a program held is gone with its host
    lan.add(3, [&](EngineSetup& setup) {
        setup.epoch += 1'000'000;
        setup.values = saved;
    });
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    lan.run_for(1s);
    CHECK(lan.all_see("a=1 ", 3));
}

TEST_CASE("bounds on keys are kept, and told", "[board]") {
    BoardLan lan(2);
    const auto set = [&](std::string key, std::string text) {
        return lan.engine(1).set_value({std::move(key), std::move(text), 0, false}, lan.now());
    };
    CHECK(set("", "x") == refusals::kBadKey);
    CHECK(set("a\n", "x") == refusals::kBadKey);
    CHECK(set("a", "\xff") == refusals::kBadValue);
    CHECK(set("a", std::string(900, 'x')) == refusals::kValueTooLarge);
    CHECK_FALSE(set("-a", std::string(898, 'x')));
    for (std::size_t i = 1; i < Board::kOwnMax; ++i) REQUIRE_FALSE(set(std::to_string(i), "x"));
    CHECK(set("one more", "x") == refusals::kTooManyValues);
    CHECK_FALSE(set("1", "changed"));
    CHECK(lan.run_until([&] { return lan.engine(2).values(lan.now()).size() == Board::kOwnMax; },
                        10s));
    CHECK_FALSE(lan.engine(1).set_value({"the daemon's", "x", 0, true, true}, lan.now()));
    CHECK_FALSE(lan.engine(1).unset_value("1", lan.now()));
    CHECK_FALSE(set("one more", "x"));
}

TEST_CASE("a value that its host did not sign is refused", "[board]") {
    ground::Ground ground;
    const SignedValue value =
        SignedValue::make({ground.core.self_id, "key", "text", 5, 5, 0, true, false}, ground.signer,
                          ground.core.network.id);
    Bytes bytes = value.encode();
    REQUIRE(SignedValue::parse(bytes));
    CHECK(SignedValue::parse(bytes)->says == value.says);
    bytes.back() ^= 1;
    const auto changed = SignedValue::parse(bytes);
    REQUIRE(changed);
    CHECK_FALSE(changed->signed_bytes(ground.core.network.id) ==
                value.signed_bytes(ground.core.network.id));
    for (std::size_t size = 0; size < 33 + 64; ++size)
        CHECK_FALSE(SignedValue::parse(ByteView(bytes).first(size)));
}

}  // namespace
}  // namespace hearsay::gossip
