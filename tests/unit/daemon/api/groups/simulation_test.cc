#include <cstdlib>

#include "tests/catch.h"
#include "tests/unit/daemon/api/groups/world.h"

namespace hearsay::host::group_sim {
namespace {

// Each level has the events of those before it too.
enum class Faults { none, crashes, all };

constexpr std::size_t kHostsMax = 5;

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
    const char* const text = std::getenv(name);
    return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

void add_any_worker(World& world, std::size_t host) {
    const std::uint64_t limit = world.below(3) == 0 ? 1 : 1 + world.below(32);
    world.add_worker(host, limit, world.up_to(30ms), world.below(5) == 0 ? "a" : "");
}

void publish_any(World& world) {
    Fate kind;
    kind.topic = world.below(2) == 0 ? "a" : "b";
    if (world.below(10) == 0) kind.recipient = world.below(world.hosts.size());
    if (world.below(10) == 0)
        kind.failures = static_cast<unsigned>(world.below(World::kAttempts + 2));
    const auto count = static_cast<std::uint32_t>(world.below(3) == 0 ? 1 + world.below(20) : 1);
    world.publish(count, world.below(5) == 0 ? 2s : 45s, kind);
}

// A clean stop waits for the workers, as a service manager does.
void stop_cleanly(World& world, std::size_t number) {
    for (Worker& worker : world.hosts[number].workers) world.dismiss_worker(number, worker);
    world.run_for(40ms);
    world.stop_host(number);
}

void strike(World& world, Faults faults) {
    const std::size_t number = world.below(std::min(world.hosts.size() + 1, kHostsMax));
    if (number == world.hosts.size() || !world.hosts[number].group) {
        world.start_host(number);
        return add_any_worker(world, number);
    }
    if (!world.is_running(number)) return;
    Host& host = world.hosts[number];
    Worker* const worker = host.workers.empty() ? nullptr : &host.workers.front();
    const std::uint64_t kind = world.below(faults == Faults::none      ? 5
                                           : faults == Faults::crashes ? 7
                                                                       : 11);
    if (kind <= 1) add_any_worker(world, number);
    if ((kind == 2 || kind == 3) && worker != nullptr) world.dismiss_worker(number, *worker);
    if (kind == 4) stop_cleanly(world, number);
    if (kind == 5 && worker != nullptr) world.kill_worker(number, *worker);
    if (kind == 6) world.kill_host(number);
    if (kind == 7 && worker != nullptr) worker->paused_until = world.now() + world.up_to(8s);
    if (kind == 8) host.paused_until = world.now() + world.up_to(8s);
    if (kind == 9) host.side = 1 - host.side;
    if (kind == 10) world.loss_percent = world.loss_percent == 0 ? 5 : 0;
}

// In the end all hosts run and have a worker, for longer than any job lives.
void run_story(World& world, Faults faults) {
    for (std::size_t number = 0, count = 1 + world.below(3); number < count; ++number) {
        world.start_host(number);
        add_any_worker(world, number);
    }
    for (int turn = 0; turn < 200; ++turn) {
        publish_any(world);
        if (world.below(5) == 0) strike(world, faults);
        world.run_for(world.up_to(150ms));
    }
    world.loss_percent = 0;
    for (std::size_t number = 0; number < world.hosts.size(); ++number) {
        world.hosts[number].side = 0;
        if (!world.hosts[number].group) world.start_host(number);
        world.add_worker(number, 16, 2ms);
    }
    world.run_for(50s);
}

void check_fate(const Fate& fate, Faults faults) {
    CAPTURE(fate.id.index, fate.created.ms, fate.ends_ms, fate.recipient, fate.failures,
            fate.starts, fate.confirmations, fate.is_failed, fate.is_expired);
    const bool is_done = fate.confirmations > 0;
    // A job that no host has kept is a gap, which the engine reports.
    if (!is_done && !fate.is_failed && !fate.is_expired && !fate.known_by.empty())
        FAIL("lost without a report");
    if (fate.is_expired && fate.ends_ms - fate.created.ms > 40'000 && !is_done && !fate.is_failed)
        FAIL("expired although workers were idle");
    if (faults <= Faults::crashes && fate.unflagged_starts > 1) FAIL("repeated without the flag");
    if (faults != Faults::none) return;
    if (fate.starts > fate.failures + 1 || fate.starts > World::kAttempts) FAIL("handed out twice");
    if (fate.failures == 0 && fate.starts != fate.unflagged_starts) FAIL("flagged without a fault");
    if (fate.is_failed && fate.starts != World::kAttempts) FAIL("given up too early");
}

// HEARSAY_SIM_SEED is the first seed, and HEARSAY_SIM_SEEDS says how many follow it.
void check_seeds(Faults faults) {
    const std::uint64_t first = setting("HEARSAY_SIM_SEED", 1);
    for (std::uint64_t seed = first; seed < first + setting("HEARSAY_SIM_SEEDS", 3); ++seed) {
        CAPTURE(seed);
        World world(seed);
        run_story(world, faults);
        std::size_t confirmed = 0;
        for (const auto& [id, fate] : world.fates) {
            check_fate(fate, faults);
            confirmed += fate.confirmations > 0 ? 1 : 0;
        }
        CHECK(confirmed > world.fates.size() / 3);
        for (const Host& host : world.hosts) CHECK(host.group->jobs().open().empty());
        const std::uint64_t sent = world.updates_sent;
        world.run_for(2s);
        CHECK(world.updates_sent == sent);
    }
}

}  // namespace

TEST_CASE("without faults no job comes twice, while workers and hosts come and go", "[groups]") {
    check_seeds(Faults::none);
}

TEST_CASE("after crashes every job is confirmed or reported, and repeats are flagged", "[groups]") {
    check_seeds(Faults::crashes);
}

TEST_CASE("every job is confirmed or reported through pauses, partitions and loss", "[groups]") {
    check_seeds(Faults::all);
}

TEST_CASE("a slow worker gets fewer jobs, wherever it is", "[groups]") {
    for (std::size_t slow = 0; slow < 3; ++slow) {
        World world(slow);
        for (std::size_t number = 0; number < 3; ++number) {
            world.start_host(number);
            world.add_worker(number, 8, number == slow ? 200ms : 20ms);
        }
        world.run_for(1s);
        for (int i = 0; i < 1050; ++i) world.publish(1, 60s);
        world.run_for(12s);  // together they do 105 jobs a second, so 10 s is the ideal
        CHECK(std::ranges::all_of(world.fates,
                                  [](const auto& one) { return one.second.confirmations == 1; }));
    }
}

TEST_CASE("jobs that end while all hosts are stopped are counted afterwards", "[groups]") {
    World world(1);
    for (std::size_t number = 0; number < 2; ++number) world.start_host(number);
    world.run_for(1s);
    world.publish(5, 3s);
    world.run_for(200ms);
    for (std::size_t number = 0; number < 2; ++number) world.stop_host(number);
    world.run_for(20s);
    for (std::size_t number = 0; number < 2; ++number) world.start_host(number);
    world.run_for(5s);
    for (const Host& host : world.hosts)
        CHECK(host.group->jobs().forgotten + host.group->jobs().counts().expired == 5);
}

TEST_CASE("a table that is full of jobs without a message reports them to make room", "[groups]") {
    const Now now{Instant(1h), {1'800'000'000'000}};
    JobTable jobs;
    for (JobId id; id.index < JobTable::kOpenMax; ++id.index)
        jobs.add(id, {.topic = "gone"}, now.wall.ms + 1000, now);
    const JobId readable{{{1}}, 0};
    jobs.add(readable, {.topic = "here", .place = 1}, now.wall.ms + 1000, now);
    CHECK(jobs.find(readable) != nullptr);
    CHECK(jobs.expired.size() == JobTable::kOpenMax);
}

TEST_CASE("an update is read back, and refused if it is cut short or out of bounds", "[groups]") {
    const JobRange held{{{{7}}, 3}, 2, 99, {5, JobStatus::held, 11, 2, true, 17}};
    GroupUpdate update{1, 2, 3, true, {{3, 4}}, {5}, {{6, 7}}, {{8, {held}}}, {held}};
    update.jobs.push_back({held.at(2), 1, 99});
    const Bytes bytes = encode_update(update);
    CHECK(decode_update(bytes) == update);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_update(ByteView(bytes).first(size)));
    update.jobs[0].count = UINT32_MAX;
    CHECK_FALSE(decode_update(encode_update(update)));
}

}  // namespace hearsay::host::group_sim
