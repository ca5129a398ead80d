#include <algorithm>
#include <fstream>
#include <iomanip>
#include <iostream>
#include <map>

#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Not part of the suite: `./dev sim --quality` prints what a message costs and how fast it is, each
// figure beside the one kept in tests/sim/quality.txt. A seed gives the same run every time, so
// whatever differs was changed by the code.
namespace hearsay::sim {
namespace {

constexpr std::size_t kMessages = 1000;
constexpr Duration kPause = 5ms;    // between messages: each travels in a batch of its own
constexpr Duration kLearning = 5s;  // of messages that are not counted, while trees form

struct Case {
    std::size_t nodes;
    std::uint32_t redundancy;
    double loss;
    bool has_silent_relay = false;  // one takes everything and passes nothing on
    std::string name() const {
        return std::to_string(nodes) + "-nodes-redundancy-" + std::to_string(redundancy) +
               "-loss-" + std::to_string(static_cast<int>(loss * 100)) +
               (has_silent_relay ? "-silent-relay" : "");
    }
};

using Figures = std::vector<std::pair<std::string, double>>;

Figures measure(const Case& wanted) {
    config::Gossip config;
    config.flood.redundancy = wanted.redundancy;
    config.flood.adaptive = false;
    std::map<std::size_t, Lie> liars;
    if (wanted.has_silent_relay) liars[1] = Lie::silent_relay;
    Network network({.nodes = wanted.nodes,
                     .seed = base_seed(),
                     .faults = {.loss = wanted.loss},
                     .config = config,
                     .liars = liars,
                     .invariants_every = 0});
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 20s));
    std::size_t number = 0;
    const auto publish = [&] {
        const Published message = network.publish(0, "message " + std::to_string(number++));
        network.run_for(kPause);
        return message;
    };
    for (Duration passed{}; passed < kLearning; passed += kPause) publish();
    network.run_for(1s);

    const auto total = [&](gossip::Counter counter) {
        return static_cast<double>(network.counter_sum(counter));
    };
    const double sent = total(gossip::Counter::chunks_sent);
    const double repaired = total(gossip::Counter::chunks_repaired);
    std::vector<std::pair<Published, Instant>> messages;
    for (std::size_t i = 0; i < kMessages; ++i) {
        const Instant at = network.time();
        messages.emplace_back(publish(), at);
    }
    REQUIRE(network.run_until([&] { return network.all_complete(); }, 20s));

    std::vector<double> latencies_ms;
    std::size_t hops = 0;
    for (const auto& [message, at] : messages) {
        hops = std::max<std::size_t>(hops, network.ledger().hops_max(message));
        for (std::size_t node = 1; node < wanted.nodes; ++node) {
            if (!network.is_honest(node)) continue;
            latencies_ms.push_back(std::chrono::duration<double, std::milli>(
                                       *network.ledger().first_delivery(message, node) - at)
                                       .count());
        }
    }
    std::sort(latencies_ms.begin(), latencies_ms.end());
    const auto received = static_cast<double>(latencies_ms.size());
    return {
        {"copies", (total(gossip::Counter::chunks_sent) - sent) / received},
        {"repaired-percent", 100 * (total(gossip::Counter::chunks_repaired) - repaired) / received},
        {"hops-most", static_cast<double>(hops)},
        {"p50-ms", latencies_ms[latencies_ms.size() / 2]},
        {"p99-ms", latencies_ms[latencies_ms.size() * 99 / 100]}};
}

std::map<std::string, double> read_figures(const std::string& path) {
    std::map<std::string, double> figures;
    std::ifstream file(path);
    std::string name;
    for (double value = 0; file >> name >> value;) figures[name] = value;
    return figures;
}

}  // namespace

TEST_CASE("what a message costs", "[.quality]") {
    std::vector<Case> cases;
    for (const std::size_t nodes : {16U, 30U, 100U})
        for (const std::uint32_t redundancy : {1U, 2U})
            for (const double loss : {0.0, 0.1}) cases.push_back({nodes, redundancy, loss});
    for (const std::uint32_t redundancy : {1U, 2U}) cases.push_back({16, redundancy, 0, true});

    const char* const path = std::getenv("HEARSAY_SIM_QUALITY");
    const auto before = read_figures(path != nullptr ? path : "");
    std::cout << std::fixed << std::setprecision(2);
    for (const Case& wanted : cases)
        for (const auto& [name, value] : measure(wanted)) {
            const std::string whole = wanted.name() + "/" + name;
            std::cout << whole << " " << value;
            if (const auto old = before.find(whole); old != before.end())
                std::cout << "    was " << old->second;
            std::cout << std::endl;
        }
}

}  // namespace hearsay::sim
