// Questions and messages to some hosts: ask, answer, publish --to.
#include <signal.h>

#include <nlohmann/json.hpp>
#include <sstream>

#include "tests/catch.h"
#include "tests/support/paths.h"
#include "tests/unit/cli/run_command.h"
#include "tests/unit/client/fake_daemon.h"

namespace hearsay::client {
namespace {

using Json = nlohmann::json;

std::string answer_of(const std::string& host, const std::string& status,
                      const std::string& said = "") {
    return R"({"event":"answer","question":"5f/1","status":")" + status + R"(","host":"k3)" + host +
           R"(","short":"k3","name":")" + host + R"(","label":")" + host +
           R"(","took":0.004,"size":)" + std::to_string(said.size()) + "}\n" + said;
}

std::string asked(const std::string& missing = "") {
    return R"({"event":"asked","question":"5f/1","ok":1,"missing":[)" + missing + "]}\n";
}

struct Talk {
    Outcome outcome;
    std::string request;
    std::string payload;
};

// `hearsay ARGUMENTS` at a daemon that knows of `hosts` and sends `events`.
Talk ask_hosts(const std::string& arguments, const std::string& events, int hosts = 3) {
    Talk talk;
    FakeDaemon daemon([&](FakeConnection& connection) {
        talk.request = connection.line();
        talk.payload = connection.bytes(Json::parse(talk.request)["size"].get<std::size_t>());
        connection.answer(talk.request, R"("ok":true,"question":"5f/1","hosts":)" +
                                            std::to_string(hosts) + R"(,"too_old":[])");
        connection.send(events);
        connection.line();
    });
    talk.outcome = ask(daemon, arguments);
    daemon.finish();
    return talk;
}

// What `hearsay answer load ARGUMENTS` replies to one question; "" when it ended before that.
struct Replied {
    std::string line;
    std::string payload;
};
Replied reply_to(const std::string& question, const std::string& command,
                 const std::string& options = "") {
    Replied replied;
    FakeDaemon daemon([&](FakeConnection& connection) {
        const std::string request = connection.line();
        connection.answer(request, R"("ok":true)");
        connection.send(
            R"({"event":"question","question":"5f/1","topic":"load","publisher":"k3","name":"a",)"
            R"("label":"alpha","created":"2026-01-31T09:15:02.125Z","timeout":5,"size":)" +
            std::to_string(question.size()) + "}\n" + question);
        replied.line = connection.line();
        if (replied.line.empty()) return;
        replied.payload = connection.bytes(Json::parse(replied.line)["size"].get<std::size_t>());
        connection.answer(replied.line, R"("ok":true)");
    });
    const std::string pid_file = daemon.path() + ".pid";
    const std::string line = "timeout 20 " + command_path() + " answer load " + options +
                             " --socket " + daemon.path() + " --exec " + command +
                             " 2>/dev/null & echo $! >" + pid_file;
    REQUIRE(std::system(line.c_str()) == 0);
    daemon.finish();
    kill(std::stoi(content(pid_file)), SIGTERM);  // it waits for a daemon that is restarted
    return replied;
}

}  // namespace

TEST_CASE("every answer is shown behind the name of its host, line by line") {
    const Talk talk =
        ask_hosts("ask load /var --to role=web --to db3 --timeout 1500ms",
                  answer_of("alpha", "ok", "0.7\n") + answer_of("beta", "ok", "a\tb\r\n\x1b[2J\n") +
                      answer_of("gamma", "ok") + asked());
    CHECK(talk.outcome.exit_code == 0);
    CHECK(talk.outcome.out == "alpha: 0.7\nbeta: a\tb\nbeta: \\x1b[2J\ngamma:\n");
    CHECK(talk.outcome.err.empty());
    const Json request = Json::parse(talk.request);
    CHECK(request["op"] == "ask");
    CHECK(request["topic"] == "load");
    CHECK(request["to"] == Json::parse(R"(["role=web","db3"])"));
    CHECK(request["timeout"] == 1.5);
    CHECK(talk.payload == "/var");
}

TEST_CASE("who is missing is named, and the exit code says so") {
    const Talk talk = ask_hosts(
        "ask load --timeout 2s",
        answer_of("alpha", "ok", "0.7") + answer_of("beta", "error", "df: /x: no\n") +
            answer_of("gamma", "gone") + answer_of("delta", "nobody") + answer_of("eps", "silent") +
            answer_of("zeta", "silent") + asked(R"("beta","eps")"),
        6);
    CHECK(talk.outcome.exit_code == 1);
    CHECK(talk.outcome.out == "alpha: 0.7\n");
    CHECK(talk.outcome.err ==
          "hearsay: beta says error: df: /x: no\n"
          "hearsay: failed or left before replying: gamma\n"
          "hearsay: silent for 2s: eps, zeta\n"
          "hearsay: nobody answers load on delta\n");
}

TEST_CASE("hosts where nobody answers do not matter unless that is all of them") {
    const std::string none = answer_of("beta", "nobody");
    CHECK(ask_hosts("ask load", answer_of("alpha", "ok") + none + asked()).outcome.exit_code == 0);
    const Outcome nobody = ask_hosts("ask load", none + asked()).outcome;
    CHECK(nobody.exit_code == 1);
    CHECK(nobody.err ==
          "hearsay: nobody answers load; to start a responder, run on any host: hearsay answer "
          "load --exec "
          "COMMAND\n");
    CHECK_THAT(ask_hosts("ask \"it's up?\"", none + asked()).outcome.err,
               Catch::Contains("hearsay answer 'it'\\''s up?' --exec COMMAND"));
    const Outcome nowhere = ask_hosts("ask load --to role=web", asked(), 0).outcome;
    CHECK(nowhere.exit_code == 1);
    CHECK(nowhere.err == "hearsay: no live host matches role=web\n");
}

TEST_CASE("answers as JSON are one object a line, and the last line counts") {
    const Talk talk = ask_hosts("ask load --json", answer_of("alpha", "ok", "0.7") +
                                                       answer_of("beta", "ok", "\xff") + asked());
    std::istringstream lines(talk.outcome.out);
    std::string line;
    std::getline(lines, line);
    const Json first = Json::parse(line);
    CHECK(first["schema"] == 1);
    CHECK(first["label"] == "alpha");
    CHECK(first["payload"] == "0.7");
    CHECK_FALSE(first.contains("size"));
    std::getline(lines, line);
    CHECK(Json::parse(line)["payload_base64"] == "/w==");
    std::getline(lines, line);
    CHECK(Json::parse(line)["event"] == "asked");
    CHECK(Json::parse(line)["ok"] == 1);
    CHECK(Json::parse(line)["hosts"] == 3);
    CHECK(Json::parse(line)["too_old"] == Json::array());
    CHECK_FALSE(std::getline(lines, line));
}

TEST_CASE("what is typed wrong in a question is told with what to type") {
    CHECK_THAT(run("ask load --to role=web,zone=b").err,
               Catch::Contains("that have all of these: --to role=web --where zone=b"));
    CHECK_THAT(run("ask load --to alpha,beta").err, Catch::Contains("--to alpha --to beta"));
    CHECK_THAT(run("ask load --to ''").err, Catch::Contains("--to: is empty; omit --to"));
    for (const char* const words : {"ask load -node web1", "ask load -tag=role=db"})
        CHECK_THAT(run(words).err, Catch::Contains("to select hosts, use --to NAME"));
    CHECK_THAT(run("ask load --timeout 2h").err, Catch::Contains("100ms to 1h"));
    CHECK_THAT(run("ask disk -h /var -x").out, Catch::Contains("TOPIC"));
    CHECK_THAT(run("ask disk -x").err, Catch::Contains("dash last, after --"));
    CHECK(run("ask").exit_code == 2);
}

TEST_CASE("an operation that the daemon does not know gets the advice to upgrade it") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.answer(connection.line(),
                          R"("ok":false,"error":{"code":"unknown_op","message":"no ask"})");
    });
    const Outcome outcome = ask(daemon, "ask load");
    CHECK(outcome.exit_code == 1);
    CHECK(outcome.err ==
          "hearsay: no ask; the local hearsayd is older than this program, so upgrade and restart "
          "it\n");
}

TEST_CASE("the output of a command is the answer, and its input the question") {
    const Replied replied = reply_to("/var", R"sh(sh -c 'echo "$HEARSAY_NAME asks $(cat)"')sh");
    CHECK(replied.payload == "alpha asks /var\n");
    const Json line = Json::parse(replied.line);
    CHECK(line["op"] == "reply");
    CHECK(line["question"] == "5f/1");
    CHECK_FALSE(line.contains("failed"));
    CHECK(reply_to("", R"("printf '%s' 'one word'")").payload == "one word");
}

TEST_CASE("options behind the command are its own") {
    CHECK(reply_to("", "echo --json -x").payload == "--json -x\n");
    CHECK(reply_to("", "-- echo --json -x --socket", "--exec-jobs 1").payload ==
          "--json -x --socket\n");
    CHECK_THAT(run("answer --exec uptime load").err,
               Catch::Contains("TOPIC is required; everything after --exec is the command"));
    CHECK(run("answer load --exec").exit_code == 2);
    CHECK_THAT(run("answer load --exec true --exec-jobs 2").err,
               Catch::Contains("put --exec-jobs before it"));
}

TEST_CASE("a command that fails is an error with its standard output") {
    const Replied said = reply_to("", "sh -c 'echo half; echo why >&2; exit 3'");
    CHECK(said.payload == "half\n");
    CHECK(Json::parse(said.line)["failed"] == true);
    CHECK(reply_to("", "false").payload == "false ended with 1");
}

TEST_CASE("a command that prints without end is ended, and the answer says why") {
    const Replied replied = reply_to("", "yes");
    CHECK_THAT(replied.payload, Catch::Contains("larger than 1048576 bytes"));
    CHECK(Json::parse(replied.line)["failed"] == true);
}

TEST_CASE("a command that is not there is told before anybody asks") {
    for (const char* const command : {"there-is-no-such-program", "/there/is/none"}) {
        const Outcome outcome = run(std::string("answer load --exec ") + command);
        CHECK(outcome.exit_code == 2);
        CHECK_THAT(outcome.err, Catch::Contains("No such file"));
    }
}

// What `hearsay publish deploy v2 --to role=web --json` is told.
Outcome publish_to_web(const std::string& reach, Json& request) {
    FakeDaemon daemon([&](FakeConnection& connection) {
        const std::string line = connection.line();
        request = Json::parse(line);
        connection.bytes(request["size"].get<std::size_t>());
        connection.answer(line, R"("ok":true,"message":"ab/0",)" + reach);
    });
    return ask(daemon, "publish deploy v2 --to role=web --json");
}

TEST_CASE("a message to some hosts says if it reaches none") {
    Json request;
    const Outcome none = publish_to_web(R"("hosts":0,"too_old":[])", request);
    CHECK(none.exit_code == 0);
    CHECK(request["to"] == Json::parse(R"(["role=web"])"));
    CHECK(Json::parse(none.out) ==
          Json::parse(R"({"schema":1,"message":"ab/0","hosts":0,"too_old":[]})"));
    CHECK(none.err ==
          "hearsay: no live host matches role=web; hosts that return before it expires will get "
          "it\n");
    CHECK(publish_to_web(R"("hosts":2,"too_old":[])", request).err.empty());
}

}  // namespace hearsay::client
