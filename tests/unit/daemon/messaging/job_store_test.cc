#include <filesystem>
#include <set>

#include "daemon/job_store/job_files.h"
#include "daemon/messaging/queues/job_batch.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kStoreTimeMs = 1'700'000'000'000;

JobBatch batch_of(std::uint64_t seq, std::uint32_t count, std::size_t size = 100) {
    JobBatch batch{{7, seq, seq - 1, count}, Bytes(size, 'x'), {}};
    batch.uid = crypto::uid_of(bytes_of(std::to_string(seq)));
    batch.created_ms = kStoreTimeMs + seq;
    for (std::uint32_t index = 0; index < count; ++index)
        batch.jobs.push_back({.index = index, .topic = "jobs"});
    return batch;
}

JobRange done(const JobBatch& batch, std::uint32_t index, std::uint32_t count = 1) {
    return {{batch.uid, index}, count, kNever, {.status = JobStatus::confirmed}};
}

struct MemoryStore : SqliteJobStore {
    explicit MemoryStore(std::size_t remembered_max = kRememberedMax)
        : SqliteJobStore(
              ":memory:", [] { return true; }, remembered_max) {
        set_time({kStoreTimeMs});
    }

    // The versions of the open jobs.
    std::map<JobId, std::uint32_t> jobs() {
        std::map<JobId, std::uint32_t> all;
        for (const ListedJob& job : list({.limit = 100'000})) all[job.id] = job.state.version;
        return all;
    }
    // Like a replicator, it offers each number once and fetches only what it lacks.
    void learn_from(MemoryStore& other) {
        std::uint64_t& offered = offered_by[&other];
        for (const auto& [number, head] : other.heads(offered, kNever, 100'000)) {
            offered = number;
            if (has(head)) continue;
            JobBatch batch = other.load(head).value();
            batch.uid = batch_of(head.seq, 1).uid;
            add(batch);
        }
        for (JobChanges page; !page.is_last; merge(page)) page = other.changes(page.end);
    }

    std::map<const MemoryStore*, std::uint64_t> offered_by;
};

TEST_CASE("job stores agree in the end, in whatever order they hear of jobs and their fates") {
    crypto::Random random(gossip::ground::secret_of(GENERATE(range<std::uint8_t>(1, 40))));
    std::array<MemoryStore, 3> stores;
    std::vector<JobBatch> batches;
    std::map<JobId, std::uint32_t> open;
    std::uint32_t version = 0;
    for (int step = 0; step < 200; ++step) {
        MemoryStore& store = stores.at(random.below(3));
        const auto here = store.jobs();
        const std::uint64_t what = here.empty() ? random.below(3) : random.below(6);
        if (what == 0 || batches.empty()) {
            batches.push_back(
                batch_of(batches.size() + 1, static_cast<std::uint32_t>(1 + random.below(5))));
            for (const StoredJob& job : batches.back().jobs) open[{batches.back().uid, job.index}];
            store.add(batches.back());
        } else if (what == 1) {
            store.add(batches.at(random.below(batches.size())));  // the flood is late
        } else if (what == 2) {
            store.learn_from(stores.at(random.below(3)));
        } else {
            const JobId id =
                std::next(here.begin(), static_cast<std::ptrdiff_t>(random.below(here.size())))
                    ->first;
            const JobState failed{.version = ++version, .due_ms = kNever};
            store.apply(
                {id, 1, kNever, what == 3 ? failed : JobState{.status = JobStatus::confirmed}});
            if (what != 3) open.erase(id);
            if (open.contains(id)) open[id] = version;
        }
        REQUIRE(store.status().counts.jobs() == store.jobs().size());
    }
    for (const std::size_t to : {1U, 2U, 0U, 1U}) stores.at(to).learn_from(stores.at((to + 2) % 3));
    for (MemoryStore& store : stores) CHECK(store.jobs() == open);
}

// Holders that know different patterns find different jobs in one mixed batch.
TEST_CASE("job stores end up with every job that any of them has found in a batch") {
    crypto::Random random(gossip::ground::secret_of(GENERATE(range<std::uint8_t>(1, 40))));
    std::array<MemoryStore, 2> stores;
    std::set<JobId> finished;
    std::map<JobId, std::uint32_t> open;
    for (int step = 0; step < 30; ++step) {
        MemoryStore& store = stores.at(random.below(2));
        JobBatch batch = batch_of(1 + random.below(3), 6);
        std::erase_if(batch.jobs, [&](const StoredJob&) { return random.below(4) != 0; });
        store.add(batch);
        for (const StoredJob& job : batch.jobs) {
            const JobId id{batch.uid, job.index};
            if (finished.contains(id)) continue;
            REQUIRE(store.jobs().contains(id));
            open[id] = 0;
            if (random.below(4) != 0) continue;
            store.apply(done(batch, job.index));
            finished.insert(id);
            open.erase(id);
        }
        if (random.below(3) == 0) store.learn_from(stores.at(random.below(2)));
    }
    for (const std::size_t to : {0U, 1U}) stores.at(to).learn_from(stores.at(1 - to));
    for (MemoryStore& store : stores) {
        CHECK(store.jobs() == open);
        CHECK(store.status().counts.bytes == 100 * store.heads(0, kNever, 100).size());
    }
}

TEST_CASE("a batch that comes again keeps the same one of its own twins") {
    JobBatch batch = batch_of(1, 2);
    for (StoredJob& twin : batch.jobs) twin.key = crypto::uid_of(bytes_of("order 17"));
    MemoryStore store;
    store.add(batch);
    const auto kept = store.jobs();
    CHECK(kept.size() == 1);
    store.add(batch);
    CHECK(store.jobs() == kept);
}

TEST_CASE("a publisher's done jobs are one range, also around batches without jobs") {
    MemoryStore store;
    std::vector<JobBatch> batches;
    for (std::uint64_t seq = 3; seq < 300; seq += 3) {
        batches.push_back(batch_of(seq, 4));
        batches.back().head.after = seq - 3;
        store.add(batches.back());
    }
    for (const std::uint32_t index : {2U, 0U, 3U, 1U})
        for (const JobBatch& batch : batches) store.apply(done(batch, index));
    CHECK(store.changes(0).done.size() == 1);
    CHECK(store.status().counts.bytes == 0);
    CHECK(store.add(batches.at(5)) == JobStore::Added::is_known);
}

TEST_CASE("a job store forgets only the oldest done jobs, and never an open one") {
    MemoryStore store(8);
    for (std::uint64_t seq = 1; seq <= 40; ++seq) {
        store.set_time({kStoreTimeMs + seq});
        store.add(batch_of(seq, 1));
        if (seq % 2 == 0) store.apply(done(batch_of(seq, 1), 0));
    }
    store.do_chores();
    CHECK(store.changes(0).done.size() == 8);
    CHECK(store.has(batch_of(40, 1).head));
    CHECK(store.jobs().size() == 20);
}

TEST_CASE("two hosts that get twins in opposite orders keep the same one") {
    std::array twins{batch_of(1, 1), batch_of(2, 1)};
    for (JobBatch& twin : twins) twin.jobs.front().key = crypto::uid_of(bytes_of("order 17"));
    std::array<MemoryStore, 2> stores;
    for (std::size_t i = 0; i < 4; ++i) stores.at(i / 2).add(twins.at((i + i / 2) % 2));
    CHECK(stores[0].jobs().size() == 1);
    CHECK(stores[0].jobs() == stores[1].jobs());

    stores[0].apply(done(twins[0], 0));
    JobBatch later = batch_of(3, 1);
    later.jobs = twins[0].jobs;
    const bool is_next_day = GENERATE(false, true);
    later.created_ms = twins[0].created_ms + (is_next_day ? 86'400'000 : 86'399'999);
    stores[0].add(later);
    // The other host hears of all that only now.
    stores[1].set_time({later.created_ms});
    for (const std::size_t to : {1U, 0U}) stores.at(to).learn_from(stores.at(1 - to));
    for (MemoryStore& store : stores) CHECK(store.jobs().size() == (is_next_day ? 1 : 0));
}

JobBatch batch_with_id(std::uint64_t seq, std::uint64_t id) {
    JobBatch batch = batch_of(seq, 1);
    batch.jobs.front().key = key_of_job_id("jobs", std::to_string(id));
    return batch;
}

TEST_CASE("a store that keeps twins lists only the one that is no duplicate") {
    MemoryStore store;
    store.set_twin_role(TwinRole::abstaining);
    const std::array twins{batch_with_id(2, 17), batch_with_id(1, 17)};
    for (const JobBatch& twin : twins) store.add(twin);
    REQUIRE(store.is_twin(twins[1], twins[1].jobs.front()));
    CHECK(store.status().counts.jobs() == 2);
    CHECK(store.jobs() == std::map<JobId, std::uint32_t>{{{twins[0].uid, 0}, 0}});
}

TEST_CASE("a cancellation ends the twins that its store has seen, and no later job") {
    std::array<MemoryStore, 2> stores;
    stores[0].add(batch_with_id(1, 17));
    stores[0].add(batch_with_id(2, 17));
    stores[1].add(batch_with_id(1, 17));
    stores[0].cancel(done(batch_of(1, 1), 0));
    // The second store has not heard of the cancellation, and drops the next job at first.
    for (MemoryStore& store : stores) store.add(batch_with_id(3, 17));
    for (const std::size_t to : {1U, 0U}) stores.at(to).merge(stores.at(1 - to).changes(0));
    for (MemoryStore& store : stores) {
        for (const std::uint64_t seq : {2U, 3U}) store.add(batch_with_id(seq, 17));
        CHECK(store.jobs() == std::map<JobId, std::uint32_t>{{{batch_of(3, 1).uid, 0}, 0}});
    }
}

TEST_CASE("a store remembers as many ids as its queue may have jobs, for a day") {
    constexpr std::uint64_t kDone = 6000;
    MemoryStore store(8);
    for (std::uint64_t seq = 1; seq <= kDone; ++seq) {
        store.add(batch_with_id(seq, seq));
        store.apply(done(batch_of(seq, 1), 0));
    }
    const auto remembers = [](MemoryStore& one, std::uint64_t id) {
        return one.key_used_at(key_of_job_id("jobs", std::to_string(id))).has_value();
    };
    const bool is_next_day = GENERATE(false, true);
    const std::uint64_t now_ms = kStoreTimeMs + (is_next_day ? 86'400'000 + 5000 : kDone);
    store.set_time({now_ms});
    store.set_max_jobs(3000);
    while (store.status().chores_ms <= now_ms) store.do_chores();
    const std::uint64_t oldest = is_next_day ? 5001 : 3001;
    CHECK_FALSE(remembers(store, oldest - 1));
    CHECK(remembers(store, oldest));

    // Another holder has compared after one page, and gets the older ids afterwards.
    MemoryStore other;
    JobChanges page = store.changes(0);
    CHECK((page.is_last && page.keys.size() == 8));
    for (std::uint64_t older = store.add_older_ids(0, 0, page); other.merge(page), older > 0;) {
        const std::uint64_t after = page.end;
        older = store.add_older_ids(after, older, page = store.changes(after));
    }
    for (std::uint64_t id = oldest; id <= kDone; ++id) REQUIRE(remembers(other, id));
}

struct StoreFolder {
    QueueDisk::Outcome run(const QueueDisk::Work& work) { return files->run(file, work); }
    std::string path() const {
        return std::filesystem::directory_iterator(folder / "jobs")->path() / "work.db";
    }
    void close() { files.emplace(folder.path()); }

    TemporaryFolder folder;
    std::optional<JobFiles> files{folder.path()};
    QueueFile file{{}, "work", 1, 0, true};
};

TEST_CASE("the disk space of done jobs returns") {
    StoreFolder disk;
    disk.run([](JobStore& store) {
        for (std::uint64_t seq = 1; seq <= 40; ++seq) store.add(batch_of(seq, 1, 1 << 20));
    });
    CHECK(std::filesystem::file_size(disk.path()) > 40 << 20);
    disk.run([](JobStore& store) {
        for (std::uint64_t seq = 1; seq <= 40; ++seq) store.apply(done(batch_of(seq, 1), 0));
    });
    CHECK(std::filesystem::file_size(disk.path()) < 5 << 20);
}

TEST_CASE("the database of a newer release is reported, and left as it is") {
    StoreFolder disk;
    disk.run([](JobStore& store) { store.add(batch_of(1, 1)); });
    disk.close();
    Sqlite(disk.path()).run_script("PRAGMA user_version = 3");
    const QueueDisk::Outcome outcome = disk.run([](JobStore&) {});
    CHECK_THAT(outcome.problem, Catch::Contains("newer"));
    CHECK_FALSE(outcome.is_reset);
    CHECK(Sqlite(disk.path()).number("SELECT count(*) FROM jobs") == 1);
}

}  // namespace
}  // namespace hearsay::host
