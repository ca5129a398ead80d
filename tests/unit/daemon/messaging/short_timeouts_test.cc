#include "daemon/messaging/port/short_timeouts.h"

#include "tests/catch.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

TEST_CASE("a timeout is short only beside the usual time of its service", "[short_timeouts]") {
    const Instant now{24h};
    ShortTimeouts timeouts;
    CHECK(timeouts.blames_caller(900ms, now));
    CHECK_FALSE(timeouts.blames_caller(1s, now));
    timeouts.note_success(60ms);
    CHECK(timeouts.blames_caller(100ms, now));
    CHECK_FALSE(timeouts.blames_caller(120ms, now));
}

TEST_CASE("short timeouts count against a service that replies to nothing", "[short_timeouts]") {
    const Instant now{24h};
    ShortTimeouts timeouts;
    timeouts.note_success(300ms);
    CHECK(timeouts.blames_caller(400ms, now));
    CHECK(timeouts.blames_caller(400ms, now + 4s));
    CHECK_FALSE(timeouts.blames_caller(400ms, now + 5s));
    CHECK(timeouts.blames_caller(200ms, now + 5s));  // it has never been so quick
    timeouts.note_reply();
    CHECK(timeouts.blames_caller(400ms, now + 6s));
}

}  // namespace
}  // namespace hearsay::host
