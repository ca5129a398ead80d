#include <random>

#include "api/run.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/accounts_fixture.h"

namespace hearsay::host {

TEST_CASE("whatever a target starts or stops is in the sender's audit trail under the same id") {
    using namespace std::string_literals;
    const std::vector<std::string> pieces{R"("step":"stop")",
                                          R"("step":"start")",
                                          R"("step":"look")",
                                          R"("st\u0065p":"stop")",
                                          R"("step":"st\u006fp")",
                                          R"("run":"abcdef")",
                                          R"("run":"123456")",
                                          R"("run":7)",
                                          R"("x":{"step":"look","run":"ffffff"})",
                                          R"("stdin":1)",
                                          "",
                                          "]",
                                          "\"\xff\":0"};
    const std::vector<std::string> ends{"}", ",}", "", "} x", "}}"};
    std::mt19937 random(1);
    AccountsFixture f;
    f.api().runners = {"ann"};
    f.add_member("db1");
    std::size_t acted_on = 0;
    for (int i = 0; i < 4000; ++i) {
        std::string text = "{";
        for (auto count = 2 + random() % 3; count > 0; --count)
            text.append(pieces[random() % pieces.size()]).append(count > 1 ? "," : "");
        text += ends[random() % ends.size()] + "\n" + (random() % 2 == 0 ? "" : "reboot\0"s);
        const auto order = api::RunOrder::read(text);
        if (!order || order->id.empty() || !(order->starts() || order->step == api::RunStep::stop))
            continue;
        ++acted_on;
        f.audit.clear();
        f.as("ann").ask(R"({"op":"ask","topic":"hearsay/run","to":["db1"],"size":)" +
                            std::to_string(text.size()) + "}",
                        text);
        f.clients.clear();
        INFO(text);
        REQUIRE(f.audit.size() == 1);
        const std::string operation = order->starts() ? "op=run run=" : "op=run.stop run=";
        CHECK(f.audit[0].find(operation + order->id + " ") != std::string::npos);
    }
    CHECK(acted_on > 100);
}

TEST_CASE("an order that is a message is logged under its id, also if the sender has gone") {
    using namespace std::string_literals;
    const std::string lifetime = GENERATE("60", "86400");
    const std::string order =
        R"({"step":"start","run":")" + GENERATE(""s, "abcdef"s) + "\"}\nreboot\0"s;
    AccountsFixture f;
    f.api().runners = {"ann"};
    f.as("ann").ask(R"({"op":"publish","topic":"hearsay/run","lifetime":)" + lifetime +
                        R"(,"size":)" + std::to_string(order.size()) + "}",
                    order);
    f.clients.clear();
    f.hub.handle_event(FakeTarget::accepted(1));
    REQUIRE(f.audit.size() == 1);
    CHECK_THAT(f.audit[0],
               Catch::EndsWith("op=run program=reboot run=" +
                               message_id_text(FakeTarget::accepted(1).id) + " to=* result=ok"));
}

TEST_CASE("the cancellation of a queued order is logged under the id in its topic") {
    AccountsFixture f;
    f.api().runners = {"ann"};
    f.as("ann").ask(
        R"({"op":"publish","topic":"hearsay/ran/ab12/0/stop","lifetime":86400,"size":1})", "x");
    REQUIRE(f.audit.size() == 1);
    CHECK_THAT(f.audit[0], Catch::EndsWith("op=run.stop run=ab12/0 to=* result=ok"));
}

}  // namespace hearsay::host
