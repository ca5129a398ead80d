#include "daemon/gossip/routes/wants.h"

#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

using WantedPatterns = std::set<std::string>;

constexpr Instant second(int number) { return Instant(std::chrono::seconds(number)); }

Demand demand_of(const Wants& wants, const std::string& pattern) {
    return wants.demand_for({&pattern, 1});
}

TEST_CASE("a topic is wanted since its earliest reader", "[routes]") {
    Wants wants;
    wants.set_readers({"a/*"}, second(1), true, second(1));
    wants.set_readers({"a/*", "*/x", "hearsay/run"}, second(2), true, second(2));
    CHECK(wants.patterns() == WantedPatterns{"*/x", "a/*"});
    CHECK(demand_of(wants, "a/x").owed_since == second(1));
    CHECK(demand_of(wants, "b/x").owed_since == second(2));
    CHECK_FALSE(demand_of(wants, "b/y"));
    CHECK(demand_of(wants, "b/*").since == second(2));
    CHECK_FALSE(wants.demand_covering("b/*"));

    const std::uint64_t version = wants.version();
    wants.set_readers({"a/*", "*/x"}, second(3), true, second(3));
    CHECK(wants.version() == version);
}

TEST_CASE("a pattern lingers, so that a reader which restarts changes nothing", "[routes]") {
    Wants wants;
    wants.set_readers({"a"}, second(1), true, second(1));
    const std::uint64_t version = wants.version();
    wants.set_readers({}, second(2), true, second(2));
    wants.expire(second(1) + Wants::kLinger);
    wants.set_readers({"a"}, second(61), true, second(61));
    wants.expire(second(1000));
    CHECK(wants.version() == version);
    CHECK(demand_of(wants, "a").owed_since == second(1));

    const bool lingers = GENERATE(true, false);
    wants.set_readers({}, second(1000), lingers, second(1000));
    CHECK(wants.patterns().contains("a") == lingers);
    wants.expire(second(1000) + Wants::kLinger);
    CHECK(wants.patterns().empty());
    CHECK(wants.version() > version);
}

TEST_CASE("a reader keeps its time when a wider one comes and goes", "[routes]") {
    Wants wants;
    wants.set_readers({"a/x"}, second(1), true, second(1));
    wants.set_readers({"a/x", "a/*"}, second(2), true, second(2));
    wants.expire(second(1000));
    CHECK(demand_of(wants, "a/x").owed_since == second(1));
    CHECK(demand_of(wants, "a/y").owed_since == second(2));
    wants.set_readers({"a/x", "a/y"}, second(1000), true, second(1000));
    wants.expire(second(2000));
    CHECK(wants.patterns() == WantedPatterns{"a/x", "a/y"});
    CHECK(demand_of(wants, "a/x").owed_since == second(1));
    CHECK(demand_of(wants, "a/y").owed_since == second(2));
}

TEST_CASE("a look back is news only if it wants more, and ends by itself", "[routes]") {
    Wants wants;
    const Instant now = second(100);
    CHECK(wants.add("a/*", {second(50), now}, now));
    CHECK_FALSE(wants.add("a/x", {second(60), now}, now));
    CHECK_FALSE(wants.add("hearsay/run", {second(1), now}, now));
    CHECK(wants.add("a/x", {second(60), second(60)}, now));
    CHECK(wants.demand_covering("a/x").since == second(50));
    CHECK(wants.demand_covering("a/x").owed_since == second(60));
    CHECK(wants.demand_covering("a/y").owed_since == now);
    wants.expire(now + Wants::kLinger);
    CHECK(wants.patterns().empty());
}

TEST_CASE("a reader that resumes within what is wanted changes nothing", "[routes]") {
    Wants wants;
    wants.set_readers({"a"}, second(1), true, second(1));
    CHECK_FALSE(wants.add("a", {second(5), second(5), second(5)}, second(10)));
    CHECK(wants.demand_covering("a").resumed_since == Instant::max());
}

TEST_CASE("wants are bounded, and no reader is dropped for that", "[routes]") {
    Wants wants;
    WantedPatterns read;
    for (std::size_t i = 0; i < 2 * Wants::kCountMax; ++i) read.insert("r/" + std::to_string(i));
    wants.set_readers(read, second(1), true, second(1));
    CHECK(wants.patterns().size() <= Wants::kCountMax);
    for (int i = 0; i < 600; ++i) wants.add("p/" + std::to_string(i), {second(1)}, second(2 + i));
    CHECK(wants.patterns().size() == 2 * Wants::kCountMax);
    CHECK(wants.demand_covering("p/599"));
    CHECK_FALSE(wants.demand_covering("p/0"));
    for (const std::string& topic : read) REQUIRE(demand_of(wants, topic).owed_since == second(1));
}

}  // namespace
}  // namespace hearsay::gossip
