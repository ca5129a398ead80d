#include "addons/handlers/rule.h"

#include "tests/catch.h"

namespace hearsay::handlers {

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
