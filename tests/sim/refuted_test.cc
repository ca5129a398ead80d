#include "tests/catch.h"
#include "tests/sim/world/network.h"

// A host that dies is soon listed as failed everywhere, even if it has refuted accusations before.
namespace hearsay::sim {
namespace {

void settle(Network& network) {
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    network.run_for(3s);
}

void split_in_halves(Network& network) {
    std::vector<std::vector<std::size_t>> halves(2);
    for (std::size_t node = 0; node < network.size(); ++node)
        halves[node * 2 / network.size()].push_back(node);
    network.partition(halves);
}

void check_death_is_noticed(Network& network, std::size_t victim, Duration limit) {
    const Instant since = network.time();
    network.kill(victim);
    CHECK(network.run_until([&] { return network.members_agree(); }, limit));
    CHECK(network.false_failures(since) == 0);
}

// Only nodes 0 and 1 have a path to the last node, so only they notice when it is silent.
std::size_t hide_last_node(Network& network) {
    const std::size_t last = network.size() - 1;
    for (std::size_t node = 2; node < last; ++node) {
        network.fabric().block(node, last);
        network.fabric().block(last, node);
    }
    return last;
}

// Long enough to be accused, not to be failed.
void stall(Network& network, std::size_t node) {
    network.pause(node);
    REQUIRE(network.run_until(
        [&] { return network.state_of(node, 2) == gossip::MemberState::suspect; }, 2s));
    network.run_for(450ms);
    network.resume(node);
}

}  // namespace

// After the partition, the victim's own half hears the other half's accusations and the refutation.
// With this seed the same two hosts accuse it when it dies, and its other neighbours add nothing.
TEST_CASE("a host that dies soon after a partition is failed everywhere", "[sim][liveness]") {
    Network network({.nodes = 20, .seed = 1, .invariants_every = 1009});
    settle(network);
    network.faults().delay_mean = 40ms;
    split_in_halves(network);
    network.run_for(5s);
    network.heal();
    network.run_for(12s);
    check_death_is_noticed(network, 0, 5s);
}

// Within 10 s its neighbours may not accuse it again; for a minute the others ignore them.
TEST_CASE("a host that dies after refuting all its neighbours is failed everywhere",
          "[sim][liveness]") {
    const auto [later, limit] =
        GENERATE(std::pair<Duration, Duration>{25s, 8s}, std::pair<Duration, Duration>{1s, 18s});
    INFO(replay_hint(base_seed()) << ", " << later / 1s << " s later");
    Network network({.nodes = 8, .seed = base_seed()});
    const std::size_t victim = hide_last_node(network);
    settle(network);
    network.run_for(30s);
    stall(network, victim);
    network.run_for(later);
    REQUIRE(network.members_agree());
    check_death_is_noticed(network, victim, limit);
}

// The other half gets a presence that is newer than the one it has accused.
TEST_CASE("a host that died during a partition does not stay alive after it", "[sim][liveness]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 12, .seed = base_seed()});
    settle(network);
    split_in_halves(network);
    network.run_for(15s);
    network.set_tags(11, {{"state", "new"}});
    network.run_for(1s);
    network.kill(11);
    network.run_for(20s);
    network.heal();
    network.run_for(3s);
    CHECK(network.run_until([&] { return network.members_agree(); }, 8s));
}

TEST_CASE("a live host that most cannot reach is not failed, nor accused for ever",
          "[sim][liveness]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 8, .seed = base_seed(), .faults = {.loss = 0.02}});
    hide_last_node(network);
    const Instant since = network.time();
    settle(network);
    network.run_for(40s);
    const Instant quiet_since = network.time();
    network.run_for(90s);
    CHECK(network.false_failures(since) == 0);
    for (const Noticed& noticed : network.noticed())
        if (noticed.event.kind == gossip::EventKind::member_suspected)
            CHECK(noticed.at < quiet_since);
}

}  // namespace hearsay::sim
