#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <random>
#include <sstream>
#include <string>
#include <vector>

#include "addons/handlers/journal.h"
#include "addons/handlers/run/excerpt.h"
#include "addons/handlers/run/live_output.h"
#include "addons/handlers/run/order_command.h"
#include "addons/handlers/run/reports.h"
#include "addons/handlers/run/system_state.h"
#include "api/run.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::handlers {
namespace {

using namespace std::chrono_literals;
using api::RunOffsets;
using api::RunOrder;
using api::RunReport;
using api::RunState;
using api::RunStep;
using Words = std::vector<std::string>;

// Makes the directories on the way.
void write_below(const std::string& root, const std::string& name, const std::string& text) {
    const std::string path = root + "/" + name;
    for (std::size_t end = root.size(); end != std::string::npos; end = path.find('/', end + 1))
        mkdir(path.substr(0, end).c_str(), 0700);
    std::ofstream(path) << text;
    chmod(path.c_str(), 0700);
}

void schedule_shutdown(const std::string& root, std::chrono::seconds in, const std::string& mode) {
    const std::uint64_t at_us = (unix_ms() + static_cast<std::uint64_t>(in / 1ms)) * 1000;
    write_below(root, "run/systemd/shutdown/scheduled",
                "USEC=" + std::to_string(at_us) + "\nWARN_WALL=1\nMODE=" + mode + "\n");
}

TEST_CASE("an order and a report keep all their parts, and start carries none that could be lost") {
    RunOrder order{RunStep::exec, "0123abcd", 5, {"job.sh", ""}, std::string("in\0\n", 4),
                   "#!\n",        "/srv"};
    order.environment = {{"A", "\"\n"}, {"_b1", ""}};
    order.is_live = order.reboots = order.is_recorded = true;
    order.hosts = {{"k3nq", "web1"}};
    order.offsets = {{"k3nqk3nqk3nqk3nq", {1, 2}}, {"t", {3, 4}}};
    order.read_max = 9;
    CHECK(RunOrder::read(order.text()) == order);
    CHECK(order.offsets_of("k3nqk3nqk3nqk3nqaaaa") == RunOffsets{1, 2});
    CHECK(order.offsets_of("t27t") == RunOffsets{});
    order.step = RunStep::start;
    CHECK_FALSE(RunOrder::read(order.text()));
    for (const char* part : {R"("stdin":3)", R"("env":{"A=B":"c"})", R"("env":[])", R"("chdir":1)"})
        CHECK_FALSE(RunOrder::read(R"({"step":"exec",)" + std::string(part) + "}\na" + '\0'));

    RunReport report{RunState::ok,     "",   0,    "root", "", "cause",
                     {"exec", "read"}, "b2", "b1", 0,      60, true};
    report.chunk = {{7, 8}, "out", "err\n"};
    CHECK(RunReport::read(report.text()) == report);
    CHECK(RunReport{RunState::unstarted}.text() ==
          R"({"status":"new","why":"","exit":null,"user":""})"
          "\n");
}

TEST_CASE("an excerpt of an excerpt says how much of the whole is missing") {
    std::string text;
    for (int i = 0; i < 1000; ++i) cut_middle(text += std::string(100, 'x'), 1000);
    for (const std::size_t most : {1000U, 100U}) {
        cut_middle(text, most);
        mark_cut(text, 100'000);
        CHECK(text == std::string(most / 2 - 1, 'x') + "\n[" + std::to_string(100'001 - most) +
                          " bytes left out]\n" + std::string(most / 2, 'x'));
    }
}

TEST_CASE("live output reaches a reader whole, however it reads and whichever answers are lost") {
    std::mt19937 random(1);
    const Clock::time_point now = Clock::now();
    LiveOutput live("reader", now);
    api::RunChunk printed;
    api::RunChunk got;
    for (int turn = 0; turn < 400 || got.end() != live.printed(); ++turn) {
        if (turn < 400 && live.has_room(now)) {
            const std::string text(random() % 65536, static_cast<char>(turn));
            const bool is_error = random() % 4 == 0;
            live.add(text, is_error, now);
            (is_error ? printed.err : printed.out) += text;
        }
        REQUIRE(live.size() < LiveOutput::kBytesMax + 65536);
        live.acknowledge("another host", live.printed(), now);
        live.acknowledge("reader", got.end(), now);
        const std::uint64_t most = 1 + random() % 50'000;
        const api::RunChunk chunk = live.read(got.end(), most);
        REQUIRE((chunk.at == got.end() && chunk.out.size() + chunk.err.size() <= most));
        if (random() % 5 == 0) continue;
        got.out += chunk.out;
        got.err += chunk.err;
    }
    CHECK((got == printed));
}

TEST_CASE("a command waits for its reader, but not for one that has gone") {
    const Clock::time_point start = Clock::now();
    LiveOutput live("reader", start);
    live.add("error", true, start);
    live.add(std::string(LiveOutput::kBytesMax, 'a'), false, start);
    CHECK_FALSE(live.has_room(start + 29s));
    CHECK(live.has_room(start + 30s));
    live.add(std::string(100, 'b'), false, start + 30s);
    CHECK(live.size() == LiveOutput::kBytesMax);
    const api::RunChunk chunk = live.read({}, 0);
    CHECK((chunk.at == RunOffsets{105, 0} && chunk.err == "error"));
    CHECK(live.read({UINT64_MAX, UINT64_MAX}, 0).end() == live.printed());
    CHECK(LiveOutput("reader", std::nullopt).has_reader(start) == false);
}

TEST_CASE("a script gets the interpreter of its first line, however it was saved") {
    const host::TemporaryFolder folder;
    std::unique_ptr<ScriptFile> file;
    const auto words_for = [&](const std::string& script) {
        Words words = child_for_order({RunStep::exec, "", 0, {"../job.sh", "x"}, "", script}, {},
                                      {folder / "scripts", folder / "disk"}, file)
                          .words;
        std::ranges::replace(words, file->path(), std::string("FILE"));
        return words;
    };
    const auto stored = [&](const std::string& script) {
        words_for(script);
        std::ostringstream text;
        text << std::ifstream(file->path()).rdbuf();
        return text.str();
    };
    CHECK(words_for("true") == Words{"/bin/sh", "FILE", "x"});
    CHECK(words_for("#!/bin/bash") == Words{"/bin/bash", "FILE", "x"});
    CHECK(words_for("#! /usr/bin/env -S a b \n") == Words{"/usr/bin/env", "-S a b", "FILE", "x"});
    CHECK(stored("\xef\xbb\xbf#!/bin/sh\r\na\rb\r\n") == "#!/bin/sh\na\rb\n");
    CHECK(stored("#!/bin/sh\ndata\r\n") == "#!/bin/sh\ndata\r\n");
    CHECK_THROWS(words_for(std::string("\177ELF\0\n", 6)));
    CHECK(file->path().ends_with("/job.sh"));
    file.reset();
    CHECK(std::filesystem::is_empty(folder / "scripts"));
}

TEST_CASE("the usual commands for a reboot are known, and their harmless forms") {
    const auto asks = [](const Words& words) {
        return asks_for_reboot({RunStep::start, "", 0, words});
    };
    for (const Words& words : {Words{"reboot"}, Words{"sudo", "/sbin/poweroff"},
                               Words{"systemctl", "-i", "reboot"}, Words{"shutdown", "-r", "now"}})
        CHECK(asks(words));
    for (const Words& words :
         {Words{"last", "reboot"}, Words{"reboot", "--help"}, Words{"shutdown", "-c"},
          Words{"sudo"}, Words{"systemctl", "reboot", "--when=cancel"}})
        CHECK_FALSE(asks(words));
}

TEST_CASE("a reboot that was asked for holds work back for this boot, and not for ever") {
    const host::TemporaryFolder folder;
    const std::string root = folder / "root";
    const auto boot = [&](const std::string& started) {
        write_below(root, "proc/sys/kernel/random/boot_id", "kernel\n");
        write_below(root, "proc/1/stat",
                    "1 (a b) c) S 0 1 1 0 -1 4 5 6 7 8 9 10 11 12 20 0 1 0 " + started + " 99\n");
    };
    const Clock::time_point now = Clock::now();
    boot("100");
    SystemState(root, root).note_end(true, 0, now);
    SystemState same(root, root);
    CHECK(same.boot() == "kernel+100");
    CHECK((same.is_going_down(now + 59s) && !same.is_going_down(now + 60s)));
    CHECK((same.holds_queue(now + 9min) && !same.holds_queue(now + 10min)));
    boot("200");  // as a container does
    CHECK_FALSE(SystemState(root, root).holds_queue(now));
}

TEST_CASE("a scheduled or delayed shutdown holds work back") {
    const host::TemporaryFolder folder;
    const std::string root = folder / "root";
    const Clock::time_point now = Clock::now();
    SystemState system(root, root);
    schedule_shutdown(root, 1h, "reboot");
    system.note_end(false, system.schedule(), now);
    CHECK_FALSE(system.holds_queue(now));
    system.note_end(false, 0, now);  // it is our command that has scheduled it
    CHECK((system.holds_queue(now) && !system.is_going_down(now)));
    schedule_shutdown(root, 4min, "reboot");
    CHECK((system.holds_queue(now) && !system.is_going_down(now)));
    schedule_shutdown(root, 5s, "poweroff");
    CHECK(system.is_going_down(now));
    schedule_shutdown(root, 5s, "dry-reboot");
    CHECK_FALSE(system.holds_queue(now));

    write_below(root, "run/systemd/system/unit", "");
    write_below(root, "usr/bin/systemctl", "#!/bin/sh\necho SystemState=degraded\n");
    CHECK_FALSE(system.is_stopping_now());
    write_below(root, "usr/bin/busctl", "#!/bin/sh\necho v b true\n");
    system.note_end(false, 0, now);
    CHECK(system.is_going_down(now));
}

TEST_CASE("the oldest reports make room for new ones") {
    const host::TemporaryFolder folder;
    Reports reports(folder.path());
    const Reports::Entry entry{{RunState::failed, "ended with 7", 7, "ann"}};
    auto written_at = std::filesystem::file_time_type::clock::now() - 24h * 365;
    for (std::size_t day = 0; day < Reports::kCountMax + 2; ++day) {
        reports.save(std::to_string(day), entry);
        std::filesystem::last_write_time(folder / ("reports/" + std::to_string(day)),
                                         written_at += 24h);
    }
    reports.save("2", entry);  // takes no more room
    for (std::size_t day = 0; day < Reports::kCountMax + 2; ++day)
        CHECK(reports.find(std::to_string(day)).has_value() == (day >= 2));
}

TEST_CASE("the journal has the outcome of a queued order, however much else has run") {
    const host::TemporaryFolder folder;
    Reports::Entry entry{{RunState::failed, "ended with 7", 7, "ann"}, "k3nq"};
    entry.report.began_boot = "boot+1";
    entry.report.is_receipt = true;
    {
        Journal journal(folder / "runs", 0);
        journal.begin("ab/0", Journal::kOrders, 0, 1000, "cut");
        journal.end("ab/0", Journal::kOrders, Reports::outcome_of(entry));
        journal.begin("cd/0", Journal::kOrders, 0, 1000, "cut");
    }
    Journal journal(folder / "runs", 0);
    for (std::size_t i = 0; i <= Journal::kCountMax; ++i)
        journal.begin(std::to_string(i), Journal::kOrders, 0, 2000);
    const Reports::Entry read = Reports::from_outcome(journal.outcome_of("ab/0", Journal::kOrders))
                                    .value_or(Reports::Entry{});
    CHECK((read.report == entry.report && read.sealed_to == "k3nq"));
    CHECK(journal.outcome_of("cd/0", Journal::kOrders) == "cut");
    CHECK_FALSE(Reports::from_outcome("cut"));
}

}  // namespace
}  // namespace hearsay::handlers
