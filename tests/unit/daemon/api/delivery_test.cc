// What programs are told of lost messages, slow hosts and a leaf's filter.
#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"

namespace hearsay::host {
namespace {

gossip::Event loss_of(std::uint64_t messages) {
    gossip::Event event;
    event.kind = gossip::EventKind::messages_missed;
    event.missed = {};
    event.missed.batches = event.missed.messages = messages;
    return event;
}

constexpr const char* kGapOfThree =
    "{\"event\":\"gap\",\"reason\":\"never_came\",\"messages\":3}\n";

}  // namespace

TEST_CASE("the event of a loss is no gap, since subscribers find that in the store") {
    Fixture f;
    f.hub.handle_event(loss_of(3));
    CHECK(f.take().empty());
    f.ask(R"({"op":"subscribe","topics":["t"],"ordered":true})");
    f.hub.handle_event(loss_of(3));
    CHECK(f.take().empty());
}

TEST_CASE("a loss is an event with its count") {
    Fixture f;
    f.ask(R"({"op":"events"})");
    f.hub.handle_event(loss_of(3));
    const Json event = f.reply();
    CHECK(event["event"] == "messages_missed");
    CHECK(event["messages"] == 3);
    CHECK(event["text"] == "at least 3 messages never reached this host");
}

TEST_CASE("gaps that find a full queue are added up and sent when it drains") {
    ApiBacklog backlog(100);
    backlog.add_reply(std::string(200, 'x'));
    backlog.add_loss(1);
    backlog.add_loss(2);
    CHECK(backlog.size() == 200);
    backlog.consume(200);
    CHECK(pending_text(backlog) == kGapOfThree);
    backlog.consume(backlog.size());
    CHECK(backlog.empty());
}

TEST_CASE("a publisher that is held or refused is told which host limits it") {
    using namespace std::chrono_literals;
    Fixture f;
    gossip::MemberSnapshot& pi = f.target.node_snapshot.members.emplace_back();
    pi.id.bytes[0] = 1;
    pi.name = "pi";
    f.target.node_snapshot.delivery.slow_hosts = {{pi.id, {}, 73'000, 3s, false}};
    const std::string why = "publishing is limited by the bandwidth to pi (73 kB/s)";
    f.send("{\"op\":\"publish\",\"topic\":\"t\",\"size\":0}\n");
    f.accept(1);
    CHECK_FALSE(f.reply().contains("slowed"));
    f.send("{\"op\":\"publish\",\"topic\":\"t\",\"size\":0}\n");
    f.now.monotonic += 1s;
    f.accept(2);
    CHECK(f.reply()["slowed"] == why);

    f.target.room = 0;
    f.send("{\"op\":\"publish\",\"topic\":\"t\",\"sizes\":[1,1]}\na");
    f.now.monotonic += Publisher::kRoomWaitMax;
    f.conversation.resume();
    f.target.room = 1;
    f.send("b");
    const Json reply = f.reply();
    CHECK(reply["refused"] == 2);  // the second does not overtake
    CHECK_THAT(reply["error"]["message"].get<std::string>(), Catch::Contains(why));
    const Json status = f.ask(R"({"op":"status"})");
    CHECK(status["waiting"]["slowed"] == why);
    CHECK(status["delivery"]["slow_hosts"][0]["label"] == "pi");
}

TEST_CASE("status lists routes if there are any, and only doctor advises them") {
    Fixture f;
    CHECK_FALSE(f.ask(R"({"op":"status"})")["delivery"].contains("routes"));
    gossip::MemberSnapshot& pi = f.target.node_snapshot.members.emplace_back();
    pi.id.bytes[0] = 1;
    pi.name = "pi";
    f.target.node_snapshot.routing.routes = {{{"a/*", "b"}, {pi.id}, {}}, {{"c"}, {}, {pi.id}}};
    f.target.node_snapshot.routing.advice = {{"telemetry/*", 900, 2}};
    const Json status = f.ask(R"({"op":"status"})");
    const Json& routes = status["delivery"]["routes"];
    REQUIRE(routes.size() == 2);
    CHECK(routes[0]["topics"] == Json::array({"a/*", "b"}));
    CHECK(routes[0]["readers"][0]["label"] == "pi");
    CHECK(routes[0]["holders"] == Json::array());
    CHECK(routes[1]["holders"][0]["id"] == crypto::to_text(pi.id));
    CHECK_THAT(status["findings"].dump(), !Catch::Contains("not_routed"));
    CHECK_THAT(f.ask(R"({"op":"doctor"})")["findings"].dump(), Catch::Contains("not_routed"));
}

TEST_CASE("patterns outside a leaf's filter are named, also after the filter is narrowed") {
    Fixture f;
    const std::string request = R"({"op":"subscribe","topics":["a/b*","a/?","x1","x*","*",)"
                                R"("hearsay/run","duty/x"]})";
    CHECK_FALSE(f.ask(request).contains("uncovered"));
    config::Flood& flood = f.target.configuration.flood;
    flood.leaf = true;
    flood.topics = {"a/*", "x?"};
    CHECK(f.ask(request)["uncovered"] == Json::array({"x*", "*"}));
    const auto findings = [&] { return f.ask(R"({"op":"status"})")["findings"].dump(); };
    CHECK_THAT(findings(), Catch::Contains("subscribe to x*, *,"));
    f.ask(R"({"op":"unsubscribe","topics":["x*","*"]})");
    CHECK_THAT(findings(), !Catch::Contains("leaf_filter"));
    flood.topics = {"a/*"};
    CHECK_THAT(findings(), Catch::Contains("subscribe to x1,"));
}

}  // namespace hearsay::host
