#include "daemon/messaging/queues/queue_order.h"

#include "tests/catch.h"

namespace hearsay::host {
namespace {

TEST_CASE("a queue that was stored with a pattern that is now refused can still be changed") {
    api::QueueRecord record;
    record.created = 1;
    record.topics = {{"orders.>", 1}};
    const auto apply = [&](const QueueOrder& order) {
        api::QueueRecord changed = record;
        const auto error = apply_order(order, changed, Rosters{}, WallTime{2});
        if (!error) record = changed;
        return !error;
    };
    CHECK(apply({.name = "q", .settings = {{"max_jobs", 5}}}));
    CHECK(apply({.name = "q", .topics = {"orders.>", "mail/*"}, .replaces_topics = true}));
    CHECK(record.topics.size() == 2);
    CHECK_FALSE(apply({.name = "q", .topics = {"sensors/#"}}));
    CHECK(apply({.name = "q", .topics = {"orders.*"}, .replaces_topics = true}));
    CHECK_FALSE(apply({.name = "q", .topics = {"orders.>"}}));
}

TEST_CASE("a record with every setting has the text that 0.6.0 writes") {
    const std::string text =
        R"({"created":2,"deleted":1,"topics":{"a":2},"limits":3,"max_jobs":4,"max_bytes":5,)"
        R"("choice":1,"term":6,"named":true,"holders":["h"],"stranded":["s"],"set":7,)"
        R"("former":["f"],"retries":8,"attempts":9,"expiry":10,"expires":11,"expired":1,)"
        R"("pauses":12,"cancelled":13,"runs":14,"max_running":15,"rates":16,"max_rate":17,)"
        R"("keyed":true})";
    CHECK(api::to_json(api::read_leniently<api::QueueRecord>(text)) == text);
}

TEST_CASE("each setting of a queue is changed alone, and wins the merge with the record before") {
    api::QueueRecord before;
    REQUIRE(!apply_order({.name = "q"}, before, Rosters{}, WallTime{2}));
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        CAPTURE(setting.name);
        const QueueOrder order{.name = "q", .settings = {{setting.name, 1}}};
        api::QueueRecord after = before;
        REQUIRE(!apply_order(order, after, Rosters{}, WallTime{3}));
        CHECK(api::changes_between(before, after) == order.settings);
        CHECK(merged(before, after) == after);
        CHECK(merged(after, before) == after);
    }
}

TEST_CASE("the limits of a queue that were changed on two hosts merge as one, as in 0.6.0") {
    api::QueueRecord one;
    one.created = one.limits_version = 1;
    api::QueueRecord other = one;
    one.max_jobs = 5;
    other.max_bytes = 5;
    CHECK(merged(one, other) == other);
    CHECK(merged(other, one) == other);
}

}  // namespace
}  // namespace hearsay::host
