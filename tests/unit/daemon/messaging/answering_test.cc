// The queue of one responder, on a virtual clock.
#include "daemon/messaging/requests/answering.h"

#include <random>

#include "tests/catch.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

struct PlannedRequest {
    Duration comes;
    Duration takes;
    Duration timeout;
    bool is_answered = false;
    std::optional<Duration> refused_after = {};
};
using RequestPlan = std::vector<PlannedRequest>;

// Works through a plan, and notes in it how each request has ended.
class PlannedResponder final : public Program {
public:
    // With `stops_at_deadline` it gives a request up, as `hearsay answer` does.
    PlannedResponder(RequestPlan& plan, std::size_t places, bool stops_at_deadline = false)
        : plan_(plan), stops_at_deadline_(stops_at_deadline) {
        TopicPatterns topics;
        topics.add("t");
        answering_.listen(*this, std::move(topics), places, kStart);
    }

    void run(bool is_for_one) {
        for (std::uint32_t i = 0; i < plan_.size(); ++i)
            steps_.emplace(kStart + plan_[i].comes, [this, i, is_for_one](Instant now) {
                IncomingQuestion question{{{}, i}, {}, "", "", "t", {}, {}, now + plan_[i].timeout};
                question.is_for_one = is_for_one;
                answering_.ask(std::move(question), now);
            });
        while (!steps_.empty()) {
            const Instant due = answering_.next_deadline().value_or(Instant::max());
            const Instant now = std::min(due, steps_.begin()->first);
            if (now == due)
                answering_.handle_timeout(now);
            else
                steps_.extract(steps_.begin()).mapped()(now);
            for (const OutgoingAnswer& refusal : answering_.take_answers()) {
                PlannedRequest& request = plan_[refusal.letter.question.index];
                request.refused_after = now - kStart - request.comes;
            }
        }
    }

private:
    static constexpr Instant kStart{24h};

    bool hand_question(const IncomingQuestion& question, Instant now) override {
        const Instant done = now + plan_[question.id.index].takes;
        const bool fails = stops_at_deadline_ && done >= question.until;
        steps_.emplace(
            fails ? question.until - 1ns : done, [this, fails, id = question.id](Instant end) {
                plan_[id.index].is_answered = answering_.take(id, *this, fails, end) && !fails;
            });
        return true;
    }

    uid_t user() const override { return 0; }
    bool may(ApiRight, std::string_view) const override { return true; }
    bool is_service(std::string_view) const override { return false; }
    ProgramAccount account() const override { return {}; }
    std::size_t queued() const override { return 0; }
    bool has_room() const override { return true; }
    bool is_lagging() const override { return false; }
    void wake() override {}
    void add_message(const gossip::Delivery&) override {}
    void add_job(const gossip::Delivery&, const GroupName&, std::uint32_t) override {}
    void add_gap(gossip::ReplayGap, std::uint64_t) override {}
    void add_loss(std::uint64_t) override {}
    void add_sealed_gap() override {}
    bool hand_answer(const HostAnswer&) override { return true; }
    void cancel_question(const gossip::MessageId&) override {}
    void end_question(const gossip::MessageId&, const QuestionSummary&) override {}

    RequestPlan& plan_;
    bool stops_at_deadline_;
    Answering answering_;
    std::multimap<Instant, std::function<void(Instant)>> steps_;
};

std::ptrdiff_t unanswered_since(const RequestPlan& plan, Duration time) {
    return std::ranges::count_if(
        plan, [&](const PlannedRequest& one) { return one.comes >= time && !one.is_answered; });
}

TEST_CASE("requests that a plain queue would answer in time are all answered", "[answering]") {
    const unsigned seed = GENERATE(range(0U, 40U));
    CAPTURE(seed);
    std::mt19937 random(seed);
    const auto any_time = [&] {
        return std::array<Duration, 6>{1ms, 1ms, 1ms, 30ms, 400ms, 6s}.at(random() % 6);
    };
    RequestPlan plan;
    std::vector<Duration> free_at(1 + seed % 3);
    for (Duration now{}; plan.size() < 200; now += any_time()) {
        const Duration takes = any_time();
        Duration& done = *std::ranges::min_element(free_at);
        done = std::max(done, now) + takes;
        plan.push_back({now, takes, done - now + 100ms + any_time()});
    }
    PlannedResponder(plan, free_at.size()).run(seed % 2 == 0);
    CHECK(unanswered_since(plan, 0s) == 0);
}

TEST_CASE("a request that overruns its timeout costs none that can wait", "[answering]") {
    const Duration comes = GENERATE(as<Duration>{}, 500ms, 2s, 20s, 1h);
    RequestPlan plan{{0s, comes + 3s, 1s}};
    plan.insert(plan.end(), 10, {comes, 2s, 30s});
    PlannedResponder(plan, 1).run(true);
    CHECK(unanswered_since(plan, comes) == 0);
}

TEST_CASE("a responder that has long hung leaves half of the time to others", "[answering]") {
    RequestPlan plan{{0s, 1h, 1s}, {1min, 1ms, 10s}};
    PlannedResponder(plan, 1).run(true);
    CHECK((plan[1].refused_after == 5s));
}

TEST_CASE("a stall costs only the requests whose time runs out during it", "[answering]") {
    RequestPlan plan{{0s, 15s, 1min}};
    for (Duration now = 1ms; now < 30s; now += 20ms) plan.push_back({now, 15ms, 10s});
    PlannedResponder(plan, 1).run(GENERATE(false, true));
    CHECK(unanswered_since(plan, 5200ms) == 0);
}

TEST_CASE("under overload nine tenths of the capacity succeed, and afterwards all", "[answering]") {
    const Duration takes = GENERATE(30ms, 110ms, 200ms, 330ms);
    const int places = GENERATE(1, 4);
    const double load = GENERATE(1.5, 3.0);
    const auto [is_for_one, stops, is_random] = GENERATE(table<bool, bool, bool>(
        {{true, false, false}, {true, true, true}, {false, true, false}, {false, false, true}}));
    CAPTURE(takes.count(), places, load, is_for_one, stops, is_random);
    const Duration span = 300 * takes;
    const int capacity = 300 * places;
    const auto count = static_cast<int>(capacity * load);
    std::mt19937 random(static_cast<unsigned>(count));
    RequestPlan plan;
    for (int i = 0; i < count; ++i) {
        const Duration any_time = span / 100'000 * static_cast<int>(random() % 100'000);
        plan.push_back({is_random ? any_time : span / count * i, takes, 1s});
    }
    const Duration idle = span + 2s;
    plan.insert(plan.end(), static_cast<std::size_t>(places) * 85, {idle, 10ms, 1s});
    plan.push_back({idle + 700ms, 10ms, 1s});
    PlannedResponder(plan, static_cast<std::size_t>(places), stops).run(is_for_one);
    CHECK(unanswered_since(plan, idle) == 0);
    CHECK(count - unanswered_since(plan, 0s) >= capacity * 9 / 10);
    const auto refused = std::ranges::count_if(
        plan, [](const PlannedRequest& one) { return one.refused_after.has_value(); });
    CHECK(refused >= unanswered_since(plan, 0s) * 3 / 4);
}

}  // namespace
}  // namespace hearsay::host
