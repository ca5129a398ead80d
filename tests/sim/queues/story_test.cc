// A random bad week of one durable queue, all from one seed. These rules hold:
//
//   lost    Every accepted job is done in the end, or listed as failed.
//   undone  A job stays done once all hosts that run have had a moment to hear of it.
//   twice   Without faults a job runs once, and once more for each failure.
//   early   With true clocks no job runs before its delay is over.
//   copies  In the end three holders have the same jobs, and no other host has any.
//   traffic The network falls quiet when the work has ended.
#include <iostream>

#include "tests/catch.h"
#include "tests/sim/chaos/chaos.h"
#include "tests/sim/load/check_shares.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/queues/queue_hosts.h"

namespace hearsay::sim {
namespace {

class QueueStory {
public:
    // `extra`: so many more hosts, and then each has a worker.
    explicit QueueStory(std::uint64_t seed, std::size_t extra = 0)
        : seed_(seed),
          extra_(extra),
          random_(plan_random("queues", seed)),
          // Consecutive seeds begin with different episodes, so that a few of them have all.
          // The first two stories of a star begin with a crash and a partition.
          episodes_{episode(extra > 0 ? seed + 2 : seed), episode(random_.next())},
          hosts_(options()) {}

    static constexpr std::size_t kEpisodeCount = 21;

    void tell() {
        hosts_.on_start = [this](std::size_t job) { check_start(job); };
        for (const std::size_t host : network_.running())
            if (has(&QueueStory::flip_bit)) hosts_.disk(host).use_files();
        for (const std::size_t host : network_.running())
            hosts_.disk(host).sync_time = random_.between(100us, one_in(4) ? 80ms : 5ms);
        if (one_in(2)) hosts_.create(any_host());
        for (std::uint64_t left = 1 + random_.below(3); left > 0; --left) {
            // Programs declare their queue as they start, here on several hosts at once.
            const std::size_t host = any_host();
            add_worker(host);
            hosts_.create(host);
        }
        for (const std::size_t host : network_.running())
            if (extra_ > 0) add_worker(host);
        network_.run_for(2s);
        for (std::size_t turn = 0; turn < (episodes_[0] == &QueueStory::only_work ? 1 : 4);
             ++turn) {
            work_for(random_.between(200ms, 2s));
            has_had_faults_ |= episodes_[turn % 2] != &QueueStory::only_work;
            (this->*episodes_[turn % 2])();
            if (one_in(2)) settle();
        }
        finish_work();
        check_end();
    }

    std::map<std::string, std::string> breaches;  // the first of each rule
    ExemptionCounts exemptions;

private:
    using Habit = QueueHosts::Habit;
    using Job = QueueHosts::Job;
    using Episode = void (QueueStory::*)();

    static Episode episode(std::uint64_t number) {
        static constexpr std::array<Episode, kEpisodeCount> kEpisodes{
            &QueueStory::only_work,          &QueueStory::restart_in_turn,
            &QueueStory::restart_all,        &QueueStory::crash_host,
            &QueueStory::cut_wires,          &QueueStory::disturb_wires,
            &QueueStory::pause_host,         &QueueStory::break_worker,
            &QueueStory::stop_workers,       &QueueStory::set_clock,
            &QueueStory::fill_disk,          &QueueStory::break_disk,
            &QueueStory::damage_disk,        &QueueStory::replace_hosts,
            &QueueStory::retire_host,        &QueueStory::poison_worker,
            &QueueStory::shut_down_for_good, &QueueStory::change_access,
            &QueueStory::hang_disk,          &QueueStory::flip_bit,
            &QueueStory::change_settings};
        return kEpisodes.at(number % kEpisodeCount);
    }
    bool has(Episode one) const { return std::ranges::count(episodes_, one) > 0; }
    // Any host may be the last one left to decide, and no story has more than 64.
    Options options() {
        Options made = ethernet(3 + extra_ + random_.below(4), seed_);
        for (std::size_t host = 0; host < 64 && has(&QueueStory::change_access); ++host)
            made.keepers.insert(host);
        return made;
    }
    std::size_t add_host() {
        if (has(&QueueStory::flip_bit)) hosts_.disk(network_.size()).use_files();
        return network_.add_node(network_.running());
    }

    bool one_in(std::uint64_t count) { return random_.below(count) == 0; }
    std::size_t any_of(const std::vector<std::size_t>& hosts) {
        return hosts.at(random_.below(hosts.size()));
    }
    std::size_t any_host() { return any_of(network_.running()); }
    void trace(const std::string& what) const {
        if (is_verbose()) std::cout << network_.elapsed() / 1ms << " ms: " << what << '\n';
    }
    std::size_t pick(const std::string& fate) {
        // Among many hosts, chance alone would seldom strike the hub.
        const std::size_t host =
            extra_ > 0 && one_in(2) ? hosts_.coordinator_of(network_.running()) : any_host();
        trace("host " + std::to_string(host) + " " + fate);
        return host;
    }
    void object(const std::string& rule, const std::string& what) {
        trace(rule + ": " + what);
        breaches.emplace(rule, "at " + std::to_string(network_.elapsed() / 1ms) + " ms " + what);
    }
    std::string describe(std::size_t number) const {
        const Job& job = hosts_.jobs[number];
        const auto at = [&](Instant time) {
            return ' ' + std::to_string((network_.elapsed() - (network_.time() - time)) / 1ms);
        };
        std::string text = "job " + std::to_string(number) + ", published at" + at(job.published) +
                           " on " + std::to_string(job.copies) + " disks, started at";
        for (const Instant start : job.starts) text += at(start);
        return job.confirmed ? text + ", confirmed at" + at(*job.confirmed) : text;
    }

    // ---- work

    void add_worker(std::size_t host) {
        trace("a worker starts on host " + std::to_string(host));
        hosts_.add_worker({host, one_in(2) ? 1U : 32U, random_.between(1ms, 20ms), attempts_});
    }
    void stop_all_workers() {
        for (QueueHosts::Worker& worker : hosts_.workers) {
            worker.is_stopped = true;
            hosts_.wake(worker.host);
        }
    }
    void publish_some(std::size_t host) {
        std::vector<Job> together;
        for (std::uint64_t left = 1 + random_.below(one_in(2) ? 2 : 12); left > 0; --left) {
            Job job{one_in(50) ? random_.below(100'000) : 0};
            if (one_in(4)) job.topic = "jobs/" + std::to_string(random_.below(30));
            if (one_in(20)) job.delay = std::chrono::seconds(1 + random_.below(20));
            if (one_in(20)) job.key = std::to_string(random_.below(10));
            if (one_in(20)) job.failures = 1 + random_.below(4);
            one_in(2) ? together.push_back(std::move(job))
                      : void(hosts_.publish(host, std::move(job)));
        }
        hosts_.publish_together(host, std::move(together));
    }
    void work_for(Duration duration) {
        for (const Instant end = network_.time() + duration; network_.time() < end;) {
            publish_some(any_host());
            network_.run_for(std::min(random_.between(1ms, 500ms), end - network_.time()));
        }
    }
    // All hosts that run come to know all, so what is done by now has to stay done.
    void settle() {
        const Instant from = network_.time();
        network_.run_until([&] { return network_.members_agree(); }, 2min);
        network_.run_for(20s);
        done_until_ = from;
    }

    // ---- episodes

    void only_work() { work_for(20s); }
    void restart_in_turn() {
        for (const std::size_t host : network_.running()) {
            trace("host " + std::to_string(host) + " restarts");
            publish_some(host);
            hosts_.stop_and_wait(host);
            work_for(random_.between(0s, 1s));
            network_.restart(host);
            work_for(random_.between(0s, 2s));
        }
    }
    void restart_all() {
        const std::vector<std::size_t> all = network_.running();
        const Stop stop = one_in(2) ? Stop::clean : Stop::power_cut;
        trace(stop == Stop::clean ? "all hosts stop" : "the power fails");
        publish_some(any_host());
        network_.run_for(random_.between(0ms, 20ms));
        for (const std::size_t host : all)
            stop == Stop::clean ? hosts_.stop(host) : network_.kill(host, stop);
        network_.run_until([&] { return network_.running_count() == 0; }, 10s);
        network_.run_for(random_.between(3s, 2min));
        for (const std::size_t host : all) network_.restart(host);
    }
    // It returns with jobs that have long been done.
    void crash_host() {
        const std::size_t host = pick("crashes");
        publish_some(host);
        network_.run_for(random_.between(0ms, 20ms));
        network_.kill(host);
        work_for(random_.between(0s, 10s));
        if (one_in(4)) network_.run_for(7min);
        trace("it starts");
        network_.restart(host);
    }
    void cut_wires() {
        trace(one_in(3) ? cut_one_way(network_) : partition_at_random(network_));
        work_for(random_.between(1s, 15s));
        if (one_in(4)) network_.run_for(7min);
        trace("the wires heal");
        network_.heal();
    }
    void disturb_wires() {
        trace("wires are disturbed");
        const Faults before =
            std::exchange(network_.faults(), faults_of(FaultClasses(random_.next()), random_));
        work_for(random_.between(2s, 10s));
        network_.faults() = before;
    }
    void pause_host() {
        const std::size_t host = pick("pauses");
        network_.pause(host);
        work_for(random_.between(100ms, 15s));
        network_.resume(host);
    }
    void break_worker() {
        QueueHosts::Worker& worker =
            hosts_.add_worker({pick("gets a broken worker"), 8, 1ms, attempts_});
        worker.habit = one_in(2) ? Habit::fails : Habit::hangs;
        work_for(random_.between(2s, 25s));
        worker.is_stopped = true;
        hosts_.wake(worker.host);
    }
    void poison_worker() {
        trace("a job kills its workers");
        hosts_.publish(any_host(), {.kills = true});
        const std::size_t last = hosts_.jobs.size() - 1;
        work_for(10s);
        hosts_.jobs[last].kills = false;
    }
    void stop_workers() {
        trace("the workers move");
        stop_all_workers();
        work_for(random_.between(1s, 10s));
        network_.run_for(random_.between(0s, 2min));
        add_worker(any_host());
    }
    // Some errors are too large for the flood.
    void set_clock() {
        const std::size_t host = pick("has a wrong clock");
        const auto error_ms =
            static_cast<std::int64_t>(random_.below(one_in(2) ? 60'000 : 7'200'000));
        has_had_wrong_clock_ = true;
        longest_clock_error_ = std::max<Duration>(longest_clock_error_, 1ms * error_ms);
        network_.set_clock_offset(host, one_in(2) ? error_ms : -error_ms);
        trace("by " + std::to_string(network_.clock_error_ms(host)) + " ms");
        work_for(random_.between(2s, 15s));
        network_.set_clock_offset(host, 0);
    }
    void fill_disk() {
        std::vector<std::size_t> full{pick("has a full disk")};
        if (one_in(2)) full.push_back(pick("has a full disk"));
        for (const std::size_t host : full) hosts_.disk(host).has_room = false;
        work_for(random_.between(2s, 15s));
        for (const std::size_t host : full) hosts_.disk(host).has_room = true;
    }
    void break_disk() {
        const std::size_t host = pick("has a disk that fails");
        hosts_.disk(host).is_broken = true;
        work_for(random_.between(1s, 15s));
        hosts_.disk(host).is_broken = false;
    }
    void hang_disk() {
        const std::size_t host = pick("has a disk that hangs");
        hosts_.disk(host).is_hanging = true;
        work_for(random_.between(1s, 30s));
        hosts_.disk(host).is_hanging = false;
    }
    // Only one disk is lost at a time, and with it only jobs whose publishers were warned.
    void prepare_loss_of_disk() {
        settle();
        first_job_at_risk_ = hosts_.jobs.size();
        work_for(random_.between(0s, 1s));
    }
    void excuse_only_copies() {
        for (std::size_t job = first_job_at_risk_; job < hosts_.jobs.size(); ++job)
            if (hosts_.jobs[job].copies < 2) excused_.insert(job);
    }
    void damage_disk() {
        prepare_loss_of_disk();
        hosts_.disk(pick("has a damaged database")).is_damaged = true;
        excuse_only_copies();
        work_for(3s);
        settle();
    }
    void flip_bit() {
        stop_all_workers();
        work_for(2s);
        prepare_loss_of_disk();
        hosts_.disk(pick("has a flipped bit")).flip_bit(random_.next());
        excuse_only_copies();
        add_worker(any_host());
        work_for(3s);
        settle();
    }
    // With a backlog, in any order, and from all at once to minutes apart. Nothing is excused.
    void shut_down_for_good() {
        stop_all_workers();
        std::vector<std::size_t> old = network_.running();
        const std::vector<std::size_t> added{add_host(), add_host(), add_host()};
        work_for(3s);
        settle();
        const std::array<Duration, 3> gaps{20ms, 3s, 2min};
        for (const Duration gap_max = gaps.at(random_.below(3)); !old.empty();) {
            const std::size_t host = any_of(old);
            trace("host " + std::to_string(host) + " shuts down for good");
            publish_some(any_of(old));
            network_.run_for(random_.between(0ms, 20ms));
            hosts_.stop(host);
            std::erase(old, host);
            network_.run_for(random_.between(0ms, gap_max));
        }
        network_.run_for(10s);
        add_worker(any_of(added));
        work_for(2s);
        network_.run_for(host::HolderChoice::kReplaceAfter);
    }
    void change_access() {
        settle();
        const std::size_t keeper = pick("restricts the queue");
        const std::string key = host::GroupName{QueueHosts::kQueue, true}.key();
        const std::string role = "role" + std::to_string(hosts_.jobs.size());
        for (const std::size_t host : network_.running())
            if (one_in(2))
                REQUIRE(!network_.decide(keeper, gossip::SetRole{network_.node(host).id, role}));
        REQUIRE(!network_.decide(keeper, gossip::LimitTopics{key, {role}}));
        work_for(random_.between(1s, 15s));
        trace("the restriction ends");
        REQUIRE(!network_.decide(keeper, gossip::LimitTopics{key, {}}));
    }
    void change_settings() {
        settle();
        const std::size_t host = pick("pauses and narrows the queue");
        for (const bool is_paused : {true, false}) {
            publish_some(any_host());
            REQUIRE(!hosts_.queues(host).set_paused(QueueHosts::kQueue, is_paused));
            hosts_.create(host, {.name = QueueHosts::kQueue,
                                 .topics = {is_paused ? "jobs/1*" : "jobs/*"},
                                 .replaces_topics = true});
            work_for(random_.between(1s, 5s));
        }
    }
    // With a backlog. In the end none of the first holders is left.
    void replace_hosts() {
        stop_all_workers();
        for (const std::size_t host : hosts_.holders(any_host())) {
            if (!network_.is_running(host)) continue;
            prepare_loss_of_disk();
            trace("host " + std::to_string(host) + " dies for good");
            publish_some(host);
            network_.run_for(random_.between(0ms, 20ms));
            network_.kill(host);
            excuse_only_copies();
            add_host();
            work_for(5s);
            network_.run_for(host::HolderChoice::kReplaceAfter + 30s);
        }
        add_worker(any_host());
    }
    void retire_host() {
        settle();
        const std::size_t host = pick("retires");
        add_host();
        work_for(3s);
        const auto has_handed_over = [&] {
            std::uint64_t left = 0;
            const bool is_refused = hosts_.queues(host).retire(true, left).has_value();
            network_.settle(host);
            return !is_refused && left == 0;
        };
        if (!network_.run_until(has_handed_over, 60s)) object("copies", "a host cannot retire");
        hosts_.stop_and_wait(host);
        add_worker(any_host());
    }

    // ---- the rules

    void check_start(std::size_t number) {
        const Job& job = hosts_.jobs[number];
        if (job.confirmed && *job.confirmed < done_until_) object("undone", describe(number));
        const bool is_repeat = job.starts.size() > job.failures + 1 || job.unflagged_starts != 1;
        if (exemptions.judge(Check::queued_start,
                             has_had_faults_ ? Exemption::after_fault : Exemption::none, is_repeat))
            object("twice", describe(number));
        if (job.delay > 0s &&
            exemptions.judge(Check::delayed_start,
                             has_had_wrong_clock_ ? Exemption::wrong_clock : Exemption::none,
                             network_.time() + 2ms < job.published + job.delay))
            object("early", describe(number));
    }
    // A clock that was ahead has delayed some jobs by as much.
    void finish_work() {
        trace("all is calm");
        settle();
        const auto is_through = [&] {
            return std::ranges::all_of(network_.running(), [&](std::size_t host) {
                const api::QueueCounts counts = hosts_.stored(host);
                return counts.waiting + counts.delayed == 0;
            });
        };
        for (const Instant end = network_.time() + 20min + longest_clock_error_;
             !is_through() && network_.time() < end;)
            network_.run_for(10s);
        settle();
    }
    void check_end() {
        const std::size_t asker = any_host();
        const auto listed = hosts_.command(asker, {.query = {.limit = 1000}});
        if (!listed) return object("lost", "no holder answers");
        std::set<std::string> covered_keys;
        std::set<gossip::MessageId> failed;
        for (const host::ListedJob& job : listed->jobs)
            if (job.phase == host::JobPhase::failed)
                failed.insert(job.id);
            else
                trace("a job is still open after " + std::to_string(job.state.attempts) +
                      " attempts, with the flags " + std::to_string(job.state.flags()) +
                      ", due at " + std::to_string(job.state.due_ms));
        const auto is_covered = [&](const Job& job) {
            return job.confirmed || (job.id && failed.contains(*job.id));
        };
        for (const Job& job : hosts_.jobs)
            if (is_covered(job) && !job.key.empty()) covered_keys.insert(job.key);
        for (std::size_t number = 0; number < hosts_.jobs.size(); ++number) {
            const Job& job = hosts_.jobs[number];
            Exemption exemption =
                excused_.contains(number) ? Exemption::only_copy : Exemption::none;
            if (covered_keys.contains(job.key)) exemption = Exemption::duplicate_id;
            if (job.copies > 0 && exemptions.judge(Check::queued_job, exemption, !is_covered(job)))
                object("lost", describe(number));
            if (job.confirmed && job.id && failed.contains(*job.id))
                object("undone", describe(number));
        }
        check_copies(asker, failed.size());
        // New links probe their paths for a moment, so it looks more than once.
        for (int looks = 0; looks < 3; ++looks)
            if (is_quiet()) return;
        object("traffic", "it does not end");
    }
    // Heartbeats take about a sixth of this.
    bool is_quiet() {
        const std::uint64_t before = network_.traffic().bytes;
        network_.run_for(10s);
        return network_.traffic().bytes - before <= 100'000 * network_.running_count();
    }
    void check_copies(std::size_t asker, std::size_t failed) {
        const std::vector<std::size_t> holders = hosts_.holders(asker);
        if (holders.size() != host::HolderChoice::kWanted)
            object("copies", std::to_string(holders.size()) + " holders");
        for (const std::size_t host : network_.running()) {
            const std::uint64_t count = hosts_.stored(host).jobs();
            if (count != (std::ranges::count(holders, host) > 0 ? failed : 0))
                object("copies", "host " + std::to_string(host) + " has " + std::to_string(count) +
                                     " jobs, of which " + std::to_string(failed) + " have failed");
        }
    }

    std::uint64_t seed_;
    std::size_t extra_;
    crypto::Random random_;
    std::array<Episode, 2> episodes_;
    QueueHosts hosts_;
    Network& network_ = hosts_.network();
    std::uint64_t attempts_ = one_in(2) ? 3 : 8;
    Instant done_until_{};
    bool has_had_faults_ = false;
    bool has_had_wrong_clock_ = false;
    Duration longest_clock_error_{};
    std::size_t first_job_at_risk_ = 0;
    std::set<std::size_t> excused_;
};

// Returns the exemptions that the stories have used.
ExemptionCounts tell_queue_stories(std::uint64_t count, std::size_t extra) {
    ExemptionCounts exemptions;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        QueueStory story(seed, extra);
        story.tell();
        for (const auto& [rule, what] : story.breaches)
            FAIL_CHECK(rule << ": " << what << "; replay with HEARSAY_SIM_SEED=" << seed
                            << " HEARSAY_SIM_SEEDS=1 ./dev test sim_queues");
        exemptions += story.exemptions;
    }
    return exemptions;
}

TEST_CASE("an accepted job stays until it is done, whatever befalls its hosts", "[sim][story]") {
    const std::uint64_t count =
        number_from_environment("HEARSAY_SIM_SEEDS", QueueStory::kEpisodeCount);
    check_shares(tell_queue_stories(count, 0), count >= QueueStory::kEpisodeCount);
}

// Each of these stories takes several times as long.
TEST_CASE("an accepted job stays until it is done, also in a star", "[sim][story][star]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 2);
    tell_queue_stories(std::min<std::uint64_t>(count, 2 * QueueStory::kEpisodeCount),
                       host::GroupView::kMeshMax - 1);
}

}  // namespace
}  // namespace hearsay::sim
