#include <fstream>
#include <set>

#include "daemon/job_store/sqlite_job_store.h"
#include "daemon/messaging/queues/job_batch.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kLinesTimeMs = 1'700'000'000'000;

JobBatch keyed_batch(std::uint64_t seq, const std::vector<JobLine>& lines) {
    JobBatch batch{{7, seq, seq - 1, static_cast<std::uint32_t>(lines.size())}, Bytes(9, 'x'), {}};
    batch.uid = crypto::uid_of(bytes_of(std::to_string(seq)));
    for (const JobLine& line : lines)
        batch.jobs.push_back({.index = static_cast<std::uint32_t>(batch.jobs.size()),
                              .topic = "jobs",
                              .line = line});
    return batch;
}

struct KeyedStore : SqliteJobStore {
    explicit KeyedStore(const std::string& path = ":memory:")
        : SqliteJobStore(path, [] { return true; }) {
        set_time({kLinesTimeMs});
    }

    // In the order of their places. Precondition: each batch has several jobs.
    std::vector<JobId> offered() {
        std::vector<JobId> ids;
        for (const JobOutline& job : read(0, [](std::string_view) { return true; }).outlines)
            ids.push_back(job.id);
        return ids;
    }
    void confirm(const JobId& id) { apply({id, 1, kNever, {.status = JobStatus::confirmed}}); }
};

TEST_CASE("a keyed store offers exactly the due first job of each key, whatever happens") {
    struct Open {
        JobLine line;
        JobState state{};
        bool has_lifetime = false;
    };
    crypto::Random random(gossip::ground::secret_of(GENERATE(range<std::uint8_t>(1, 20))));
    KeyedStore store;
    std::map<JobId, Open> open;
    std::uint64_t now_ms = kLinesTimeMs;
    for (std::uint64_t step = 1; step < 300; ++step) {
        if (const std::uint64_t what = open.empty() ? 0 : random.below(6); what == 0) {
            std::vector<JobLine> lines;
            for (std::uint64_t i = 0; i < 3; ++i)
                lines.push_back(
                    {std::to_string(random.below(4)), random.below(50) * 1000 + 3 * step + i});
            JobBatch batch = keyed_batch(step, lines);
            for (StoredJob& job : batch.jobs) {
                job.expires_ms = random.below(3) == 0 ? 2 * kLinesTimeMs : 0;
                open[{batch.uid, job.index}] = {*job.line, {}, job.expires_ms != 0};
            }
            store.add(batch);
        } else {
            auto& [id, job] =
                *std::next(open.begin(), static_cast<std::ptrdiff_t>(random.below(open.size())));
            ++job.state.version;
            job.state.is_retried |= what == 1 && job.state.is_set_aside();
            job.state.due_ms = what == 1 ? 0 : what == 2 ? now_ms + 5 : kNever;
            what < 4 ? store.apply({id, 1, kNever, job.state}) : store.confirm(id);
            if (what >= 4) open.erase(JobId(id));
        }
        store.set_time({++now_ms});
        store.do_chores();

        std::map<std::string, std::pair<std::uint64_t, JobId>> firsts;
        std::set<std::string> blocked;
        std::uint64_t waiting = 0;
        for (const auto& [id, job] : open) {
            waiting += job.state.due_ms <= now_ms ? 1 : 0;
            if (job.state.is_set_aside() && job.has_lifetime && !job.state.is_retried) continue;
            if (job.state.is_set_aside()) blocked.insert(job.line.key);
            auto& first = firsts.try_emplace(job.line.key, job.line.stamp, id).first->second;
            first = std::min(first, {job.line.stamp, id});
        }
        std::set<JobId> expected;
        for (const auto& [key, first] : firsts)
            if (open.at(first.second).state.due_ms <= now_ms) expected.insert(first.second);
        const std::vector<JobId> offered = store.offered();
        REQUIRE(std::set(offered.begin(), offered.end()) == expected);
        REQUIRE(store.status().counts.waiting == waiting);
        const auto found = store.blocked_lines();
        REQUIRE((found ? found->count : 0) == blocked.size());
        if (found) REQUIRE(open.at(found->job).line.key == found->key);
    }
}

TEST_CASE("the next job of a key goes behind the other keys") {
    KeyedStore store;
    const JobBatch batch = keyed_batch(1, {{"hot", 1}, {"hot", 2}, {"hot", 3}, {"other", 4}});
    store.add(batch);
    store.confirm({batch.uid, 0});
    CHECK(store.offered() == std::vector<JobId>{{batch.uid, 3}, {batch.uid, 1}});
}

TEST_CASE("a batch that comes again with further jobs keeps their lines") {
    KeyedStore store;
    const JobBatch batch = keyed_batch(1, {{"a", 1}, {"a", 2}, {"a", 3}});
    JobBatch part = batch;
    part.jobs.erase(part.jobs.begin());
    store.add(part);
    store.add(batch);
    for (std::uint32_t index = 0; index < 3; ++index) {
        CHECK(store.offered() == std::vector<JobId>{{batch.uid, index}});
        store.confirm({batch.uid, index});
    }
}

TEST_CASE("only a keyed database has the second schema, and it opens with its lines") {
    const TemporaryFolder folder;
    const std::string path = folder / "work.db";
    std::ofstream(path).close();
    const JobBatch batch = keyed_batch(1, {{"a", 20}, {"a", 10}});
    KeyedStore(path).transact(1, [](JobStore& store) { CHECK_FALSE(store.status().is_keyed); });
    CHECK(Sqlite(path).number("PRAGMA user_version") == 1U);
    KeyedStore(path).transact(1, [&](JobStore& store) { store.add(batch); });
    CHECK(Sqlite(path).number("PRAGMA user_version") == 2U);
    KeyedStore again(path);
    CHECK(again.status().is_keyed);
    CHECK(again.status().highest_stamp == 20);
    CHECK(again.offered() == std::vector<JobId>{{batch.uid, 1}});
}

TEST_CASE("the hash of a key travels in the ranges of an update") {
    const crypto::Uid uid = crypto::uid_of(bytes_of("batch"));
    GroupUpdate update;
    for (std::uint32_t index = 0; const char* const key : {"a", "a", "b"})
        append_jobs(update.jobs, {{uid, index++}, 1, kNever, {}, line_hash(key)});
    append_jobs(update.jobs, {{uid, 3}, 1, kNever});
    CHECK(update.jobs.size() == 3);
    CHECK(decode_update(encode_update(update)) == update);
}

}  // namespace
}  // namespace hearsay::host
