// A queue group's reader on the store of a whole engine.
#include "daemon/messaging/groups/job_reader.h"

#include "daemon/gossip/messages/delivery/deliveries.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

struct ReadingGroup {
    ReadingGroup() {
        reader.start().began = lan.now().monotonic;
        reader.start().date = lan.now().wall;
        reader.rewind({}, lan.now());
    }
    // Reads as far as it can.
    bool reads_a_gap() {
        bool has_gap = false;
        while (reader.has_more())
            has_gap |= reader.read({"news"}, lan.now()).reason != ReplayGap::none;
        return has_gap;
    }

    host::FakeTarget node;
    host::RealStore store{node};
    ground::Lan& lan = store.lan();
    host::JobBudget budget;
    host::JobTable jobs{budget};
    host::JobReader reader{node, jobs};
};

TEST_CASE_METHOD(ReadingGroup,
                 "a rewound job reader reports a gap exactly if unread jobs have left the store",
                 "[groups]") {
    const std::size_t read_first = GENERATE(0U, 3U);
    const std::size_t unread = GENERATE(0U, 1U, 3U);
    // With so many later batches the store no longer knows the names of the lost ones.
    const std::size_t later = GENERATE(std::size_t{0}, DeliveryLog::kRemembered);
    const bool is_rewound = GENERATE(false, true);
    CAPTURE(read_first, unread, later, is_rewound);
    const auto publish = [&](std::size_t count, Duration lifetime) {
        for (std::size_t i = 0; i < count; ++i) {
            lan.publish(1, "job", {lifetime});
            store.run_for(20ms);  // a batch for each
        }
    };
    publish(read_first, 1s);
    REQUIRE_FALSE(reads_a_gap());
    publish(unread, 1s);
    store.run_for(10s);
    publish(later, 1h);
    if (is_rewound) reader.rewind({}, lan.now());
    CHECK(reads_a_gap() == (unread > 0));
    CHECK(jobs.open().size() == read_first + later);
    reader.rewind({}, lan.now());
    CHECK_FALSE(reads_a_gap());
}

TEST_CASE_METHOD(ReadingGroup, "the batch that has filled the table is no gap after a rewind",
                 "[groups]") {
    for (std::size_t i = 1; i <= host::JobTable::kReadableMax; ++i) {
        lan.publish(1, "job", {10s});
        if (i % 250 == 0) store.run_for(10ms);
    }
    REQUIRE_FALSE(reads_a_gap());
    REQUIRE(jobs.readable_count() == host::JobTable::kReadableMax);
    reader.rewind({}, lan.now());
    store.run_for(30s);
    jobs.handle_timeout(lan.now());
    REQUIRE(reader.has_more());
    CHECK_FALSE(reads_a_gap());
}

}  // namespace
}  // namespace hearsay::gossip
