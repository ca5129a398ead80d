#include "tests/sim/programs/story.h"

#include "tests/sim/chaos/chaos.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/watcher.h"

namespace hearsay::sim {
namespace {

using ReaderKind = ReaderHistory::Kind;

constexpr std::size_t kKeeper = 0;
constexpr std::size_t kSlowHost = 2;
constexpr std::uint64_t kStoreSize = 2 << 20;
constexpr Duration kShortLifetime = 4s;
// A switch port under the spanning tree protocol forwards after this time.
constexpr Duration kNetworkDelayMax = 30s;
// Two wrong clocks stay within flood.clock_skew_max of each other.
constexpr Duration kClockErrorMax = 2min;
// Longer than a loss takes to be reported, and than a late worker holds a job.
constexpr Duration kCalmTime = 40s;
// Heartbeats take about a tenth of it.
constexpr std::uint64_t kQuietBytesPerHostSecond = 10'000;

}  // namespace

std::vector<Story::Episode> Story::all_episodes(Routes routes) {
    std::vector<Episode> all{{"programs stop", &Story::stop_programs},
                             {"programs fall behind", &Story::hold_up_programs},
                             {"a host restarts", &Story::restart_host},
                             {"a host crashes", &Story::crash_host},
                             {"a host starts before its network", &Story::restart_before_network},
                             {"the power fails", &Story::cut_power},
                             {"a publisher restarts", &Story::restart_publisher},
                             {"all hosts restart", &Story::restart_all},
                             {"the workers move", &Story::move_workers},
                             {"a group begins beside a waiting store", &Story::begin_group_late},
                             {"workers come and go", &Story::change_workers},
                             {"wires are cut", &Story::cut_wires},
                             {"a host pauses", &Story::pause_host},
                             {"wires are disturbed", &Story::disturb_wires},
                             {"a topic is restricted", &Story::restrict_topic},
                             {"a host is banned", &Story::ban_host},
                             {"logs fill the stores", &Story::fill_stores},
                             {"a slow host is crowded", &Story::crowd_slow_host}};
    if (routes == Routes::random)
        all.insert(all.end(), {{"pairs are blocked", &Story::block_pairs},
                               {"a reader comes late", &Story::come_late},
                               {"readers come and go", &Story::change_readers},
                               {"a host restarts twice", &Story::restart_twice},
                               {"hosts restart in turn", &Story::restart_in_turn}});
    return all;
}

void Story::plan_routes(Options& options) {
    static const std::array<std::vector<std::string>, 5> kRouted{
        {{"*"}, {"*"}, {"orders/*", "jobs/*", "debug"}, {"orders/new", "jobs/a", "logs/*"}, {}}};
    crypto::Random random = plan_random("routes", options.seed);
    options.nodes += 2;
    const bool has_sites = random.below(4) == 0;
    const bool is_alike = random.below(2) == 0;
    for (std::size_t node = 0; node < options.nodes; ++node) {
        HostSettings& host = options.host(node);
        host.config.flood.routed = kRouted.at(is_alike ? 0 : random.below(kRouted.size()));
        if (!has_sites) continue;
        host.config.flood.site_tag = "site";
        host.tags = {{"site", node % 2 == 0 ? "east" : "west"}};
    }
    if (random.below(4) == 0) options.host(3).is_firewalled = true;
    if (random.below(3) != 0) return;
    options.host(1).config.flood.leaf = true;
    options.host(1).config.flood.topics = {"orders/*", "jobs/*", "debug"};
}

Story::Plan Story::plan_of(std::uint64_t seed, Routes routes) {
    crypto::Random random = plan_random("story", seed);
    Plan plan{ethernet(4 + random.below(3), seed), {}};
    plan.options.keepers = {kKeeper};
    plan.options.config.limits.store = kStoreSize;
    plan.options.config.flood.lifetime = kShortLifetime;
    if (routes == Routes::all) plan.options.config.flood.routed = {"*"};
    if (routes == Routes::random) plan_routes(plan.options);
    // Consecutive seeds begin with different kinds, so that a few of them have all.
    const std::vector<Episode> all = all_episodes(routes);
    std::vector<Episode> kinds{all[seed % all.size()]};
    for (std::uint64_t more = random.below(4); more > 0; --more)
        kinds.push_back(all[random.below(all.size())]);
    plan.episodes = kinds;
    for (std::uint64_t more = 1 + random.below(3); more > 0; --more)
        plan.episodes.push_back(kinds[random.below(kinds.size())]);
    // Two stories in seven have faulty clocks beside their episodes.
    plan.steps_clocks = seed % 7 == 5;
    if (seed % 7 == 6) {
        const auto place = static_cast<std::ptrdiff_t>(random.below(plan.episodes.size()));
        plan.episodes.insert(plan.episodes.begin() + place,
                             {"a host's uptime stands still", &Story::freeze_host});
    }
    plan.works_when_calm = seed % 5 == 2;  // the wait doubles the cost of a story
    return plan;
}

Story::Story(std::uint64_t seed, Routes routes) : Story(plan_of(seed, routes)) {}

Story::Story(Plan plan)
    : episodes_(std::move(plan.episodes)),
      steps_clocks_(plan.steps_clocks),
      works_when_calm_(plan.works_when_calm),
      hosts_(std::move(plan.options), Hosts::Start::with_daemons) {}

void Story::tell() {
    history_.has_failing_jobs = one_in(2);
    add_reader(ReaderKind::durable, any_host());
    if (episodes_.front().happen != &Story::begin_group_late && !one_in(4))
        add_reader(ReaderKind::worker, any_host());
    for (std::uint64_t left = 2 + random_.below(5); left > 0; --left) add_any_reader(any_host());
    for (std::uint64_t left = random_.below(3); left > 0; --left) {
        hosts_.add<Responder>(any_host(), Responder::Habits{});
        has_responder_ = true;
    }
    for (std::size_t host = 0; host < outcast(); ++host) hosts_.add<ValueWatcher>(host);
    // Nobody publishes on its topic, so each of its gaps is needless.
    hosts_.add<ReadingProgram>(ReaderHistory{ReaderKind::durable, any_host(), {"alarm"}});
    form_network();
    for (const Episode& episode : episodes_) {
        // Some stories begin with empty stores, in which nothing stands before the episode's own.
        if (!happened_.empty() || one_in(2)) work_for(random_.between(500ms, 4s));
        if (one_in(2)) add_any_reader(any_host());
        hosts_.trace(episode.name);
        happened_.insert(episode.name);
        if (steps_clocks_) step_clock_soon();
        if (episode.happen != &Story::change_workers || steps_clocks_)
            history_.first_fault = std::min(history_.first_fault, network_.time());
        (this->*episode.happen)();
    }
    work_for(1s);
    if (works_when_calm_) work_when_calm();
    calm_down();
    // The watchers take a last look.
    for (std::size_t host = 0; host < outcast(); ++host) hosts_.wake(host);
    network_.run_for(1ms);
    for (std::size_t host = 0; host < network_.size(); ++host)
        for (const api::Group& group : hosts_.daemon(host)->messaging().groups().list(true))
            history_.hosts[host].jobs_waiting = group.waiting.value_or(0) + group.recently_lost;
    hosts_.judge().check_end();
    check_traffic_ends();
}

// ---- programs -----------------------------------------------------------------------------------

ReadingProgram& Story::add_reader(ReaderKind kind, std::size_t host) {
    static const std::array<std::vector<std::string>, 3> kPatterns{
        {{"orders/*"}, {"orders/new"}, {"orders/*", "debug"}}};
    ReaderHistory reader{kind, host, kPatterns.at(random_.below(kPatterns.size()))};
    if (kind == ReaderKind::worker) reader.patterns = {"jobs/*"};
    if (kind == ReaderKind::durable || kind == ReaderKind::resuming) {
        reader.in_order = one_in(2);
        if (one_in(4)) reader.since = 2s;
    }
    hosts_.trace("reader " + std::to_string(readers_.size()) + " of kind " +
                 std::to_string(static_cast<int>(kind)) + " starts on host " +
                 std::to_string(host));
    return *readers_.emplace_back(&hosts_.add<ReadingProgram>(std::move(reader)));
}

void Story::add_any_reader(std::size_t host) {
    add_reader(static_cast<ReaderKind>(random_.below(4)), host);
}

void Story::set_stopped(SimulatedProgram& program, bool is_stopped) {
    program.is_stopped = is_stopped;
    hosts_.wake(program.host());
}

// A burst of one connection, whose messages may differ in all that decides how they are batched.
void Story::publish_some(std::size_t publisher) {
    constexpr std::array kTopics{"debug", "orders/new", "orders/paid", "jobs/a", "jobs/b"};
    const auto any_lifetime = [&] { return one_in(3) ? kShortLifetime : Duration(1h); };
    Hosts::Post post{publisher, "", any_lifetime(),
                     static_cast<std::uint8_t>(1 + random_.below(2))};
    if (has_kept_ && one_in(6)) post.lifetime = 2h;
    const bool is_varied = one_in(3) && post.lifetime <= 1h;
    for (std::uint64_t left = 1 + random_.below(one_in(2) ? 2 : 12); left > 0; --left) {
        post.topic = kTopics.at(random_.below(kTopics.size()));
        post.to.reset();
        if (is_varied) post.lifetime = any_lifetime();
        if (is_varied && has_addressed_ && post.topic != "debug" && one_in(2)) post.to = any_host();
        post.has_default_lifetime = post.lifetime == kShortLifetime && post.connection == 1;
        hosts_.publish(post);
    }
}

void Story::work_for(Duration duration) {
    for (const Instant end = network_.time() + duration; network_.time() < end;) {
        publish_some(random_.below(network_.size()));
        if (one_in(6)) hosts_.add<Asker>(RequestHistory{any_host(), one_in(2), has_responder_});
        network_.run_for(std::min(random_.between(1ms, 500ms), end - network_.time()));
    }
}

void Story::stop_programs() {
    std::vector<ReadingProgram*> stopped;
    std::ranges::copy_if(readers_, std::back_inserter(stopped), [&](auto*) { return one_in(2); });
    for (ReadingProgram* const reader : stopped) set_stopped(*reader, true);
    // Sometimes only the topics of others expire meanwhile.
    if (one_in(2)) work_for(random_.between(0s, 2s));
    hosts_.publish({any_host(), "metrics", kShortLifetime});
    network_.run_for(random_.between(0s, 3 * kShortLifetime));
    if (one_in(3)) {
        const std::size_t host = any_host();
        stop_host(host);
        network_.restart(host);
    }
    for (ReadingProgram* const reader : stopped) set_stopped(*reader, false);
}

void Story::hold_up_programs() {
    const Duration time = random_.between(1s, 3 * kShortLifetime);
    for (ReadingProgram* const reader : readers_)
        if (one_in(2)) reader->busy_until = network_.time() + time;
    work_for(time);
    for (std::size_t host = 0; host < network_.size(); ++host) hosts_.wake(host);
}

// Each one that leaves finishes its jobs first, as under a service manager.
void Story::change_workers() {
    add_reader(ReaderKind::worker, any_host());
    std::vector<ReadingProgram*> passing;
    for (int turn = 0; turn < 12; ++turn) {
        passing.push_back(&add_reader(ReaderKind::worker, any_host()));
        work_for(random_.between(100ms, 1s));
        ReadingProgram& worker = *passing[random_.below(passing.size())];
        if (worker.connection() != nullptr && !worker.reader().is_dismissed) worker.dismiss();
    }
    work_for(5s);
    for (ReadingProgram* const worker : passing)
        if (worker->reader().is_dismissed) set_stopped(*worker, true);
}

// ---- hosts --------------------------------------------------------------------------------------

void Story::unplug(const std::set<std::size_t>& hosts) {
    history_.cuts.push_back({network_.time()});
    history_.splits.push_back({network_.time()});
    for (const std::size_t host : hosts) {
        hosts_.trace("host " + std::to_string(host) + " has no network");
        history_.hosts[host].offline.push_back({network_.time()});
        network_.fabric().set_group(host, static_cast<std::uint32_t>(1 + host));
    }
}

void Story::plug_in() {
    hosts_.trace("the network comes");
    network_.heal();
    const auto all_list_each_other = [&] {
        for (std::size_t one = 0; one < outcast(); ++one)
            for (std::size_t other = 0; other < outcast(); ++other)
                if (one != other && network_.state_of(other, one) != gossip::MemberState::alive)
                    return false;
        return true;
    };
    if (!network_.run_until(all_list_each_other, 2min))
        hosts_.judge().object("stalled", "the hosts do not find each other");
    history_.cuts.back().until = history_.splits.back().until = network_.time();
    for (HostHistory& host : history_.hosts) set_open(host.offline, false, network_.time());
}

void Story::set_clock_error(std::size_t host, Duration error) {
    hosts_.trace("the clock of host " + std::to_string(host) + " is off by " +
                 std::to_string(error / 1ms) + " ms");
    network_.set_clock_offset(host, error / 1ms);
    set_open(history_.hosts[host].wrong_clock, error != 0s, network_.time());
}

void Story::step_clock_soon() {
    const std::size_t host = any_host();
    const Duration size = random_.between(1s, one_in(2) ? 5s : kClockErrorMax);
    const Duration error = one_in(2) ? size : -size;
    const Duration delay = random_.between(0s, 4s);
    network_.at(delay, [this, host, error] { set_clock_error(host, error); });
    network_.at(delay + random_.between(100ms, 8s), [this, host] { set_clock_error(host, 0s); });
}

// The first programs are at work before any two hosts have met. Sometimes one host meets the others
// only when they have a history.
void Story::form_network() {
    if (one_in(4)) {
        history_.first_fault = network_.time();
        unplug({1 + random_.below(outcast() - 1)});
        work_for(random_.between(1s, kNetworkDelayMax));
    } else {
        unplug({});
        if (one_in(2)) publish_some(any_host());
    }
    plug_in();
}

// One or two hosts boot with what they had on disk, often with a wrong clock and before their
// network. The requests that they have answered are still in the others' stores.
void Story::cut_power() {
    const std::set<std::size_t> dark{any_host(), any_host()};
    const std::size_t asker = any_host();
    std::set<std::size_t> wrong;
    const auto upset_clock = [&](std::size_t host) {
        const Duration error = random_.between(1s, one_in(2) ? 5s : kClockErrorMax);
        set_clock_error(host, one_in(3) ? error : -error);
        wrong.insert(host);
    };
    hosts_.add<Responder>(*dark.begin(), Responder::Habits{});
    if (one_in(3)) upset_clock(asker);
    for (int i = 0; i < 5; ++i) {
        work_for(200ms);
        hosts_.add<Asker>(RequestHistory{asker, false, true, 2min});
    }
    has_responder_ = true;
    work_for(random_.between(1ms, 2s));
    for (const std::size_t host : dark) network_.kill(host, Stop::power_cut);
    work_for(random_.between(0s, 2 * kShortLifetime));
    const bool is_late = !one_in(3);
    unplug(is_late ? dark : std::set<std::size_t>{});
    for (const std::size_t host : dark) {
        if (!one_in(3)) upset_clock(host);
        network_.restart(host);
        if (one_in(2)) add_any_reader(host);
    }
    if (is_late) work_for(random_.between(0s, kNetworkDelayMax));
    plug_in();
    work_for(random_.between(3s, 8s));
    for (const std::size_t host : wrong) set_clock_error(host, 0s);
}

void Story::restart_host() {
    const std::size_t host = any_host();
    if (one_in(2)) network_.run_for(2 * kShortLifetime);  // its readers finish everything
    for (std::uint64_t left = 1 + random_.below(2); left > 0; --left) {
        stop_host(host);
        if (one_in(2)) work_for(random_.between(0s, 3 * kShortLifetime));
        network_.restart(host);
        network_.run_for(random_.between(0s, 1s));
    }
}

void Story::crash_host() {
    const std::size_t host = any_host();
    network_.kill(host);
    work_for(random_.between(0s, 2 * kShortLifetime));
    network_.restart(host);
}

// Some of its programs have a backlog. Its network comes a little late, or after the store's wait.
void Story::restart_before_network() {
    const std::size_t host = any_host();
    const bool is_undisturbed = history_.noise.empty() && happened_.size() == 1;
    std::vector<ReadingProgram*> behind;
    for (ReadingProgram* const reader : readers_)
        if (reader->host() == host && !one_in(3)) behind.push_back(reader);
    for (ReadingProgram* const reader : behind) set_stopped(*reader, true);
    work_for(1s);
    network_.run_for(500ms);
    stop_host(host);
    const Duration late =
        one_in(3) ? random_.between(0s, 4s) : random_.between(6s, kNetworkDelayMax);
    const Instant plugged_at = network_.time() + late;
    unplug({host});
    network_.restart(host);
    for (ReadingProgram* const reader : behind) set_stopped(*reader, false);
    if (one_in(4)) {
        network_.run_for(late / 2);
        stop_host(host);
        network_.restart(host);
    }
    network_.run_for(std::max(plugged_at - network_.time(), Duration{}));
    plug_in();
    network_.run_for(2s);
    // All that lived when the network came is back by now, and the rest had expired by then.
    if (!is_undisturbed || late < 6s || history_.hosts[host].down.size() > 1 ||
        history_.cuts.size() > 2)
        return;
    ReadingProgram& late_reader = hosts_.add<ReadingProgram>(
        ReaderHistory{ReaderKind::resuming, host, {"orders/*"}, false, 10min});
    // It waits for offers if no member of a route has all.
    network_.run_for(history_.routed_deliveries == 0 ? 100ms : 2s);
    if (late_reader.connection()->subscriber().follower().is_replaying())
        hosts_.judge().object("stalled", "a reader on host " + std::to_string(host) + " waits");
}

// Its last messages before the stop and its first after the start are on their way together.
void Story::restart_publisher() {
    const std::size_t host = any_host();
    history_.noise.push_back({network_.time()});
    network_.faults().loss = random_.unit() * 0.2;
    for (std::uint64_t left = 1 + random_.below(3); left > 0; --left) {
        for (int i = 0; i < 5; ++i) publish_some(host);
        stop_host(host);
        network_.restart(host);
        for (int i = 0; i < 5; ++i) publish_some(host);
        network_.run_for(1s);
    }
    network_.faults().loss = 0;
    history_.noise.back().until = network_.time();
}

// The stores lose everything, the farewells of groups too.
void Story::restart_all() {
    history_.splits.push_back({network_.time()});
    for (std::size_t host = 0; host < network_.size(); ++host) network_.kill(host, Stop::clean);
    network_.run_for(random_.between(3s, 8s));
    for (std::size_t host = 0; host < network_.size(); ++host) network_.restart(host);
    history_.splits.back().until = network_.time();
}

// The hosts with workers stop, and one that has just restarted takes over. It has only their
// farewells to say which jobs are done, and those come back from its neighbours.
void Story::move_workers() {
    add_reader(ReaderKind::worker, any_host());
    std::set<std::size_t> former;
    for (const ReadingProgram* const reader : readers_)
        if (reader->reader().kind == ReaderKind::worker) former.insert(reader->host());
    std::size_t next = 0;
    while (former.contains(next)) ++next;
    if (next == outcast() || history_.hosts[outcast()].is_outcast) return;
    // The store waits for five seconds, and so long the group must wait too. Durable jobs are on
    // its disk, and would be done again after that. Others come back before their farewell.
    const bool is_late = !has_kept_;
    network_.run_for(2s);
    const Instant first_job = network_.time();
    for (int i = 0; i < 40; ++i) {
        hosts_.publish({*former.begin(), "jobs/a", !is_late && i < 5 ? 2h : 1h, 1, {}, 4000});
        network_.run_for(10ms);
    }
    network_.run_for(8s);
    for (const std::size_t host : former) stop_host(host);
    work_for(random_.between(0s, 1s));
    stop_host(next);
    history_.cuts.push_back({network_.time()});
    network_.fabric().set_group(next, 1);
    network_.restart(next);
    readers_.push_back(&hosts_.add<ReadingProgram>(
        ReaderHistory{ReaderKind::worker, next, {"jobs/*"}, false, network_.time() - first_job}));
    network_.run_for(is_late ? random_.between(6s, 8s) : random_.between(3200ms, 3800ms));
    // The backlog takes longer than a group waits after its first link.
    if (is_late) network_.bottlenecks().set_access(next, {kMbit});
    network_.heal();
    network_.connect(next, network_.node(outcast()).at);
    history_.cuts.back().until = network_.time();
    work_for(4s);
    if (is_late) network_.bottlenecks().set_access(next, {});
    for (const std::size_t host : former) network_.restart(host);
}

// A restarted host waits for a batch that nobody has any more. Meanwhile a group begins on another
// host, does some jobs, and leaves its farewell behind that wait.
void Story::begin_group_late() {
    const std::size_t next = any_host();
    const std::size_t first = (next + 1) % outcast();
    history_.cuts.push_back({network_.time()});
    if (history_.group_began) history_.splits.push_back({network_.time(), network_.time() + 10s});
    network_.fabric().set_group(next, 1);
    hosts_.publish({next, "metrics", 1h});
    stop_host(next);
    network_.heal();
    network_.restart(next);
    network_.run_for(1s);
    history_.cuts.back().until = network_.time();
    add_reader(ReaderKind::worker, first).job_time = 1ms;
    network_.run_for(1s);
    for (int i = 0; i < 3; ++i) hosts_.publish({next, "jobs/a", 2h});
    network_.run_for(1s);
    stop_host(first);
    add_reader(ReaderKind::worker, next);
    work_for(5s);
    network_.restart(first);
}

void Story::pause(std::size_t host, Duration busy, Duration quiet, bool is_counted) {
    const Instant from = network_.time();
    history_.cuts.push_back({from});
    history_.splits.push_back({from});
    network_.pause(host);
    work_for(busy);
    if (quiet > 0s) network_.run_for(quiet);
    network_.resume(host, is_counted ? Duration{} : network_.time() - from);
    history_.hosts[host].paused.push_back({from, network_.time()});
    history_.cuts.back().until = history_.splits.back().until = network_.time();
}

void Story::pause_host() {
    const std::size_t host = any_host();
    pause(host, random_.between(100ms, 3 * kShortLifetime), 0s, true);
}

// A virtual machine sleeps for longer than it has been up, so by their ages the messages that it
// has missed seem older than its join. DELIVERY.md excepts publishers that it has only just met.
void Story::freeze_host() {
    work_for(8s);
    const std::size_t host = any_host();
    const Duration busy = random_.between(1s, kShortLifetime);
    pause(host, busy, network_.elapsed() + random_.between(0s, 10s), false);
    work_for(4s);
}

// ---- wires --------------------------------------------------------------------------------------

void Story::cut_wires() {
    history_.cuts.push_back({network_.time()});
    history_.splits.push_back({network_.time()});
    hosts_.trace(one_in(3) ? cut_one_way(network_) : partition_at_random(network_));
    work_for(random_.between(1s, 4 * kShortLifetime));
    network_.heal();
    network_.run_until([&] { return network_.members_agree(); }, 60s);
    history_.cuts.back().until = history_.splits.back().until = network_.time();
}

void Story::disturb_wires() {
    const FaultClasses classes(random_.next());
    history_.noise.push_back({network_.time()});
    // A host that hears nothing for a while is cut off.
    const bool cuts = classes[static_cast<std::size_t>(FaultClass::bursts)];
    if (cuts) history_.splits.push_back({network_.time()});
    const Faults before = std::exchange(network_.faults(), faults_of(classes, random_));
    work_for(random_.between(2s, 10s));
    network_.faults() = before;
    history_.noise.back().until = network_.time();
    if (cuts) history_.splits.back().until = network_.time();
}

// ---- the keeper ---------------------------------------------------------------------------------

// One host is off meanwhile, and all programs have a backlog.
void Story::decide(const gossip::Order& order) {
    const std::size_t away = 1 + random_.below(network_.size() - 2);
    const bool is_away_first = one_in(2);
    if (is_away_first) stop_host(away);
    for (ReadingProgram* const reader : readers_)
        if (reader->reader().kind != ReaderKind::plain) set_stopped(*reader, true);
    for (int i = 0; i < 30; ++i) {
        publish_some(outcast());
        work_for(30ms);
    }
    network_.run_for(500ms);
    if (!history_.first_restriction) history_.first_restriction = network_.time();
    INSIST(!network_.decide(kKeeper, order));
    network_.run_for(1s);
    if (!is_away_first) stop_host(away);
    network_.restart(away);
    for (ReadingProgram* const reader : readers_) set_stopped(*reader, false);
}

void Story::restrict_topic() {
    const std::string topic = one_in(2) ? "debug" : "jobs/b";
    history_.restricted.push_back(topic);
    decide(gossip::LimitTopics{topic, {"ops"}});
}

void Story::ban_host() {
    if (std::exchange(history_.hosts[outcast()].is_outcast, true)) return;
    decide(gossip::BanHost{network_.node(outcast()).id});
}

// ---- load ---------------------------------------------------------------------------------------

// One program writes logs on many topics, and now and then an order with the same lifetime.
void Story::fill_stores() {
    const std::size_t publisher = any_host();
    const std::size_t away = (publisher + 1) % outcast();
    stop_host(away);
    for (std::size_t round = 0; round < 100; ++round) {
        for (int topic = 0; topic < 40; ++topic)
            hosts_.publish({publisher, "logs/" + std::to_string(topic), 1h, 1, {}, 1000});
        if (round % 4 == 0) hosts_.publish({publisher, "orders/new", 1h});
        network_.run_for(30ms);
    }
    network_.restart(away);
}

// It becomes a leaf by itself, and then gets readers for topics that it has been spared.
void Story::crowd_slow_host() {
    if (network_.is_leaf(kSlowHost)) return;
    network_.bottlenecks().set_access(kSlowHost, {2 * kMbit});
    history_.noise.push_back({network_.time()});
    history_.splits.push_back({network_.time()});
    const auto write_logs = [&] {
        hosts_.publish({kKeeper, "logs/bulk", kShortLifetime, 3, {}, 10'000});
        network_.run_for(25ms);
    };
    for (int i = 0; i < 600 && !network_.is_leaf(kSlowHost); ++i) write_logs();
    if (network_.is_leaf(kSlowHost)) happened_.insert("a host becomes a leaf");
    network_.run_for(2s);
    history_.noise.back().until = history_.splits.back().until = network_.time();
    work_for(6s);
    for (int i = 0; i < 2; ++i) add_any_reader(kSlowHost);
    work_for(4s);
    network_.bottlenecks().set_access(kSlowHost, {});
}

// ---- routes -------------------------------------------------------------------------------------

// Every host still has the keeper, so the network stays whole.
void Story::block_pairs() {
    history_.noise.push_back({network_.time()});
    history_.splits.push_back({network_.time()});
    for (std::size_t one = 1; one < network_.size(); ++one)
        for (std::size_t other = 1; other < one; ++other) {
            if (one_in(2)) continue;
            network_.fabric().block(one, other);
            network_.fabric().block(other, one);
        }
    work_for(random_.between(2s, 8s));
    if (one_in(2)) come_late();
    network_.heal();
    history_.noise.back().until = history_.splits.back().until = network_.time();
}

// It asks for all that lives, sometimes after the publisher has gone.
void Story::come_late() {
    const std::size_t publisher = any_host();
    const std::size_t host = (publisher + 1 + random_.below(outcast() - 1)) % outcast();
    for (int i = 0; i < 10; ++i) {
        publish_some(publisher);
        work_for(200ms);
    }
    const bool has_gone = one_in(2) && publisher != kKeeper;
    if (has_gone) one_in(2) ? stop_host(publisher) : network_.kill(publisher);
    network_.run_for(random_.between(0s, 2 * kShortLifetime));
    readers_.push_back(&hosts_.add<ReadingProgram>(
        ReaderHistory{one_in(2) ? ReaderKind::resuming : ReaderKind::durable,
                      host,
                      {"orders/*", "debug"},
                      one_in(2),
                      10min}));
    work_for(random_.between(1s, 8s));
    if (has_gone) network_.restart(publisher);
}

// Some stay away for so long that their host no longer reads their topics.
void Story::change_readers() {
    std::vector<ReadingProgram*> stopped;
    for (ReadingProgram* const reader : readers_)
        if (reader->reader().kind != ReaderKind::worker && !one_in(3)) stopped.push_back(reader);
    for (ReadingProgram* const reader : stopped) set_stopped(*reader, true);
    if (one_in(2)) network_.run_for(75s);
    for (int turn = 0; turn < 4; ++turn) {
        work_for(random_.between(0ms, 3s));
        add_reader(one_in(2) ? ReaderKind::plain : ReaderKind::resuming, any_host());
        for (int i = 0; i < 8; ++i) {
            network_.run_for(random_.between(0us, 500us));
            publish_some(random_.below(network_.size()));
        }
    }
    for (ReadingProgram* const reader : stopped) set_stopped(*reader, false);
}

void Story::restart_twice() {
    const std::size_t host = any_host();
    for (int restarts = 0; restarts < 2; ++restarts) {
        stop_host(host);
        work_for(random_.between(0s, 3s));
        network_.restart(host);
        if (one_in(2)) add_any_reader(host);
        work_for(random_.between(2s, 6s));
    }
}

void Story::restart_in_turn() {
    for (std::size_t host = 0; host < outcast(); ++host) {
        stop_host(host);
        network_.restart(host);
        work_for(random_.between(1s, 3s));
    }
}

// ---- the end ------------------------------------------------------------------------------------

// Other stories end before the rules of a calm network apply again.
void Story::work_when_calm() {
    while (!history_.is_calm(network_.time())) network_.run_for(1s);
    hosts_.trace("work goes on in a calm network");
    happened_.insert("work goes on in a calm network");
    for (int i = 0; i < 2; ++i) {
        work_for(3s);
        add_any_reader(any_host());
    }
    work_for(2s);
}

void Story::calm_down() {
    hosts_.trace("all is calm");
    network_.run_for(kCalmTime);
    for (const RequestHistory& request : history_.requests)
        if (!request.ended && request.asked + request.timeout + kNewsTime > network_.time())
            network_.run_for(request.asked + request.timeout + kNewsTime - network_.time());
    // A leaf that is a full host again fetches what it has been spared.
    network_.run_until([&] { return !network_.is_leaf(kSlowHost); }, 2min);
    if (happened_.contains("a host becomes a leaf")) network_.run_for(kCalmTime);
}

void Story::check_traffic_ends() {
    constexpr std::uint64_t kSeconds = 10;
    const std::uint64_t before = network_.traffic().bytes;
    network_.run_for(std::chrono::seconds(kSeconds));
    const std::uint64_t rate = (network_.traffic().bytes - before) / kSeconds / network_.size();
    if (rate > kQuietBytesPerHostSecond)
        hosts_.judge().object("traffic", "each host sends " + std::to_string(rate) + " B/s");
}

std::set<std::string> Story::marks() {
    std::set<std::string> marks = happened_;
    if (history_.routed_deliveries > 0) marks.insert("a message is routed");
    for (std::size_t host = 0; host < network_.size(); ++host) {
        const gossip::Counters& counters = network_.engine(host).counters();
        if (counters[gossip::Counter::routed_fetched] > 0) marks.insert("a route is fetched");
        if (counters[gossip::Counter::routed_flooded] > 0) marks.insert("a route is flooded");
    }
    for (const ReaderHistory& reader : history_.readers) {
        if (!reader.seen.empty()) marks.insert("a subscriber gets a message");
        for (const ReaderHistory::Gap& gap : reader.gaps) marks.emplace(name_of(gap.reason));
    }
    for (const auto& [number, job] : history_.jobs) {
        if (job.confirmed) marks.insert("a job is confirmed");
        if (job.has_failed) marks.insert("a job is given up");
        if (job.is_reported) marks.insert("a job is reported");
    }
    for (const RequestHistory& request : history_.requests)
        if (request.answers > 0) marks.insert("a request is answered");
    return marks;
}

std::set<std::string> Story::all_marks(Routes routes) {
    std::set<std::string> marks{"a subscriber gets a message",
                                "a job is confirmed",
                                "a job is reported",
                                "a job is given up",
                                "a request is answered",
                                "a host becomes a leaf",
                                "work goes on in a calm network",
                                "dropped",
                                "restarted",
                                "never_came"};
    for (const Episode& episode : all_episodes(routes)) marks.insert(episode.name);
    if (routes == Routes::none) return marks;
    marks.insert({"a message is routed", "a route is fetched", "a route is flooded"});
    marks.erase("a host becomes a leaf");  // it is mostly spared the logs anyway
    return marks;
}

}  // namespace hearsay::sim
