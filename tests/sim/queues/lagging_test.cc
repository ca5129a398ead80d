// Holders that are alive, and lag behind because of their clocks or their links.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/key_rules.h"

namespace hearsay::sim {
namespace {

struct LaggingQueue {
    // Hosts 0 to 2 are its holders, and host 3 is none.
    explicit LaggingQueue(bool is_keyed = false) : hosts(ethernet(4, base_seed())) {
        host::QueueOrder order{QueueHosts::kQueue, {"jobs/*"}};
        order.settings["keyed"] = is_keyed ? 1 : 0;
        order.holders = {network.node(0).id, network.node(1).id, network.node(2).id};
        hosts.create(0, order);
        network.run_for(5s);
    }
    // No message of host 2 is accepted any more, nor does it accept any.
    void break_clock(std::int64_t offset_ms, bool restarts) {
        if (restarts) hosts.stop_and_wait(2);
        network.set_clock_offset(2, offset_ms);
        if (restarts) network.restart(2);
        network.run_for(3s);
    }
    Duration time_of_publish(std::size_t host, const QueueHosts::Job& job) {
        REQUIRE(hosts.publish(host, job).empty());
        const QueueHosts::Job& published = hosts.jobs.back();
        REQUIRE(network.run_until([&] { return published.answered.has_value(); }, 1min));
        return published.answered.value() - published.published;
    }

    QueueHosts hosts;
    Network& network = hosts.network();
};

TEST_CASE("a holder that acknowledges no job is no copy, on any host", "[sim][lagging]") {
    const std::int64_t offset_ms = GENERATE(600'000, -600'000);
    const bool restarts = GENERATE(false, true);
    CAPTURE(offset_ms, restarts);
    LaggingQueue queue;
    queue.break_clock(offset_ms, restarts);
    for (int job = 0; job < 20; ++job) queue.hosts.publish(0, {});
    queue.network.run_for(30s);
    REQUIRE(queue.hosts.stored(2).jobs() == 0);
    for (const std::size_t host : {0U, 1U, 3U}) CHECK(queue.hosts.describe(host).copies == 2);
    CHECK(queue.hosts.describe(2).copies < 3);
    queue.network.set_clock_offset(2, 0);
    queue.network.run_for(45s);
    CHECK(queue.hosts.stored(2).jobs() == 20);
    for (const std::size_t host : queue.network.running())
        CHECK(queue.hosts.describe(host).copies == 3);
}

TEST_CASE("a holder that acknowledges no job delays keyed publishes only once", "[sim][lagging]") {
    const std::int64_t offset_ms = GENERATE(600'000, -600'000);
    const bool restarts = GENERATE(false, true);
    CAPTURE(offset_ms, restarts);
    LaggingQueue queue(true);
    queue.break_clock(offset_ms, restarts);
    queue.time_of_publish(0, {.job_key = "k"});
    queue.network.run_for(1s);
    for (const std::size_t host : {0U, 1U, 3U, 0U, 1U, 3U}) {
        CHECK(queue.time_of_publish(host, {.job_key = "k"}) < 1s);
        CHECK_FALSE(queue.hosts.jobs.back().is_unordered);
    }
    // It serves again only when it has the jobs that were not held up for it.
    queue.network.run_for(40s);
    queue.network.set_clock_offset(2, 0);
    queue.hosts.add_worker({.host = 2});
    queue.time_of_publish(3, {.job_key = "k"});
    queue.network.run_for(1min);
    CHECK(queue.hosts.jobs.back().confirmed);
    CHECK(judge_order(queue.hosts) > 0);
}

TEST_CASE("a retry is due after its delay, whichever clock is two minutes off", "[sim][lagging]") {
    const std::size_t wrong = GENERATE(0U, 1U, 2U, 3U);
    const std::int64_t offset_ms = GENERATE(120'000, -120'000);
    const bool works_everywhere = GENERATE(false, true);
    CAPTURE(wrong, offset_ms, works_everywhere);
    LaggingQueue queue;
    queue.network.set_clock_offset(wrong, offset_ms);
    for (std::size_t host = works_everywhere ? 0 : 3; host < 4; ++host)
        queue.hosts.add_worker({.host = host});
    queue.network.run_for(3s);
    for (int job = 0; job < 8; ++job) queue.hosts.publish(0, {.failures = 1});
    queue.network.run_for(4s);
    for (const QueueHosts::Job& job : queue.hosts.jobs) CHECK(job.starts.size() == 2);
}

TEST_CASE("large jobs on a slow link get their second copy", "[sim][lagging]") {
    const auto [mbit, count] = GENERATE(table<unsigned, int>({{10, 16}, {5, 4}, {2, 4}}));
    const std::size_t publisher = GENERATE(0U, 3U);
    const bool is_keyed = GENERATE(false, true);
    CAPTURE(mbit, publisher, is_keyed);
    LaggingQueue queue(is_keyed);
    queue.network.bottlenecks().set_access(publisher, {mbit * kMbit, 1ms}, {mbit * kMbit, 1ms});
    QueueHosts::Job large{.size = 1'000'000, .job_key = is_keyed ? "k" : ""};
    for (int sent = 0; sent < count; queue.network.run_for(20ms))
        if (queue.hosts.publish(publisher, large).empty()) ++sent;
    REQUIRE(queue.network.run_until([&] { return queue.hosts.jobs.back().copies > 0; }, 5min));
    std::string copies;
    for (const QueueHosts::Job& job : queue.hosts.jobs) copies += job.copies >= 2 ? '2' : '1';
    CHECK(copies == std::string(copies.size(), '2'));
}

}  // namespace
}  // namespace hearsay::sim
