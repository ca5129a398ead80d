// What programs are told of lost messages, slow hosts and a leaf's filter.
#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"

namespace hearsay::host {
namespace {

gossip::Event loss_of(std::uint64_t messages) {
    gossip::Event event;
    event.kind = gossip::EventKind::messages_missed;
    event.missed.batches = event.missed.messages = messages;
    return event;
}

constexpr const char* kGapOfThree = "{\"event\":\"gap\",\"reason\":\"never_came\",\"messages\":3}\n";

}  // namespace

TEST_CASE("a subscriber gets a gap for a loss, after the messages that came before") {
    Fixture f;
    f.ask(R"({"op":"subscribe","topics":["t"],"batch":true})");
    f.hub.handle_delivery(delivery("t", "before"));
    f.hub.handle_event(loss_of(3));
    CHECK(f.take().ends_with(std::string("before") + kGapOfThree));
}

TEST_CASE("a loss gives no gap to a publisher, and no second one to a reader of the store") {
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
    backlog.add_message(std::string(200, 'x'), {});
    backlog.add_loss(1);
    backlog.add_loss(2);
    CHECK(backlog.size() == 200);
    backlog.consume(200);
    CHECK(backlog.pending() == kGapOfThree);
    backlog.consume(backlog.size());
    CHECK(backlog.empty());
}

}  // namespace hearsay::host
