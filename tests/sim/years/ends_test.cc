#include "base/byte_io.h"
#include "tests/catch.h"
#include "tests/sim/years/witness.h"

// What becomes of hosts that have gone.
namespace hearsay::sim {
namespace {

using gossip::MemberState;

constexpr std::int64_t kYearMs = 365LL * 86'400'000;

void pass(Network& network, Duration duration) {
    network.skip(duration - 20s);
    network.run_for(20s);
}

void restart(Network& network, Witness& witness, std::size_t node) {
    witness.stop(node);
    REQUIRE(witness.settle());
    network.restart(node);
    REQUIRE(witness.settle());
    network.run_for(5s);
}

// So many hosts come and go, ten at a time; every other one crashes.
void let_hosts_pass(Network& network, Witness& witness, std::size_t count) {
    for (std::size_t first = 0; first < count; first += 10) {
        const std::size_t begin = network.size();
        for (int i = 0; i < 10; ++i) network.add_node({0});
        REQUIRE(witness.settle());
        for (std::size_t node = begin; node < network.size(); ++node)
            node % 2 == 0 ? witness.crash(node) : witness.stop(node);
        REQUIRE(witness.settle());
    }
}

std::uint64_t bytes_in(Network& network, Duration duration) {
    const std::uint64_t before = network.traffic().bytes;
    network.run_for(duration);
    return network.traffic().bytes - before;
}

}  // namespace

TEST_CASE("a host that has gone is listed for one day everywhere, whatever the clocks say",
          "[sim][years]") {
    INFO(replay_hint(base_seed()));
    const bool is_crash = GENERATE(true, false);
    const std::size_t wrong = GENERATE(0U, 1U, 3U);  // who stays, who restarts, who goes
    const std::int64_t offset_ms = GENERATE(std::int64_t{0}, -kYearMs, kYearMs);
    CAPTURE(is_crash, wrong, offset_ms);
    Network network({.nodes = 4, .seed = base_seed()});
    Witness witness(network);
    network.set_clock_offset(wrong, offset_ms);
    pass(network, 1h);
    REQUIRE(witness.settle());
    is_crash ? witness.crash(3) : witness.stop(3);
    REQUIRE(witness.settle());
    const auto is_listed_as = [&](std::optional<MemberState> state) {
        for (const std::size_t node : network.running()) CHECK(network.state_of(3, node) == state);
    };
    for (const Duration pause : {12h, 11h}) {
        pass(network, pause);
        restart(network, witness, pause == 12h ? 1 : 2);
        is_listed_as(is_crash ? MemberState::failed : MemberState::left);
        for (const auto& member : network.snapshot(1).members) CHECK_FALSE(member.name.empty());
    }
    for (const Duration pause : {61min, 720min, 720min, 720min}) {
        pass(network, pause);
        is_listed_as(std::nullopt);
        restart(network, witness, 1);
    }
    CHECK_THAT(witness.take_false_events(), Catch::Equals(std::vector<std::string>()));
}

TEST_CASE("a host that wakes after half a year brings no dead one back", "[sim][years]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 5, .seed = base_seed()});
    Witness witness(network);
    REQUIRE(witness.settle());
    network.pause(4);
    const std::size_t late = network.add_node({0});  // its presence waits in the sleeper's socket
    network.run_for(10s);
    witness.crash(3);
    witness.crash(late);
    network.run_for(20s);
    for (int half_year = 0; half_year < 2; ++half_year) pass(network, 24h * 90);
    network.forget_noticed();
    network.resume(4);
    CHECK(witness.settle(60s));
    pass(network, 1min);
    for (const Noticed& noticed : network.noticed())
        if (noticed.event.kind == gossip::EventKind::member_joined) CHECK(noticed.is_about_running);
    for (const std::size_t node : network.running())
        CHECK(network.snapshot(node).members.size() == 4);
}

TEST_CASE("after hundreds of short-lived hosts a new one takes none for alive, and all are light",
          "[sim][years]") {
    INFO(replay_hint(base_seed()));
    const std::size_t count = number_from_environment("HEARSAY_SIM_SHORT_LIVED", 200);
    Network network({.nodes = 3, .seed = base_seed(), .invariants_every = 1024});
    Witness witness(network);
    network.run_for(1min);
    const std::uint64_t idle_at_first = bytes_in(network, 2min);
    let_hosts_pass(network, witness, count);
    CHECK_THAT(witness.take_false_events(), Catch::Equals(std::vector<std::string>()));
    const std::size_t fresh = network.add_node({0});
    CHECK(network.run_until(
        [&] {
            REQUIRE(network.engine(fresh).alive_count() <= 4);
            return network.snapshot(fresh).members.size() == count + 4;
        },
        60s));
    network.run_for(20s);
    for (const Noticed& noticed : network.noticed())
        CHECK(noticed.event.kind != gossip::EventKind::member_failed);
    for (const auto& member : network.snapshot(fresh).members) CHECK_FALSE(member.name.empty());
    witness.stop(fresh);
    network.run_for(3min);
    for (const std::size_t node : network.running())
        CHECK(network.snapshot(node).candidates.size() <= 2);
    pass(network, 25h);
    CHECK(bytes_in(network, 2min) < idle_at_first * 3 / 2);
    CHECK_THAT(witness.take_false_events(), Catch::Equals(std::vector<std::string>()));
}

TEST_CASE("a partition heals after a month, without seeds and though many hosts have passed",
          "[sim][years]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 4, .seed = base_seed(), .topology = Topology::none});
    Witness witness(network);
    for (std::size_t node = 1; node < 4; ++node) network.add_node({0, node});
    REQUIRE(witness.settle());
    for (std::size_t node = 4; node < 7; ++node) witness.stop(node);
    pass(network, 48h);
    let_hosts_pass(network, witness, 40);
    network.partition({{0, 1}, {2, 3}});
    network.run_for(5min);
    pass(network, 24h * 30);
    for (const std::size_t node : network.running()) {
        REQUIRE(network.snapshot(node).members.size() == 2);
        network.stop_and_wait(node);
        network.restart(node);
        network.run_for(10s);
    }
    network.run_for(5min);
    network.heal();
    CHECK(witness.settle(2min));
}

TEST_CASE("restarts during a partition do not let passing hosts push out the servers' addresses",
          "[sim][years]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 2, .seed = base_seed(), .topology = Topology::none});
    Witness witness(network);
    const std::size_t seed = network.add_node({0, 1});
    REQUIRE(witness.settle());
    witness.stop(seed);
    pass(network, 48h);
    network.partition({{0}, {1}});
    network.run_for(1min);
    pass(network, 48h);
    witness.crash(1);
    network.heal();
    for (int restarts = 0; restarts < 2; ++restarts) restart(network, witness, 0);
    network.add_node({0});  // addresses are given up only while there is a link
    let_hosts_pass(network, witness, 60);
    network.run_for(3min);
    pass(network, 48h);
    network.disk(1).state.clear();  // so only the other side can find it
    network.restart(1);
    CHECK(witness.settle(2min));
}

TEST_CASE("a forgotten host is not dialled any more, by anybody", "[sim][years]") {
    INFO(replay_hint(base_seed()));
    const Duration gone_for = GENERATE(as<Duration>(), 30s, 1h, 48h);
    CAPTURE(gone_for.count());
    Network network({.nodes = 3, .seed = base_seed()});
    Witness witness(network);
    const std::size_t gone = network.add_node({0});
    REQUIRE(witness.settle());
    witness.crash(gone);
    REQUIRE(witness.settle());
    pass(network, gone_for);
    // Whoever has that address now only counts.
    const std::size_t heir = network.add_host({.at = network.node(gone).at});
    std::size_t hellos = 0;
    network.intercept = [&](std::size_t node, const Arrival&) {
        hellos += node == heir ? 1 : 0;
        return node == heir;
    };
    network.run_for(30s);
    REQUIRE(hellos > 0);
    REQUIRE(network.engine(0).forget(network.node(gone).id, network.now_of(network.node(0))));
    network.settle(0);
    network.run_for(10s);
    hellos = 0;
    network.run_for(3min);
    for (const std::size_t node : {0U, 1U, 2U}) network.stop_and_wait(node);
    for (const std::size_t node : {0U, 1U, 2U}) network.restart(node);
    network.run_for(1min);
    pass(network, 48h);
    CHECK(hellos == 0);
}

TEST_CASE("the first ban shuts out no living host, and stops nobody, however many were seen",
          "[sim][years]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 2, .seed = base_seed(), .keepers = {0}, .invariants_every = 0});
    Witness witness(network);
    network.run_for(1min);
    pass(network, 24h * 30);
    network.stop_and_wait(1);  // a server that is away, and was known before all others
    network.stop_and_wait(0);
    ByteWriter file(network.disk(0).decisions);
    // As 0.3.0 wrote them: type, size, key, since, no name. It replaces what the file said before.
    const auto add_seen = [&](ByteView key, Duration ago) {
        file.u8(3);
        file.u16(40);
        file.bytes(key);
        file.u64(network.wall_ms(0) - static_cast<std::uint64_t>(ago / 1ms));
    };
    const bool is_server_of_release = GENERATE(false, true);
    if (is_server_of_release) add_seen(network.node(1).id.view(), 24h * 30);
    for (int pod = 0; pod < 4096; ++pod) {
        Bytes key;
        for (int word = 0; word < 4; ++word) ByteWriter(key).u64(network.random().next());
        add_seen(key, 10min * pod);
    }
    pass(network, 24h * 30);
    network.restart(0);
    for (int server = 0; server < 6; ++server) network.add_node({0});
    const std::size_t laptop = network.add_node({0});
    REQUIRE(witness.settle());
    network.run_for(20s);
    REQUIRE_FALSE(network.decide(0, gossip::BanHost{network.node(laptop).id}));
    witness.crash(laptop);
    for (int turn = 0; turn < 100; ++turn) {
        for (const std::size_t node : network.running())
            REQUIRE(network.try_publish(node, "t", bytes_of(std::to_string(turn)), {}));
        network.run_for(50ms);
    }
    network.restart(1);
    REQUIRE(witness.settle());
    CHECK(network.run_until([&] { return network.all_complete(); }, 20s));
    for (const std::size_t node : network.running())
        CHECK(network.engine(node).keeping().own == gossip::Standing::in);
    CHECK_FALSE(network.decide(0, gossip::AcceptHost{crypto::NodeId{}}));

    // Nor does one that is invited wait for the whole list.
    REQUIRE_FALSE(network.invite(0, true));
    const std::size_t invited = network.add_node({0});
    network.run_for(2s);
    CHECK(network.try_publish(invited, "t", bytes_of("invited"), {}));
}

}  // namespace hearsay::sim
