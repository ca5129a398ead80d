#include "daemon/messaging/queues/queue_order.h"

#include "tests/catch.h"

namespace hearsay::host {
namespace {

TEST_CASE("a queue that was stored with a pattern that is now refused can still be changed") {
    api::QueueRecord record{.created = 1};
    record.topics = {{"orders.>", 1}};
    const auto apply = [&](const QueueOrder& order) {
        api::QueueRecord changed = record;
        const auto error = apply_order(order, changed, Rosters{}, WallTime{2});
        if (!error) record = changed;
        return !error;
    };
    CHECK(apply({.name = "q", .max_jobs = 5}));
    CHECK(apply({.name = "q", .topics = {"orders.>", "mail/*"}, .replaces_topics = true}));
    CHECK(record.topics.size() == 2);
    CHECK_FALSE(apply({.name = "q", .topics = {"sensors/#"}}));
    CHECK(apply({.name = "q", .topics = {"orders.*"}, .replaces_topics = true}));
    CHECK_FALSE(apply({.name = "q", .topics = {"orders.>"}}));
}

}  // namespace
}  // namespace hearsay::host
