// What the job store does for a job, in SQLite's steps and in bytes, and that saving work changes
// no result.
#include <filesystem>
#include <fstream>

#include "daemon/job_store/job_files.h"
#include "daemon/job_store/job_scanner.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kCostsTimeMs = 1'700'000'000'000;

// The jobs of a batch have the keys of `keys` in their order. An empty one stands for no key.
JobBatch batch_with_keys(std::uint64_t seq, const std::vector<std::string>& keys,
                         std::size_t job_size = 10) {
    JobBatch batch{{7, seq, seq - 1, static_cast<std::uint32_t>(keys.size())},
                   Bytes(keys.size() * job_size, 'x'),
                   {}};
    batch.uid = crypto::uid_of(bytes_of(std::to_string(seq)));
    for (const std::string& key : keys) {
        const auto index = static_cast<std::uint32_t>(batch.jobs.size());
        batch.jobs.push_back({.index = index, .topic = "jobs"});
        if (!key.empty()) batch.jobs.back().line = JobLine{key, seq * 1000 + index};
    }
    return batch;
}

JobRange confirmation_of(const JobId& id, std::uint32_t count = 1) {
    return {id, count, kNever, {.status = JobStatus::confirmed}};
}

std::vector<JobId> outlined_by(JobStore& store) {
    std::vector<JobId> ids;
    for (const JobOutline& job : store.read(0, [](std::string_view) { return true; }).outlines)
        ids.push_back(job.id);
    return ids;
}

// A database in a file. Opening it again is what a crash does.
struct StoreOnDisk {
    StoreOnDisk() {
        std::ofstream(path).close();
        reopen();
    }
    void reopen() {
        store.reset();
        store.emplace(path, [] { return true; });
    }
    void transact(const std::function<void()>& work) {
        store->transact(1, [&](JobStore& opened) {
            opened.set_time({kCostsTimeMs});
            work();
        });
    }

    TemporaryFolder folder;
    std::string path = folder / "work.db";
    std::optional<SqliteJobStore> store;
};

TEST_CASE("a healthy job takes the same steps beside any number of jobs that cannot run") {
    const std::uint64_t due_ms = GENERATE(false, true) ? kNever : kCostsTimeMs + 60'000;
    const bool has_one_key = GENERATE(false, true);
    const auto count_steps = [&](std::uint32_t stuck) {
        SqliteJobStore store(":memory:", [] { return true; });
        store.set_time({kCostsTimeMs});
        std::uint64_t seq = 0;
        for (std::uint32_t number = 0; number < stuck; ++number) {
            const std::string key = has_one_key ? "stuck" : std::to_string(number);
            const JobBatch batch = batch_with_keys(++seq, {key, key});
            store.add(batch);
            store.apply(
                {{batch.uid, 0}, 1, kNever, {.version = 1, .attempts = 1, .due_ms = due_ms}});
            store.note_failure({batch.uid, 0}, {{}, "it has failed"});
        }
        std::uint64_t steps = 0;
        for (int round = 0; round < 2; ++round) {
            const JobBatch batch = batch_with_keys(++seq, {"healthy"});
            store.add(batch);
            CHECK(store.read(0, [](std::string_view) { return true; }).batches.size() == 1);
            // Otherwise its confirmation would take a sync of its own.
            CHECK_FALSE(store.status().has_followers);
            store.apply(confirmation_of({batch.uid, 0}));
            store.do_chores();
            store.changes(store.status().revision - 1);
            CHECK(store.causes().at(0).second == std::min<std::size_t>(stuck, store.kRowsPerStep));
            CHECK((store.retries().jobs == 0) == (due_ms == kNever));
            CHECK(store.blocked_lines().value_or(BlockedLines()).count == (due_ms != kNever ? 0
                                                                           : has_one_key    ? 1
                                                                                         : stuck));
            steps = store.take_steps();
        }
        return steps;
    };
    CHECK(count_steps(3000) == count_steps(3));
}

TEST_CASE("the causes of failures follow each change of a job that has failed") {
    SqliteJobStore store(":memory:", [] { return true; });
    store.set_time({kCostsTimeMs});
    const JobBatch batch = batch_with_keys(1, {"", "", "", ""});
    store.add(batch);
    const auto count = [&] { return store.causes().empty() ? 0 : store.causes().front().second; };
    for (std::uint32_t index = 0; index < 3; ++index) {
        CHECK(count() == index);
        const JobState state{.version = 1, .attempts = 2, .due_ms = kCostsTimeMs + 5};
        store.apply({{batch.uid, index}, 1, kNever, state});
        store.note_failure({batch.uid, index}, {{}, "it has failed"});
    }
    CHECK(store.retries().attempts == 6);
    store.cancel(confirmation_of({batch.uid, 0}));
    CHECK(count() == 2);
    store.apply({{batch.uid, 1}, 1, kNever, {.version = 2}});
    CHECK(count() == 1);
    store.set_time({kCostsTimeMs + 5});
    store.do_chores();
    CHECK(count() == 0);
}

TEST_CASE("keys that take turns write at most three times the bytes of jobs without keys") {
    constexpr std::uint32_t kKeys = 100;
    constexpr std::uint32_t kJobs = 100;
    const auto count_bytes = [&](bool is_keyed) {
        StoreOnDisk disk;
        disk.store->freeze(true);  // so the log has all that is written
        std::vector<crypto::Uid> batches;
        for (std::uint32_t key = 0; key < kKeys; ++key) {
            const JobBatch batch = batch_with_keys(
                key + 1, std::vector(kJobs, is_keyed ? std::to_string(key) : ""), 1000);
            disk.transact([&] { disk.store->add(batch); });
            batches.push_back(batch.uid);
        }
        for (std::uint32_t turn = 0; turn < kJobs; ++turn)
            disk.transact([&] {
                if (!is_keyed) return disk.store->apply(confirmation_of({batches[turn], 0}, kJobs));
                for (const JobId& id : outlined_by(*disk.store))
                    disk.store->apply(confirmation_of(id));
            });
        CHECK(disk.store->status().counts.done == std::uint64_t{kKeys} * kJobs);
        return std::filesystem::file_size(disk.path + "-wal");
    };
    CHECK(count_bytes(true) <= 3 * count_bytes(false));
}

TEST_CASE("a done job that still has its row is never seen, whatever happens to its key") {
    struct Open {
        JobLine line;
        JobState state{};
    };
    crypto::Random random(gossip::ground::secret_of(GENERATE(range<std::uint8_t>(1, 7))));
    StoreOnDisk disk;
    std::optional<SqliteJobStore>& store = disk.store;
    std::map<JobId, Open> open;
    std::vector<JobBatch> batches;
    std::uint64_t done = 0;
    std::uint64_t most_deferred = 0;
    const auto add_batch = [&] {
        std::vector<std::string> keys;
        for (int run = 0; run < 2; ++run)
            keys.insert(keys.end(), 1 + random.below(8), std::to_string(random.below(5)));
        JobBatch& batch = batches.emplace_back(batch_with_keys(batches.size() + 1, keys));
        // Some jobs come late, and belong between those of an earlier batch.
        const std::uint64_t earlier = random.below(4) == 0 ? random.below(batches.size()) : 0;
        for (StoredJob& job : batch.jobs) {
            job.line->stamp = (job.line->stamp - earlier * 1000) * 1000 + batch.head.seq;
            open[{batch.uid, job.index}] = {*job.line};
        }
        store->add(batch);
    };
    const auto change_job = [&](const JobId& id, std::uint64_t what) {
        JobState& state = open.at(id).state;
        if (what < 2) {
            state = {.version = state.version + 1, .due_ms = what == 0 ? kNever : 0};
            return store->apply({id, 1, kNever, state});
        }
        const std::uint32_t count = what == 2 ? 3 : 1;
        for (std::uint32_t i = 0; i < count; ++i) done += open.erase({id.uid, id.index + i});
        store->apply(confirmation_of(id, count));
    };
    const auto check_all = [&] {
        std::map<std::string, std::map<std::uint64_t, JobId>> lines;
        std::set<JobId> all;
        for (const auto& [id, job] : open) {
            lines[job.line.key].emplace(job.line.stamp, id);
            all.insert(id);
        }
        std::multiset<JobId> firsts;
        std::uint64_t longest = 0;
        bool has_followers = false;
        for (const auto& [key, line] : lines) {
            longest = std::max<std::uint64_t>(longest, line.size());
            if (open.at(line.begin()->second).state.due_ms != 0) continue;
            firsts.insert(line.begin()->second);
            has_followers |= line.size() > 1;
        }
        const std::vector<JobId> offered = outlined_by(*store);
        REQUIRE(std::multiset(offered.begin(), offered.end()) == firsts);
        std::set<JobId> listed;
        for (const ListedJob& job : store->list({.limit = static_cast<std::uint32_t>(all.size())}))
            listed.insert(job.id);
        REQUIRE(listed == all);
        std::set<JobId> loaded;
        for (const JobBatch& batch : batches) {
            const JobBatch stored = store->load(batch.head).value_or(JobBatch());
            for (const StoredJob& job : stored.jobs) loaded.insert({batch.uid, job.index});
        }
        REQUIRE(loaded == all);
        const StoreStatus status = store->status();
        REQUIRE(std::tuple(status.counts.jobs(), status.counts.done, status.open_bytes) ==
                std::tuple<std::uint64_t, std::uint64_t, std::uint64_t>(open.size(), done,
                                                                        open.size() * 10));
        REQUIRE((status.has_followers || !has_followers));
        if (longest > 0) REQUIRE(store->longest_lines(1).at(0).jobs == longest);
        most_deferred = std::max(most_deferred, store->progress().jobs - open.size());
    };
    for (int round = 0; round < 30; ++round) {
        disk.transact([&] {
            for (int step = 0; step < 10; ++step) {
                const std::vector<JobId> offered = outlined_by(*store);
                if (offered.empty() || random.below(12) == 0)
                    add_batch();
                else if (const auto any = static_cast<std::ptrdiff_t>(random.below(open.size()));
                         random.below(8) == 0)
                    change_job(JobId(std::next(open.begin(), any)->first), random.below(4));
                else
                    change_job(offered[random.below(offered.size())], 1 + random.below(12));
                check_all();
            }
        });
        if (random.below(3) == 0) disk.reopen();
    }
    CHECK(most_deferred > 0);
}

TEST_CASE("no done job comes back by an import after a crash, or for 0.6.0 after a stop") {
    const JobBatch batch = batch_with_keys(1, std::vector<std::string>(10, "key"));
    const auto do_three = [&](JobStore& store) {
        store.add(batch);
        for (std::uint32_t index = 0; index < 3; ++index)
            store.apply(confirmation_of({batch.uid, index}));
    };
    StoreOnDisk crashed;
    crashed.transact([&] { do_three(*crashed.store); });
    REQUIRE(crashed.store->progress().jobs == 10);
    crashed.store.reset();
    const JobScanner scanner(crashed.path, {});
    CHECK(scanner.jobs_left() == 7);
    CHECK(scanner.progress().value().jobs == 7);

    const TemporaryFolder folder;
    const QueueFile file{{}, "work", 1, 0, true};
    std::optional<JobFiles> files(std::in_place, folder / "");
    const std::string path = files->path_of(file);
    REQUIRE(files->run(file, do_three).is_saved);
    files.reset();
    Sqlite stopped(path);
    CHECK(stopped.number("SELECT count(*) FROM jobs") == 7U);
    CHECK(stopped.number("SELECT idx FROM jobs WHERE place > 0") == 3U);
}

}  // namespace
}  // namespace hearsay::host
