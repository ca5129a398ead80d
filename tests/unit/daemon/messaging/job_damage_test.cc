#include <filesystem>
#include <fstream>

#include "daemon/gossip/messages/batch/opening.h"
#include "daemon/job_store/job_files.h"
#include "daemon/messaging/queues/job_batch.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::host::damage {
namespace {

namespace fs = std::filesystem;
constexpr std::uint64_t kStartMs = 1'700'000'000'000;
constexpr JobState kConfirmed{.status = JobStatus::confirmed};

JobBatch all_jobs_in(const Bytes& bytes) {
    return jobs_in(*gossip::open_portable(bytes, {}, nullptr), [](const auto&) { return true; })
        .value();
}

// In the format of portable_batch.h, without a signature.
JobBatch published(std::uint64_t seq, std::uint32_t count, std::uint32_t size = 20) {
    Bytes bytes(1 + 64 + 32);
    ByteWriter out(bytes);
    for (const std::uint64_t number : {kStartMs, seq, kStartMs + seq}) out.u64(number);
    out.u32(60'000);
    out.u16(static_cast<std::uint16_t>(wire::Kind::message));
    out.zeros(2 + 32);
    out.u8(4);
    out.bytes(bytes_of("jobs"));
    out.u16(1);
    out.zeros(8);
    for (std::uint32_t i = 0; i < count; ++i) {
        out.u32(size);
        out.bytes(Bytes(size, 'x'));
    }
    return all_jobs_in(bytes);
}

std::string content_of(const std::string& path) {
    std::string bytes(static_cast<std::size_t>(fs::file_size(path)), '\0');
    std::ifstream(path).read(bytes.data(), static_cast<std::streamsize>(bytes.size()));
    return bytes;
}

std::map<JobId, JobState> jobs_of(JobStore& store) {
    std::map<JobId, JobState> all;
    for (const ListedJob& job : store.list({.limit = 100'000})) all[job.id] = job.state;
    return all;
}

struct Holder {
    Holder() { restart(); }
    void restart() {
        files.emplace(folder.path(), [this] {
            if (capacity == kNever) return kNever;
            std::uint64_t used = 0;
            for (const auto& entry : fs::recursive_directory_iterator(folder.path()))
                if (entry.is_regular_file()) used += entry.file_size();
            return capacity - std::min(capacity, used);
        });
    }
    std::string path() const { return files->path_of(file); }
    bool attempt(const QueueDisk::Work& work) {
        last = files->run(file, [&](JobStore& store) {
            store.set_time({kStartMs});
            work(store);
            status = store.status();
        });
        return last.is_saved;
    }
    // Like the daemon it tries again: after a failed statement, and after the check that follows.
    void run(const QueueDisk::Work& work = [](JobStore&) {}) {
        for (int tries = 0; tries < 3; ++tries)
            if (attempt(work)) return;
        FAIL(last.problem);
    }
    bool add(const JobBatch& batch) {
        bool has_room = false;
        run([&](JobStore& store) { has_room = store.add(batch) != JobStore::Added::no_room; });
        return has_room;
    }
    void confirm(const JobBatch& batch, std::uint32_t count) {
        run([&](JobStore& store) { store.apply({{batch.uid, 0}, count, kNever, kConfirmed}); });
    }
    // As a crash would leave them.
    void take_files_of(const Holder& other) const {
        fs::copy(other.folder.path(), folder.path(), fs::copy_options::recursive);
    }

    TemporaryFolder folder;
    std::uint64_t capacity = kNever;
    std::optional<JobFiles> files;
    QueueFile file{{}, "work", 1, 0, true};
    QueueDisk::Outcome last;
    StoreStatus status;
};

// Twelve of these leave rows in every table and index.
void live_through(std::uint64_t seq, JobStore& store) {
    store.set_time({kStartMs});
    JobBatch batch = published(seq, 4);
    for (StoredJob& job : batch.jobs)
        job.key = crypto::uid_of(bytes_of(std::to_string(4 * seq + job.index)));
    batch.jobs.back().expires_ms = 2 * kStartMs;
    store.add(batch);
    if (seq % 3 == 0) store.apply({{batch.uid, 0}, seq % 2 == 0 ? 4U : 2U, kNever, kConfirmed});
    if (seq % 4 == 1)
        store.apply({{batch.uid, 1}, 1, kNever, {.version = 3, .attempts = 2, .due_ms = kNever}});
}

// A damaged holder does all jobs that it can, newest first, and tells a healthy one after each
// step.
struct Trial {
    Trial() {
        for (std::uint64_t seq = 1; seq <= 12; ++seq) live_through(seq, healthy);
        open = jobs_of(healthy);
    }
    void tell() {
        JobChanges changes;
        std::vector<std::pair<std::uint64_t, BatchHead>> heads;
        holder.run([&](JobStore& store) {
            changes = store.changes(0);
            heads = store.heads(0, kNever, 100);
        });
        healthy.merge(changes);
        for (const auto& [number, head] : heads) healthy.has(head);
        REQUIRE(jobs_of(healthy) == open);
    }
    bool do_some() {
        std::vector<JobId> due;
        holder.run([&](JobStore& store) {
            due.clear();
            store.do_chores();
            for (const ListedJob& job : store.list({.phase = JobPhase::failed, .limit = 100}))
                if (open.contains(job.id)) due.push_back(job.id);
            for (const JobBatch& batch :
                 store.read(0, [](auto topic) { return topic == "jobs"; }).batches) {
                const crypto::Uid uid = all_jobs_in(batch.bytes).uid;
                for (const StoredJob& job : batch.jobs) due.push_back({uid, job.index});
            }
            if (due.size() > 15) due.erase(due.begin(), due.end() - 15);
            for (const JobId& id : due) store.apply({id, 1, kNever, kConfirmed});
        });
        for (const JobId& id : due) {
            open.erase(id);
            healthy.apply({id, 1, kNever, kConfirmed});
        }
        return !due.empty();
    }
    void drain() {
        tell();
        for (int steps = 0; do_some(); tell()) REQUIRE(++steps < 20);
    }
    // Returns how many jobs a lone host would have lost.
    std::size_t run() {
        drain();
        const std::size_t lost = open.size();
        const std::string notice = holder.last.notice;
        CAPTURE(lost, notice);
        if (lost == 0) return 0;
        REQUIRE_THAT(notice, Catch::Contains("lost unless"));
        if (!notice.ends_with("or more") && !notice.ends_with("unknown number"))
            REQUIRE(std::stoull(notice.substr(notice.rfind(' '))) >= lost);
        holder.run([&](JobStore& store) {
            store.merge(healthy.changes(0));
            for (const auto& [number, head] : healthy.heads(0, kNever, 100))
                if (!store.has(head)) store.add(all_jobs_in(healthy.load(head).value().bytes));
        });
        drain();
        REQUIRE(open.empty());
        return lost;
    }

    Holder holder;
    SqliteJobStore healthy{":memory:", [] { return true; }};
    std::map<JobId, JobState> open;
};

struct FilledHolder : Holder {
    FilledHolder() {
        for (std::uint64_t seq = 1; seq <= 12; ++seq)
            run([&](JobStore& store) { live_through(seq, store); });
    }
};

std::uint32_t flips_per_page() {
    const char* const wanted = std::getenv("HEARSAY_DAMAGE_FLIPS");
    return wanted == nullptr ? 2 : static_cast<std::uint32_t>(std::stoul(wanted));
}

// Flips a bit in or just before a byte that is in use. Returns its number.
std::size_t flip_within(std::string& bytes, std::size_t begin, std::size_t end, std::size_t seed) {
    std::vector<std::size_t> used{begin};
    for (std::size_t at = begin + 1; at + 1 < end; ++at)
        if (bytes[at] != 0 || bytes[at + 1] != 0) used.push_back(at);
    const std::uint64_t choice =
        checksum_of(bytes_of(std::to_string(begin) + ' ' + std::to_string(seed)));
    const std::size_t at = used[static_cast<std::size_t>(choice / 8 % used.size())];
    bytes[at] = static_cast<char>(bytes[at] ^ 1 << choice % 8);
    return 8 * at + static_cast<std::size_t>(choice % 8);
}

TEST_CASE("a database tells how its last jobs have ended, and forgets the oldest", "[queues]") {
    using enum JobEnd::How;
    Holder holder;
    const JobBatch batch = published(1, 4);
    const JobId still_known{published(6, 100).uid, 0};
    const auto ends = [&] {
        std::vector<JobEnd::How> found;
        holder.run([&](JobStore& store) {
            for (std::uint32_t i = 0; i < 5; ++i) found.push_back(store.end_of({batch.uid, i}).how);
            found.push_back(store.end_of(still_known).how);
        });
        return found;
    };
    holder.add(batch);
    holder.confirm(batch, 1);
    holder.run([&](JobStore& store) { store.cancel({{batch.uid, 1}, 1}); });
    CHECK(ends() == std::vector{done, cancelled, unknown, unknown, unknown, unknown});
    holder.run([&](JobStore& store) {
        store.apply({{batch.uid, 0}, 9, kNever, {.status = JobStatus::finished}});
    });
    holder.restart();
    CHECK(ends() == std::vector{done, cancelled, ended, ended, unknown, unknown});

    holder.run([&](JobStore& store) {
        for (std::uint64_t seq = 2; seq < 6 + JobEnds::kCountMax / 100; ++seq) {
            const JobBatch many = published(seq, 100);
            store.add(many);
            for (const StoredJob& job : many.jobs)
                store.apply({{many.uid, job.index}, 1, kNever, kConfirmed});
        }
    });
    CHECK(ends() == std::vector{unknown, unknown, unknown, unknown, unknown, done});
}

TEST_CASE("a flipped bit in any table never spreads, and every loss is reported", "[damage]") {
    static const auto model = [] {
        auto filled = std::make_unique<FilledHolder>();
        filled->restart();
        return filled;
    }();
    static const std::string kWhole = content_of(model->path());
    std::string bytes = kWhole;
    const std::size_t page = GENERATE_COPY(range<std::size_t>(0, bytes.size() / 4096));
    if (const char* const only = std::getenv("HEARSAY_DAMAGE_PAGE");
        only != nullptr && std::stoul(only) != page)
        return;
    const std::uint32_t seed = GENERATE(range(0U, flips_per_page()));
    if (const char* const only = std::getenv("HEARSAY_DAMAGE_SEED");
        only != nullptr && std::stoul(only) != seed)
        return;
    const std::size_t bit =
        flip_within(bytes, std::max<std::size_t>(100, page * 4096), (page + 1) * 4096, seed);
    // A large database is not checked when it is opened. This one gets 2,048 more pages.
    const bool is_large = seed % 4 != 0;
    if (is_large) bytes[30] = 8;
    CAPTURE(page, seed, bit % 32768 / 8, bit % 8);
    Trial trial;
    trial.holder.take_files_of(*model);
    std::ofstream(trial.holder.path()) << bytes;
    if (is_large) fs::resize_file(trial.holder.path(), bytes.size() + (8 << 20));
    trial.run();
}

TEST_CASE("a flipped bit in the log never spreads, and seldom costs a job", "[damage]") {
    const FilledHolder model;
    const std::string log = content_of(model.path() + "-wal");
    constexpr std::size_t kFrame = 24 + 4096;
    std::size_t lossy = 0;
    for (std::size_t seed = 0; seed < std::size_t{8} * flips_per_page(); ++seed) {
        std::string bytes = log;
        const std::size_t frame = log.size() - (1 + seed * seed % (log.size() / kFrame)) * kFrame;
        const std::size_t bit =
            seed % 8 == 7 ? flip_within(bytes, 0, 32, seed)
                          : flip_within(bytes, frame, frame + (seed % 4 == 1 ? 24 : kFrame), seed);
        CAPTURE(seed, bit);
        Trial trial;
        trial.holder.take_files_of(model);
        std::ofstream(trial.holder.path() + "-wal") << bytes;
        if (trial.run() > 0) ++lossy;
        CHECK_THAT(trial.holder.last.notice, Catch::Contains("damaged"));
    }
    CHECK(lossy <= flips_per_page());
}

TEST_CASE("the torn last transaction of a power cut is no damage", "[damage]") {
    FilledHolder model;
    const std::string mark = content_of(model.path() + "-mark");
    const std::size_t synced = content_of(model.path() + "-wal").size();
    model.add(published(13, 4));
    Trial trial;
    trial.holder.take_files_of(model);
    std::ofstream(trial.holder.path() + "-mark") << mark;
    std::ofstream(trial.holder.path() + "-wal")
        << content_of(model.path() + "-wal").replace(synced + 512, 512, 512, '?');
    CHECK(trial.run() == 0);
    CHECK(trial.holder.last.notice.empty());
}

TEST_CASE("many used ids reach a holder that has some, but a damaged one does not", "[damage]") {
    JobChanges all;
    for (std::uint64_t number = 0; number < 5000; ++number)
        all.keys.push_back({crypto::uid_of(bytes_of(std::to_string(number))), kStartMs});
    Holder sender;
    sender.run([&](JobStore& store) { store.merge(all); });
    sender.restart();
    std::string bytes = content_of(sender.path());
    bytes[bytes.find(text_of(all.keys.back().key.view())) + 15] ^= 1;
    bytes[30] = 8;  // so it is too large to be checked when it is opened
    std::ofstream(sender.path()) << bytes << std::string(8 << 20, '\0');

    SqliteJobStore receiver(":memory:", [] { return true; });
    all.keys.resize(1000);
    receiver.merge(all);
    for (int pass = 0; pass < 2; ++pass)
        for (JobChanges page; !page.is_last; receiver.merge(page))
            sender.run([&, after = page.end](JobStore& store) { page = store.changes(after); });
    CHECK_THAT(sender.last.notice, Catch::Contains("damaged"));
    CHECK(receiver.status().revision == 4999);
}

TEST_CASE("an SQL error is no damage", "[damage]") {
    FilledHolder holder;
    CHECK_FALSE(holder.attempt([](JobStore&) { Sqlite(":memory:").run("SELECT nothing"); }));
    holder.run();
    CHECK(holder.last.notice.empty());
    CHECK(holder.status.counts.jobs() == 36);
}

TEST_CASE("a read that keeps failing ends in a salvage, and no sooner", "[damage]") {
    FilledHolder holder;
    for (unsigned failures = 1; failures <= JobFile::kReadFailuresMax; ++failures) {
        holder.attempt([](JobStore&) { throw SqliteError("EIO", SqliteError::Cause::unreadable); });
        REQUIRE(holder.last.is_reset == (failures == JobFile::kReadFailuresMax));
    }
    holder.run();
    CHECK(holder.status.counts.jobs() == 36);
}

TEST_CASE("a salvage waits for room, outlasts a restart and revives nothing", "[damage]") {
    Holder holder;
    for (std::uint64_t seq = 1; seq <= 10; ++seq) holder.add(published(seq, 1, 1 << 20));
    holder.restart();
    std::fstream(holder.path()) << std::string(100, '\0');
    holder.capacity = 15 << 20;
    holder.run();
    CHECK(holder.status.counts.jobs() == 0);
    holder.capacity = kNever;
    holder.confirm(published(1, 1, 1 << 20), 1);
    CHECK(holder.last.is_salvaging);
    for (holder.restart(); holder.last.is_salvaging;) holder.run();
    CHECK(holder.status.counts.jobs() == 9);
    holder.restart();
    holder.run();
    CHECK_THAT(holder.last.notice, Catch::EndsWith("salvaged: 10, lost: 0"));
    fs::remove(holder.path() + ".damaged");
    holder.run();
    CHECK(holder.last.notice.empty());
}

TEST_CASE("a full disk leaves room for an empty queue, and in the pages of done jobs", "[room]") {
    Holder holder;
    holder.capacity = 64 << 20;
    std::uint64_t last = 0;
    while (holder.add(published(last + 1, 1, 1 << 20))) ++last;
    REQUIRE(last > 24);

    holder.file.name = "other";
    CHECK(holder.add(published(1, 1, 1 << 20)));
    CHECK_FALSE(holder.add(published(2, 1)));

    holder.file.name = "work";
    for (std::uint64_t seq = 21; seq <= last; ++seq) holder.confirm(published(seq, 1, 1 << 20), 1);
    CHECK(holder.status.has_room);
    CHECK(holder.add(published(last + 1, 1, 1 << 20)));
}

TEST_CASE("a frozen database does not change, until its log would fill the disk", "[room]") {
    FilledHolder holder;
    holder.files->freeze();
    const std::string before = content_of(holder.path());
    for (std::uint64_t seq = 20; seq < 26; ++seq) holder.add(published(seq, 1, 1 << 20));
    for (std::uint64_t seq = 20; seq < 26; ++seq) holder.confirm(published(seq, 1, 1 << 20), 1);
    CHECK((content_of(holder.path()) == before));
    const bool is_small = GENERATE(false, true);
    if (is_small) holder.capacity = 16 << 20;
    holder.run();
    CHECK(holder.files->thaw() == !is_small);
}

TEST_CASE("a queue that was made again keeps the jobs that were accepted since", "[room]") {
    FilledHolder holder;
    holder.file.deleted = std::exchange(holder.file.created, kStartMs + 10);
    holder.run();
    CHECK(holder.status.counts.jobs() == 8);
    CHECK(holder.status.counts.done == 0);
    holder.file.deleted = holder.file.created;
    holder.file.may_create = false;
    CHECK_FALSE(holder.attempt([](JobStore&) {}));
    CHECK(fs::is_empty(fs::path(holder.path()).parent_path()));
}

}  // namespace
}  // namespace hearsay::host::damage
