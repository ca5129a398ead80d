// A publisher evicts nothing that a healthy neighbour has yet to fetch.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

// Host 0 has filled all stores with 30 topics, and hosts 1 and 2 read them all.
struct FullStores {
    static constexpr std::size_t kStoreBytes = 16 << 20;
    static constexpr std::size_t kBurstBytes = 12'000'000;

    static Options options() {
        Options options = ethernet(3, base_seed());
        options.config.limits.store = kStoreBytes;
        options.bottlenecks.set_access(0, {400 * kMbit});
        return options;
    }

    FullStores() {
        network.run_for(2s);
        constexpr std::size_t kSize = 50'000;
        for (std::size_t i = 0; i < kStoreBytes / kSize; ++i) {
            hosts.publish({0, "t/" + std::to_string(i % 30), 10min, 1, {}, kSize});
            network.run_for(2ms);
        }
        network.run_for(1s);
        REQUIRE(network.engine(0).counters()[gossip::Counter::store_evicted] > 0);
    }

    const ReaderHistory& add_reader(std::size_t host) {
        const ReaderHistory wish{ReaderHistory::Kind::plain, host, {"t/*"}, true};
        return hosts.add<ReadingProgram>(wish).reader();
    }
    // Each burst follows when the one before is accepted. Together they exceed a store.
    void publish_bursts(std::size_t size) {
        for (int burst = 0; burst < 2; ++burst) {
            const std::size_t count = published() + kBurstBytes / size;
            for (std::size_t i = 0; i < kBurstBytes / size; ++i)
                hosts.publish({0, "t/0", 10min, 1, {}, size});
            REQUIRE(published() == count);
            REQUIRE(network.run_until([&] { return hosts.history().messages.back().is_accepted; },
                                      30s));
        }
    }
    // Host 1 gets a processor for a twentieth of the time.
    void starve() {
        network.pause(1);
        network.at(380ms, [this] { network.resume(1); });
        network.at(400ms, [this] { starve(); });
    }
    std::size_t published() { return hosts.history().messages.size(); }
    void check_complete(const ReaderHistory& reader, Duration within) {
        network.run_until([&] { return reader.seen.size() == published(); }, within);
        CHECK(reader.seen.size() == published());
        CHECK(reader.gaps.empty());
    }

    Hosts hosts{options()};
    Network& network = hosts.network();
    const ReaderHistory& slow = add_reader(1);
    const ReaderHistory& fast = add_reader(2);
};

TEST_CASE("bursts into a full store wait for a slow host", "[sim][programs][full_store]") {
    const bool lacks_cpu = GENERATE(false, true);
    const std::size_t size = GENERATE(8000U, 1'000'000U);
    CAPTURE(lacks_cpu, size);
    FullStores stores;
    if (lacks_cpu)
        stores.starve();
    else
        stores.network.bottlenecks().set_access(1, {50 * kMbit});
    stores.publish_bursts(size);
    stores.check_complete(stores.slow, 30s);
    stores.check_complete(stores.fast, 1s);
}

// Readers wait for the end of a publisher's last run, for longer than these bursts take.
TEST_CASE("bursts of a publisher that has just started are not evicted while they are held back",
          "[sim][programs][full_store]") {
    const std::size_t size = GENERATE(8000U, 1'000'000U);
    CAPTURE(size);
    FullStores stores;
    stores.network.stop_and_wait(0);
    stores.network.restart(0);
    stores.network.run_for(200ms);
    stores.publish_bursts(size);
    stores.check_complete(stores.fast, 5s);
}

TEST_CASE("bursts into a full store do not wait long for a host that has stopped",
          "[sim][programs][full_store]") {
    const std::size_t size = GENERATE(8000U, 1'000'000U);
    CAPTURE(size);
    FullStores stores;
    const Instant began = stores.network.time();
    stores.network.pause(1);
    stores.publish_bursts(size);
    stores.check_complete(stores.fast, 1s);
    // The bytes take half a second, and so does the rest of the wait for a silent link. With
    // RouteCarrier::kBacklogMax queued, a route waits until its reader has failed: up to 2.1 s.
    CHECK((stores.network.time() - began) / 1ms < (stores.hosts.has_routes() ? 2700 : 2500));
}

}  // namespace
}  // namespace hearsay::sim
