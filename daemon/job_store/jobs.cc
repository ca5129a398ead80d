// The tables, and how jobs enter and leave them.
#include "crypto/short_hash.h"
#include "daemon/job_store/sqlite_job_store.h"

namespace hearsay::host {
namespace {

// The lock is held for good, so there is no shared memory that a full disk could tear. Freed pages
// are not overwritten, which would double what is written.
constexpr const char* kSettings = R"(
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA auto_vacuum = INCREMENTAL;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA journal_size_limit = 8388608;
    PRAGMA secure_delete = FAST;
    PRAGMA temp_store = MEMORY;
)";

// A job has a `place` while it is due. Without one it is delayed until `due`, or has failed if that
// is kNever. It has a `revision` once it has a state or a failure that other hosts have to learn.
constexpr const char* kTables = R"(
    CREATE TABLE totals(created, revision, last_batch, last_place, waiting, delayed, failed, bytes,
                        done, done_floor, keys_floor);
    INSERT INTO totals VALUES (0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0);
    CREATE TABLE batches(number INTEGER PRIMARY KEY, stream, seq, after, count, uid UNIQUE, size,
                         publisher, created, UNIQUE(stream, seq));
    CREATE TABLE bodies(batch INTEGER PRIMARY KEY, checksum, bytes);
    CREATE TABLE jobs(batch, idx, topic, place, expires, key, revision, version, attempts, flags,
                      due, host, error, PRIMARY KEY(batch, idx)) WITHOUT ROWID;
    CREATE INDEX jobs_by_place ON jobs(place) WHERE place IS NOT NULL;
    CREATE INDEX jobs_by_due ON jobs(due) WHERE place IS NULL;
    CREATE INDEX jobs_by_expiry ON jobs(expires)
        WHERE expires IS NOT NULL AND due < 9223372036854775807;
    CREATE INDEX jobs_by_key ON jobs(key) WHERE key IS NOT NULL;
    CREATE INDEX jobs_by_revision ON jobs(revision) WHERE revision IS NOT NULL;
    CREATE TABLE done(stream, first, last, at, revision, PRIMARY KEY(stream, first)) WITHOUT ROWID;
    CREATE INDEX done_by_revision ON done(revision);
    CREATE TABLE keys(key PRIMARY KEY, at, revision) WITHOUT ROWID;
    CREATE INDEX keys_by_revision ON keys(revision);
    PRAGMA user_version = 1;
)";

// SQLite does not notice damage within a value.
std::uint64_t checksum_of(ByteView bytes) { return crypto::short_hash({}, bytes); }

std::optional<std::uint64_t> unless_zero(std::uint64_t number) {
    return number == 0 ? std::nullopt : std::optional(number);
}

}  // namespace

SqliteJobStore::SqliteJobStore(const std::string& path, std::function<bool()> has_room,
                               std::size_t remembered_max)
    : database_(path), has_room_(std::move(has_room)), remembered_max_(remembered_max) {
    database_.run_script(kSettings);
    const std::uint64_t version = database_.number("PRAGMA user_version").value_or(0);
    if (version > kSchemaVersion) throw SqliteError("a newer hearsay has written it", false);
    if (version == 0) create_tables();
    SqliteRows row = database_.query("SELECT * FROM totals");
    if (!row.next()) throw SqliteError("its totals are missing", true);
    totals_ = {row.number(0), row.number(1), row.number(2), row.number(3),
               row.number(4), row.number(5), row.number(6), row.number(7),
               row.number(8), row.number(9), row.number(10)};
}

void SqliteJobStore::create_tables() {
    database_.run("BEGIN");
    database_.run_script(kTables);
    database_.run("COMMIT");
}

// The first transaction writes in any case, so it shows whether a disk that has failed works again.
void SqliteJobStore::transact(std::uint64_t created, const QueueDisk::Work& work) {
    const Totals before = totals_;
    database_.run("BEGIN");
    totals_.created = created;
    if (std::exchange(is_unwritten_, false)) ++totals_.revision;
    work(*this);
    if (const Totals& now = totals_; now != before)
        database_.run(
            "UPDATE totals SET (created, revision, last_batch, last_place, waiting, "
            "delayed, failed, bytes, done, done_floor, keys_floor) = "
            "(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            now.created, now.revision, now.last_batch, now.last_place, now.waiting, now.delayed,
            now.failed, now.bytes, now.done, now.done_floor_ms, now.keys_floor_ms);
    database_.run("COMMIT");
}

SqliteJobStore::Batch SqliteJobStore::batch_in(const SqliteRows& row, int column) {
    return {row.number(column),
            {row.number(column + 1), row.number(column + 2), row.number(column + 3),
             static_cast<std::uint32_t>(row.number(column + 4))},
            row.fixed<crypto::Uid>(column + 5),
            row.number(column + 6)};
}

// Of the columns version, attempts, flags and due.
JobState SqliteJobStore::state_in(const SqliteRows& row, int column) {
    JobState state{.version = static_cast<std::uint32_t>(row.number(column)),
                   .attempts = static_cast<std::uint32_t>(row.number(column + 1)),
                   .due_ms = row.number(column + 3)};
    state.set_flags(static_cast<std::uint8_t>(row.number(column + 2)));
    return state;
}

JobFailure SqliteJobStore::failure_in(const SqliteRows& row, int column) {
    return {row.fixed<crypto::NodeId>(column), error_line(row.text(column + 1))};
}

std::optional<SqliteJobStore::Batch> SqliteJobStore::find(const crypto::Uid& uid) {
    SqliteRows row = database_.query("SELECT * FROM batches WHERE uid = ?", uid.view());
    return row.next() ? std::optional(batch_in(row)) : std::nullopt;
}

std::optional<SqliteJobStore::Batch> SqliteJobStore::find(const BatchHead& head) {
    SqliteRows row = database_.query("SELECT * FROM batches WHERE stream = ? AND seq = ?",
                                     head.stream, head.seq);
    return row.next() ? std::optional(batch_in(row)) : std::nullopt;
}

Bytes SqliteJobStore::body_of(std::uint64_t batch) {
    SqliteRows row = database_.query("SELECT checksum, bytes FROM bodies WHERE batch = ?", batch);
    if (!row.next() || checksum_of(row.bytes(1)) != row.number(0))
        throw SqliteError("a job is not as it was written", true);
    return {row.bytes(1).begin(), row.bytes(1).end()};
}

std::uint64_t& SqliteJobStore::count_of(bool has_place, std::uint64_t due_ms) {
    return has_place ? totals_.waiting : due_ms == kNever ? totals_.failed : totals_.delayed;
}

JobStore::Added SqliteJobStore::add(const JobBatch& batch) {
    const BatchHead& head = batch.head;
    if (has(head)) return Added::is_known;
    if (!has_room_()) return Added::no_room;
    const std::uint64_t base = head.seq << kJobIndexBits;
    const bool is_partly_done = database_.number(
                                    "SELECT last FROM done WHERE stream = ? AND first < ? "
                                    "ORDER BY first DESC LIMIT 1",
                                    head.stream, base + head.count) >= base;
    const Batch added{totals_.last_batch + 1, head, batch.uid, batch.bytes.size()};
    bool has_jobs = false;
    for (const StoredJob& job : batch.jobs) {
        if ((is_partly_done && is_done(head.stream, base + job.index, base + job.index)) ||
            (job.key && is_duplicate(batch, job)))
            continue;
        insert(added.number, job);
        has_jobs = true;
    }
    if (!has_jobs) return Added::is_new;
    database_.run("INSERT INTO batches VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", ++totals_.last_batch,
                  head.stream, head.seq, head.after, head.count, batch.uid.view(), added.size,
                  batch.publisher.view(), batch.created_ms);
    database_.run("INSERT INTO bodies VALUES (?, ?, ?)", added.number, checksum_of(batch.bytes),
                  ByteView(batch.bytes));
    totals_.bytes += added.size;
    return Added::is_new;
}

// Of two open jobs with one key each host keeps the older, unless workers may have the other. The
// loser does not count as done, or two hosts that chose differently would delete both.
bool SqliteJobStore::is_duplicate(const JobBatch& batch, const StoredJob& job) {
    if (is_key_used(*job.key)) {
        note_done(batch.head, job.index, job.index);
        return true;
    }
    Batch twins;
    std::uint32_t index = 0;
    {
        SqliteRows twin = database_.query(
            "SELECT idx, place, created, batches.* FROM jobs LEFT JOIN batches "
            "ON number = batch WHERE key = ?",
            job.key->view());
        if (!twin.next()) return false;
        const bool is_offered = !twin.is_null(1) && twin.number(1) <= read_to_;
        twins = batch_in(twin, 3);
        index = static_cast<std::uint32_t>(twin.number(0));
        if (is_offered || std::tuple(twin.number(2), twins.head.stream, twins.head.seq) <
                              std::tuple(batch.created_ms, batch.head.stream, batch.head.seq))
            return true;
    }
    erase(twins, index, index, Erasure::dropped);
    return false;
}

void SqliteJobStore::insert(std::uint64_t batch, const StoredJob& job) {
    const JobState& state = job.state;
    const bool is_due = state.due_ms <= now_ms_;
    const bool has_failure = !job.failure.error.empty();
    database_.run("INSERT INTO jobs VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", batch,
                  job.index, std::string_view(job.topic),
                  unless_zero(is_due ? ++totals_.last_place : 0),
                  unless_zero(state.is_retried ? 0 : job.expires_ms),
                  job.key ? std::optional(job.key->view()) : std::nullopt,
                  unless_zero(state.version > 0 ? ++totals_.revision : 0), state.version,
                  state.attempts, state.flags(), state.due_ms,
                  has_failure ? std::optional(job.failure.host.view()) : std::nullopt,
                  has_failure ? std::optional(std::string_view(job.failure.error)) : std::nullopt);
    ++count_of(is_due, state.due_ms);
}

std::uint64_t SqliteJobStore::erase(const Batch& batch, std::uint32_t first, std::uint32_t last,
                                    Erasure why) {
    const bool is_finished = why == Erasure::finished;
    std::uint64_t count = 0;
    std::vector<crypto::Uid> keys;
    for (SqliteRows job = database_.query("SELECT idx, place, due, key FROM jobs "
                                          "WHERE batch = ? AND idx BETWEEN ? AND ?",
                                          batch.number, first, last);
         job.next(); ++count) {
        --count_of(!job.is_null(1), job.number(2));
        if (is_finished && !job.is_null(3)) keys.push_back(job.fixed<crypto::Uid>(3));
        if (is_finished && !job.is_null(1) && job.number(1) <= read_to_)
            append_jobs(news_, {{batch.uid, static_cast<std::uint32_t>(job.number(0))},
                                1,
                                kNever,
                                {.status = JobStatus::finished}});
    }
    if (count == 0) return 0;
    database_.run("DELETE FROM jobs WHERE batch = ? AND idx BETWEEN ? AND ?", batch.number, first,
                  last);
    if (!database_.number("SELECT 1 FROM jobs WHERE batch = ? LIMIT 1", batch.number)) {
        database_.run("DELETE FROM batches WHERE number = ?", batch.number);
        database_.run("DELETE FROM bodies WHERE batch = ?", batch.number);
        totals_.bytes -= batch.size;
    }
    if (is_finished) totals_.done += count;
    for (const crypto::Uid& key : keys) use_key(key, now_ms_);
    return count;
}

void SqliteJobStore::finish(const Batch& batch, std::uint32_t first, std::uint32_t last) {
    if (erase(batch, first, last, Erasure::finished) > 0) note_done(batch.head, first, last);
}

bool SqliteJobStore::drop(std::uint64_t until) {
    for (std::uint64_t rows = 0; rows < kRowsPerStep;) {
        Batch batch;
        if (SqliteRows row =
                database_.query("SELECT * FROM batches WHERE number <= ? LIMIT 1", until);
            row.next())
            batch = batch_in(row);
        else
            return true;
        const std::uint64_t count = erase(batch, 0, batch.head.count, Erasure::dropped);
        if (count == 0) throw SqliteError("a batch has lost its jobs", true);
        rows += count;
    }
    return false;
}

void SqliteJobStore::apply(const JobRange& jobs) {
    const auto batch = find(jobs.first.uid);
    if (!batch || jobs.first.index >= batch->head.count) return;
    const std::uint32_t last = std::min(jobs.first.index + jobs.count, batch->head.count) - 1;
    if (jobs.state.is_finished()) return finish(*batch, jobs.first.index, last);
    for (std::uint32_t index = jobs.first.index; index <= last; ++index)
        set_state(*batch, index, jobs.state, nullptr);
}

// A job with a delay loses its place even if the delay is over, as windows drop it and have to read
// it again.
void SqliteJobStore::set_state(const Batch& batch, std::uint32_t index, const JobState& state,
                               const JobFailure* failure) {
    std::uint64_t place = 0;
    JobState before;
    {
        SqliteRows job = database_.query(
            "SELECT place, version, attempts, flags, due FROM jobs "
            "WHERE batch = ? AND idx = ?",
            batch.number, index);
        if (!job.next()) return;
        place = job.number(0);
        before = state_in(job, 1);
    }
    if (state.status != JobStatus::waiting || state <= before) return;
    if (place != 0 && place <= read_to_) append_jobs(news_, {{batch.uid, index}, 1, kNever, state});
    --count_of(place != 0, before.due_ms);
    if (state.due_ms != 0)
        place = 0;
    else if (place == 0)
        place = ++totals_.last_place;
    ++count_of(place != 0, state.due_ms);
    database_.run(
        "UPDATE jobs SET (place, revision, version, attempts, flags, due) = "
        "(?3, ?4, ?5, ?6, ?7, ?8), expires = iif(?9, NULL, expires) "
        "WHERE batch = ?1 AND idx = ?2",
        batch.number, index, unless_zero(place), ++totals_.revision, state.version, state.attempts,
        state.flags(), state.due_ms, state.is_retried);
    if (failure != nullptr && !failure->error.empty()) note_failure({batch.uid, index}, *failure);
}

void SqliteJobStore::note_failure(const JobId& id, const JobFailure& failure) {
    database_.run(
        "UPDATE jobs SET (host, error, revision) = (?, ?, ?) "
        "WHERE batch = (SELECT number FROM batches WHERE uid = ?) AND idx = ?",
        failure.host.view(), std::string_view(failure.error), totals_.revision + 1, id.uid.view(),
        id.index);
    totals_.revision += database_.changes();
}

}  // namespace hearsay::host
