// The judge must be able to fail. programs_test.cc also plants faults in every random story.
#include "tests/catch.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/hosts.h"
#include "tests/sim/programs/planted.h"
#include "tests/sim/programs/watcher.h"

namespace hearsay::sim {
namespace {

using gossip::ReplayGap;
using ReaderKind = ReaderHistory::Kind;

// Host 0 publishes and asks, and nothing fails. Host 1 has a reader of each kind, in the order of
// ReaderKind. The plain one ends halfway.
History faultless_history() {
    Hosts hosts(ethernet(3, base_seed()));
    auto& plain = hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::plain, 1, {"orders"}});
    for (const ReaderKind kind : {ReaderKind::resuming, ReaderKind::durable})
        hosts.add<ReadingProgram>(ReaderHistory{kind, 1, {"orders"}, true});
    hosts.add<ReadingProgram>(ReaderHistory{ReaderKind::worker, 1, {"jobs/*"}}).job_time = 1ms;
    hosts.add<ValueWatcher>(1U);
    hosts.add<Responder>(2U, Responder::Habits{});
    hosts.network().run_for(5s);
    for (int i = 0; i < 10; ++i) {
        for (const char* const topic : {"orders", "jobs/a"}) hosts.publish({0, topic, 4s});
        hosts.add<Asker>(RequestHistory{0, i % 2 == 0, true});
        hosts.network().run_for(300ms);
        plain.is_stopped = i >= 5;
        hosts.wake(1);
    }
    hosts.network().run_for(10s);
    return hosts.history();
}

bool is_broken(const History& history, std::string_view rule) {
    Findings findings;
    check_history(history, findings);
    return findings.breaches.contains(rule);
}

TEST_CASE("without faults the judge catches every planted loss, repeat and swap",
          "[sim][programs][judge]") {
    const History history = faultless_history();
    REQUIRE(history.readers.front().has_ended);
    crypto::Random random = plan_random("planted", base_seed());
    for (const PlantedFault& fault : PlantedFault::all()) {
        CAPTURE(fault.name);
        for (const std::string& rule : fault.rules) REQUIRE_FALSE(is_broken(history, rule));
        for (int i = 0; i < 100; ++i) REQUIRE(fault.is_caught(history, random).value_or(false));
    }
}

TEST_CASE("a gap excuses only a loss that its reason fits", "[sim][programs][judge]") {
    History history = faultless_history();
    ReaderHistory& reader = history.readers.at(1);
    MessageHistory& message = history.messages.front();
    reader.seen.erase(0);
    reader.receipts.erase(reader.receipts.begin());
    const Period lifetime{message.published, message.expiry()};
    const ReplayGap cause = GENERATE(ReplayGap::none, ReplayGap::dropped, ReplayGap::never_came);
    if (cause == ReplayGap::dropped) reader.busy.push_back(lifetime);
    if (cause == ReplayGap::never_came) {
        history.cuts.push_back(lifetime);
        message.delivered.erase(reader.host);
    }
    CHECK(is_broken(history, "lost"));
    for (const auto reason : {ReplayGap::dropped, ReplayGap::never_came, ReplayGap::restarted}) {
        CAPTURE(cause, reason);
        reader.gaps = {{message.expiry(), reason}};
        CHECK(is_broken(history, "lost") == (reason != cause));
    }
}

TEST_CASE("a partition excuses nothing that begins seconds after it", "[sim][programs][judge]") {
    History history = faultless_history();
    const Duration pause = GENERATE(500ms, 2500ms);
    history.cuts = history.splits = {{history.began, history.messages.front().published - pause}};
    history.first_fault = history.began;
    history.requests.front().answers = 0;
    ReaderHistory& worker = history.readers.back();
    worker.receipts.push_back(worker.receipts.front());
    CHECK(is_broken(history, "request") == (pause > 2s));
    CHECK(is_broken(history, "repeat") == (pause > 2s));
}

TEST_CASE("a planted cost is counted after a fault, and breaks a rule in a calm network",
          "[sim][programs][judge]") {
    const auto [cost, rule] = GENERATE(table<Cost, std::string>({{Cost::needless_gap, "false gap"},
                                                                 {Cost::early_message, "early"},
                                                                 {Cost::flagged_disorder, "flag"},
                                                                 {Cost::needless_flag, "flag"}}));
    const Duration calm_for = GENERATE(as<Duration>(), 1min, 3min);
    CAPTURE(cost, calm_for);
    History history = faultless_history();
    history.first_fault = history.began - calm_for;
    history.cuts = {{history.first_fault, history.first_fault}};
    Findings before;
    check_history(history, before);
    REQUIRE(before.breaches.empty());

    ReaderHistory& reader = history.readers.at(1);
    ReaderHistory::Receipt& second = reader.receipts.at(1);
    if (cost == Cost::needless_gap)
        reader.gaps = {{reader.receipts.back().at + 1s, ReplayGap::dropped}};
    if (cost == Cost::early_message) history.messages.front().published = *reader.began - 3s;
    if (cost == Cost::flagged_disorder) std::swap(reader.receipts.front().message, second.message);
    second.is_out_of_order = rule == "flag";
    Findings after;
    check_history(history, after);
    CHECK(after.costs[cost] > before.costs[cost]);
    CHECK(after.costs.excesses(before.costs).size() == 1);
    CHECK(after.breaches.contains(rule) == (calm_for > kCalmAfter));
}

TEST_CASE("after a restart the flag is owed only behind what was confirmed",
          "[sim][programs][judge]") {
    History history = faultless_history();
    const bool is_durable = GENERATE(false, true);
    ReaderHistory& reader = history.readers.at(is_durable ? 2 : 1);
    std::swap(reader.receipts.at(0).message, reader.receipts.at(1).message);
    if (is_durable)
        reader.seen.at(reader.receipts.at(0).message).confirmed = reader.receipts.at(0).at;
    CHECK(is_broken(history, "order"));
    reader.gaps = {{reader.receipts.at(1).at, ReplayGap::restarted}};
    CHECK(is_broken(history, "order") == is_durable);
}

TEST_CASE("an exemption fails above either of its shares", "[sim][programs][judge]") {
    const auto excesses = [](int covered, int used) {
        ExemptionCounts counts;
        for (int i = 0; i < 100; ++i)
            counts.judge(Check::job_start, i < covered ? Exemption::split : Exemption::none,
                         i < used);
        return counts.excesses().size();
    };
    CHECK(excesses(20, 0) == 0);
    CHECK(excesses(20, 20) == 1);
    CHECK(excesses(90, 0) == 1);
}

}  // namespace
}  // namespace hearsay::sim
