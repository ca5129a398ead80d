// What hosts say to all: set, get, unset.
#include <nlohmann/json.hpp>

#include "tests/catch.h"
#include "tests/unit/cli/run_command.h"
#include "tests/unit/client/fake_daemon.h"

namespace hearsay::client {
namespace {

using Json = nlohmann::json;

std::string value_of(const std::string& host, const std::string& key, const std::string& value) {
    return R"("key":")" + key + R"(","value":)" + value + R"(,"host":"k3)" + host +
           R"(","short":"k3","name":")" + host + R"(","label":")" + host +
           R"(","since":"2026-01-31T09:15:02.125Z","until":null,"while_connected":false})";
}

// Says yes to every request and keeps them.
struct Told {
    Outcome outcome;
    std::vector<Json> requests;
};
Told tell(const std::string& arguments, const std::string& members = "",
          const std::string& events = "") {
    Told told;
    FakeDaemon daemon([&](FakeConnection& connection) {
        for (std::string line = connection.line(); !line.empty(); line = connection.line()) {
            told.requests.push_back(Json::parse(line));
            connection.answer(line, R"("ok":true)" + members);
            connection.send(events);
        }
    });
    told.outcome = run("--socket " + daemon.path() + " " + arguments);
    daemon.finish();
    return told;
}

const std::string kTwoHosts =
    R"(,"complete":true,"values":[{)" + value_of("db4", "db/primary", R"("db4")") + ",{" +
    value_of("db3", "db/primary", R"("db3")") + ",{" + value_of("web1", "motd", R"("a b\n")") + "]";

}  // namespace

TEST_CASE("a value is set as it is typed") {
    const Told told = tell("set db/primary 'db 3' --for 10min");
    CHECK(told.outcome.exit_code == 0);
    CHECK(told.outcome.out.empty());
    REQUIRE(told.requests.size() == 1);
    CHECK(told.requests[0]["key"] == "db/primary");
    CHECK(told.requests[0]["value"] == "db 3");
    CHECK(told.requests[0]["lifetime"] == 600);
    CHECK_FALSE(told.requests[0].contains("while_connected"));
    CHECK(tell("set -- -key -1").requests.at(0)["key"] == "-key");
    CHECK_THAT(run("set key -x").err, Catch::Contains("dash last, after --"));
    CHECK_THAT(run("set key a b").err, Catch::Contains("put quotes around"));
    CHECK_THAT(run("set key a --for 10ms").err, Catch::Contains("out of range; 1s"));
}

// Under qemu-user posix_spawn() does not learn that a program is missing.
TEST_CASE("a value is there while a command runs, whose exit code is ours", "[native]") {
    const Told told = tell("set leader db3 --while-running sh -c 'echo \"$1\"; exit 7' -- --json");
    CHECK(told.outcome.exit_code == 7);
    CHECK(told.outcome.out == "--json\n");
    REQUIRE(told.requests.size() == 2);
    CHECK(told.requests[0]["while_connected"] == true);
    CHECK(told.requests[1]["op"] == "unset");
    CHECK(told.requests[1]["key"] == "leader");
    CHECK_THAT(run("set a --while-running sleep 1").err, Catch::Contains("VALUE is required"));
    CHECK(tell("set leader db3 --while-running sh -c 'kill -KILL $$'").outcome.exit_code == 137);
    const Outcome nothing = tell("set leader db3 --while-running there-is-none").outcome;
    CHECK(nothing.exit_code == 127);
    CHECK_THAT(nothing.err, Catch::Contains("cannot run there-is-none: No such file"));
}

TEST_CASE("a signal to us is one to the command") {
    const std::string command =
        "'trap \"echo told; exit 3\" TERM; kill -TERM $PPID; sleep 5 & wait'";
    const Outcome outcome = tell("set a b --while-running sh -c " + command).outcome;
    CHECK(outcome.out == "told\n");
    CHECK(outcome.exit_code == 3);
}

TEST_CASE("values are shown with their hosts") {
    const Told told = tell("get 'db/*' motd", kTwoHosts);
    CHECK(told.requests.at(0)["keys"] == Json::parse(R"(["db/*","motd"])"));
    CHECK_THAT(told.outcome.out, Catch::StartsWith("HOST  KEY         VALUE  SINCE\n"
                                                   "db4   db/primary  db4    2026-01-31 "));
    CHECK_THAT(told.outcome.out, Catch::Contains("web1  motd        a b\\n  2026-01-31 "));
    CHECK(tell("get", kTwoHosts).requests.at(0)["keys"] == Json::parse(R"(["*"])"));
}

TEST_CASE("scripts get the newest value of each key alone") {
    CHECK(tell("get --raw", kTwoHosts).outcome.out == "db4\na b\n\n");
}

TEST_CASE("values as JSON are one object a line") {
    const std::string out = tell("get --json", kTwoHosts).outcome.out;
    const Json first = Json::parse(out.substr(0, out.find('\n')));
    CHECK(first["schema"] == 1);
    CHECK(first["value"] == "db4");
    CHECK(first["label"] == "db4");
    CHECK(std::count(out.begin(), out.end(), '\n') == 3);
}

TEST_CASE("a key that nobody has set is an error, no keys at all are none") {
    const Outcome missing =
        tell("get db/primary --json", R"(,"complete":true,"values":[])").outcome;
    CHECK(missing.exit_code == 1);
    CHECK(missing.out.empty());
    CHECK(missing.err == "hearsay: no host has set db/primary\n");
    CHECK(tell("get", R"(,"complete":true,"values":[])").outcome.exit_code == 0);
}

TEST_CASE("values are watched until hearsayd ends") {
    FakeDaemon daemon(
        [](FakeConnection& connection) {
            connection.answer(connection.line(), "\"ok\":true" + kTwoHosts);
            connection.send(R"({"event":"value",)" + value_of("db4", "db/primary", "null") + "\n");
        },
        2);
    const Outcome outcome = ask(daemon, "get --watch");
    CHECK(outcome.exit_code == 3);
    CHECK(outcome.out ==
          "db4 db/primary db4\ndb3 db/primary db3\nweb1 motd a b\\n\ndb4 db/primary (unset)\n");
    const std::string json = ask(daemon, "get --watch --json").out;
    CHECK(std::count(json.begin(), json.end(), '\n') == 4);
    CHECK_THAT(json, Catch::Contains(R"("key":"db/primary","value":null)"));
}

TEST_CASE("the last line of a raw watch is the value of its key, or empty") {
    const bool is_held = GENERATE(false, true);
    FakeDaemon daemon([&](FakeConnection& connection) {
        const auto older = [](std::string value) {
            return value.replace(value.find("2026"), 4, "2025");
        };
        std::string first = older(value_of("db3", "k", R"("db3")"));
        if (is_held) first.replace(first.find("false"), 5, "true");
        for (int request = 0; request < 2; ++request)  // the first waits for the host to catch up
            connection.answer(connection.line(),
                              R"("ok":true,"complete":true,"values":[{)" + first + "]");
        for (const char* const value : {R"("db4")", "null"})
            connection.send(R"({"event":"value",)" + value_of("db4", "k", value) + "\n");
    });
    CHECK(ask(daemon, "get k --watch --raw").out == (is_held ? "db3\ndb4\ndb3\n" : "db3\ndb4\n\n"));
}

TEST_CASE("a dash is a value, and is refused if input is given") {
    const std::string set = "--socket /nowhere set k -";
    CHECK_THAT(run(set, "</etc/passwd").err, Catch::Contains("standard input is not read"));
    CHECK(run(set, "</etc/passwd").exit_code == 2);
    CHECK_THAT(run(set).err, !Catch::Contains("standard input"));
}

TEST_CASE("a value is taken back") {
    const Told told = tell("unset db/primary");
    CHECK(told.requests.at(0)["op"] == "unset");
    CHECK(told.requests.at(0)["key"] == "db/primary");
}

}  // namespace hearsay::client
