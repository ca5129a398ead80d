#include <iostream>

#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Members with a valid secret and key that lie. Whatever they do, the honest agree about each
// other, nobody of them is called failed, and what they say arrives.
namespace hearsay::sim {
namespace {

constexpr std::size_t kNodes = 12;

std::unique_ptr<Network> network_with(Lie lie, std::size_t liars = 2, std::size_t nodes = kNodes) {
    Options options{.nodes = nodes, .seed = base_seed(), .invariants_every = 512};
    for (std::size_t i = 0; i < liars; ++i) options.liars[nodes - 1 - i] = lie;
    options.config.limits.store = 4 << 20;  // full within seconds where somebody wants it full
    auto network = std::make_unique<Network>(std::move(options));
    REQUIRE(network->run_until([&] { return network->members_agree(); }, 10s));
    return network;
}

std::size_t failures_of_honest(const Network& network) {
    std::size_t count = 0;
    for (const Noticed& noticed : network.noticed()) {
        if (noticed.event.kind != gossip::EventKind::member_failed) continue;
        for (std::size_t node = 0; node < network.size(); ++node)
            count += network.is_honest(node) && network.is_honest(noticed.node) &&
                             network.node(node).id == noticed.event.member
                         ? 1U
                         : 0U;
    }
    return count;
}

}  // namespace

// Method: two neighbours of nearly everybody lie, each in its way, while the others say ten things
// a second. What counts is what is everywhere a second later, and in the end.
TEST_CASE("two liars of twelve hold the honest up in nothing", "[sim][liars]") {
    const auto lie = static_cast<Lie>(GENERATE(range(0, static_cast<int>(kLieCount))));
    INFO(replay_hint(base_seed()) << ", " << name_of(lie));
    const auto network = network_with(lie);
    const std::size_t messages = number_from_environment("HEARSAY_SIM_MESSAGES", 300);
    std::size_t on_time = 0;
    for (std::size_t i = 0; i < messages; ++i) {
        const Published message = network->publish(i % (kNodes - 2), std::to_string(i));
        network->at(1s, [&, message] { on_time += network->is_complete(message) ? 1 : 0; });
        network->run_for(100ms);
    }
    CHECK(network->run_until(
        [&] { return network->all_complete() && network->members_agree(); }, 10s));
    network->run_for(1s);
    CHECK(on_time >= messages * 99 / 100);
    CHECK(failures_of_honest(*network) == 0);
}

// Among so many, most are nobody's neighbours, and live by the word of others.
TEST_CASE("two false accusers among 60 get nobody called failed", "[sim][liars]") {
    INFO(replay_hint(base_seed()));
    const auto network = network_with(Lie::false_accuser, 2, 60);
    network->run_for(30s);
    CHECK(failures_of_honest(*network) == 0);
    CHECK(network->counter_sum(gossip::Counter::accusers_doubted) > 0);
}

TEST_CASE("one false accuser does not make everybody talk about it for long",
          "[sim][liars][long]") {
    INFO(replay_hint(base_seed()));
    const std::size_t nodes = number_from_environment("HEARSAY_SIM_ACCUSED", 60);
    const auto bytes_a_second = [&](std::size_t liars) {
        const auto network = network_with(Lie::false_accuser, liars, nodes);
        network->run_for(20s);
        const std::uint64_t before = network->traffic().bytes;
        network->run_for(180s);
        CHECK(failures_of_honest(*network) == 0);
        return (network->traffic().bytes - before) / nodes / 180;
    };
    const std::uint64_t quiet = bytes_a_second(0);
    const std::uint64_t accused = bytes_a_second(1);
    std::cout << nodes << " hosts: one false accuser makes traffic "
              << static_cast<double>(accused) / static_cast<double>(quiet) << " times as much\n";
    CHECK(accused < 4 * quiet);
}

TEST_CASE("100,000 announced addresses fill no table", "[sim][liars][long]") {
    INFO(replay_hint(base_seed()));
    const auto network = network_with(Lie::announcer, 1);
    Liar& liar = *network->liar(kNodes - 1);
    // Presence by presence, eight addresses each.
    REQUIRE(network->run_until([&] { return liar.addresses_announced() >= 100'000; }, 15min));
    for (const std::size_t node : network->running()) {
        if (!network->is_honest(node)) continue;
        const auto view = network->snapshot(node);
        CHECK(view.members.size() <= kNodes);
        CHECK(view.candidates.size() < 200);
        CHECK(view.links.size() <= 13);
    }
    CHECK(network->members_agree());
    CHECK(failures_of_honest(*network) == 0);
}

}  // namespace hearsay::sim
