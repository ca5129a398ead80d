#include <cmath>

#include "tests/sim/bandwidth/scenario.h"

// Floods in a queue that other traffic keeps full.
namespace hearsay::sim {
namespace {

// One endless transfer through a bottleneck. CUBIC (RFC 9438) grows until it loses a packet. BBR
// ignores loss, and where the way is short it keeps a fixed number of packets in flight.
class Transfer {
public:
    enum class Kind { cubic, bbr };

    Transfer(Network& network, Bottleneck& link, Kind kind)
        : network_(network), link_(link), kind_(kind), cut_at_(network.time()) {
        send();
    }
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;

    bool is_over = false;

private:
    static constexpr double kBbrWindow = 40;

    double window() const {
        if (kind_ == Kind::bbr) return kBbrWindow;
        if (window_max_ == 0) return 10 + static_cast<double>(acked_);
        const double time = in_seconds(network_.time() - cut_at_) - std::cbrt(window_max_ * 0.75);
        const double as_reno = window_max_ * 0.7 + 0.53 * static_cast<double>(acked_) / window_max_;
        return std::max(window_max_ + 0.4 * time * time * time, as_reno);
    }

    void send() {
        for (; !is_over && in_flight_ < window(); ++in_flight_) {
            const Instant now = network_.time();
            const auto arrival = link_.pass(kMtu, now);
            if (arrival) round_trip_ = *arrival - now;
            network_.at(round_trip_, [this, now, arrival] { settle(now, !arrival); });
        }
    }

    void settle(Instant sent_at, bool is_lost) {
        --in_flight_;
        ++acked_;
        if (is_lost && sent_at > cut_at_) {
            window_max_ = window();
            cut_at_ = network_.time();
            acked_ = 0;
        }
        send();
    }

    Network& network_;
    Bottleneck& link_;
    Kind kind_;
    Instant cut_at_;
    Duration round_trip_ = 1ms;
    int in_flight_ = 0;
    std::size_t acked_ = 0;  // since the last cut
    double window_max_ = 0;  // 0: slow start
};

constexpr std::uint64_t kSharedLink = 20 * kMbit;

// All hosts but the last flood it through its downlink, and the first sends alarms too.
class SharedLink : public Scenario {
public:
    SharedLink(std::size_t publishers, Duration queue)
        : Scenario(with_queue(publishers + 1, queue)), sink_(publishers) {}

    Bottleneck& link() { return *network.bottlenecks().next(0, sink_, 0); }

    void flood_for(Duration duration) {
        for (std::size_t host = 0; host < sink_; ++host)
            floods_.push_back(workload.start({.publisher = host,
                                              .size = 1000,
                                              .burst = 25,
                                              .interval = 10ms,
                                              .duration = duration}));
    }

    struct Found {
        double share = 0;  // of the link, for payloads
        Figures alarms;
    };
    Found measure(Duration duration) {
        const std::size_t before = delivered();
        const std::size_t alarms = workload.start(alarms_for(duration));
        network.run_for(duration);
        const double bits = 8000.0 * static_cast<double>(delivered() - before);
        return {show("share", bits / in_seconds(duration) / kSharedLink),
                show("alarms", workload.figures(alarms, sink_))};
    }

private:
    static Options with_queue(std::size_t nodes, Duration queue) {
        Options options = with_slow_host(nodes, {kSharedLink, {}, queue});
        options.host(nodes - 1).config.flood.auto_leaf = false;
        return options;
    }

    std::size_t delivered() {
        std::size_t count = 0;
        for (const std::size_t flow : floods_) count += workload.figures(flow, sink_).delivered;
        return count;
    }

    std::size_t sink_;
    std::vector<std::size_t> floods_;
};

}  // namespace

TEST_CASE("beside a TCP transfer a flood keeps a share of the link, and leaves TCP the most",
          "[sim][slow_links][tcp]") {
    using Kind = Transfer::Kind;
    const auto [kind, queue_ms, publishers] = GENERATE(table<Kind, int, std::size_t>(
        {{Kind::cubic, 50, 1}, {Kind::cubic, 200, 1}, {Kind::cubic, 200, 3}, {Kind::bbr, 200, 1}}));
    CAPTURE(kind, queue_ms, publishers);
    SharedLink run(publishers, queue_ms * 1ms);
    run.flood_for(38s);
    run.network.run_for(4s);
    Transfer transfer(run.network, run.link(), kind);
    run.network.run_for(10s);
    const auto shared = run.measure(20s);
    // Payloads can have 0.88 of a link. Yielding to delay leaves 0.14 beside BBR, else less.
    CHECK(shared.share > 0.22);
    CHECK(shared.share < 0.4);
    // Alarms wait in the bottleneck's queue and nowhere else. BBR's 40 packets take 24 ms.
    CHECK(shared.alarms.p50_ms < (kind == Kind::bbr ? 45 : queue_ms));
    transfer.is_over = true;
    run.network.run_for(1s);
    const auto after = run.measure(3s);
    CHECK(after.share > 0.6);
    if (publishers == 1) CHECK(after.alarms.p50_ms < 10);
    run.check_no_loss();
}

TEST_CASE("floods of several hosts do not take each other for other traffic",
          "[sim][slow_links][tcp]") {
    constexpr std::size_t kPublishers = 6;
    const std::int64_t clocks_apart_ms = GENERATE(5, 330);
    CAPTURE(clocks_apart_ms);
    SharedLink run(kPublishers, 400ms);
    for (std::size_t host = 0; host < kPublishers; ++host)
        run.network.set_clock_offset(host, static_cast<std::int64_t>(host + 1) * clocks_apart_ms);
    run.flood_for(25s);
    run.network.run_for(15s);
    // The smallest windows of six links take 46 ms. Links that do not pause keep the queue of
    // narrow ones (DelayWindow), and if each took the others for TCP it would be full.
    CHECK(run.measure(10s).alarms.p50_ms < (clocks_apart_ms < 30 ? 70 : 170));
}

// Each link is narrow then, and in single chunks payloads would have 0.57.
TEST_CASE("floods that share a link fill it with payload as one does", "[sim][slow_links][tcp]") {
    const auto [publishers, queue_ms] = GENERATE(table<std::size_t, int>({{3, 200}, {6, 50}}));
    CAPTURE(publishers, queue_ms);
    SharedLink run(publishers, queue_ms * 1ms);
    run.flood_for(15s);
    run.network.run_for(7s);
    CHECK(run.measure(8s).share > 0.8);  // with one pause of CrossTraffic
}

TEST_CASE("a flood that has its link to itself never pauses", "[sim][slow_links][tcp]") {
    SharedLink run(1, 200ms);
    run.flood_for(20s);
    run.measure(14s);  // its first seconds fill the queue
    const auto found = run.measure(6s);
    CHECK(found.share > 0.86);
    CHECK(found.alarms.max_ms < 10);
}

}  // namespace hearsay::sim
