// Questions, answers and values in the library, with a scripted daemon.
#include "api/values.h"
#include "client/hearsay.hpp"
#include "tests/catch.h"
#include "tests/unit/client/fake_daemon.h"

namespace hearsay::client {
namespace {

constexpr const char* kAlpha = R"("host":"k3","name":"alpha","label":"alpha#k3")";

std::string answer_line(const std::string& question, const std::string& status,
                        const std::string& payload) {
    return R"({"event":"answer","question":")" + question + R"(","status":")" + status + R"(",)" +
           kAlpha + R"(,"took":0.004,"size":)" + std::to_string(payload.size()) + "}\n" + payload;
}

std::string text_of(const hearsay_item& item) {
    return {static_cast<const char*>(item.payload), item.payload_size};
}

}  // namespace

TEST_CASE("a question goes to whom it is for, and its answers come until all are there") {
    std::string request;
    FakeDaemon daemon([&](FakeConnection& connection) {
        request = connection.line();
        request += connection.bytes(4);
        connection.answer(request, R"("ok":true,"question":"u/1","hosts":3,"too_old":[])");
        connection.send(answer_line("u/1", "ok", "0.7\n") + answer_line("u/1", "silent", "") +
                        R"({"event":"asked","question":"u/1","ok":1,"missing":["a","b"]})"
                        "\n");
    });
    Client client;
    client.connect(daemon.path());
    CHECK(client.ask("load", "/var", {"role=web", "ops"}, 1500) == "u/1");
    CHECK(request ==
          R"({"id":1,"op":"ask","topic":"load","timeout":1.500,"to":["role=web","ops"],"size":4})"
          "/var");
    std::string too_old = "unset";
    CHECK(client.reached(&too_old) == 3);
    CHECK(too_old.empty());
    auto item = client.next(5000);
    REQUIRE(item);
    CHECK((item->kind == HEARSAY_ANSWER && item->event == std::string("ok")));
    CHECK((item->id == std::string("u/1") && item->publisher == std::string("k3")));
    CHECK((item->label == std::string("alpha#k3") && text_of(*item) == "0.7\n"));
    item = client.next(5000);
    CHECK((item && item->event == std::string("silent") && item->payload_size == 0));
    item = client.next(5000);
    CHECK((item && item->kind == HEARSAY_ASKED && item->event == std::string("asked")));
    CHECK(item->missed == 2);
}

TEST_CASE("a question is for one reply, and one that comes too late is told apart") {
    std::string reply;
    FakeDaemon daemon([&](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":true)");
        connection.send(R"({"event":"question","question":"u/2","topic":"load","publisher":"k3",)"
                        R"("name":"alpha","label":"alpha","created":"2026-01-31T09:15:02.125Z",)"
                        R"("timeout":4.98,"size":2})"
                        "\nhi");
        reply = connection.line();
        reply += connection.bytes(3);
        connection.answer(reply, R"("ok":true)");
        const std::string late = connection.line();
        connection.answer(late, R"("ok":false,"error":{"code":"no_such_question","message":"-"})");
    });
    Client client;
    client.connect(daemon.path());
    client.answer({"load", "disk*"});
    const auto item = client.next(5000);
    REQUIRE((item && item->kind == HEARSAY_QUESTION));
    CHECK((item->topic == std::string("load") && item->lifetime == 4.98 && text_of(*item) == "hi"));
    CHECK(client.reply(item->id, "off", true));
    CHECK(reply == R"({"id":2,"op":"reply","question":"u/2","failed":true,"size":3})"
                   "off");
    CHECK_FALSE(client.reply(item->id, ""));
}

TEST_CASE("a responder with a limit gets no late or cancelled question, and frees their places") {
    const auto question = [](const std::string& id, const std::string& timeout) {
        return R"({"event":"question","question":")" + id + R"(","timeout":)" + timeout + "}\n";
    };
    std::vector<std::string> lines;
    FakeDaemon daemon([&](FakeConnection& connection) {
        lines.push_back(connection.line());
        connection.send(question("u/1", "0") + question("u/2", "600") + question("u/3", "600") +
                        R"({"event":"cancelled","question":"u/2"})"
                        "\n");
        connection.answer(lines.back(), R"("ok":true)");
        for (int i = 0; i < 3; ++i) lines.push_back(connection.line());
        connection.send(R"({"event":"cancelled","question":"u/3"})"
                        "\n");
        connection.answer(lines.back(), R"("ok":true,"version":"9.9","api":1)");
        connection.line();
    });
    Client client;
    client.connect(daemon.path());
    CHECK_THROWS_AS(client.answer_limited({"load"}, 0), Error);
    client.answer_limited({"load"}, 3);
    const auto item = client.next(5000);
    REQUIRE((item && item->id == std::string("u/3")));
    CHECK(client.time_left_ms("u/3") > 500'000);
    client.version();
    CHECK(client.time_left_ms("u/3") == 0);
    CHECK(lines[0] == R"({"id":1,"op":"answer","topics":["load"],"limit":3})");
    CHECK(lines[1] == R"({"id":2,"op":"reply","question":"u/1","failed":true,"size":0})");
    CHECK(lines[2] == R"({"id":3,"op":"reply","question":"u/2","failed":true,"size":0})");
    const auto event = client.next(5000);
    CHECK((event && event->event == std::string("cancelled") && event->id == std::string("u/2")));
}

TEST_CASE("a cancelled question ends at once") {
    FakeDaemon daemon([&](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":true,"question":"u/1","hosts":1)");
        connection.answer(connection.line(), R"("ok":true)");
        connection.line();
    });
    Client client;
    client.connect(daemon.path());
    client.cancel(client.ask("load"));
    const auto item = client.next(5000);
    REQUIRE((item && item->kind == HEARSAY_ASKED && item->id == std::string("u/1")));
    CHECK(item->event == std::string("abandoned"));
    client.cancel("u/1");
    CHECK_FALSE(client.next(0));
}

TEST_CASE("what a handle answers, watches and holds goes on when the daemon is back") {
    std::vector<std::string> again;
    int connections = 0;
    FakeDaemon daemon(
        [&](FakeConnection& connection) {
            const bool is_first = ++connections == 1;
            for (int i = 0; i < (is_first ? 5 : 3); ++i) {
                const std::string line = connection.line();
                if (!is_first) again.push_back(line.substr(line.find(',') + 1));
                const bool is_watch = line.find("watch") != std::string::npos;
                const std::string value = is_first ? "\"db3\"" : "\"db4\"";
                connection.answer(
                    line, is_watch ? R"("ok":true,"values":[{"key":"db","value":)" + value + "," +
                                         kAlpha + R"(,"since":"2026-01-31T09:15:02.125Z"}])"
                                   : R"("ok":true,"question":"u/3","hosts":1,"too_old":[])");
            }
            if (is_first) return;
            connection.send(R"({"event":"value","key":"db","value":null,)" + std::string(kAlpha) +
                            "}\n");
            connection.line();  // until the other end has gone
        },
        2);
    Client client;
    client.connect(daemon.path());
    client.set_reconnect();
    client.answer({"load"});
    client.watch({"db*"});
    client.set("a", "b", {0, 1});
    client.set("for good", "b");
    client.ask("load");
    std::string seen;
    for (int i = 0; i < 5; ++i) {
        const auto item = client.next(5000);
        REQUIRE(item);
        seen += std::to_string(item->kind) + item->event + item->topic;
        seen += item->payload == nullptr ? "-" : text_of(*item);
        seen += " ";
    }
    const auto kind = [](hearsay_kind one) { return std::to_string(one); };
    CHECK(seen == kind(HEARSAY_VALUE) + "valuedbdb3 " + kind(HEARSAY_ASKED) + "lost " +
                      kind(HEARSAY_GAP) + "gap " + kind(HEARSAY_VALUE) + "valuedbdb4 " +
                      kind(HEARSAY_VALUE) + "valuedb- ");
    CHECK(again ==
          std::vector<std::string>{R"("op":"answer","topics":["load"]})",
                                   R"("op":"set","key":"a","value":"b","while_connected":true})",
                                   R"("op":"get","watch":true,"keys":["db*"],"sync":true})"});
}

TEST_CASE("a message says whether it is out of order") {
    FakeDaemon daemon([](FakeConnection& connection) {
        connection.send(R"({"event":"messages","messages":[{"id":"u/1","out_of_order":true},)"
                        R"({"id":"v/1"}],"sizes":[0,0]})"
                        "\n");
    });
    Client client;
    client.connect(daemon.path());
    for (const bool is_late : {true, false}) {
        REQUIRE(client.next(5000));
        CHECK(client.is_out_of_order() == is_late);
    }
}

TEST_CASE("a value is text or nothing") {
    FakeDaemon daemon([&](FakeConnection& connection) {
        api::Values found;
        found.is_complete = true;
        for (const char* const text : {"1", "2"}) found.values.emplace_back().text = text;
        const std::string reply = api::to_json(found);
        connection.answer(connection.line(), R"("ok":true,)" + reply.substr(1, reply.size() - 2));
        connection.answer(connection.line(), R"("ok":true,"complete":true,"values":[])");
    });
    Client client;
    client.connect(daemon.path());
    CHECK(client.get("a") == "1");
    CHECK_FALSE(client.get("a"));
    CHECK(hearsay_set(client.get(), "a", "\xff", nullptr) == HEARSAY_BAD_ARGUMENT);
    for (const auto& to : {std::vector<std::string>(4097, "a"),
                           std::vector<std::string>(300, std::string(255, 'a')),
                           {std::string(256, 'a')},
                           {"\xff"}}) {
        CHECK_THROWS_WITH(client.ask("load", "x", to), Catch::Contains("at most 4096 words"));
        CHECK_THROWS_WITH(client.publish_to(to, "t", "x"), Catch::Contains("at most 4096 words"));
    }
}

TEST_CASE("a list of hosts that is empty does not select all hosts") {
    Client client;
    const std::vector<std::string> none;
    const auto says_empty = Catch::Contains("`to` is empty");
    CHECK_THROWS_WITH(client.ask("load", "", none), says_empty);
    CHECK_THROWS_WITH(client.run({"true"}, none), says_empty);
    CHECK_THROWS_WITH(client.enqueue("mail", "t", "", {}, none), says_empty);

    const char* const words[] = {"true"};
    CHECK(hearsay_ask(client.get(), words, 0, "load", "", 0, 0, nullptr) == HEARSAY_BAD_ARGUMENT);
    CHECK_THAT(client.last_error(), says_empty);
    const hearsay_run_options options{words, 0, 0, 0, 0};
    CHECK(hearsay_run(client.get(), words, 1, &options, nullptr) == HEARSAY_BAD_ARGUMENT);
    CHECK_THAT(client.last_error(), says_empty);
}

}  // namespace hearsay::client
