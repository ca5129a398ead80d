#include <random>

#include "daemon/api/runs/history.h"
#include "tests/catch.h"

// tests/e2e/run/run_records_test.py has the API, the disk and real reports.
namespace hearsay::host {
namespace {

crypto::NodeId run_host_key(std::size_t number) {
    crypto::NodeId key;
    key.bytes[0] = static_cast<std::uint8_t>(number);
    key.bytes[1] = static_cast<std::uint8_t>(number >> 8);
    return key;
}

// Host N has states[N].
RecordedRun& add_run_with(RunHistory& history, const std::string& id,
                          const std::vector<std::string>& states) {
    RecordedRun& run = history.add(id, "ann", 1000);
    history.save_head(run, states.size());
    for (std::size_t i = 0; i < states.size(); ++i)
        history.set_state(run, run_host_key(i), "web", {states[i]});
    return run;
}

std::string shown_states(const RecordedRun& run, std::uint64_t now_ms = 2000) {
    std::string text;
    for (const auto& [key, host] : run.hosts)
        text += (text.empty() ? "" : " ") + run.shown(host, now_ms).state;
    return text;
}

TEST_CASE("no host of a run is shown as busy once its client has gone", "[runs]") {
    RunHistory history;
    RecordedRun& run = add_run_with(history, "aaaaaa", {"ok", "waiting", "running", "rebooting"});
    run.is_driven = true;
    CHECK(shown_states(run) == "ok waiting running rebooting");
    run.is_driven = false;
    CHECK(shown_states(run) == "ok lost lost lost");  // after a crash a record may be missing
    run.is_closed = true;
    CHECK(shown_states(run) == "ok skipped lost lost");
}

TEST_CASE("hosts of a queued run wait for as long as its order stands", "[runs]") {
    RunHistory history;
    RecordedRun& run = add_run_with(history, "aaaaaa", {"later", "running", "waiting"});
    history.set_state(run, run_host_key(3), "web", {"waiting", "rolling"});
    history.set_state(run, run_host_key(3), "", {"running"});
    run.until_ms = 5000;
    run.has_order = run.is_closed = true;
    CHECK(shown_states(run) == "later later later lost");
    run.has_order = false;
    CHECK(shown_states(run) == "lost lost lost lost");
    CHECK(shown_states(run, 5000) == "off lost off lost");
}

TEST_CASE("a result is not replaced by what says less, nor a report by its receipt", "[runs]") {
    RunHistory history;
    RecordedRun& run = add_run_with(history, "aaaaaa", {"ok", "lost", "later", "rebooting"});
    history.set_state(run, run_host_key(0), "", {"off"});
    history.set_state(run, run_host_key(1), "", {"failed"});
    history.take_report(run, run_host_key(2), "", {"refused"}, {{}, {'f', 'u', 'l', 'l'}});
    history.take_report(run, run_host_key(2), "", {"refused"}, {{}, {'r'}});
    history.set_state(run, run_host_key(2), "", {"later"});
    history.take_report(run, run_host_key(3), "", {"ok"}, {});
    history.take_report(run, run_host_key(4), "new", {"ok"}, {});
    run.is_driven = true;
    CHECK(shown_states(run) == "ok failed refused rebooting ok");
    CHECK(run.hosts.at(run_host_key(2)).report.payload.size() == 4);
    CHECK_FALSE(run.hosts.at(run_host_key(4)).is_promised);
}

TEST_CASE("a long command is cut between characters, and a sealed one to its program", "[runs]") {
    RecordedRun run;
    std::string word;
    for (int i = 0; i < 1000; ++i) word += "\xe2\x82\xac";
    RunHistory::describe(run, {"echo", word, "more"}, {});
    REQUIRE(run.command.size() == 2);
    CHECK(run.command[1] == word.substr(0, 1002));
    CHECK(run.is_command_cut);
    run.is_sealed = true;
    RunHistory::describe(run, {"mysqladmin", "s3cret"}, {});
    CHECK(run.command == std::vector<std::string>{"mysqladmin"});
}

TEST_CASE("the history is bounded, and runs that are not over go last", "[runs]") {
    RunHistory history;
    add_run_with(history, "queued", {"later"}).has_order = true;
    const std::size_t hosts = GENERATE(std::size_t{1}, std::size_t{30});
    const std::size_t runs = hosts == 1 ? RunHistory::kRunsMax + 5 : 150;
    for (std::size_t i = 0; i < runs; ++i) {
        RecordedRun& run = history.add(std::to_string(i), "ann", 0);
        for (std::size_t host = 0; host < hosts; ++host)
            history.take_report(run, run_host_key(host), "web", {"ok"},
                                {{}, Bytes(hosts == 1 ? 10 : 4096)});
        history.make_room();
        history.take_new_records();
    }
    CHECK(history.bytes() <= RunHistory::kBytesMax);
    CHECK(history.list().size() == std::min(runs + 1, RunHistory::kRunsMax));
    CHECK(history.find("queued") != nullptr);
    CHECK_FALSE(history.list().front()->hosts.begin()->second.report.payload.empty());
    const RecordedRun* const first = history.find("0");
    CHECK((hosts == 1 ? first == nullptr : first->hosts.begin()->second.report.payload.empty()));
}

TEST_CASE("whichever records are lost or cut, a restored run has all its hosts", "[runs]") {
    RunHistory history;
    for (const char* const id : {"aaaaaa", "bbbbbb"}) {
        RecordedRun& run = add_run_with(history, id, {"running", "running", "off"});
        history.set_state(run, run_host_key(0), "", {"failed", "timeout", "too slow", 124, 7});
    }
    const RunHistory::Records log = history.take_new_records();
    RunHistory whole;
    whole.restore(log);
    CHECK((whole.records() == history.records()));
    CHECK(whole.bytes() == history.bytes());
    CHECK(whole.list().front()->id == "bbbbbb");

    std::mt19937 random(1);
    std::size_t dropped = 0;
    for (int round = 0; round < 300; ++round) {
        RunHistory::Records damaged = log;
        Bytes& record = damaged[random() % damaged.size()];
        record.resize(random() % record.size());
        RunHistory restored;
        restored.restore(damaged);
        REQUIRE_FALSE(restored.list().empty());
        dropped += 2 - restored.list().size();
        for (const RecordedRun* const run : restored.list()) REQUIRE(run->hosts.size() == 3);
    }
    CHECK(dropped > 0);
}

}  // namespace
}  // namespace hearsay::host
