// A random ordinary week of one durable queue, all from one seed. Nothing fails in it, so each job
// starts exactly once. No rule has an exemption. A queue with limits has two more rules:
//
//   running  The workers of all hosts never have more jobs than `max_running`.
//   rate     In no span of time do they get more jobs than `max_rate` allows.
//
// A keyed queue has the rules of key_rules.h, and no reply may warn while holders are within reach.
#include <iostream>

#include "tests/catch.h"
#include "tests/sim/chaos/chaos.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/key_rules.h"

namespace hearsay::sim {
namespace {

class RoutineStory {
public:
    // `extra`: so many more hosts, and then each has a worker.
    explicit RoutineStory(std::uint64_t seed, std::size_t extra = 0)
        : seed_(seed),
          random_(plan_random("routine", seed)),
          hosts_(ethernet(1 + extra + random_.below(5), seed)),
          has_worker_on_each_(extra > 0) {}

    // A partition is no part of such a story, as each of its sides has the limits for itself.
    void tell_with_limits() {
        const std::uint64_t which = random_.below(3);
        is_limited_ = true;
        settings_.max_running = which == 0 ? 0 : 1 + random_.below(6);
        settings_.max_rate = api::JobRate::from_per_second(
            which == 1 ? 0 : static_cast<double>(2 + random_.below(4)));
        job_time_max_ = 2s;
        workers_.on_job = [this] { judge_limits(); };
        tell();
    }

    void tell_with_keys() {
        settings_.is_keyed = true;
        job_time_max_ = 2s;
        for (const std::size_t host : network_.running())
            network_.set_clock_offset(host, static_cast<std::int64_t>(random_.below(400)));
        workers_.on_job = [this] { judge_alone(hosts_, workers_); };
        // Another host publishes the key again as soon as it can know of the reply.
        hosts_.on_answer = [this](std::size_t number) {
            const QueueHosts::Job& job = hosts_.jobs[number];
            if (job.is_unordered && job.answered > lacks_holders_until_)
                FAIL_CHECK("the reply to job " << number << " has warned");
            if (!job.job_key.empty() && one_in(2))
                network_.at(0ms, [this, key = job.job_key] {
                    if (network_.running_count() > 0) publish_keyed(any_host(), key);
                });
        };
        tell();
        judge_order(hosts_);
    }

    void tell() {
        static constexpr std::array kEpisodes{&RoutineStory::restart_in_turn,
                                              &RoutineStory::restart_all,
                                              &RoutineStory::boot_before_network,
                                              &RoutineStory::deploy,
                                              &RoutineStory::scale,
                                              &RoutineStory::pause};
        for (const std::size_t host : network_.running()) {
            hosts_.disk(host).sync_time = random_.between(100us, one_in(4) ? 80ms : 5ms);
            sync_time_max_ = std::max(sync_time_max_, hosts_.disk(host).sync_time);
        }
        hosts_.create(any_host(), {.name = QueueHosts::kQueue,
                                   .topics = {"jobs/*"},
                                   .settings = api::changes_between({}, settings_)});
        network_.run_for(1s);
        for (const std::size_t host : hosts_.holders(0)) trace(host, "is a holder");
        for (std::uint64_t left = 2 + random_.below(3); left > 0; --left) add_worker(any_host());
        for (const std::size_t host : network_.running())
            if (has_worker_on_each_) add_worker(host);
        // Consecutive seeds begin with different episodes, so that a few of them have all.
        for (std::size_t turn = 0; turn < 3; ++turn) {
            work_for(random_.between(1s, 3s));
            (this->*kEpisodes.at((turn == 0 ? seed_ : random_.next()) % kEpisodes.size()))();
        }
        workers_.add({.host = any_host(), .limit = 256});
        const Instant drain_began = network_.time();
        CHECK(network_.run_until([&] { return is_through(); }, 10min));
        if (!is_limited_)
            CHECK((network_.time() - drain_began - longest_key_since(drain_began)) / 1s < 120);
        CHECK(workers_.count_done() > 0);
        std::map<std::string, std::size_t> starts_by_key;
        for (std::size_t number = 0; number < hosts_.jobs.size(); ++number) {
            const QueueHosts::Job& job = hosts_.jobs[number];
            if (!job.key.empty()) {
                if (job.copies > 0 || !job.starts.empty())
                    starts_by_key[job.key] += job.starts.size();
            } else if (job.starts.size() > 1 + job.failures || (job.copies > 0 && !job.confirmed))
                FAIL_CHECK("job " << number << " has started " << job.starts.size() << " times");
        }
        for (const auto& [key, starts] : starts_by_key)
            if (starts != 1)
                FAIL_CHECK("twins from " << key << " have started " << starts << " times");
        for (const LeaseWorkers::Worker& worker : workers_.all) CHECK(worker.refusals == 0);
    }

private:
    static constexpr Duration kReplyWaitMax =
        host::JobStamps::kWaitMax + host::OwnJobs::kSecondCopyWaitMax;

    bool one_in(std::uint64_t count) { return random_.below(count) == 0; }
    std::size_t any_host() {
        return network_.running().at(random_.below(network_.running_count()));
    }
    void trace(std::size_t host, const char* what) const {
        if (is_verbose())
            std::cout << network_.elapsed() / 1ms << " ms: host " << host << ' ' << what << '\n';
    }
    void judge_limits() {
        std::uint64_t running = 0;
        for (const LeaseWorkers::Worker& worker : workers_.all)
            running += worker.jobs.size() + worker.prefetched.size();
        if (settings_.max_running > 0U && running > settings_.max_running)
            FAIL_CHECK("running: " << running << " jobs at " << network_.elapsed() / 1ms << " ms");
        if (settings_.max_rate.per_day == 0) return;
        // The rate counts grants. A large job is fetched only then, behind a holder's transaction.
        const Duration early_max = host::GrantLimits::kBurst + 10ms + 2 * sync_time_max_;
        if (network_.time() + early_max < next_job_at_)
            FAIL_CHECK("rate: a job is " << (next_job_at_ - network_.time()) / 1ms
                                         << " ms early at " << network_.elapsed() / 1ms << " ms");
        next_job_at_ = std::max(next_job_at_, network_.time()) +
                       Duration(24h) / static_cast<Duration::rep>(settings_.max_rate.per_day);
    }
    // The jobs of a key run one at a time, so no queue can drain sooner than this.
    Duration longest_key_since(Instant since) const {
        std::map<std::string, Duration> by_key;
        Duration longest{};
        for (std::size_t number = 0; number < hosts_.jobs.size(); ++number) {
            const QueueHosts::Job& job = hosts_.jobs[number];
            if (!job.job_key.empty() && !job.starts.empty() && job.starts.back() >= since)
                longest = std::max(longest, by_key[job.job_key] += workers_.time_of(number));
        }
        if (is_verbose()) std::cout << "the longest key has taken " << longest / 1ms << " ms\n";
        return longest;
    }
    bool is_through() {
        network_.run_for(500ms);
        return std::ranges::all_of(
            network_.running(), [&](std::size_t host) { return hosts_.stored(host).jobs() == 0; });
    }
    void add_worker(std::size_t host) {
        trace(host, "gets a worker");
        workers_.add({.host = host,
                      .limit = one_in(3) ? 1U : 8U,
                      .runs_at_once = one_in(2) ? 2U : 8U,
                      .grace = one_in(4) ? 40s : 0s,
                      .cut_off_wait = one_in(4) ? std::optional<Duration>(0s) : std::nullopt,
                      .reconnects_after = random_.between(1ms, 1s)});
    }
    void publish_some() {
        if (network_.running_count() == 0) return;
        const std::size_t host = any_host();
        trace(host, "publishes");
        for (std::uint64_t left = settings_.is_keyed ? random_.below(5) : 0; left > 0; --left)
            publish_keyed(one_in(2) ? host : any_host(), std::to_string(random_.below(4)));
        for (std::uint64_t left = 1 + random_.below(3); left > 0; --left)
            workers_.publish(host, random_.between(1ms, one_in(2) ? job_time_max_ : 50ms),
                             {one_in(5) ? 4000U : 0U});
    }
    void publish_keyed(std::size_t host, const std::string& key) {
        workers_.publish(host, random_.between(1ms, one_in(6) ? job_time_max_ : 50ms),
                         {.size = one_in(5) ? 4000U : 0U,
                          .topic = one_in(3) ? "jobs/b" : QueueHosts::kTopic,
                          .failures = one_in(10) ? 1U : 0U,
                          .job_key = key});
    }
    // As a cron line on every host does. Hosts that do not reach each other may each run their own.
    void publish_twins() {
        if (!network_.members_agree() || is_split_) return;
        const std::string key = "job " + std::to_string(hosts_.jobs.size());
        const Duration time = random_.between(1ms, one_in(2) ? job_time_max_ : 50ms);
        for (const std::size_t host : network_.running()) {
            trace(host, "publishes a twin");
            workers_.publish(host, time, {.key = key, .job_key = settings_.is_keyed ? "0" : ""});
            if (one_in(3)) network_.run_for(random_.between(0ms, 5ms));
        }
    }
    void work_for(Duration duration) {
        for (const Instant end = network_.time() + duration; network_.time() < end;) {
            one_in(3) ? publish_twins() : publish_some();
            network_.run_for(std::min(random_.between(1ms, 2s), end - network_.time()));
        }
    }
    // Some jobs are just being handed out.
    void stop(std::size_t host) {
        work_for(random_.between(0ms, 60ms));
        trace(host, "stops");
        hosts_.stop_and_wait(host);
    }
    void start(std::size_t host) {
        trace(host, "starts");
        network_.restart(host);
    }
    // A host that has just started answers `busy`.
    void set_paused(std::size_t host, bool is_paused) {
        const auto is_taken = [&] {
            const auto error = hosts_.queues(host).set_paused(QueueHosts::kQueue, is_paused);
            network_.settle(host);
            return !error;
        };
        REQUIRE(network_.run_until(is_taken, 10s));
    }

    // ---- episodes

    void restart_in_turn() {
        for (const std::size_t host : network_.running()) {
            stop(host);
            work_for(random_.between(0s, 1s));
            start(host);
            work_for(random_.between(0s, 2s));
        }
    }
    void restart_all() {
        std::vector<std::size_t> all = network_.running();
        lacks_holders_until_ = Instant::max();
        const Duration apart = one_in(2) ? 2ms : 1s;
        for (const std::size_t host : all) {
            trace(host, "stops with all");
            hosts_.stop(host);
            network_.run_for(random_.between(0s, apart));
        }
        REQUIRE(network_.run_until([&] { return network_.running_count() == 0; }, 10s));
        if (one_in(2)) std::ranges::reverse(all);
        for (const std::size_t host : all) {
            start(host);
            work_for(random_.between(0s, apart));
        }
        lacks_holders_until_ = network_.time() + kReplyWaitMax;
    }
    void boot_before_network() {
        if (is_limited_) return restart_in_turn();
        lacks_holders_until_ = Instant::max();
        const std::size_t host = any_host();
        stop(host);
        network_.partition({{host}, network_.running()});
        is_split_ = true;
        start(host);
        work_for(one_in(4) ? 25s : random_.between(1s, 25s));
        trace(host, "gets its network");
        network_.heal();
        REQUIRE(network_.run_until([&] { return network_.members_agree(); }, 1min));
        trace(host, "has found the others");
        is_split_ = false;
        lacks_holders_until_ = network_.time() + kReplyWaitMax;
    }
    void deploy() {
        std::vector<LeaseWorkers::Worker*> old;
        for (LeaseWorkers::Worker& worker : workers_.all)
            if (!worker.is_draining) old.push_back(&worker);
        for (LeaseWorkers::Worker* const worker : old) {
            worker->is_draining = true;
            hosts_.wake(worker->host);
            work_for(random_.between(0s, 1s));
            add_worker(worker->host);
        }
    }
    // A host comes, and another goes once its workers have finished.
    void scale() {
        const std::size_t old = any_host();
        add_worker(network_.add_node(network_.running()));
        work_for(3s);
        if (one_in(2)) return;
        for (LeaseWorkers::Worker& worker : workers_.all) worker.is_draining |= worker.host == old;
        hosts_.wake(old);
        trace(old, "retires");
        const auto may_go = [&] {
            network_.run_for(500ms);
            std::uint64_t left = 0;
            const bool is_refused = hosts_.queues(old).retire(true, left).has_value();
            network_.settle(old);
            return !is_refused && left == 0 &&
                   std::ranges::all_of(workers_.all, [&](const auto& one) {
                       return one.host != old || one.is_dead;
                   });
        };
        REQUIRE(network_.run_until(may_go, 1min));
        stop(old);
    }
    void pause() {
        const std::size_t host = any_host();
        trace(host, "pauses the queue");
        set_paused(host, true);
        work_for(1s);
        const std::size_t starts = workers_.count_starts();
        one_in(2) ? restart_in_turn() : work_for(2s);
        CHECK(workers_.count_starts() == starts);
        set_paused(host, false);
    }

    std::uint64_t seed_;
    crypto::Random random_;
    QueueHosts hosts_;
    Network& network_ = hosts_.network();
    LeaseWorkers workers_{hosts_};
    bool has_worker_on_each_;
    bool is_split_ = false;
    api::QueueSettings settings_;
    bool is_limited_ = false;
    Duration job_time_max_ = 15s;
    Duration sync_time_max_ = 5ms;
    Instant next_job_at_{};  // as the rate allows
    Instant lacks_holders_until_{};
};

TEST_CASE("routine operation starts no job twice", "[sim][story][routine]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 12);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO("replay with HEARSAY_SIM_SEED=" << seed
                                             << " HEARSAY_SIM_SEEDS=1 ./dev test sim_queues");
        RoutineStory(seed).tell();
    }
}

TEST_CASE("a holder that stops together with the arbiter runs no twin that has lost",
          "[sim][routine]") {
    RoutineStory(116).tell();
}

TEST_CASE("routine operation keeps the limits of a queue", "[sim][story][routine][limits]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 6);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO("replay with HEARSAY_SIM_SEED=" << seed
                                             << " HEARSAY_SIM_SEEDS=1 ./dev test sim_queues");
        RoutineStory(seed).tell_with_limits();
    }
}

TEST_CASE("routine operation keeps the order of each key", "[sim][story][routine][keys]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 6);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO("replay with HEARSAY_SIM_SEED=" << seed
                                             << " HEARSAY_SIM_SEEDS=1 ./dev test sim_queues");
        RoutineStory(seed).tell_with_keys();
    }
}

// With the fewest hosts, the view becomes a mesh whenever one of them restarts.
TEST_CASE("routine operation keeps all its rules in a star", "[sim][story][routine][star]") {
    static constexpr std::array kKinds{&RoutineStory::tell, &RoutineStory::tell_with_limits,
                                       &RoutineStory::tell_with_keys};
    // Each of these stories takes as long as many small ones.
    const std::uint64_t count =
        kKinds.size() + number_from_environment("HEARSAY_SIM_SEEDS", 1) / 16;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO("replay with HEARSAY_SIM_SEED=" << seed
                                             << " HEARSAY_SIM_SEEDS=1 ./dev test sim_queues");
        RoutineStory story(seed, host::GroupView::kMeshMax);
        (story.*kKinds.at((seed + seed / 6) % kKinds.size()))();
    }
}

}  // namespace
}  // namespace hearsay::sim
