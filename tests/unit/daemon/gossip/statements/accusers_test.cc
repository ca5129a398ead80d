#include "daemon/gossip/statements/membership/accusations.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::kStart;
using ground::node_of;

TEST_CASE("who leaves the pause between its accusations is always believed", "[accusers]") {
    Accusers accusers({});
    for (int i = 0; i < 3000; ++i) REQUIRE_FALSE(accusers.note(node_of(2), kStart + i * 100ms));
    CHECK(accusers.is_believed(node_of(2), kStart + 300s));
}

TEST_CASE("the accusations of 12 s may come at once, one more is told and doubted for ten minutes",
          "[accusers]") {
    Accusers accusers({});
    for (int i = 0; i < 120; ++i) REQUIRE_FALSE(accusers.note(node_of(2), kStart));
    CHECK(accusers.is_believed(node_of(2), kStart));
    CHECK(accusers.note(node_of(2), kStart));
    CHECK_FALSE(accusers.is_believed(node_of(2), kStart));
    CHECK(accusers.is_believed(node_of(3), kStart));
    CHECK_FALSE(accusers.note(node_of(2), kStart + 30s));  // told once, and not prolonged
    CHECK_FALSE(accusers.is_believed(node_of(2), kStart + Accusers::kDoubtedFor - 1ms));
    CHECK(accusers.is_believed(node_of(2), kStart + Accusers::kDoubtedFor));
}

TEST_CASE("who is doubted is passed on while others may still believe it", "[accusers]") {
    Accusers accusers({});
    for (int i = 0; i < 121; ++i) accusers.note(node_of(2), kStart);
    const auto is_ignored = [&](Duration after) {
        return accusers.is_ignored(node_of(2), kStart + after);
    };
    CHECK_FALSE(is_ignored(5'900ms));
    CHECK(is_ignored(6s));
    CHECK(is_ignored(Accusers::kDoubtedFor - 6'100ms));
    CHECK_FALSE(is_ignored(Accusers::kDoubtedFor - 6s));
    CHECK_FALSE(is_ignored(Accusers::kDoubtedFor + 10s));
    CHECK_FALSE(accusers.is_ignored(node_of(3), kStart + 10s));
}

TEST_CASE("who has not accused for long takes no room", "[accusers]") {
    Accusers accusers({});
    for (unsigned i = 0; i < 10'000; ++i) {
        accusers.note(node_of(i), kStart + i * 10ms);
        REQUIRE(accusers.size() <= 64);
    }
}

}  // namespace
}  // namespace hearsay::gossip
