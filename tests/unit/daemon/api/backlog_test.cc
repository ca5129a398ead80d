#include "daemon/api/lines/backlog.h"

#include <algorithm>
#include <random>

#include "tests/catch.h"
#include "tests/unit/daemon/api/pending.h"

namespace hearsay::host {

TEST_CASE("an event that does not fit is counted, and told where it is missing") {
    ApiBacklog backlog(100);
    CHECK(backlog.add_event(std::string(60, 'a')));
    CHECK_FALSE(backlog.add_event(std::string(50, 'b')));
    CHECK_FALSE(backlog.add_event("c"));  // would fit, but must not overtake the notice
    CHECK_FALSE(backlog.add_event("d"));
    CHECK(backlog.missed_total() == 3);
    backlog.consume(5);
    CHECK(backlog.size() == 55);  // more than half is still there: no notice
    backlog.consume(10);
    CHECK(pending_text(backlog) ==
          std::string(45, 'a') + "{\"event\":\"lagged\",\"messages\":0,\"events\":3}\n");
    CHECK(backlog.add_event("e"));
    CHECK(pending_text(backlog).back() == 'e');
}

TEST_CASE("replies enter a full queue") {
    ApiBacklog backlog(10);
    backlog.add_reply(std::string(100, 'r'));
    backlog.add_reply("s");
    CHECK(backlog.size() == 101);
    CHECK_FALSE(backlog.add_event("x"));
}

TEST_CASE("an empty queue takes an event larger than its limit") {
    ApiBacklog backlog(10);
    CHECK(backlog.add_event(std::string(57, 'm')));
    CHECK(backlog.size() == 57);
    CHECK_FALSE(backlog.add_event("n"));
}

// Goal: what comes out is what went in, in order, and every event is either there or counted.
TEST_CASE("nothing is lost uncounted, whatever the order of adding and writing") {
    const auto seed = GENERATE(take(1, random(1, 1'000'000)));
    CAPTURE(seed);
    std::mt19937 random_bits(static_cast<unsigned>(seed));
    ApiBacklog backlog(500);
    std::string written;
    std::uint64_t added = 0;
    std::uint64_t refused = 0;
    const auto write = [&](std::size_t size) {
        written += pending_text(backlog).substr(0, size);
        backlog.consume(size);
    };
    for (int round = 0; round < 20'000; ++round) {
        if (random_bits() % 3 != 0) {
            const bool entered = backlog.add_event("m" + std::string(random_bits() % 80, '.'));
            ++(entered ? added : refused);
            REQUIRE(backlog.size() <= 500 + 100);
        } else if (!backlog.empty()) {
            write(1 + random_bits() % backlog.size());
        }
    }
    while (!backlog.empty()) write(backlog.size());
    std::uint64_t told = 0;
    const std::string mark = "{\"event\":\"lagged\",\"messages\":0,\"events\":";
    for (auto at = written.find(mark); at != std::string::npos; at = written.find(mark, at + 1))
        told += std::stoull(written.substr(at + mark.size()));
    // Each notice has one 'm' of its own, in "messages".
    const auto letters =
        static_cast<std::uint64_t>(std::count(written.begin(), written.end(), 'm'));
    std::uint64_t notices = 0;
    for (auto at = written.find(mark); at != std::string::npos; at = written.find(mark, at + 1))
        ++notices;
    CHECK(refused > 0);
    CHECK(letters - notices == added);
    CHECK(told == refused);
    CHECK(backlog.missed_total() == refused);
}

}  // namespace hearsay::host
