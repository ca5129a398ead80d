#include "addons/handlers/rule.h"

#include "tests/catch.h"

namespace hearsay::handlers {

TEST_CASE("a handler runs for its topic, and for hosts by key, name or role") {
    hearsay_item item{};
    item.id = item.topic = item.publisher = item.name = item.created = item.label = "";
    Event event(item);
    event.topic = "deploy/web";
    event.publisher = "k3nqabcdefghijklmnopqrstuvwxyz";
    event.name = "ci";
    event.label = "ci#k3nq";
    const auto runs = [&](const std::string& topic, const std::string& from) {
        config::Handler handler;
        handler.topic = topic;
        handler.from = {"nobody", from};
        return is_for(handler, event);
    };
    CHECK((runs("deploy/*", "ci") && runs("*", "ci#k3nq") && runs("*", "*")));
    CHECK((runs("*", event.publisher) && runs("*", "k3nqabcdefghijkl")));
    CHECK_FALSE((runs("deploy", "ci") || runs("*", "k3nq") || runs("*", "c*")));
    event.roles = {"ops"};
    CHECK((runs("*", "ops") && runs("*", "@ops")));
    CHECK_FALSE((runs("*", "web") || runs("*", "@ci")));  // which is its name
    event.name = event.label = "";                        // not known yet
    CHECK_FALSE(runs("*", "ci"));
}

TEST_CASE("a host that calls itself by the key of another is not taken for it") {
    hearsay_item item{};
    item.id = item.topic = item.publisher = item.name = item.created = item.label = "";
    Event event(item);
    event.publisher = std::string(52, 'a');
    event.name = event.label = std::string(52, 'b');
    config::Handler handler;
    handler.topic = "*";
    handler.from = {event.name};
    CHECK_FALSE(is_for(handler, event));
}

TEST_CASE("a loop is told from a busy neighbour by a pause, and is free when it ends") {
    LoopWatch watch;
    std::uint64_t now = 0;
    const auto run = [&](bool is_for_echo, bool publishes) {
        watch.begin(now += watch.pause_ms(now) + 1, is_for_echo);
        if (publishes) CHECK(watch.note_own(now + 2));
        watch.end(now += 5);
    };
    for (int i = 0; i < 100; ++i) run(false, true);  // one answer to each message of others
    CHECK(watch.pause_ms(now) == 0);
    for (unsigned i = 0; i < LoopWatch::kEchoesUntilPause; ++i) run(true, true);
    CHECK((watch.pause_ms(now) == LoopWatch::kPauseMs && !watch.is_loop()));
    SECTION("messages go on in the pause") { CHECK_FALSE(watch.note_own(now += 3)); }
    SECTION("they do not") {
        for (int i = 0; i < 5; ++i) run(true, true);
        CHECK((watch.pause_ms(now) == LoopWatch::kPauseMs && watch.is_loop()));
        for (int i = 0; i < 2; ++i) run(true, false);
    }
    CHECK((watch.pause_ms(now) == 0 && !watch.is_loop()));
}

}  // namespace hearsay::handlers
