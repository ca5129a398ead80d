#pragma once

#include <ctime>
#include <iostream>

#include "tests/catch.h"
#include "tests/sim/load/workload.h"

namespace hearsay::sim {

// How long a scenario publishes. HEARSAY_SIM_LOAD_SECONDS=60 gives runs of full length.
inline Duration load_time(std::uint64_t seconds) {
    return std::chrono::seconds(number_from_environment("HEARSAY_SIM_LOAD_SECONDS", seconds));
}

// Lines of 200 bytes from node 0. `rate`: bytes a second, a multiple of 20,000.
inline Flow logs_at(std::size_t rate, Duration duration, Duration lifetime = 60s) {
    return {.burst = rate / 20'000, .interval = 10ms, .duration = duration, .lifetime = lifetime};
}

inline Flow alarms_for(Duration duration) {
    return {.topic = "alarm/disk", .interval = 125ms, .duration = duration};
}

inline void make_leaf(Options& options, std::size_t node, std::vector<std::string> topics) {
    options.host(node).config.flood.leaf = true;
    options.host(node).config.flood.topics = std::move(topics);
}

// The last host is behind the link.
inline Options with_slow_host(std::size_t nodes, const LinkShape& link) {
    Options options = ethernet(nodes);
    options.bottlenecks.set_access(nodes - 1, link);
    return options;
}

// A network that has formed, and its workload. With HEARSAY_SIM_VERBOSE it prints its figures.
class Scenario {
public:
    explicit Scenario(const Options& options) : network(options), workload(formed(network)) {
        if (is_verbose()) std::cout << Catch::getResultCapture().getCurrentTestName() << "\n";
    }
    ~Scenario() {
        show("CPU seconds", static_cast<double>(std::clock() - began_) / CLOCKS_PER_SEC);
    }

    template <typename Value>
    static Value show(std::string_view name, Value value) {
        if (is_verbose()) std::cout << "  " << name << ": " << value << std::endl;
        return value;
    }

    // Waits until each message is delivered, or reported if it lives less than `must_arrive_from`.
    void check_no_silent_loss(Duration must_arrive_from = Duration::max()) {
        const auto violation = workload.settle(150s, must_arrive_from);
        network.run_for(15s);  // a wrong gap takes 5 s to be gossiped and 5 s to be reported
        const std::string summary = workload.summary();
        if (is_verbose()) std::cout << summary;
        INFO(summary << violation.value_or(""));
        CHECK(network.ledger().delivery_count() > 0);
        CHECK_FALSE(violation.has_value());
    }

    void check_no_loss() {
        check_no_silent_loss(0s);
        const std::size_t gaps = workload.gaps().size();
        CHECK(gaps == 0);
    }

    // The hosts that node 0 names as the reason why it publishes slowly.
    struct Named {
        std::set<std::size_t> waited_for;
        std::set<std::size_t> slow;
        std::set<std::size_t> outrun;
    };
    Named run_and_watch(Duration duration) {
        Named named;
        for (Duration passed{}; passed < duration; passed += 100ms) {
            network.run_for(100ms);
            const gossip::Snapshot view = network.snapshot(0);
            if (view.waiting.reason == gossip::WaitingSnapshot::Reason::link && view.waiting.member)
                named.waited_for.insert(index_of(*view.waiting.member));
            for (const auto& host : view.delivery.slow_hosts)
                (host.is_outrun ? named.outrun : named.slow).insert(index_of(host.host));
        }
        return named;
    }

    // network.size() if there is no such node.
    std::size_t index_of(const crypto::NodeId& id) const {
        std::size_t node = 0;
        while (node < network.size() && network.node(node).id != id) ++node;
        return node;
    }

    Network network;
    Workload workload;

private:
    static Network& formed(Network& fresh) {
        REQUIRE(fresh.run_until([&] { return fresh.members_agree(); }, 60s));
        fresh.run_for(10s);
        return fresh;
    }

    std::clock_t began_ = std::clock();
};

}  // namespace hearsay::sim
