// The table and the updates of a queue group. Whole groups are tested in tests/sim/programs.
#include "daemon/messaging/groups/group.h"

#include "tests/catch.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::host {

using namespace std::chrono_literals;

TEST_CASE("a table that is full of jobs without a message reports them to make room", "[groups]") {
    const Now now{Instant(1h), {1'800'000'000'000}};
    FakeTarget node;
    const RealStore store(node);
    JobBudget budget;
    JobTable jobs(budget);
    for (JobId id; id.index < JobTable::kOpenMax; ++id.index)
        jobs.add(id, {.topic = "gone"}, now.wall.ms + 1000, now);
    const JobId readable{{{1}}, 0};
    jobs.add(readable, {.topic = "here", .place = node.begin_replay({}).position()},
             now.wall.ms + 1000, now);
    CHECK(jobs.find(readable) != nullptr);
    CHECK(jobs.expired.size() == JobTable::kOpenMax);
}

TEST_CASE("an update is read back, and refused if it is cut short or out of bounds", "[groups]") {
    const JobRange held{{{{7}}, 3}, 2, 99, {5, JobStatus::held, 11, 2, true, 17}};
    GroupUpdate update{1, 2, 3, true, {{3, 4}}, {5}, {{6, 7}}, {{8, {held}}}, {held}, {}};
    update.jobs.push_back({held.at(2), 1, 99});
    const Bytes bytes = encode_update(update);
    CHECK(decode_update(bytes) == update);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_update(ByteView(bytes).first(size)));
    update.jobs[0].count = UINT32_MAX;
    CHECK_FALSE(decode_update(encode_update(update)));
}

}  // namespace hearsay::host
