#include <cmath>
#include <map>

#include "daemon/gossip/messages/delivery/publisher_order.h"
#include "daemon/gossip/messages/publish/publishing.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// Programs publish through the gate, in simulated time.
struct PublisherStage : ground::Stage {
    // The next message of a program comes so long after the reply to its last one.
    static constexpr Duration kThinkTime = 100us;

    // Each program has one message under way.
    void run_blocking(std::uint8_t programs, std::size_t messages) {
        for (std::uint8_t program = 1; program <= programs; ++program)
            arrivals.emplace(elapsed + program * 10us, program);
        run(messages, true);
    }
    void run_stream(std::size_t messages, const std::function<Duration()>& pause) {
        Duration at = elapsed;
        for (std::size_t i = 0; i < messages; ++i) arrivals.emplace(at += pause(), 1);
        run(messages, false);
    }
    void run(std::size_t messages, bool blocks) {
        batches = waits = 0;
        std::size_t unsent = messages - std::min(messages, arrivals.size());
        Duration pushed_at{};
        while (!arrivals.empty() || !gate.is_empty()) {
            const Duration due = gate.next_deadline().value_or(Instant::max()) - ground::kStart;
            const bool arrives = !arrivals.empty() && arrivals.begin()->first <= due;
            elapsed = std::max(elapsed, arrives ? arrivals.begin()->first : due);
            if (arrives) {
                options.program = arrivals.extract(arrivals.begin()).mapped();
                REQUIRE(gate.push("t", Bytes(size), 60'000, options, options.program,
                                  ground::after(pushed_at = elapsed)));
            }
            const auto verified = static_cast<std::uint64_t>(elapsed * others_rate / 1s);
            core.count(Counter::batches_verified,
                       verified - core.counters[Counter::batches_verified]);
            const auto batch = gate.take(ground::kStart + elapsed);
            if (!batch) continue;
            ++batches;
            if (elapsed > pushed_at) ++waits;
            for (const PublishTicket program : batch->tickets) {
                if (!blocks || unsent == 0) break;
                --unsent;
                arrivals.emplace(elapsed + kThinkTime + static_cast<int>(program) * 10us,
                                 static_cast<std::uint8_t>(program));
            }
        }
    }
    // What the delay alone allows.
    double paced_batches() const {
        return PublishQueue::kBurst + 1 +
               static_cast<double>(elapsed / core.config.flood.batch_delay);
    }

    Throttle throttle{core};
    Mixing mixing{core, links, membership, keeping};
    PublishGate gate{core, pace, backpressure, fetch, throttle, mixing};
    PublishOptions options;
    std::multimap<Duration, std::uint8_t> arrivals;
    Duration elapsed{};
    int others_rate = 0;  // batches a second
    std::size_t size = 100;  // of each message
    std::size_t batches = 0;
    std::size_t waits = 0;  // batches that left later than their last message came
};

TEST_CASE("blocking programs seldom wait, and share their signatures", "[publish]") {
    PublisherStage stage;
    const std::size_t programs = GENERATE(1U, 2U, 8U);
    SECTION("messages") {}
    SECTION("jobs") { stage.options.is_job = true; }
    SECTION("addressed messages") { stage.options.letter.emplace().to = {"web1"}; }
    stage.run_blocking(static_cast<std::uint8_t>(programs), 1000 * programs);
    CHECK(stage.waits <= 15);
    CHECK(stage.batches <= 1100);  // the first hundred messages leave one by one
}

TEST_CASE("a stream keeps sharing signatures beside the rule for blocking programs", "[publish]") {
    PublisherStage stage;
    crypto::Random random(crypto::Secret{});
    const auto mean = GENERATE(20us, 300us, 1000us, 2000us);
    SECTION("steady") {
        stage.run_stream(20'000, [&] { return mean; });
    }
    SECTION("at random times") {
        stage.run_stream(20'000, [&] {
            const double share = static_cast<double>(1 + random.below(1000)) / 1000;
            return std::chrono::duration_cast<Duration>(mean * -std::log(share));
        });
    }
    CHECK(static_cast<double>(stage.batches) <= 1.2 * stage.paced_batches());
}

TEST_CASE("a stream that follows a blocking loop soon shares signatures", "[publish]") {
    PublisherStage stage;
    stage.run_blocking(1, 1000);
    stage.run_stream(10'000, [] { return 20us; });
    CHECK(stage.batches <= EarlyRelease::kRunMax + 100);
}

TEST_CASE("an endless blocking loop stays within the limits of receivers", "[publish]") {
    PublisherStage stage;
    config::Limits& limits = stage.core.config.limits;
    SECTION("its batches expire before they fill the store") {
        limits.store = GENERATE(32U << 20, 64U << 20);
        stage.gate.configure();
        stage.run_blocking(1, limits.store / 650);  // so many batches fill it
        CHECK(stage.elapsed > stage.core.config.flood.lifetime);
        CHECK(stage.elapsed < 2 * stage.core.config.flood.lifetime);
    }
    SECTION("larger messages do so too") {
        stage.size = GENERATE(1000U, 2000U);
        stage.run_blocking(1, limits.store / (stage.size + 450));
        CHECK(stage.elapsed > stage.core.config.flood.lifetime * 9 / 10);
    }
    SECTION("a large store does not raise the rate, nor the burst, without a bound") {
        limits.store = 1U << 30;
        stage.gate.configure();
        stage.run_blocking(1, PublisherOrder::kHeldMax);
        CHECK(stage.elapsed > 4s);
    }
    SECTION("it keeps to a low publisher_rate") {
        limits.publisher_rate = 500;
        stage.gate.configure();
        stage.run_blocking(1, 5000);
        CHECK(static_cast<double>(stage.batches) <= 500 + stage.paced_batches());
    }
    SECTION("the batches of other hosts use up the budget") {
        stage.others_rate = 3000;
        stage.elapsed = 10s;
        stage.run_blocking(1, 1000);
        CHECK(stage.waits >= 890);
    }
}

}  // namespace
}  // namespace hearsay::gossip
