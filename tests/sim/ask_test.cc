#include <iostream>
#include <set>

#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Questions and values among many hosts. HEARSAY_SIM_ASKED=1000 runs them with 1,000.
namespace hearsay::sim {
namespace {

using gossip::Letter;

Options options_of(std::size_t nodes) {
    Options options;
    options.nodes = nodes;
    options.seed = base_seed();
    options.topology = Topology::beacons;
    options.shares_records = true;
    options.invariants_every = 0;
    options.turn = std::max<Duration>(1ms, nodes * 1us);
    return options;
}

// Every host answers each question as soon as it has it.
class Asking {
public:
    explicit Asking(Network& network) : network_(network) {
        network.object = [this](std::size_t node, const gossip::Delivery& delivery) {
            if (delivery.letter != nullptr && delivery.letter->kind == Letter::Kind::question)
                heard_.emplace_back(node, delivery);
            if (delivery.letter != nullptr && delivery.letter->kind == Letter::Kind::answer)
                answered_.insert(delivery.publisher);
            return std::nullopt;
        };
    }
    // How long until the first node has heard all; nullopt: longer than 10 s.
    std::optional<Duration> ask() {
        answered_.clear();
        gossip::PublishOptions options{10s, Letter{}};
        options.letter->kind = Letter::Kind::question;
        options.letter->patience_ms = 10'000;
        const std::string payload = "load " + std::to_string(++count_);
        const Instant start = network_.time();
        network_.publish(0, "load", bytes_of(payload), options);
        const bool is_complete = network_.run_until(
            [&] {
                answer();
                return answered_.size() == network_.running_count();
            },
            10s);
        return is_complete ? std::optional(network_.time() - start) : std::nullopt;
    }

private:
    void answer() {
        for (const auto& [node, question] : std::exchange(heard_, {})) {
            gossip::PublishOptions options{10s, Letter{}};
            options.letter->kind = Letter::Kind::answer;
            options.letter->asker = question.publisher;
            options.letter->question = question.id;
            const std::string payload =
                "0.5 " + std::to_string(count_) + " " + std::to_string(node);
            network_.disown(network_.publish(node, "", bytes_of(payload), options));
        }
    }

    Network& network_;
    std::vector<std::pair<std::size_t, gossip::Delivery>> heard_;
    std::set<crypto::NodeId> answered_;
    int count_ = 0;
};

std::size_t count_asked() { return number_from_environment("HEARSAY_SIM_ASKED", 60); }

}  // namespace

TEST_CASE("every host's answer comes within two seconds", "[sim][ask]") {
    INFO(replay_hint(base_seed()));
    Network network(options_of(count_asked()));
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 120s));
    network.run_for(10s);
    Asking asking(network);
    for (int i = 0; i < 3; ++i) {
        const std::uint64_t before = network.traffic().bytes;
        const auto took = asking.ask();
        REQUIRE(took);
        CHECK(*took <= 2s);
        std::cout << network.size() << " hosts: all have answered after " << *took / 1ms
                  << " ms, for " << (network.traffic().bytes - before) / network.size() / 1000
                  << " kB each\n";
        network.run_for(2s);
    }
}

TEST_CASE("questions in a row and their answers do not wait for a batch", "[sim][ask]") {
    INFO(replay_hint(base_seed()));
    Options options = options_of(3);
    options.config.flood.batch_delay = 100ms;
    Network network(options);
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 120s));
    network.run_for(5s);
    Asking asking(network);
    for (int i = 0; i < 5; ++i) CHECK(asking.ask().value() < 50ms);
}

TEST_CASE("every host's answer comes though every tenth datagram is lost", "[sim][ask]") {
    INFO(replay_hint(base_seed()));
    Network network(options_of(16));
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 120s));
    network.faults().loss = 0.1;
    Asking asking(network);
    for (int i = 0; i < 20; ++i) {
        const auto took = asking.ask();
        REQUIRE(took);
        CHECK(*took <= 5s);
        network.run_for(100ms);
    }
}

TEST_CASE("two halves that set values apart hold the same after they meet", "[sim][ask]") {
    constexpr int kValues = 10;
    INFO(replay_hint(base_seed()));
    Network network(options_of(count_asked()));
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 120s));
    network.run_for(10s);
    std::vector<std::vector<std::size_t>> halves(2);
    for (std::size_t node = 0; node < network.size(); ++node) halves[node % 2].push_back(node);
    network.partition(halves);
    for (std::size_t node = 0; node < network.size(); ++node)
        for (int i = 0; i < kValues; ++i)
            REQUIRE_FALSE(network.engine(node).set_value(
                {"key/" + std::to_string(i), std::to_string(node), 0, false},
                {network.time(), {network.wall_ms(node)}}));
    network.run_for(60s);
    const auto held = [&](std::size_t node) {
        return network.engine(node).values({network.time(), {network.wall_ms(node)}}).size();
    };
    CHECK(held(0) == kValues * halves[0].size());
    network.heal();
    REQUIRE(network.run_until([&] { return network.is_connected(); }, 30s));
    const Instant met = network.time();
    std::size_t reached = 0;
    CHECK(network.run_until(
        [&] {
            while (reached < network.size() && held(reached) == kValues * network.size()) ++reached;
            return reached == network.size();
        },
        20s));
    const Duration took = network.time() - met;
    CHECK(took <= 5s);
    std::cout << network.size() << " hosts: " << kValues * network.size()
              << " values are the same everywhere " << took / 1ms << " ms after two halves met\n";
}

}  // namespace hearsay::sim
