#include <algorithm>
#include <iostream>

#include "tests/catch.h"
#include "tests/sim/years/witness.h"
#include "tests/sim/years/workers.h"

// Two years in rounds, with the idle time between them skipped. In each round ten hosts pass.
namespace hearsay::sim {
namespace {

constexpr Duration kTwoYears = 24h * 730;
constexpr std::size_t kServers = 6;  // node 0 keeps the network
constexpr std::size_t kTraveller = kServers - 1;
constexpr std::size_t kPassingInRound = 10;

// The most that was seen of each thing that must level off.
using Weights = std::map<std::string, std::uint64_t>;

class Life {
public:
    // The first ban is in round `closed_from`.
    Life(std::size_t rounds, std::size_t closed_from)
        : rounds_(rounds), closed_from_(closed_from) {}

    void live(std::size_t round) {
        INFO("round " << round);
        weights_ = &by_quarter[4 * round / rounds_];
        skip_to(round);
        if (round == rounds_ / 4) witness_.crash(kTraveller);
        if (round == rounds_ / 2) network_.restart(kTraveller);
        REQUIRE(witness_.settle());
        restart_a_server(round);
        const bool is_closed = round >= closed_from_;
        if (is_closed && (round - closed_from_) % 3 == 0) ban_invite_and_rotate();
        // A closed network tells a newcomer its list, so only like is compared with like.
        let_hosts_pass(round, is_closed == (closed_from_ == 0));
        if (round % std::max<std::size_t>(rounds_ / 40, 3) == 0) weigh_idle_traffic();
        REQUIRE_THAT(witness_.take_false_events(), Catch::Equals(std::vector<std::string>()));
        REQUIRE(workers_.reported_count() == 0);
    }

    std::array<Weights, 4> by_quarter;
    std::size_t jobs_of_passing_hosts = 0;

private:
    // Three short gaps, so that hosts restart while records are of every age, then a long one.
    void skip_to(std::size_t round) {
        const Duration due = kTwoYears / static_cast<int>(rounds_) * static_cast<int>(round + 1);
        network_.skip(round % 4 < 3 ? network_.random().between(5h, 14h)
                                    : due - network_.elapsed());
        network_.run_for(6s);
    }

    void restart_a_server(std::size_t round) {
        const std::size_t server = round % kTraveller;
        round % 3 == 0 ? witness_.crash(server) : witness_.stop(server);
        REQUIRE(witness_.settle());
        weigh("bytes of a server's state", network_.disk(server).state.size());
        network_.restart(server);
        REQUIRE(witness_.settle());
    }

    void ban_invite_and_rotate() {
        const std::size_t laptop = network_.add_node({0, 1});
        REQUIRE(witness_.settle());
        REQUIRE_FALSE(network_.decide(0, gossip::BanHost{network_.node(laptop).id}));
        witness_.crash(laptop);
        REQUIRE(witness_.settle());
        using Step = gossip::ChangeSecret::Step;
        // A host that is away for a whole rotation is meant to stay out.
        if (network_.is_running(kTraveller))
            for (const Step step : {Step::offer, Step::use, Step::retire}) {
                network_.run_for(10s);
                REQUIRE_FALSE(network_.decide(0, gossip::ChangeSecret{step}));
            }
        const std::uint64_t week_ms = 24h * 7 / 1ms;
        const auto rounds_ms = static_cast<std::uint64_t>(kTwoYears / 1ms) / rounds_ * 8;
        REQUIRE_FALSE(network_.invite(0, true, network_.wall_ms(0) + week_ms + rounds_ms));
        network_.run_for(5s);
        REQUIRE(network_.secrets().secrets.size() == 1);
    }

    // Each holds a value, two work in the queue group, and one server sets a lasting value.
    void let_hosts_pass(std::size_t round, bool is_weighed) {
        const std::size_t first = network_.size();
        const std::uint64_t before = network_.traffic().bytes;
        for (std::size_t i = 0; i < kPassingInRound; ++i) {
            const std::size_t host = network_.add_node({0, 1});
            REQUIRE_FALSE(network_.set_value(host, {.key = "held", .text = "x", .is_held = true}));
        }
        REQUIRE(witness_.settle());
        const std::string text = std::to_string(round);
        REQUIRE_FALSE(network_.set_value(1, {.key = "round", .text = text}));
        check_that_all_work();
        REQUIRE(
            network_.run_until([&] { return count_values(2, "held") == kPassingInRound; }, 15s));
        CHECK(count_values(2, "round") == 1);
        if (is_weighed) weigh("bytes for ten to join", network_.traffic().bytes - before);
        for (std::size_t host = first; host < network_.size(); ++host) {
            // A goodbye may reach nobody if all neighbours end at the same moment.
            const bool is_heard = std::ranges::any_of(
                network_.neighbours(host), [](std::size_t node) { return node < kServers; });
            host % 2 == 1 && is_heard ? witness_.stop(host) : witness_.crash(host);
        }
        REQUIRE(witness_.settle());
        CHECK(count_values(2, "held") == 0);
        for (std::size_t host = first; host < network_.size(); ++host) {
            network_.disk(host) = {};
            workers_.disk(host) = {};
        }
        weigh_tables();
    }

    // Every server and one passing host publish a job. All hear it, and one worker does it.
    void check_that_all_work() {
        std::vector<const Workers::Message*> jobs;
        network_.run_for(2s);
        for (const std::size_t node : network_.running()) {
            const auto is_in = [&] {
                return network_.engine(node).keeping().own == gossip::Standing::in;
            };
            // A newcomer's pass takes a round trip.
            REQUIRE(network_.run_until(is_in, node < kServers ? 0s : 5s));
            if (node >= kServers && node + 1 != network_.size()) continue;
            const Workers::Message& job = workers_.publish(node, Workers::kJobTopic);
            jobs.push_back(&job);
            REQUIRE(network_.run_until(
                [&] { return workers_.is_heard_by_all(job) && !job.done_by.empty(); }, 15s));
        }
        network_.run_for(2s);
        for (const Workers::Message* job : jobs) {
            REQUIRE(job->done_by.size() == 1);
            jobs_of_passing_hosts += job->done_by.front() >= kServers ? 1U : 0U;
        }
    }

    std::size_t count_values(std::size_t node, std::string_view key) {
        const auto values =
            network_.engine(node).values({network_.time(), {network_.wall_ms(node)}});
        return static_cast<std::size_t>(
            std::ranges::count_if(values, [&](const auto* value) { return value->key == key; }));
    }

    void weigh_tables() {
        for (const std::size_t node : network_.running()) {
            const gossip::Snapshot snapshot = network_.snapshot(node);
            // A day holds four rounds at most. Invited hosts that have gone may be unlisted sooner.
            CHECK(snapshot.members.size() <= kServers + 4 * (kPassingInRound + 1));
            weigh("candidates", snapshot.candidates.size());
            weigh("streams", snapshot.streams);
            weigh("uids", snapshot.dedup_entries);
        }
        // A round's jobs take 231 bytes. Those of the last may not have been forgotten yet, nor
        // those that the traveller brings back.
        CHECK(workers_.disk(2).groups.content.value().size() < 1000);
        weigh("bytes of values", network_.engine(2).save_values().size());
        // Bounded by the hosts that may come back, which take most of a year to gather.
        CHECK(network_.engine(0).save_decisions().size() < 1'000'000);
    }

    void weigh_idle_traffic() {
        network_.run_for(150s);
        const std::uint64_t before = network_.traffic().bytes;
        network_.run_for(30s);
        weigh("idle bytes a second and host",
              (network_.traffic().bytes - before) / 30 / network_.running_count());
    }

    void weigh(const std::string& what, std::uint64_t weight) {
        (*weights_)[what] = std::max((*weights_)[what], weight);
    }

    std::size_t rounds_;
    std::size_t closed_from_;
    Workers workers_{
        {.nodes = kServers, .seed = base_seed(), .keepers = {0}, .invariants_every = 4096}};
    Network& network_ = workers_.network();
    Witness witness_{network_};
    Weights* weights_ = nullptr;
};

}  // namespace

TEST_CASE("after two years a network is as right and as light as in its first months",
          "[sim][years][two_years]") {
    INFO(replay_hint(base_seed()));
    const std::size_t rounds =
        number_from_environment("HEARSAY_SIM_PASSING", 120) / kPassingInRound;
    // It is closed from the first day, or only when it has seen more hosts than a list can hold.
    const bool is_closed_at_once = GENERATE(false, true);
    CAPTURE(is_closed_at_once);
    Life life(rounds, is_closed_at_once ? 0 : rounds - std::max<std::size_t>(rounds / 80, 4));
    for (std::size_t round = 0; round < rounds; ++round) life.live(round);
    CHECK(life.jobs_of_passing_hosts > 0);
    for (const auto& [what, at_first] : life.by_quarter[0]) {
        std::cout << what << ", by half-year:";
        for (Weights& weights : life.by_quarter) std::cout << ' ' << weights[what];
        std::cout << '\n';
        INFO(what);
        CHECK(life.by_quarter[3][what] <= std::max(at_first, life.by_quarter[1][what]) * 3 / 2);
    }
}

}  // namespace hearsay::sim
