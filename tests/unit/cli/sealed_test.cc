// Sealing in the library, with a scripted daemon for refusals and odd replies.
#include "client/hearsay.hpp"
#include "tests/catch.h"
#include "tests/unit/client/fake_daemon.h"

namespace hearsay::client {

TEST_CASE("a daemon that cannot seal is sent no plain message") {
    std::string request;
    std::string next_request;
    FakeDaemon daemon([&](FakeConnection& connection) {
        request = connection.line();
        connection.bytes(6);
        connection.answer(request, R"("ok":false,"error":{"code":"unknown_op","message":"no"})");
        next_request = connection.line();
    });
    {
        Client client;
        client.connect(daemon.path());
        CHECK_THROWS_AS(client.publish_sealed({"@db"}, "t", "secret"), Error);
        CHECK(client.last_code() == "unknown_op");
    }
    daemon.finish();
    CHECK(request == R"({"id":1,"op":"publish.sealed","topic":"t","to":["@db"],"size":6})");
    CHECK(next_request.empty());
}

TEST_CASE("a sealed request has 1 to 700 recipients, and fits the daemon's line") {
    std::size_t line_size = 0;
    FakeDaemon daemon([&](FakeConnection& connection) {
        const std::string request = connection.line();
        line_size = request.size();
        connection.answer(request, R"("ok":true,"message":"u/0","hosts":700,"too_old":[])");
    });
    Client client;
    client.connect(daemon.path());
    const auto code_for = [&](std::size_t count, std::size_t size) {
        try {
            client.publish_sealed(std::vector(count, std::string(size, 'k')), "t", "");
            return HEARSAY_OK;
        } catch (const Error& error) {
            return error.code();
        }
    };
    CHECK(code_for(0, 52) == HEARSAY_BAD_ARGUMENT);
    CHECK(code_for(701, 52) == HEARSAY_BAD_ARGUMENT);
    CHECK(code_for(700, 100) == HEARSAY_BAD_ARGUMENT);
    CHECK_THROWS_AS(client.ask_sealed("t", "", {}), Error);
    CHECK(code_for(700, 52) == HEARSAY_OK);
    daemon.finish();
    CHECK(line_size > std::size_t{700} * 52);
}

TEST_CASE("whether an item is sealed, and its user, are known however it arrives") {
    FakeDaemon daemon([&](FakeConnection& connection) {
        connection.answer(connection.line(), R"("ok":true,"warnings":["some are closed"])");
        connection.send(R"({"event":"message","id":"u/0","sealed":true,"user":"ann","size":0})"
                        "\n"
                        R"({"event":"messages","messages":[{"id":"v/0"},)"
                        R"({"id":"w/0","sealed":true,"user":"bob","count":2}],"sizes":[0,0,0]})"
                        "\n"
                        R"({"event":"question","question":"x/0","sealed":true,"size":0})"
                        "\n");
    });
    Client client;
    client.connect(daemon.path());
    client.subscribe({"*"});
    CHECK(client.warnings() == R"(["some are closed"])");
    const std::vector<std::pair<bool, std::string>> expected{
        {true, "ann"}, {false, ""}, {true, "bob"}, {true, "bob"}, {true, ""}};
    for (const auto& [is_sealed, user] : expected) {
        const auto item = client.next(5000);
        const std::string line = item ? item->line : "";
        CHECK(client.is_sealed() == is_sealed);
        CHECK(client.user() == user);
        CHECK((line.find(R"("sealed":true)") != std::string::npos) == is_sealed);
    }
}

}  // namespace hearsay::client
