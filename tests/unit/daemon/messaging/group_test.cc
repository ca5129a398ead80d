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

TEST_CASE("a host resumes a job that was taken from it, if a worker still has it", "[groups]") {
    constexpr MemberId kSelf = 7;
    const Now now{Instant(1h), {1'800'000'000'000}};
    JobBudget budget;
    JobTable jobs(budget);
    jobs.set_self(kSelf);
    Job& job = *jobs.find_or_make({}, kNever);
    const JobState held{.version = 1, .status = JobStatus::held, .holder = kSelf, .attempts = 1};
    jobs.decide(job, held, now);
    const bool is_leased = GENERATE(true, false);
    jobs.set_leased(job, is_leased, now);
    const JobState taken{.version = 2, .attempts = 1, .taken_from = kSelf};
    // A database tells the same state without `taken_from`, and may do so first.
    if (GENERATE(true, false)) jobs.merge({{}, 1, kNever, {.version = 2, .attempts = 1}}, now);
    for (int told = 0; told < 2; ++told) jobs.merge({{}, 1, kNever, taken}, now);
    JobState resumed = held;
    resumed.version = 3;
    CHECK(job.state == (is_leased ? resumed : taken));
}

TEST_CASE("a host with a database keeps what it has to revise while it is cut off", "[groups]") {
    Now now{Instant(1h), {1'800'000'000'000}};
    JobBudget budget;
    JobTable jobs(budget, true);
    jobs.is_cut_off = jobs.has_database = true;
    jobs.keeps_finished = GENERATE(true, false);  // whether it is a holder makes no difference
    jobs.decide(*jobs.find_or_make({{}, 0}, kNever), {.attempts = 1}, now);
    jobs.decide(*jobs.find_or_make({{}, 1}, kNever), {.attempts = 1, .taken_from = 7}, now);
    jobs.give_up(*jobs.find_or_make({{}, 2}, kNever), true, now);
    now.monotonic += 1h;
    jobs.handle_timeout(now);
    CHECK(jobs.open().size() == 2);
    CHECK(jobs.find({{}, 0}) == nullptr);
    if (GENERATE(true, false))
        jobs.is_cut_off = false;
    else
        jobs.has_database = false;
    now.monotonic += 1h;
    jobs.handle_timeout(now);
    CHECK(jobs.open().empty());
}

TEST_CASE("an update is read back, and refused if it is cut short or out of bounds", "[groups]") {
    const JobRange held{{{{7}}, 3}, 2, 99, {5, JobStatus::held, 11, 2, true, 17}};
    GroupUpdate update{1, 2, 3, true, {{3, 4}}, {5}, {{6, 7}}, {{8, {held}}}, {held}, {}};
    update.jobs.push_back({held.at(2), 1, 99});
    update.jobs.push_back({held.at(3), 1, 99, {.version = 2, .taken_from = 11}});
    const Bytes bytes = encode_update(update);
    CHECK(decode_update(bytes) == update);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_update(ByteView(bytes).first(size)));
    update.jobs[0].count = UINT32_MAX;
    CHECK_FALSE(decode_update(encode_update(update)));
}

}  // namespace hearsay::host
