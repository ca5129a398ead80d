// The command as it is run: what it prints, and its exit codes.
#include <sys/stat.h>
#include <sys/wait.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "tests/catch.h"
#include "tests/support/paths.h"
#include "tests/support/skip.h"
#include "tests/unit/cli/run_command.h"
#include "tests/unit/client/fake_daemon.h"

namespace hearsay::client {
namespace {

using Json = nlohmann::json;

const std::string kMembers =
    R"("ok":true,"complete":true,"members":[)"
    R"({"id":"aaaaaaaaaaaaaaaaaaaa","short":"aaaaaaaaaaaaaaaa",)"
    R"("name":"alpha","label":"alpha","self":true,"linked":false,"state":"alive",)"
    R"("addresses":["10.0.0.1:4327"],)"
    R"("tags":{"role":"web"},"version":"hearsay 0.7.0","epoch":1,"age":720.5,"last_heard":0,)"
    R"("keeps_messages":true,"leaf":false,"opens_sealed":true,"rtt":null,"clock_offset":null},)"
    R"({"id":"bbbbbbbbbbbbbbbbbbbb","short":"bbbbbbbbbbbbbbbb",)"
    R"("name":"beta\u001b[31m","label":"beta\u001b[31m#bbbb","self":false,"linked":true,)"
    R"("state":"suspect","addresses":[],)"
    R"("tags":{},"version":"","epoch":1,"age":1.25,"last_heard":0,"rtt":0.0004,)"
    R"("keeps_messages":true,"leaf":false,"opens_sealed":true,"clock_offset":0.12}])";

FakeDaemon::Script replies(const std::string& members) {
    return [members](FakeConnection& connection) { connection.answer(connection.line(), members); };
}

}  // namespace

TEST_CASE("no socket: the command says the daemon is not running and how to start it") {
    const Outcome outcome = run("status --socket /tmp/hearsay-no-such-socket");
    CHECK(outcome.exit_code == 3);
    CHECK(outcome.out.empty());
    CHECK_THAT(outcome.err, Catch::Contains("hearsayd is not running: there is no socket "
                                            "/tmp/hearsay-no-such-socket") &&
                                Catch::Contains("systemctl start"));
}

TEST_CASE("a socket nobody listens on: the command says so") {
    std::string path;
    {
        FakeDaemon daemon([](FakeConnection&) {}, 0);
        path = daemon.path();
    }
    // The folder went with it: make the socket again, unlistened.
    std::filesystem::create_directory(std::filesystem::path(path).parent_path());
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    REQUIRE(bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
    close(fd);
    const Outcome outcome = run("members --socket " + path);
    CHECK(outcome.exit_code == 3);
    CHECK_THAT(outcome.err, Catch::Contains("nothing is listening on " + path));
    std::filesystem::remove_all(std::filesystem::path(path).parent_path());
}

// What the command says to somebody who may not use the socket that belongs to `group`.
std::string refused_with_group(gid_t group) {
    FakeDaemon daemon([](FakeConnection&) {}, 0);
    chmod(std::filesystem::path(daemon.path()).parent_path().c_str(), 0755);
    REQUIRE(chown(daemon.path().c_str(), 0, group) == 0);
    chmod(daemon.path().c_str(), 0660);
    // Where the command was built may be closed to others.
    const std::string copy = std::filesystem::path(daemon.path()).parent_path() / "hearsay";
    std::filesystem::copy_file(command_path(), copy);
    const std::string command = "setpriv --reuid=65534 --regid=65534 --clear-groups " + copy +
                                " status --socket " + daemon.path() + " 2>&1";
    std::FILE* const pipe = popen(command.c_str(), "r");
    std::string text;
    std::array<char, 512> buffer;
    while (std::fgets(buffer.data(), buffer.size(), pipe) != nullptr) text += buffer.data();
    CHECK(WEXITSTATUS(pclose(pipe)) == 1);
    return text;
}

TEST_CASE("no permission: the command names the group and what to do") {
    SKIP_UNLESS(geteuid() == 0, "only root can become another user");
    constexpr gid_t kMail = 8;  // Debian's base-passwd has it everywhere
    CHECK_THAT(refused_with_group(kMail), Catch::Contains("limited to root and the group mail") &&
                                              Catch::Contains("sudo adduser $USER mail"));
}

TEST_CASE("no permission: nobody is told to join the group root") {
    SKIP_UNLESS(geteuid() == 0, "only root can become another user");
    const std::string text = refused_with_group(0);
    CHECK_THAT(text, Catch::Contains("only root has access.") && Catch::Contains("Use sudo"));
    CHECK_THAT(text, !Catch::Contains("adduser"));
}

TEST_CASE("a daemon that does not answer is a third thing") {
    FakeDaemon daemon(
        [](FakeConnection& connection) {
            connection.line();
            connection.line();
        },
        1);
    const Outcome outcome =
        ask(daemon, "complete topics");  // the one with half a second's patience
    CHECK(outcome.exit_code == 3);
    CHECK(outcome.err.empty());
}

TEST_CASE("members are a table, self first, with nothing a terminal would obey") {
    FakeDaemon daemon(replies(kMembers));
    const Outcome outcome = ask(daemon, "members");
    CHECK(outcome.exit_code == 0);
    CHECK(outcome.out ==
          "NAME               ADDRESS        STATE      AGE     RTT   CLOCK  VERSION        TAGS\n"
          "alpha              10.0.0.1:4327  alive    12min    self       -  hearsay 0.7.0  "
          "role=web\n"
          "beta\\x1b[31m#bbbb  -              suspect   1.2s  0.40ms  +120ms\n");
}

TEST_CASE("members as JSON have the schema and the daemon's keys") {
    FakeDaemon daemon(replies(kMembers));
    const Json read = Json::parse(ask(daemon, "members --json").out);
    CHECK(read["schema"] == 1);
    CHECK_FALSE(read.contains("ok"));
    CHECK(read["members"].size() == 2);
    CHECK(read["members"][1]["rtt"] == 0.0004);
}

TEST_CASE("colour is only used when it is asked for or there is a terminal") {
    FakeDaemon daemon(replies(kMembers), 3);
    CHECK(ask(daemon, "members").out.find('\x1b') == std::string::npos);
    CHECK_THAT(ask(daemon, "members --color always").out, Catch::Contains("\x1b[32malive\x1b[0m"));
    CHECK(ask(daemon, "members --color never").out.find('\x1b') == std::string::npos);
}

// Promoting once here and once there, with the token already carried, would undo it there.
TEST_CASE("each step of a rotation is done on one host, and its token carried to the others") {
    for (const char* const step : {"add", "promote", "finish"}) {
        FakeDaemon daemon([](FakeConnection& connection) {
            for (std::string line; !(line = connection.line()).empty();)
                connection.answer(line, R"("ok":true,"secrets":2,"token":"hearsay1-x",)"
                                        R"("network":null,"leaving":false)");
        });
        const std::string said = ask(daemon, std::string("network rotate ") + step).err;
        CHECK_THAT(said, Catch::Contains("every other host, with this token: sudo hearsay network "
                                         "join"));
    }
}

TEST_CASE("a refusal is exit code 1 with the daemon's sentence") {
    FakeDaemon daemon(
        replies(R"("ok":false,"error":{"code":"forbidden","message":"you may not connect"})"));
    const Outcome outcome = ask(daemon, "connect 192.0.2.1");
    CHECK(outcome.exit_code == 1);
    CHECK(outcome.err == "hearsay: you may not connect\n");
}

TEST_CASE("misspelt verbs get a suggestion and exit code 2") {
    const Outcome outcome = run("subscirbe deploy");
    CHECK(outcome.exit_code == 2);
    CHECK_THAT(outcome.err, Catch::Contains("(did you mean \"subscribe\"?)"));
    CHECK_THAT(run("network crate x").err, Catch::Contains("(did you mean \"create\"?)"));
    CHECK(run("").exit_code == 2);
    CHECK(run("publish").exit_code == 2);
    CHECK(run("publish topic").exit_code == 2);  // no payload
    CHECK(run("wait --members 2 --timeout soon").exit_code == 2);
}

TEST_CASE("the verbs of comparable tools lead to ours, and each of ours has a group") {
    CHECK_THAT(run("exec uptime").err, Catch::Contains("mean \"run\""));
    CHECK_THAT(run("kv put a b").err, Catch::Contains("mean \"set\""));
    CHECK_THAT(run("lock job true").err, Catch::Contains("mean \"hold\""));
    CHECK_THAT(run("nodes").err, Catch::Contains("mean \"members\""));
    CHECK_THAT(run("network revoke laptop").err, Catch::Contains("mean \"network ban\""));
    CHECK_THAT(run("--help").out,
               Catch::Contains("Messaging:\n  publish") && !Catch::Contains("Subcommands:"));
}

TEST_CASE("a verb below another is named with that one") {
    const Outcome outcome = run("ban b");
    CHECK(outcome.exit_code == 2);
    CHECK_THAT(outcome.err, Catch::Contains("(did you mean \"network ban\"?)"));
    CHECK_THAT(run("show").err, Catch::Contains("\"network show\" or \""));
}

TEST_CASE("an option without its value, or given twice, is told so in words") {
    const Outcome outcome = run("wait --members");
    CHECK(outcome.exit_code == 2);
    CHECK_THAT(outcome.err, Catch::StartsWith("hearsay: --members needs a value: --members N\n"));
    CHECK_THAT(run("network join --seed").err, Catch::Contains("a value: --seed HOST\n"));
    CHECK_THAT(run("subscribe t --since").err, Catch::Contains("--since ID|DURATION|TIME\n"));
    CHECK_THAT(run("wait --members 1 --members 2").err,
               Catch::StartsWith("hearsay: --members is given more than once\n"));
}

TEST_CASE("a verb of Serf is answered with what takes its place") {
    CHECK_THAT(run("query load").err, Catch::Contains("that Serf command is: hearsay ask\n"));
    CHECK_THAT(run("event deploy v2").err, Catch::Contains("hearsay publish\n"));
    CHECK_THAT(run("network monitor").err, !Catch::Contains("Serf"));
}

TEST_CASE("a binary payload is published from standard input as it is") {
    std::string payload;
    FakeDaemon daemon([&](FakeConnection& connection) {
        const std::string line = connection.line();
        payload = connection.bytes(5);
        connection.answer(line, R"("ok":true,"message":"ab/0")");
    });
    const Outcome outcome =
        run("publish t - --json --socket " + daemon.path(), "printf 'a\\n\\000\\377b' |");
    CHECK(outcome.exit_code == 0);
    daemon.finish();
    CHECK(payload == std::string("a\n\0\xff"
                                 "b",
                                 5));
    CHECK(Json::parse(outcome.out)["message"] == "ab/0");
}

TEST_CASE("each line of standard input is a message, the last one without newline too") {
    std::vector<std::string> seen;
    // The last line shares the request of the others if the input has ended by then.
    FakeDaemon daemon([&](FakeConnection& connection) {
        while (seen.size() < 3) {
            const std::string line = connection.line();
            const auto sizes = Json::parse(line).at("sizes").get<std::vector<std::size_t>>();
            for (const std::size_t size : sizes) seen.push_back(connection.bytes(size));
            connection.answer(line, R"("ok":true,"accepted":)" + std::to_string(sizes.size()) +
                                        R"(,"refused":0,"messages":[])");
        }
    });
    const Outcome outcome =
        run("publish t --lines --json --socket " + daemon.path(), "printf 'a\\n\\nbc' |");
    CHECK(outcome.exit_code == 0);
    daemon.finish();
    CHECK(seen == std::vector<std::string>{"a", "", "bc"});
    CHECK(Json::parse(outcome.out)["accepted"] == 3);
}

TEST_CASE("publishing lines fails unless every one was accepted") {
    FakeDaemon daemon([](FakeConnection& connection) {
        const std::string line = connection.line();
        connection.answer(line, R"("ok":false,"accepted":1,"refused":1,"messages":["a/0",null],)"
                                R"("error":{"code":"too_few_copies","message":"no room"})");
    });
    const Outcome outcome =
        run("publish t --lines --socket " + daemon.path(), "printf 'a\\nb\\n' |");
    CHECK(outcome.exit_code == 1);
    CHECK_THAT(outcome.err, Catch::Contains("1 of 2 messages were refused: no room"));
}

TEST_CASE("subscribe prints messages for people, for programs, and raw") {
    const std::string bytes =
        R"({"event":"message","id":"ab/0","topic":"t","publisher":"k3","name":"alpha",)"
        R"("label":"alpha#k3",)"
        R"("created":"2026-01-31T09:15:02.125Z","lifetime":60,"epoch":7,"seq":17,"hops":2,)"
        R"("repeat":false,"size":3})"
        "\na\n\xff";
    FakeDaemon daemon(
        [&](FakeConnection& connection) {
            connection.answer(connection.line(), R"("ok":true)");
            connection.send(bytes);
            connection.line();
        },
        4);
    const std::string options = "subscribe t --count 1 ";
    CHECK_THAT(ask(daemon, options).out, Catch::EndsWith(" alpha#k3 t a\\n\\xff\n"));
    CHECK(ask(daemon, options + "--raw").out == "a\n\xff");
    CHECK(ask(daemon, options + "--lines").out == "a\n\xff\n");
    const std::string line = ask(daemon, options + "--json").out;
    CHECK(std::count(line.begin(), line.end(), '\n') == 1);
    const Json read = Json::parse(line);
    CHECK(read["schema"] == 1);
    CHECK(read["id"] == "ab/0");
    CHECK(read["payload_base64"] == "YQr/");
    CHECK_FALSE(read.contains("payload"));
}

TEST_CASE("a subscribe that gets too few in time fails") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":true)");
        connection.line();
    });
    const Outcome outcome = ask(daemon, "subscribe t --count 2 --timeout 20ms");
    CHECK(outcome.exit_code == 1);
    CHECK_THAT(outcome.err, Catch::Contains("only 0 of 2 came within 20ms"));
}

TEST_CASE("a token is read from standard input, not from arguments") {
    std::string line;
    FakeDaemon daemon([&](FakeConnection& connection) {
        line = connection.line();
        connection.answer(line,
                          R"("ok":true,"network":{"name":"office","open":false,"secrets":1})");
    });
    const Outcome outcome = run("network join --seed h:1 --seed i --socket " + daemon.path(),
                                "printf 'hearsay1-abc\\ndef\\n' |");
    CHECK(outcome.exit_code == 0);
    daemon.finish();
    CHECK_THAT(line, Catch::Contains(R"("token":"hearsay1-abcdef","seeds":["h:1","i"])"));
    const Outcome seen = run("network join hearsay1-abc");
    CHECK(seen.exit_code == 2);
    CHECK_THAT(seen.err, Catch::Contains("paste it at the prompt"));
    CHECK_THAT(run("network join --socket /nowhere").err, Catch::Contains("no token"));
}

TEST_CASE("--ttl is another name for a lifetime") {
    for (const std::string verb : {"publish t x", "share /nothing", "set key value"}) {
        const Outcome outcome = run(verb + " --ttl 50d --socket /nowhere");
        CHECK(outcome.exit_code == 2);
        CHECK_THAT(outcome.err, Catch::Contains("50d is out of range"));
    }
}

TEST_CASE("help is a verb, and half a verb is answered with what it has") {
    CHECK(run("help").exit_code == 0);
    CHECK(run("help wait").out == run("wait --help").out);
    for (const std::string verb : {"run", "network", "network ban", "tags set"}) {
        const std::size_t last = verb.rfind(' ') + 1;
        for (const std::string& line : {"--socket /nowhere help " + verb,
                                        verb.substr(0, last) + "help " + verb.substr(last)}) {
            const Outcome outcome = run(line);
            CHECK(outcome.exit_code == 0);
            CHECK_THAT(outcome.out, Catch::Contains("Usage: hearsay " + verb + " "));
        }
    }
    CHECK(run("network help").out == run("network --help").out);
    const Outcome half = run("network");
    CHECK(half.exit_code == 2);
    CHECK_THAT(half.out, Catch::Contains("rotate"));
    CHECK_THAT(run("network jion").err,
               Catch::Contains("did you mean \"join\"") && Catch::Contains("network --help"));
    CHECK_THAT(run("--bogus").err, Catch::Contains("unknown option --bogus"));
}

TEST_CASE("counts and times of nothing are refused") {
    for (const char* const words :
         {"subscribe t --count 0", "subscribe t --count -3", "wait --members 0",
          "publish t x --lifetime 0s", "publish t x --lifetime 31d"})
        CHECK(run(words).exit_code == 2);
}

TEST_CASE("wait looks at least once") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.answer(connection.line(), "\"ok\":true");
        connection.answer(connection.line(), whole_status(R"("members":{"alive":1})"));
    });
    CHECK_THAT(ask(daemon, "wait --members 2 --timeout 0s").err, Catch::Contains("only 1 of 2"));
}

TEST_CASE("check prints one monitoring line with the plugin exit codes") {
    const auto status = [](const std::string& network, int alive, const std::string& health) {
        return replies(whole_status(R"("network":)" + network +
                                    R"(,"links":3,"members":{"alive":)" + std::to_string(alive) +
                                    R"(,"suspect":0,"failed":0,"left":0},"health":[)" + health +
                                    "]"));
    };
    const std::string network = R"({"name":"office","open":false,"secrets":1})";
    {
        FakeDaemon daemon(status(network, 4, ""));
        const Outcome outcome = ask(daemon, "check");
        CHECK(outcome.exit_code == 0);
        CHECK(outcome.out ==
              "OK - 4 members alive, 3 links | alive=4 suspect=0 failed=0 links=3\n");
    }
    {
        FakeDaemon daemon(status(network, 1, ""));
        CHECK_THAT(ask(daemon, "check").out, Catch::StartsWith("OK - 1 member alive, 3 links |"));
    }
    {
        FakeDaemon daemon(status(network, 4, "\"something is off\""));
        const Outcome outcome = ask(daemon, "check");
        CHECK(outcome.exit_code == 1);
        CHECK_THAT(outcome.out, Catch::StartsWith("WARNING - something is off |"));
    }
    {
        FakeDaemon daemon(status(network, 4, R"("off","odd")"));
        const Json read = Json::parse(ask(daemon, "check --json").out);
        CHECK(read["verdict"] == "WARNING");
        CHECK(read["text"] == "off (and 1 more: sudo hearsay status)");
        CHECK(read["figures"]["alive"] == 4);
        CHECK(read["health"].size() == 2);
    }
    {
        FakeDaemon daemon(status(network, 4, ""));
        CHECK(ask(daemon, "check --members 5").exit_code == 2);
    }
    {
        FakeDaemon daemon(status("null", 1, ""));
        CHECK_THAT(ask(daemon, "check").out, Catch::StartsWith("CRITICAL - in no network yet"));
    }
    CHECK(run("check --socket /tmp/hearsay-no-such-socket").exit_code == 2);
}

TEST_CASE("monitoring is told of mistakes where it reads, and that nothing is known") {
    for (const char* const words :
         {"check --members 0", "check --members many", "check --members", "check --bogus",
          "--bogus check", "check 3", "check --color blue"}) {
        const Outcome outcome = run(words);
        CHECK(outcome.exit_code == 3);
        CHECK_THAT(outcome.out, Catch::StartsWith("UNKNOWN - "));
        CHECK(std::count(outcome.out.begin(), outcome.out.end(), '\n') == 1);
    }
    CHECK(Json::parse(run("check --bogus --json").out)["verdict"] == "UNKNOWN");
    CHECK(run("config check --bogus").exit_code == 2);
}

TEST_CASE("check tells of a hung daemon before monitoring gives up") {
    FakeDaemon daemon([](FakeConnection& connection) {
        while (!connection.line().empty()) continue;
    });
    const auto began = std::chrono::steady_clock::now();
    const Outcome outcome = ask(daemon, "check");
    CHECK(std::chrono::steady_clock::now() - began < std::chrono::seconds(9));
    CHECK(outcome.exit_code == 2);
    CHECK_THAT(outcome.out, Catch::StartsWith("CRITICAL - hearsayd does not answer"));
}

TEST_CASE("check says that all connections are taken") {
    // Each time: the daemon closes while the request is on its way, or before.
    FakeDaemon daemon(
        [](FakeConnection& connection) {
            connection.send(R"({"ok":false,"error":{"code":"too_many_clients",)"
                            R"("message":"there are 256 connections already"}})"
                            "\n");
        },
        20);
    for (int i = 0; i < 20; ++i)
        CHECK(ask(daemon, "check").out == "UNKNOWN - there are 256 connections already\n");
}

TEST_CASE("version tells both versions, and its own without a daemon") {
    FakeDaemon daemon(replies(R"("ok":true,"api":1,"version":"9.9")"));
    const Json read = Json::parse(ask(daemon, "version --json").out);
    CHECK(read["daemon"] == "9.9");
    CHECK(read["api"] == 1);
    const Outcome alone = run("version --socket /tmp/hearsay-no-such-socket");
    CHECK(alone.exit_code == 0);
    CHECK_THAT(alone.out, Catch::Contains("hearsayd  is not running"));
}

TEST_CASE("version names the commit of a daemon that was built from another") {
    FakeDaemon daemon(replies(R"("ok":true,"api":1,"version":"9.9","commit":"0123456789ab")"));
    CHECK_THAT(ask(daemon, "version").out, Catch::EndsWith(" (daemon: 0123456789ab)\n"));
}

TEST_CASE("config check tells every problem and where it is") {
    std::string pattern = "/tmp/hearsay-config-XXXXXX";
    const std::string folder = mkdtemp(pattern.data());
    const std::string file = folder + "/a.toml";
    std::FILE* const out = std::fopen(file.c_str(), "w");
    std::fputs("[listen]\nprot = 4327\nport = \"x\"\n", out);
    std::fclose(out);
    const Outcome outcome = run("config check " + file);
    CHECK(outcome.exit_code == 1);
    CHECK_THAT(outcome.err, Catch::Contains(file + ":2:1:") && Catch::Contains(file + ":3:"));
    const Json read = Json::parse(run("config check --json " + file).out);
    CHECK(read["good"] == false);
    CHECK(read["problems"].size() == 2);
    std::filesystem::remove_all(folder);
}

TEST_CASE("subscribe says in one sentence what is wrong with --since, before it connects") {
    const std::string uid(32, 'a');
    for (const char* const end : {"/", "/x", "/-1", "/99999999999", "a/0", "/0/0"}) {
        const Outcome outcome = run("subscribe t --since " + uid + end);
        CHECK(outcome.exit_code == 2);
        CHECK_THAT(outcome.err, Catch::Contains("is not a message id"));
    }
    const Outcome outcome = run("subscribe t --since lately");
    CHECK(outcome.exit_code == 2);
    CHECK_THAT(outcome.err, Catch::Contains("--since: lately") && Catch::Contains("write 10s"));
}

TEST_CASE("subscribe tells where messages may be missing, and why") {
    const auto listen = [](const std::string& gap, const std::string& options) {
        FakeDaemon daemon([&](FakeConnection& connection) {
            connection.answer(connection.line(), R"("ok":true)");
            connection.send(R"({"event":"gap",)" + gap + "}\n");
        });
        return ask(daemon, "subscribe t --since 1min" + options);
    };
    CHECK_THAT(listen(R"("reason":"unknown_id","messages":0)", "").err,
               Catch::Contains("does not know the message given with --since"));
    CHECK_THAT(listen(R"("reason":"restarted","messages":0)", "").err,
               Catch::Contains("before its last start"));
    CHECK_THAT(listen(R"("reason":"dropped","messages":12)", " --exec cat").err,
               Catch::Contains("up to 12 messages"));
    const Json line = Json::parse(listen(R"("reason":"dropped","messages":12)", " --json").out);
    CHECK(line == Json::parse(R"({"schema":1,"event":"gap","reason":"dropped","missed":12})"));
}

}  // namespace hearsay::client
