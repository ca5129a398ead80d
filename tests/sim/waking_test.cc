#include "tests/catch.h"
#include "tests/sim/world/network.h"

namespace hearsay::sim {

TEST_CASE("who wakes after long calls nobody failed but who has died", "[sim]") {
    const Duration without_radio = GENERATE(0s, 12s);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + 6; ++seed) {
        INFO(replay_hint(seed) << ", without radio for " << without_radio / 1s << " s");
        const Faults radio{.loss = 0.1, .delay_min = 2ms, .delay_mean = 30ms};
        Network network({.nodes = 6, .seed = seed, .faults = radio, .invariants_every = 101});
        REQUIRE(network.run_until([&] { return network.members_agree(); }, 20s));
        network.run_for(20s);
        network.pause(0);
        network.partition({{0}, {1, 2, 3, 4, 5}});
        network.kill(5);
        network.run_for(seed == base_seed() ? 10min : 2min);  // presences lapse after 6
        network.forget_noticed();
        network.resume(0);
        network.run_for(without_radio);
        network.heal();
        network.run_for(45s);
        CHECK(network.members_agree());
        for (const Noticed& noticed : network.noticed())
            if (noticed.event.kind == gossip::EventKind::member_failed)
                CHECK(noticed.event.member == network.node(5).id);
    }
}

TEST_CASE("who wakes after long accuses nobody of the silence of its old links", "[sim]") {
    INFO(replay_hint(base_seed()));
    Network network({.nodes = 2, .seed = base_seed()});
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 20s));
    network.run_for(20s);
    network.pause(0);
    network.partition({{0}, {1}});
    network.run_for(90s);  // its keys are not worn out yet
    network.forget_noticed();
    network.resume(0);
    network.run_for(2s);
    CHECK(network.state_of(1, 0) == gossip::MemberState::alive);
    network.run_for(45s);  // nobody is there after all
    CHECK(network.state_of(1, 0) == gossip::MemberState::failed);
}

}  // namespace hearsay::sim
