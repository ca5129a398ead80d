// Queue groups on hosts whose clocks are wrong, or are set while the group works.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

// The steps of a scene with one group. Messages are numbered from 0 as they are published.
class GroupScene {
public:
    // Most neighbours of a host have a right clock, even if two hosts have a wrong one.
    static constexpr std::size_t kHosts = 5;

    Hosts hosts{ethernet(kHosts, base_seed())};
    Network& network = hosts.network();

    ReadingProgram& start_worker(std::size_t host, const std::string& pattern = "jobs") {
        auto& worker =
            hosts.add<ReadingProgram>(ReaderHistory{ReaderHistory::Kind::worker, host, {pattern}});
        worker.job_time = 1ms;
        return worker;
    }
    // The worker's host stays in the group.
    void stop_worker(ReadingProgram& worker) {
        worker.is_stopped = true;
        hosts.wake(worker.host());
    }
    void publish(std::size_t host, Duration lifetime, std::optional<std::size_t> to = {}) {
        hosts.publish({host, "jobs", lifetime, 1, to});
    }
    void set_clock_error(std::size_t host, Duration error) {
        network.set_clock_offset(host, error / 1ms);
    }
    void restart_with_clock_error(std::size_t host, Duration error) {
        network.stop_and_wait(host);
        set_clock_error(host, error);
        network.restart(host);
    }
    // Wall clocks count whole milliseconds, so a scene about rounding has to begin at one.
    void run_to_next_millisecond() { network.run_for(1ms - network.elapsed() % 1ms); }

    // Returns how often a worker has been given the message.
    std::size_t starts(std::size_t message) { return hosts.history().job(message).starts; }
    // Returns whether all starts of the job but the first had the flag `repeat`.
    bool are_repeats_flagged(std::size_t message) {
        std::multimap<Instant, bool> flags;
        for (const ReaderHistory& worker : hosts.history().readers)
            for (const ReaderHistory::Receipt& receipt : worker.receipts)
                if (receipt.message == message) flags.emplace(receipt.at, receipt.may_repeat);
        return flags.empty() || std::all_of(std::next(flags.begin()), flags.end(),
                                            [](const auto& start) { return start.second; });
    }
};

// By a clock that is this far ahead, a job of kBriefJobLifetime has expired minutes ago. The hosts
// still accept each other's messages, since the error is below flood.clock_skew_max.
constexpr Duration kClockFarAhead = 4min;
constexpr Duration kBriefJobLifetime = 90s;

// ---- jobs that a wrong clock makes look expired -------------------------------------------------

TEST_CASE("a host that joins with its clock ahead runs a finished job again only with the flag",
          "[sim][programs][group_clocks]") {
    GroupScene scene;
    scene.start_worker(1);
    scene.network.run_for(2s);
    scene.publish(0, kBriefJobLifetime);
    scene.network.run_for(2s);
    REQUIRE(scene.starts(0) == 1);
    scene.network.stop_and_wait(1);
    scene.network.run_for(2s);

    scene.set_clock_error(2, kClockFarAhead);
    scene.start_worker(2);
    scene.network.run_for(15s);
    // For each new pattern, the host looks for jobs among all the messages that it still has.
    scene.start_worker(2, "job*");
    scene.network.run_for(40s);
    CHECK(scene.starts(0) == 1);
    // By now the host may have forgotten that the job is finished.
    scene.start_worker(2, "j*");
    scene.network.run_for(5s);
    CHECK(scene.are_repeats_flagged(0));
}

TEST_CASE("a finished job stays done for a host that joins after the clock was set forward",
          "[sim][programs][group_clocks]") {
    GroupScene scene;
    ReadingProgram& first = scene.start_worker(1);
    scene.network.run_for(2s);
    scene.publish(0, kBriefJobLifetime);
    scene.network.run_for(2s);
    REQUIRE(scene.starts(0) == 1);
    scene.stop_worker(first);

    scene.set_clock_error(1, kClockFarAhead);
    scene.network.run_for(15s);
    scene.set_clock_error(1, 0s);
    scene.start_worker(2);
    scene.network.run_for(5s);
    scene.publish(0, kBriefJobLifetime);
    scene.network.run_for(5s);
    CHECK(scene.starts(0) == 1);
    CHECK(scene.starts(1) == 1);
}

TEST_CASE("an expired job is reported soon although its host had stopped with the clock ahead",
          "[sim][programs][group_clocks]") {
    GroupScene scene;
    ReadingProgram& worker = scene.start_worker(1);
    scene.network.run_for(2s);
    scene.stop_worker(worker);
    scene.set_clock_error(1, kClockFarAhead);
    // The host stops while the job, which looks long expired, still waits for a worker.
    scene.publish(0, 4s);
    scene.network.run_for(300ms);
    scene.network.stop_and_wait(1);

    scene.set_clock_error(1, 0s);
    scene.network.run_for(10s);
    scene.network.restart(1);
    scene.network.run_for(15s);
    CHECK(scene.hosts.history().job(0).is_reported);
}

TEST_CASE("a job that has waited beyond its lifetime by a clock that is ahead is reported soon",
          "[sim][programs][group_clocks]") {
    GroupScene scene;
    ReadingProgram& worker = scene.start_worker(1);
    scene.network.run_for(2s);
    scene.stop_worker(worker);
    const Duration lifetime = config::Config().flood.lifetime;
    scene.hosts.publish({0, "jobs", lifetime, 1, {}, 0, true});
    scene.network.run_for(1s);
    scene.set_clock_error(1, kClockFarAhead);
    scene.network.run_for(15s);
    REQUIRE(!scene.hosts.history().job(0).is_reported);
    scene.network.stop_and_wait(1);

    scene.set_clock_error(1, 0s);
    scene.network.run_for(lifetime);
    scene.network.restart(1);
    scene.network.run_for(15s);
    CHECK(scene.hosts.history().job(0).is_reported);
}

TEST_CASE("a started job that a clock has expired early runs again only with the flag",
          "[sim][programs][group_clocks]") {
    const bool is_ahead_from_start = GENERATE(false, true);
    CAPTURE(is_ahead_from_start);
    GroupScene scene;
    ReadingProgram& first = scene.start_worker(1);
    first.job_time = 1h;
    scene.network.run_for(2s);
    if (is_ahead_from_start) scene.set_clock_error(1, kClockFarAhead);
    scene.publish(0, kBriefJobLifetime);
    scene.network.run_for(2s);
    REQUIRE(scene.starts(0) == 1);
    scene.stop_worker(first);

    scene.set_clock_error(1, kClockFarAhead);
    scene.network.run_for(15s);
    scene.set_clock_error(1, 0s);
    scene.network.run_for(2s);
    scene.start_worker(2);
    scene.network.run_for(10s);
    CHECK(scene.starts(0) == 2);
    CHECK(scene.are_repeats_flagged(0));
}

// ---- where a group begins -----------------------------------------------------------------------

TEST_CASE("a host that joins with its clock set back does the group's first job, and no older one",
          "[sim][programs][group_clocks]") {
    GroupScene scene;
    // Both messages are addressed to host 2, so no other host does them.
    scene.publish(0, 1h, 2);
    scene.network.run_for(1s);
    scene.start_worker(1);
    scene.network.run_for(1s);
    scene.publish(0, 1h, 2);
    scene.network.run_for(10s);

    scene.set_clock_error(2, -4s);
    scene.start_worker(2);
    scene.network.run_for(10s);
    CHECK(scene.starts(0) == 0);
    CHECK(scene.starts(1) == 1);
}

// A route may bring the message to host 2 only after the group has begun, and then it is a job.
TEST_CASE("a message from just before a group began is no job after the first host has crashed",
          "[sim][programs][group_clocks][flood]") {
    const bool was_down = GENERATE(false, true);
    CAPTURE(was_down);
    GroupScene scene;
    if (was_down) scene.network.kill(2, Stop::power_cut);
    scene.network.run_for(5s);
    // The message and the group's beginning have the same date, to the millisecond.
    scene.run_to_next_millisecond();
    scene.publish(1, 1h);
    scene.network.run_for(800us);
    scene.start_worker(1);
    scene.network.run_for(2s);
    scene.network.kill(1, Stop::power_cut);
    scene.publish(0, 1h);
    scene.network.run_for(5s);

    if (was_down) scene.network.restart(2);
    scene.network.run_for(5s);
    scene.run_to_next_millisecond();
    scene.start_worker(2);
    scene.network.run_for(10s);
    CHECK(scene.starts(0) == 0);
    CHECK(scene.starts(1) == 1);
}

TEST_CASE("a group that is begun again after a crash does an earlier job only if its date is wrong",
          "[sim][programs][group_clocks]") {
    GroupScene scene;
    // By a clock that is ahead, this message is newer than the group.
    const bool is_ahead = GENERATE(false, true);
    scene.set_clock_error(1, is_ahead ? 1min : 0min);
    scene.publish(1, 1h);
    scene.network.run_for(1s);
    scene.set_clock_error(1, 0s);
    scene.network.run_for(2s);
    scene.start_worker(1);
    scene.network.run_for(5s);

    // The host has lost its messages, and cannot know that the group exists.
    scene.network.kill(2, Stop::crash_state_lost);
    scene.network.partition({{2}});
    scene.network.restart(2);
    scene.start_worker(2);
    scene.network.run_for(5s);
    scene.network.heal();
    scene.network.run_for(15s);
    scene.publish(0, 1h, 2);
    scene.network.run_for(5s);
    CHECK(scene.starts(0) == (is_ahead ? 1 : 0));
    CHECK(scene.starts(1) == 1);
}

TEST_CASE(
    "a group that began without its network does the job of a neighbour whose clock is behind",
    "[sim][programs][group_clocks]") {
    GroupScene scene;
    scene.set_clock_error(0, -1min);
    for (const std::size_t host : {1U, 2U, 3U, 4U}) scene.network.kill(host, Stop::power_cut);
    scene.network.run_for(10s);
    scene.network.partition({{1}});
    scene.network.restart(1);
    scene.start_worker(1);
    scene.network.run_for(1s);
    // This job lies below the upper cut, and is dated before the group by the worker's clock.
    scene.publish(0, 1h);
    scene.network.run_for(5s);
    scene.network.heal();
    scene.network.run_for(60s);
    CHECK(scene.starts(0) == 1);
}

TEST_CASE("a neighbour's slow clock gives a later member no job from before the group",
          "[sim][programs][group_clocks]") {
    GroupScene scene;
    // If the topic is routed, the group's first host does not get all of these messages.
    for (const std::size_t host : {0U, 2U, 3U, 4U}) scene.publish(host, 1h);
    scene.set_clock_error(0, -1min);
    scene.network.run_for(10s);
    scene.start_worker(1);
    scene.network.run_for(2s);
    scene.set_clock_error(0, 0s);
    scene.network.run_for(10s);
    scene.start_worker(2);
    scene.network.run_for(5s);
    scene.publish(3, 1h);
    scene.network.run_for(5s);
    for (std::size_t message = 0; message < 4; ++message) CHECK(scene.starts(message) == 0);
    CHECK(scene.starts(4) == 1);
}

TEST_CASE("a group does no job from before it began when its hosts' clocks are put right",
          "[sim][programs][group_clocks]") {
    // Host 1 notices the correction before host 2 does, and either may have begun the group.
    const auto [first, second] = GENERATE(table<std::size_t, std::size_t>({{1, 2}, {2, 1}}));
    // The speed of the links changes the order in which the hosts get each other's news.
    const bool has_slow_links = GENERATE(false, true);
    CAPTURE(first, has_slow_links);
    GroupScene scene;
    scene.restart_with_clock_error(1, 1min);
    scene.restart_with_clock_error(2, 1min);
    scene.network.run_for(5s);
    // Once the clocks are right, this message is newer than the group by its date.
    scene.publish(first, 1h);
    scene.network.run_for(1s);
    scene.start_worker(first);
    scene.network.run_for(200ms);
    scene.start_worker(second);
    scene.network.run_for(5s);
    if (has_slow_links) {
        scene.network.bottlenecks().set_access(1, {kMbit / 4});
        scene.network.bottlenecks().set_access(2, {kMbit / 4});
    }

    scene.set_clock_error(1, 0s);
    scene.set_clock_error(2, 0s);
    scene.network.run_for(15s);
    scene.publish(0, 1h);
    scene.network.run_for(5s);
    CHECK(scene.starts(0) == 0);
    CHECK(scene.starts(1) == 1);
}

}  // namespace
}  // namespace hearsay::sim
