// Requests under load and faults, and single situations with their right values.
#include "daemon/gossip/messages/batch/delivery_frames.h"
#include "tests/catch.h"
#include "tests/sim/chaos/chaos.h"
#include "tests/sim/load/check_shares.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {
namespace {

using gossip::Counter;

// Many requests of every kind, while the ways between hosts and the hosts themselves fail. Hosts 0
// and 1 can always be dialled, and the way between them and any other host stays open but for a
// crash, so the flood can carry what a direct link cannot.
class RequestStory {
public:
    explicit RequestStory(std::uint64_t seed) : hosts_(options_of(seed)) {}

    void tell() {
        for (std::size_t host = 0; host < kHosts; ++host)
            if (host == kHosts - 1 || one_in(2)) add_responder(host);
        network_.run_for(2s);
        static constexpr std::array kFaults{&RequestStory::block_pairs,
                                            &RequestStory::crash,
                                            &RequestStory::restart,
                                            &RequestStory::lose_packets,
                                            &RequestStory::pause,
                                            &RequestStory::end_responder,
                                            &RequestStory::idle,
                                            &RequestStory::overload,
                                            &RequestStory::require_signatures};
        for (int i = 0; i < 5; ++i) {
            ask_for(random_.between(100ms, 1s));
            (this->*kFaults.at(random_.below(kFaults.size())))();
        }
        network_.run_for(10s);
        hosts_.judge().check_end();
    }
    Hosts& hosts() { return hosts_; }

private:
    static constexpr std::size_t kHosts = 6;

    static Options options_of(std::uint64_t seed) {
        crypto::Random random = plan_random("requests", seed);
        Options options = ethernet(kHosts, seed);
        for (std::size_t host = 2; host < kHosts; ++host)
            options.host(host).is_firewalled = random.below(3) == 0;
        return options;
    }
    bool one_in(std::uint64_t count) { return random_.below(count) == 0; }
    std::size_t any_host() { return random_.below(kHosts); }

    void add_responder(std::size_t host) {
        Responder::Habits habits{{}, 1ms, one_in(2) ? 5ms : 300ms};
        if (one_in(2)) habits.limit = 8 << random_.below(4);
        responders_.push_back(&hosts_.add<Responder>(host, habits));
    }

    void ask(bool expects_answer) {
        RequestHistory request{any_host(), !one_in(3), expects_answer, 5s};
        if (one_in(3)) request.to = {any_host(), kHosts - 1};
        if (one_in(8)) request.size = random_.below(one_in(4) ? 100'000 : 3000);
        request.may_retry = request.is_for_one && one_in(4);
        if (one_in(8)) {
            request.has_responder = false;
            request.timeout = random_.between(100ms, 2s);
            if (one_in(2)) request.patience = random_.between(0ms, 200ms);
        }
        if (network_.is_running(request.asker)) hosts_.add<Asker>(std::move(request));
    }
    void ask_for(Duration duration) {
        for (const Instant end = network_.time() + duration; network_.time() < end;) {
            ask(true);
            network_.run_for(random_.between(0ms, 60ms));
        }
    }
    // Some of these have only just left, and others are being worked on.
    void ask_some() {
        for (int i = 0; i < 10; ++i) ask(true);
        network_.run_for(random_.between(0us, 1500us));
    }
    // The judge expects no answer meanwhile.
    void begin_trouble() { history_.noise.push_back({network_.time()}); }
    void end_trouble() { history_.noise.back().until = network_.time(); }

    void block_pairs() {
        hosts_.trace("pairs are blocked");
        ask_some();
        for (std::size_t from = 2; from < kHosts; ++from)
            for (std::size_t to = 2; to < kHosts; ++to)
                if (one_in(2)) network_.fabric().block(from, to);
        ask_for(random_.between(100ms, 4s));
        network_.heal();
    }
    void crash() {
        const std::size_t host = any_host();
        ask_some();
        network_.kill(host, one_in(3) ? Stop::power_cut : Stop::crash_members_kept);
        ask_for(one_in(2) ? random_.between(1ms, 100ms) : random_.between(0s, 3s));
        network_.restart(host);
    }
    // As when a handler begins to answer there.
    void require_signatures() {
        const std::size_t host = any_host();
        hosts_.trace("host " + std::to_string(host) + " needs signed requests");
        ask_some();
        if (Daemon* const daemon = hosts_.daemon(host)) daemon->require_signed_questions(true);
        ask_for(random_.between(100ms, 1s));
    }
    void restart() {
        const std::size_t host = any_host();
        ask_some();
        network_.stop_and_wait(host);
        network_.restart(host);
    }
    void lose_packets() {
        hosts_.trace("packets are lost");
        begin_trouble();
        const Faults before =
            std::exchange(network_.faults(), faults_of(FaultClasses(random_.next()), random_));
        ask_for(random_.between(1s, 3s));
        network_.faults() = before;
        end_trouble();
    }
    void pause() {
        const std::size_t host = any_host();
        hosts_.trace("host " + std::to_string(host) + " pauses");
        ask_some();
        begin_trouble();
        network_.pause(host);
        ask_for(random_.between(100ms, 3s));
        network_.resume(host);
        end_trouble();
        history_.hosts[host].paused.push_back(history_.noise.back());
    }
    // Another takes its place first. One that drains is no trouble.
    void end_responder() {
        const auto old =
            responders_.begin() + static_cast<std::ptrdiff_t>(random_.below(responders_.size()));
        Responder& ending = **old;
        responders_.erase(old);
        hosts_.trace("a responder of host " + std::to_string(ending.host()) + " ends");
        add_responder(ending.host());
        ask_some();
        if (one_in(2)) return ending.drain();
        begin_trouble();
        ending.is_stopped = true;
        hosts_.wake(ending.host());
        network_.run_for(1ms);
        end_trouble();
    }
    // Links go stale, end, or are renewed, and the judge forgets earlier trouble.
    void idle() {
        hosts_.trace("little is asked");
        const Duration pause = random_.between(5s, 45s);
        for (int i = 0; i < 6; ++i) {
            network_.run_for(pause);
            ask_some();
        }
    }
    void overload() {
        hosts_.trace("too much is asked");
        begin_trouble();
        for (int i = 0; i < 200; ++i) ask(false);
        network_.run_for(1s);
        end_trouble();
    }

    Hosts hosts_;
    Network& network_ = hosts_.network();
    History& history_ = hosts_.history();
    crypto::Random& random_ = hosts_.random();
    std::vector<Responder*> responders_;
};

TEST_CASE("requests run once and end in time, whatever befalls hosts and links",
          "[sim][programs][requests]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 16);
    std::uint64_t direct = 0;
    std::uint64_t flooded = 0;
    ExemptionCounts exemptions;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        RequestStory story(seed);
        story.tell();
        for (const auto& [rule, what] : story.hosts().judge().breaches())
            FAIL_CHECK(rule << ": " << what << "; " << replay_hint(seed) << " [requests]");
        direct += story.hosts().network().counter_total(Counter::direct_sent);
        flooded += story.hosts().network().counter_total(Counter::direct_flooded);
        exemptions += story.hosts().judge().exemptions();
    }
    check_shares(exemptions, count >= 24);
    CHECK(direct > 0);
    if (count >= 16) CHECK(flooded > 0);
}

// Host 0 asks, and the others answer in these ways.
struct Service {
    explicit Service(const std::vector<Responder::Habits>& habits, Options options)
        : hosts(std::move(options)) {
        for (std::size_t i = 0; i < habits.size(); ++i) hosts.add<Responder>(i + 1, habits[i]);
        network.run_for(2s);
    }
    explicit Service(const std::vector<Responder::Habits>& habits)
        : Service(habits, ethernet(habits.size() + 2, base_seed())) {}

    void ask(std::size_t count, Duration pause, const RequestHistory& request) {
        for (std::size_t i = 0; i < count; ++i) {
            hosts.add<Asker>(request);
            network.run_for(pause);
        }
        network.run_for(request.timeout + 1s);
    }
    std::size_t count(const std::function<bool(const RequestHistory&)>& fits) const {
        return static_cast<std::size_t>(std::ranges::count_if(requests, fits));
    }
    std::size_t answered() const {
        return count([](const RequestHistory& one) { return one.answers > 0; });
    }

    Hosts hosts;
    Network& network = hosts.network();
    const std::vector<RequestHistory>& requests = hosts.history().requests;
};

TEST_CASE("hosts that have no part in a request see nothing of it", "[sim][programs][requests]") {
    Options options = ethernet(4, base_seed());
    options.host(1).is_firewalled = GENERATE(false, true);
    Service service({{}}, options);
    const auto bystander = [&] { return service.network.snapshot(3).counters; };
    const auto before = bystander();
    const std::size_t size = GENERATE(0U, 256U << 10);
    // Long enough for links to be renewed twice.
    service.ask(30, 10s, {0, true, true, 5s, {}, size});
    CHECK(service.answered() == 30);
    CHECK(service.network.counter_total(Counter::direct_flooded) == 0);
    CHECK(service.network.counter_total(Counter::batches_published) == 0);
    CHECK(bystander()[Counter::direct_links_opened] == before[Counter::direct_links_opened]);
}

TEST_CASE("a request costs no signature, and one where a handler answers",
          "[sim][programs][requests]") {
    Service service(std::vector<Responder::Habits>(1));
    const auto signatures_for = [&](std::size_t count) {
        const std::uint64_t before = service.network.counter_total(Counter::batches_verified);
        service.ask(count, 50ms, {0, true});
        return service.network.counter_total(Counter::batches_verified) - before;
    };
    signatures_for(1);
    CHECK(signatures_for(40) == 0);
    service.hosts.daemon(1)->require_signed_questions(true);
    signatures_for(40);
    CHECK(service.network.counter_total(Counter::refused_unsigned) == 1);
    CHECK(signatures_for(40) == 40);
    CHECK(service.count([](const RequestHistory& one) {
        return one.answers == 1 && one.runs.at(1) == 1;
    }) == 121);
}

TEST_CASE("replies to a request for all hosts are not flooded, whatever their size",
          "[sim][programs][requests]") {
    constexpr std::size_t kHosts = 13;
    Service service(std::vector<Responder::Habits>(kHosts - 1), ethernet(kHosts, base_seed()));
    service.ask(1, 0s, {0, false, true, 5s, {}, 1000});
    CHECK(service.requests.back().answers == kHosts - 1);
    for (std::size_t size = 780; size <= 1020; size += 8) {
        CAPTURE(size);
        const std::uint64_t checks = service.network.counter_total(Counter::batches_verified);
        service.ask(1, 0s, {0, false, true, 2s, {}, size});
        CHECK(service.requests.back().answers == kHosts - 1);
        // The request itself is checked by every host, and so would each flooded reply be.
        CHECK(service.network.counter_total(Counter::batches_verified) - checks <=
              4 * (kHosts - 1));
    }
}

TEST_CASE("after a crash new requests are answered, whatever the asker's clock says",
          "[sim][programs][requests]") {
    Service service({{{}, 1ms, 400ms}});
    const std::int64_t offset_ms = GENERATE(-60'000, 0, 60'000);
    const Stop stop = GENERATE(Stop::crash_members_kept, Stop::power_cut);
    CAPTURE(offset_ms, stop);
    service.network.set_clock_offset(0, offset_ms);
    service.ask(1, 0s, {0, false});
    service.network.kill(1, stop);
    service.network.run_for(100ms);
    service.network.restart(1);
    service.network.run_for(1s);
    service.ask(1, 0s, {0, true});
    service.ask(1, 0s, {1, false});
    service.ask(1, 0s, {0, false});
    for (std::size_t i = 0; i < service.requests.size(); ++i) {
        CAPTURE(i);
        CHECK(service.requests.at(i).answers == 1);
    }
    CHECK(service.requests.at(0).runs.at(1) == 1);
}

// Host 0 asks all hosts, and only host 1 answers.
struct CrashingService : Service {
    CrashingService(Options options, std::int64_t asker_ahead_ms, std::size_t old_requests)
        : Service({{}}, std::move(options)) {
        network.set_clock_offset(0, asker_ahead_ms);
        ask_all(old_requests, 100ms);
    }
    void ask_all(std::size_t count, Duration pause) {
        for (std::size_t i = 0; i < count; ++i) {
            hosts.add<Asker>(RequestHistory{0, false, false, 5s});
            network.run_for(pause);
        }
    }
    void crash(const std::vector<std::size_t>& crashed, Stop stop = Stop::power_cut) {
        for (const std::size_t host : crashed) network.kill(host, stop);
        for (const std::size_t host : crashed) {
            network.run_for(100ms);
            network.restart(host);
        }
    }
    void wait_for_link() {
        for (int ms = 0; network.snapshot(1).links.empty(); ++ms) {
            REQUIRE(ms < 5000);
            network.run_for(1ms);
        }
        network.run_for(10ms);  // the neighbour tells its heads
    }
    std::size_t run_once() {
        network.run_for(6s);
        return count([](const auto& one) { return one.runs.contains(1) && one.runs.at(1) == 1; });
    }
};

TEST_CASE("back from a daemon crash, a host runs all requests once, whatever clocks and links do",
          "[sim][programs][requests]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 16);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO(replay_hint(seed));
        crypto::Random random = plan_random("daemon crash", seed);
        const auto one_in = [&](std::uint64_t all) { return random.below(all) == 0; };
        CrashingService service(ethernet(4, seed), 0, 0);
        Network& network = service.network;
        for (const std::size_t host : {0U, 2U, 3U})
            network.set_clock_offset(host,
                                     static_cast<std::int64_t>(random.below(40'000)) - 20'000);
        // They outlive the whole story, so each restart fetches all of them again.
        const auto ask_for = [&](Duration duration) {
            for (const Instant end = network.time() + duration; network.time() < end;) {
                const std::size_t asker = one_in(2) ? 0 : 2 + random.below(2);
                service.hosts.add<Asker>(RequestHistory{asker, false, false, 120s});
                network.run_for(random.between(1ms, 400ms));
            }
        };
        for (int round = 0; round < 3; ++round) {
            ask_for(1s);
            network.run_for(4s);  // what is still on its way at a crash may be refused
            if (one_in(3)) {
                network.stop_and_wait(1);
                network.restart(1);
                network.run_for(random.between(300ms, 1s));
            }
            network.kill(1);
            ask_for(random.between(1ms, 2s));
            network.fabric().set_group(1, 1);
            network.restart(1);
            if (one_in(3)) ask_for(random.between(1s, 12s));
            network.fabric().set_group(1, 0);
            network.connect(1, network.node(0).at);
            network.faults().reorder = one_in(2) ? 0.3 : 0;
        }
        CHECK(service.run_once() == service.requests.size());
    }
}

TEST_CASE("back from a daemon crash, a host remembers an earlier power cut",
          "[sim][programs][requests]") {
    const bool has_clean_restart = GENERATE(false, true);
    const Duration pause = GENERATE(1s, 400s);
    CAPTURE(has_clean_restart, pause.count());
    // The asker's clock is ahead by more than the first restart takes, and less than both.
    CrashingService service(ethernet(4, base_seed()), 1800, 0);
    Network& network = service.network;
    const RequestHistory request{0, false, false, 600s};
    service.hosts.add<Asker>(request);
    network.run_for(1s);
    network.fabric().set_group(1, 1);  // so the runs in between do not see the request again
    service.crash({1});
    network.run_for(pause);
    if (has_clean_restart) {
        network.stop_and_wait(1);
        network.restart(1);
    }
    service.crash({1}, Stop::crash_members_kept);
    network.run_for(GENERATE(0s, 12s));
    network.fabric().set_group(1, 0);
    network.connect(1, network.node(0).at);
    network.run_for(2s);
    CHECK(service.requests.at(0).runs.at(1) == 1);
    // The doubt lasts as long as clocks may differ. A restart without neighbours begins it anew.
    if (pause < 300s || has_clean_restart) return;
    network.kill(1);
    service.hosts.add<Asker>(request);
    network.run_for(100ms);
    network.restart(1);
    CHECK(service.run_once() == 2);
}

TEST_CASE("back from a daemon crash, a host does not trust the streams of a restored backup",
          "[sim][programs][requests]") {
    const bool has_met_neighbours = GENERATE(false, true);
    CAPTURE(has_met_neighbours);
    CrashingService service(ethernet(4, base_seed()), 0, 0);
    Network& network = service.network;
    network.stop_and_wait(1);
    const Kept backup = network.disk(1);
    network.restart(1);
    network.run_for(2s);
    service.hosts.add<Asker>(RequestHistory{0, false, false, 60s});
    network.run_for(1s);
    network.stop_and_wait(1);
    network.disk(1) = backup;
    network.fabric().set_group(1, has_met_neighbours ? 0 : 1);
    network.restart(1);
    network.run_for(1s);
    service.crash({1}, Stop::crash_members_kept);
    network.fabric().set_group(1, 0);
    network.connect(1, network.node(0).at);
    CHECK(service.run_once() == 1);
}

TEST_CASE("back from a power cut, a host runs each request once, however datagrams are ordered",
          "[sim][programs][requests]") {
    const std::uint64_t seed = base_seed() + GENERATE(range(0U, 3U));
    const std::int64_t ahead_ms = GENERATE(0, 3000);
    const std::size_t old_requests = GENERATE(0U, 20U);
    const bool is_leaf = GENERATE(false, true);
    CAPTURE(seed, ahead_ms, old_requests, is_leaf);
    Options options = ethernet(8, seed);
    options.host(1).config.flood.leaf = is_leaf;
    CrashingService service(std::move(options), ahead_ms, old_requests);
    service.crash({1});
    service.wait_for_link();
    service.network.faults().reorder = 0.3;
    service.ask_all(200, 5ms);
    CHECK(service.run_once() == old_requests + 200);
}

TEST_CASE("back from a power cut, a host runs each request once if heads take several frames",
          "[sim][programs][requests]") {
    const std::size_t askers = gossip::Head::kPerFrameMax + 2;
    CrashingService service(ethernet(askers + 2, base_seed()), 0, 0);
    for (std::size_t host = 2; host < askers + 2; ++host)
        service.network.set_clock_offset(host, 3000);
    service.network.run_for(1s);
    for (std::size_t host = 2; host < askers + 2; ++host)
        service.hosts.add<Asker>(RequestHistory{host, false, false, 5s});
    service.network.run_for(500ms);
    service.crash({1});
    service.wait_for_link();
    service.ask_all(20, 5ms);
    CHECK(service.run_once() == askers + 20);
}

TEST_CASE("back from a power cut, a host runs each request once that only a second link brings",
          "[sim][programs][requests]") {
    const std::int64_t ahead_ms = GENERATE(0, 3000);
    // A first neighbour that has crashed too knows nothing of the old requests.
    const auto [old_requests, new_requests, has_neighbour_crashed] = GENERATE(
        table<std::size_t, std::size_t, bool>({{0, 3, false}, {3, 3, false}, {3, 0, true}}));
    CAPTURE(ahead_ms, old_requests, has_neighbour_crashed);
    CrashingService service(ethernet(8, base_seed()), ahead_ms, old_requests);
    Network& network = service.network;
    for (const std::size_t host : {1U, 2U}) network.fabric().set_group(host, 1);
    service.crash(has_neighbour_crashed ? std::vector<std::size_t>{2, 1}
                                        : std::vector<std::size_t>{1});
    network.connect(1, network.node(2).at);
    service.wait_for_link();
    service.ask_all(new_requests, 10ms);
    network.fabric().set_group(1, 0);
    network.connect(1, network.node(0).at);
    CHECK(service.run_once() == old_requests + new_requests);
}

TEST_CASE("back from a crash of all hosts, a host runs each asker's first request",
          "[sim][programs][requests]") {
    const std::uint64_t seed = base_seed() + GENERATE(range(0U, 3U));
    const Stop stop = GENERATE(Stop::crash_members_kept, Stop::power_cut);
    CAPTURE(seed, stop);
    CrashingService service(ethernet(8, seed), 0, 0);
    service.crash({0, 1, 2, 3, 4, 5, 6, 7}, stop);
    service.network.run_for(200ms);
    // After a short cut, a large request is announced before it comes.
    service.network.fabric().set_group(1, 1);
    for (std::size_t host = 2; host < 8; ++host)
        service.hosts.add<Asker>(RequestHistory{host, false, false, 5s, {}, 5000});
    service.network.run_for(300ms);
    service.network.fabric().set_group(1, 0);
    CHECK(service.run_once() == 6);
}

TEST_CASE("back from a power cut, a host that joins late runs each request once",
          "[sim][programs][requests]") {
    CrashingService service(ethernet(4, base_seed()), 0, 0);
    const RequestHistory request{0, false, false, 40s};
    service.hosts.add<Asker>(request);
    service.network.run_for(1s);
    service.network.fabric().set_group(1, 1);
    service.crash({1});
    service.network.run_for(12s);
    service.hosts.add<Asker>(request);
    service.network.fabric().set_group(1, 0);
    service.network.connect(1, service.network.node(0).at);
    CHECK(service.run_once() == 2);
}

// Host 0 has a direct link to its responder's host, which is no neighbour: the flood goes round.
struct DistantService : Service {
    DistantService() : Service({}, ethernet(12, base_seed())) {
        const auto neighbours = network.snapshot(0).links;
        while (std::ranges::count(neighbours, network.node(host).id, &gossip::LinkSnapshot::id) > 0)
            ++host;
        hosts.add<Responder>(host, Responder::Habits{{}, 10ms, 10ms});
        network.run_for(2s);
        ask(1, 0s, {0, true});
    }
    std::size_t run_once() const {
        return count([&](const RequestHistory& one) {
            return one.runs.contains(host) && one.runs.at(host) == 1;
        });
    }

    std::size_t host = 1;
};

TEST_CASE("a firewall that closes a direct link costs no request, however short its timeout",
          "[sim][programs][requests]") {
    DistantService service;
    const auto [blocks_requests, blocks_answers] =
        GENERATE(table<bool, bool>({{true, true}, {true, false}, {false, true}}));
    const Duration timeout = GENERATE(100ms, 900ms);
    const std::size_t size = GENERATE(0U, 5000U);
    CAPTURE(blocks_requests, blocks_answers, timeout.count(), size);
    const RequestHistory request{0, true, true, timeout, {}, size};
    service.hosts.add<Asker>(request);
    service.network.run_for(8ms);  // it has been acknowledged, and not answered
    if (blocks_requests) service.network.fabric().block(0, service.host);
    if (blocks_answers) service.network.fabric().block(service.host, 0);
    service.ask(60, 30ms, request);
    CHECK(service.answered() == 62);
    CHECK(service.run_once() == 62);
}

TEST_CASE("a short pause costs no direct link, and floods only what is urgent",
          "[sim][programs][requests]") {
    DistantService service;
    const std::uint64_t opened = service.network.counter_total(Counter::direct_links_opened);
    service.network.pause(service.host);
    for (const Duration timeout : {400ms, 10'000ms})
        service.hosts.add<Asker>(RequestHistory{0, true, true, timeout});
    service.network.run_for(150ms);
    service.network.resume(service.host);
    service.ask(10, 30ms, {0, true});
    CHECK(service.answered() == 13);
    CHECK(service.run_once() == 13);
    CHECK(service.network.counter_total(Counter::direct_flooded) == 1);
    CHECK(service.network.counter_total(Counter::direct_links_opened) == opened);
}

TEST_CASE("equal responder hosts get equal shares", "[sim][programs][requests]") {
    constexpr std::size_t kHosts = 20;
    Service service(std::vector<Responder::Habits>(kHosts, {{}, 10ms, 30ms}));
    // Several are open at each host, or all hosts are idle.
    service.ask(50 * kHosts, GENERATE(Duration(200us), Duration(31ms)), {0, true});
    CHECK(service.answered() == 50 * kHosts);
    for (std::size_t host = 1; host <= kHosts; ++host) {
        const std::size_t share =
            service.count([&](const RequestHistory& one) { return one.runs.contains(host); });
        CHECK((share >= 35 && share <= 65));
    }
}

TEST_CASE("a responder that fails at once gets less than its share", "[sim][programs][requests]") {
    const Responder::Habits healthy{{}, 100ms, 200ms};
    Service service({healthy, healthy, {{}, 0ms, 1ms, true}});
    service.ask(300, GENERATE(2ms, 250ms), {0, true});
    CHECK(service.answered() >= 270);
}

TEST_CASE("an overloaded responder works at its capacity, and the rest is refused in time",
          "[sim][programs][requests]") {
    Service service({{1, 30ms, 30ms}});
    service.ask(500, 20ms, {0, true, false, 1s});
    CHECK(service.answered() >= 333 * 9 / 10);
    const std::size_t refused = service.count([](const RequestHistory& one) {
        return !one.unstarted.empty() && *one.ended - one.asked < 950ms;
    });
    CHECK(service.answered() + refused == 500);
    CHECK(service.network.counter_total(Counter::batches_published) == 0);
}

TEST_CASE("a responder that hangs with all its places taken loses few requests",
          "[sim][programs][requests]") {
    Service service({{1, 1h, 1h}, {1, 150ms, 150ms}});
    service.ask(300, 400ms, {0, true, false, 1s});
    CHECK(service.answered() >= 298);
}

TEST_CASE("a burst on a slow uplink costs no link to a neighbour, and little repetition",
          "[sim][programs][requests]") {
    Service service(std::vector<Responder::Habits>(6, {{}, 1ms, 1ms}));
    service.ask(24, 1ms, {0, true});
    const std::uint64_t rate = GENERATE(1U, 4U, 20U) * kMbit;
    CAPTURE(rate);
    service.network.bottlenecks().set_access(0, {rate});
    const auto sent = [&] { return service.network.snapshot(0).counters[Counter::bytes_sent]; };
    const std::uint64_t before = sent();
    const std::uint64_t lost = service.network.counter_total(Counter::links_lost);
    service.ask(24, 0s, {0, true, false, 40s, {}, 64 << 10});
    CHECK(service.answered() == 48);
    CHECK(service.network.counter_total(Counter::links_lost) == lost);
    CHECK(sent() - before < std::uint64_t{2} * 24 * (64 << 10));
}

TEST_CASE("a burst waits for links that are slow to come", "[sim][programs][requests]") {
    Service service(std::vector<Responder::Habits>(4, {{}, 1ms, 1ms}));
    service.network.faults().delay_min = service.network.faults().delay_mean = 100ms;
    service.ask(300, 0s, {0, true, false, 10s});
    CHECK(service.answered() == 300);
    CHECK(service.network.counter_total(Counter::batches_published) < 30);
}

TEST_CASE("short requests pass while flood.rate is in debt, and long ones keep to it",
          "[sim][programs][requests]") {
    Options options = ethernet(3, base_seed());
    options.config.flood.rate = 100 << 10;
    Service service({{{}, 1ms, 1ms}}, options);
    service.hosts.publish({GENERATE(0U, 1U), "logs", 1min, 1, {}, 1 << 20});
    service.network.run_for(1s);
    service.ask(5, 100ms, {0, true, false, 100ms});
    CHECK(service.answered() == 5);
    service.network.run_for(30s);
    service.ask(1, 0s, {0, true, false, 30s, {}, 500 << 10});
    CHECK(service.answered() == 6);
    CHECK(*service.requests.back().ended - service.requests.back().asked > 6s);
}

TEST_CASE("what waits at a daemon that stops goes to another host", "[sim][programs][requests]") {
    Service service({{1, 200ms, 200ms}, {8, 200ms, 200ms}});
    for (int i = 0; i < 20; ++i) service.hosts.add<Asker>(RequestHistory{0, true, false, 10s});
    service.network.run_for(50ms);
    service.network.stop_and_wait(1);
    service.network.run_for(10s);
    CHECK(service.answered() == 19);
}

TEST_CASE("a cancellation that overtakes its request is not lost", "[sim][programs][requests]") {
    Service service({{8, 5s, 5s}});
    service.ask(1, 0s, {.is_for_one = true, .timeout = 10s, .size = 1 << 20, .patience = 0s});
    CHECK(service.requests.at(0).runs.empty());
}

TEST_CASE("a responder hears at once that its asker has given up", "[sim][programs][requests]") {
    Service service({{8, 5s, 5s}});
    const bool is_for_one = GENERATE(true, false);
    service.ask(1, 0s, {.is_for_one = is_for_one, .timeout = 10s, .patience = 1s});
    const RequestHistory& request = service.requests.at(0);
    CHECK(request.responder_told.value() - request.cancelled.value() < 10ms);
}

}  // namespace
}  // namespace hearsay::sim
