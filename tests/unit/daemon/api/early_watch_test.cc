#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"

namespace hearsay::host {

TEST_CASE_METHOD(Fixture, "an early watch waits for the values, for two seconds at most") {
    target.sync_status.values = gossip::SyncStage::syncing;
    CHECK(ask(R"({"op":"get","watch":true,"sync":true,"keys":["a"]})")["complete"] == false);
    hub.values().stop_watching(conversation.output());
    send(R"({"op":"get","watch":true,"id":1})"
         "\n"
         R"({"op":"get","watch":true,"id":2})"
         "\n");
    now.monotonic += std::chrono::milliseconds(1999);
    hub.serve_letters();
    conversation.resume();
    CHECK(take().empty());

    const bool catches_up = GENERATE(false, true);
    if (catches_up) {
        target.sync_status = {};
        gossip::Event event;
        event.kind = gossip::EventKind::sync_changed;
        hub.handle_event(event);
    } else {
        now.monotonic += std::chrono::milliseconds(1);
    }
    REQUIRE(hub.has_letters());
    hub.serve_letters();
    REQUIRE(conversation.wants_turn());
    conversation.resume();
    const std::string replies = take();
    const Json first = Json::parse(replies.substr(0, replies.find('\n')));
    CHECK(first["id"] == 1);
    CHECK(first["complete"] == catches_up);
    CHECK(Json::parse(replies.substr(replies.find('\n')))["id"] == 2);
}

TEST_CASE_METHOD(Fixture, "a watch with sync hears every five seconds that the host is isolated") {
    const bool wants_sync = GENERATE(false, true);
    target.sync_status.values = gossip::SyncStage::isolated;
    now.monotonic = target.status().started;
    ask(wants_sync ? R"({"op":"get","watch":true,"sync":true})" : R"({"op":"get","watch":true})");
    for (int second = 1; second <= 70; ++second) {
        now.monotonic += std::chrono::seconds(1);
        if (second == 58) target.sync_status = {};
        if (hub.has_letters()) hub.serve_letters();
        CHECK((take().find("isolated") != std::string::npos) ==
              (wants_sync && (second == 45 || second == 50 || second == 55)));
    }
}

}  // namespace hearsay::host
