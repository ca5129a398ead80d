// The table and the updates of a queue group. Whole groups are tested in tests/sim/programs.
#include "daemon/messaging/groups/group.h"

#include "daemon/messaging/groups/overtime.h"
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

// It would be reported as expired, and then run as a new job, without the flag `repeat`.
TEST_CASE("a restored job does not expire while its batch waits to be read", "[groups]") {
    const Now now{Instant(1h), {1'800'000'000'000}};
    FakeTarget node;
    const RealStore store(node);
    JobBudget budget;
    JobTable jobs(budget);
    const gossip::Cursor cursor = node.begin_replay({});
    Overtime overtime(node, jobs, cursor);
    const JobId id{{{1}}, 0};
    jobs.add(id, {.topic = "jobs"}, now.wall.ms - 10'000, now);
    const bool has_batch = GENERATE(false, true);
    const auto batch = std::make_shared<gossip::LeavingBatch>();
    batch->uid = id.uid;
    batch->is_expired = true;
    batch->arrived = cursor.position();
    if (has_batch) overtime.offer(batch, now.monotonic);
    jobs.handle_timeout(now);
    CHECK(jobs.expired.empty() == has_batch);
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

TEST_CASE("a started job that a wrong clock has ended leaves a doubt", "[groups]") {
    const auto after = [](Duration time, Duration error = {}) {
        return Now{Instant(1h) + time, {1'800'000'000'000 + whole_ms(time + error)}};
    };
    JobBudget budget;
    JobTable jobs(budget);
    WallTime created = after(0s).wall;
    const bool was_started = GENERATE(true, false);
    const auto add_and_expire = [&](Now added, Now swept) {
        jobs.add({}, {.topic = "jobs", .created_ms = created.ms}, after(60s).wall.ms, added);
        if (was_started) jobs.decide(*jobs.find({}), {.attempts = 1, .is_repeat = true}, added);
        jobs.handle_timeout(swept);
        REQUIRE(jobs.expired.size() == 1);
    };
    SECTION("a right clock leaves none") { add_and_expire(after(0s), after(61s)); }
    SECTION("a clock that is set forward leaves it at once") {
        add_and_expire(after(0s), after(1s, 5min));
        CHECK(jobs.take_doubt(after(1s, 5min).wall) == (was_started ? created : WallTime{}));
    }
    SECTION("a restored job without a date leaves none about the future") {
        created = {};
        add_and_expire(after(0s), after(1s, 5min));
        CHECK(jobs.take_doubt(after(1s, 5min).wall) == (was_started ? after(1s).wall : WallTime{}));
    }
    SECTION("a clock that was ahead from the start leaves it when it is put right") {
        add_and_expire(after(0s, 5min), after(1s, 5min));
        CHECK(jobs.take_doubt(after(1s, 5min).wall) == WallTime{});
        CHECK(jobs.take_doubt(after(2s).wall) == (was_started ? after(2s).wall : WallTime{}));
    }
    CHECK(jobs.take_doubt(after(61s).wall) == WallTime{});
}

TEST_CASE("a clock that is ahead does not put off a group's retry", "[groups]") {
    enum class Teller : std::uint8_t { self, holder, bystander };
    constexpr MemberId kHolder = 7;
    const auto after = [](Duration time) {
        return Now{Instant(1h) + time, {1'800'000'000'000 + whole_ms(time)}};
    };
    const Now ahead{after(0s).monotonic, after(77s).wall};
    JobBudget budget;
    Group group([](const auto&, ByteView) { return true; }, budget);
    JobTable& jobs = group.jobs();
    Job& job = *jobs.find_or_make({}, after(1h).wall.ms);
    jobs.decide(job, {.status = JobStatus::held, .holder = kHolder, .attempts = 1}, after(0s));
    const Teller teller = GENERATE(Teller::self, Teller::holder, Teller::bystander);
    if (teller == Teller::self) {
        jobs.hand_back(job, JobTable::Return::failed, ahead, 5s);
    } else {
        GroupUpdate update;
        update.sender = teller == Teller::holder ? kHolder : kHolder + 1;
        update.jobs.push_back(
            {job.id, 1, job.ends_ms, {.version = 2, .attempts = 1, .due_ms = after(82s).wall.ms}});
        group.handle_update(encode_update(update), after(0s), ahead.wall);
    }
    jobs.untold.clear();
    jobs.handle_timeout(after(4s));
    CHECK(job.state.due_ms == after(82s).wall.ms);

    const bool is_granted = GENERATE(false, true);
    const JobState granted{.version = 3, .status = JobStatus::held, .holder = 9, .attempts = 2};
    if (is_granted) jobs.merge({job.id, 1, job.ends_ms, granted}, after(5s));
    const auto deadline = jobs.next_deadline(after(5s));
    jobs.handle_timeout(after(6s));
    if (is_granted || teller == Teller::bystander) {
        CHECK(jobs.untold.empty());
        return;
    }
    CHECK(deadline == after(6s).monotonic);
    CHECK(job.state.due_ms == 0);
    CHECK(job.state.attempts == 1);
    CHECK(jobs.untold == JobRanges{job.range()});
    CHECK((granted > job.state));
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
