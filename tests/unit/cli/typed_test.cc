// What people type, paste and pipe into the command.
#include <poll.h>
#include <pty.h>
#include <unistd.h>

#include <fstream>
#include <nlohmann/json.hpp>

#include "cli/exec/exec_pool.h"
#include "cli/shared/lines.h"
#include "cli/shared/text.h"
#include "tests/catch.h"
#include "tests/support/paths.h"
#include "tests/unit/cli/run_command.h"
#include "tests/unit/client/fake_daemon.h"

namespace hearsay::client {
namespace {

using Json = nlohmann::json;

// The request that a command makes, as JSON.
Json asked(const std::string& arguments, const std::string& reply,
           const std::string& input = "</dev/null") {
    std::string line;
    FakeDaemon daemon([&](FakeConnection& connection) {
        line = connection.line();
        connection.answer(line, reply);
    });
    run("--socket " + daemon.path() + " " + arguments, input);
    daemon.finish();
    return Json::parse(line);
}

// What a terminal of `columns` shows of the command. `typed` comes once it asks for something.
std::string on_terminal(const std::string& command, unsigned short columns,
                        const std::string& typed = "") {
    const winsize size{24, columns, 0, 0};
    int master = -1;
    const pid_t pid = forkpty(&master, nullptr, nullptr, &size);
    REQUIRE(pid >= 0);
    if (pid == 0) {
        execl("/bin/sh", "sh", "-c", command.c_str(), nullptr);
        _exit(127);
    }
    std::string shown;
    std::array<char, 4096> buffer;
    bool is_typed = typed.empty();
    pollfd ready{master, POLLIN, 0};
    while (poll(&ready, 1, 30'000) > 0) {
        const ssize_t got = read(master, buffer.data(), buffer.size());
        if (got <= 0) break;
        shown.append(buffer.data(), static_cast<std::size_t>(got));
        if (is_typed || shown.find("input is hidden") == std::string::npos) continue;
        usleep(100'000);  // the terminal stops echoing just behind that text
        REQUIRE(write(master, typed.data(), typed.size()) == static_cast<ssize_t>(typed.size()));
        is_typed = true;
    }
    close(master);
    int status = 0;
    waitpid(pid, &status, 0);
    return shown;
}

std::vector<std::string> lines_of(std::string text, std::size_t piece) {
    Lines lines(10);
    std::vector<std::string> result;
    while (!text.empty()) {
        std::string some = text.substr(0, piece);
        text.erase(0, piece);
        for (std::string& line : lines.take(some, text.empty())) result.push_back(line);
    }
    return result;
}

const std::string kJoined = R"("ok":true,"network":{"name":"a","open":false,"secrets":1})";
const std::string kStatus = whole_status(
    R"("health":["something is quite wrong here: run `sudo this that` and look again"])");

}  // namespace

TEST_CASE("a token that was wrapped is taken whole at the prompt") {
    std::string line;
    FakeDaemon daemon([&](FakeConnection& connection) {
        line = connection.line();
        connection.answer(line, kJoined);
    });
    const std::string shown =
        on_terminal(command_path() + " network join --socket " + daemon.path() +
                        "; rest=$(timeout 1 head -n 1); "
                        "echo \"left:$rest.\"",
                    80, "> hearsay1-abc\n> def\n");
    daemon.finish();
    CHECK(Json::parse(line)["token"] == "> hearsay1-abc> def");
    CHECK_THAT(shown, Catch::Contains("left:.") && !Catch::Contains("def"));
}

TEST_CASE("a token that is typed as an argument is not repeated") {
    for (const char* const arguments :
         {"network join hearsay1-abcd", "join 'Token: hearsay1-abcd'", "--token=hearsay1-abcd",
          "connect hearsay1-abcd", "network create --x HEARSAY1-ABCD"}) {
        const Outcome outcome = run(std::string(arguments) + " --socket /nowhere");
        INFO(outcome.err);
        CHECK(outcome.exit_code != 0);
        CHECK(outcome.err.find("abcd") == std::string::npos);
        CHECK(outcome.err.find("ABCD") == std::string::npos);
    }
}

TEST_CASE("times are taken as people write them, and an empty one is an error") {
    const auto since = [](const std::string& text) {
        return asked("subscribe t --timeout 1ms --since " + text, R"("ok":true)")["since"];
    };
    CHECK(since("10m") == 600);
    CHECK(since("'10 min'") == 600);
    CHECK(since("1h30min") == 5400);
    const double ago = since("$(date -u -d '-10 minutes' +%Y-%m-%dT%H:%M:%S.5Z)").get<double>();
    CHECK(std::abs(ago - 600) < 60);
    const double zoned =
        since("\"$(TZ=UTC-5 date -d '-10 minutes' '+%Y-%m-%d %H:%M:%S+05:00')\"").get<double>();
    CHECK(std::abs(zoned - 600) < 60);
    for (const char* const arguments :
         {"subscribe t --since ''", "subscribe t --since=", "subscribe t --timeout ''",
          "publish t x --lifetime ''", "publish t x --lifetime=", "wait --members 1 --timeout=",
          "subscribe t --since 2999-01-01", "subscribe t --since 1h30"}) {
        const Outcome outcome = run(std::string(arguments) + " --socket /nowhere");
        INFO(arguments << ": " << outcome.err);
        CHECK(outcome.exit_code == 2);
    }
}

TEST_CASE("a file of conf.d is checked as part of the whole") {
    std::string pattern = "/tmp/hearsay-config-XXXXXX";
    const std::string folder = mkdtemp(pattern.data());
    std::filesystem::create_directory(folder + "/conf.d");
    std::ofstream(folder + "/hearsay.toml") << "[link]\ndead_after = \"1min\"\n";
    std::ofstream(folder + "/conf.d/a.toml")
        << "[link]\nprobe_after = \"20s\"\n[api]\ngroup = \"\"\n";
    const Outcome whole = run("config check " + folder + "/conf.d/a.toml");
    CHECK(whole.exit_code == 0);
    CHECK(whole.err.empty());
    CHECK_THAT(whole.out, Catch::Contains(folder + "/hearsay.toml: good") &&
                              Catch::Contains(folder + "/conf.d/a.toml: good"));
    CHECK(run("config check " + folder + "/conf.d/b.toml").exit_code == 1);
    std::filesystem::remove_all(folder);
}

TEST_CASE("an address that may end with a port is shown both ways") {
    FakeDaemon daemon(
        [](FakeConnection& connection) { connection.answer(connection.line(), R"("ok":true)"); });
    CHECK_THAT(ask(daemon, "connect 2001:db8::7:4327").err,
               Catch::Contains("[2001:db8::7:4327]") && Catch::Contains("[2001:db8::7]:4327"));
}

TEST_CASE("lines are read however they were saved, in whatever pieces they come") {
    const std::vector<std::string> expected{"a b", "", "k\xc3\xb6ln", "end"};
    const std::string text = "a b\n\nk\xc3\xb6ln\nend";
    std::string dos;
    std::string mac = text;
    std::ranges::replace(mac, '\n', '\r');
    for (const char c : text) dos += c == '\n' ? "\r\n" : std::string(1, c);
    for (const std::size_t piece : {1, 3, 1000})
        for (const std::string& form :
             {text, text + "\n", dos, "\xef\xbb\xbf" + dos, mac, mac + "\r"})
            CHECK(lines_of(form, piece) == expected);
    // A program that writes a line anew, and bytes that are no text.
    CHECK(lines_of("10%\r20%\nend\r\n", 1) == std::vector<std::string>{"10%\r20%", "end"});
    CHECK(lines_of({"K\xf6\0\0\n", 5}, 1) == std::vector<std::string>{{"K\xf6\0\0", 4}});
}

TEST_CASE("lines in UTF-16 are refused, and none is published") {
    for (const std::string bytes :
         {R"(\377\376a\0\n\0)", R"(\376\377\0a\0\n)", R"(a\0b\0\n\0)", R"(\0a\0b\0\n)"}) {
        std::string request = "unread";
        FakeDaemon daemon([&](FakeConnection& connection) { request = connection.line(); });
        const Outcome outcome =
            run("publish t --lines --socket " + daemon.path(), "printf '" + bytes + "' |");
        daemon.finish();
        CHECK(outcome.exit_code == 1);
        CHECK_THAT(outcome.err, Catch::Contains("standard input is not UTF-8"));
        CHECK(request.empty());
    }
}

TEST_CASE("a token arrives whatever bytes surround its letters") {
    const Json request = asked("network join", kJoined, R"(printf '\377\376h\0e\0y\0\r\0\n\0' |)");
    CHECK(request["token"] == "??h?e?y???");
}

TEST_CASE("a line over the limit costs none of the others") {
    for (const std::size_t piece : {1, 7, 1000}) {
        CHECK(lines_of("a\n12345678901\n1234567890\r\nb", piece) ==
              std::vector<std::string>{"a", "1234567890", "b"});
        CHECK(lines_of("a\n123456789012345678901234567890", piece) ==
              std::vector<std::string>{"a"});
    }
    std::string line;
    FakeDaemon daemon([&](FakeConnection& connection) {
        while (line.find('b') == std::string::npos) {
            const Json request = Json::parse(connection.line());
            std::size_t size = 0;
            for (const Json& each : request["sizes"]) size += each.get<std::size_t>();
            line += connection.bytes(size);
            connection.answer(request.dump(), R"("ok":true,"accepted":)" +
                                                  std::to_string(request["sizes"].size()) +
                                                  R"(,"refused":0,"messages":[])");
        }
    });
    const Outcome outcome = run("publish t --lines --socket " + daemon.path(),
                                "(echo a; head -c 2000000 /dev/zero | tr '\\0' x; echo; echo b) |");
    daemon.finish();
    CHECK(line == "ab");
    CHECK(outcome.exit_code == 1);
    CHECK_THAT(outcome.err, Catch::Contains("1 of 3") && Catch::Contains("1 MiB"));
}

TEST_CASE("lines for a host without a network end at once, with the reason") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":false,"accepted":0,"refused":1,"messages":[],)"
                                             R"("error":{"code":"no_network","message":"join"})");
    });
    const Outcome outcome =
        run("publish t --lines --socket " + daemon.path(), "while echo a; do sleep 0.2; done |");
    CHECK(outcome.exit_code == 1);
    CHECK_THAT(outcome.err, Catch::Contains("messages were refused: join"));
}

TEST_CASE("an argument that is not UTF-8 is refused, whatever the locale says") {
    setenv("LC_ALL", "de_DE.ISO-8859-1", 1);
    for (const std::string before :
         {"publish ", "publish t --job-key ", "publish t --header a=", "publish t --to ", "ask ",
          "subscribe ", "subscribe t --queue ", "set key ", "get ", "unset ",
          "tags set site=", "queue create ", "setup --tag site=", "network create "}) {
        const Outcome outcome = run(before + "K\xf6ln --socket /nonexistent");
        INFO(before);
        CHECK(outcome.exit_code == 2);
        CHECK_THAT(outcome.err, Catch::Contains("K\\xf6ln\" is not UTF-8 text"));
    }
    // Payloads and the names of files are bytes, so the command goes on to look for the daemon.
    for (const std::string before : {"publish t ", "ask t ", "run -- cat "})
        CHECK(run("--socket /nonexistent/K\xf6ln " + before + "K\xf6ln").exit_code == 3);
    unsetenv("LC_ALL");
}

TEST_CASE("a payload that begins with a dash is told where to stand") {
    CHECK_THAT(run("publish t -x").err, Catch::Contains("after --"));
    CHECK(asked("publish t --lifetime 5s -- -x", R"("ok":true,"message":"a/0")")["size"] == 2);
}

TEST_CASE("1M on the command line is refused") {
    CHECK(run("publish t x --lifetime 1M --socket /nowhere").exit_code == 2);
    CHECK_THAT(run("publish t x --lifetime 1M --socket /nowhere").err,
               Catch::Contains("--lifetime: \"1M\" is read as minutes"));
    CHECK_THAT(run("publish t x --lifetime 1m --socket /nowhere").err, !Catch::Contains("minutes"));
}

TEST_CASE("two tags in one word are told how to be written") {
    const Outcome outcome = run("tags set role=db,zone=b --socket /nowhere");
    CHECK(outcome.exit_code == 2);
    CHECK_THAT(outcome.err, Catch::Contains("hearsay tags set role=db zone=b"));
    const std::string reply = R"("ok":true,"tags":{},"configured":{})";
    CHECK(asked("tags set role=db zone=b", reply)["tags"] ==
          Json::parse(R"(["role=db","zone=b"])"));
    CHECK(asked("tags set note=a,b", reply)["tags"] == Json::parse(R"(["note=a,b"])"));
}

TEST_CASE("words in brackets are taken as typed") {
    const Json topics = asked("subscribe '[fe80::1]' '[ab]' t --timeout 1ms", R"("ok":true)");
    CHECK(topics["topics"] == Json::parse(R"(["[fe80::1]","[ab]","t"])"));
    CHECK(asked("connect '[fe80::1]'", R"("ok":true)")["address"] == "[fe80::1]");
}

TEST_CASE("a command that needs a shell is told how to have one") {
    CHECK(split_words("--exec", "notify-send 'a | $b' done").size() == 3);
    CHECK_THROWS_WITH(split_words("--exec", R"(echo "$HEARSAY_TOPIC" && date)"),
                      Catch::EndsWith(R"(--exec 'sh -c "echo \"$HEARSAY_TOPIC\" && date"')"));
    CHECK(split_words("--exec", R"(sh -c "echo \"$HEARSAY_TOPIC\" && date")") ==
          std::vector<std::string>{"sh", "-c", R"(echo "$HEARSAY_TOPIC" && date)"});
}

TEST_CASE("a terminal that is dumb gets no colours, and each the lines that fit") {
    FakeDaemon daemon(
        [](FakeConnection& connection) { connection.answer(connection.line(), kStatus); }, 3);
    const std::string command = command_path() + " status --socket " + daemon.path();
    CHECK(on_terminal("TERM=xterm NO_COLOR= " + command, 40).find('\x1b') != std::string::npos);
    const std::string narrow = on_terminal("TERM=dumb " + command, 40);
    CHECK(narrow.find('\x1b') == std::string::npos);
    CHECK_THAT(narrow, Catch::Contains("  ! something is quite wrong here: run\r\n"
                                       "    `sudo this that` and look again\r\n"));
    CHECK_THAT(on_terminal("TERM=dumb " + command, 120),
               Catch::Contains("here: run `sudo this that` and look again\r\n"));
}

}  // namespace hearsay::client
