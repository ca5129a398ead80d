#include "daemon/job_store/job_tables.h"

#include <map>

#include "crypto/short_hash.h"
#include "daemon/gossip/engine/stored_batches.h"

namespace hearsay::host {
namespace {

// These are the tables of version 1. Files are compared with this text, so even its spaces must
// stay.
//
// A job has a `place` while it is due. Without one it is delayed until `due`, or has failed if that
// is kNever. It has a `revision` once it has a state or a failure that other hosts have to learn.
// `batch` needs its type, or SQLite scans the table to compare it with a batch's `number`.
constexpr const char* kTables = R"(
    CREATE TABLE totals(created, revision, last_batch, last_place, waiting, delayed, failed, bytes,
                        done, done_floor, keys_floor);
    INSERT INTO totals VALUES (0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0);
    CREATE TABLE batches(number INTEGER PRIMARY KEY, stream, seq, after, count, uid UNIQUE, size,
                         publisher, created, UNIQUE(stream, seq));
    CREATE TABLE bodies(batch INTEGER PRIMARY KEY, checksum, bytes);
    CREATE TABLE jobs(batch INTEGER, idx, topic, place, expires, key, revision, version, attempts,
                      flags, due, host, error, PRIMARY KEY(batch, idx)) WITHOUT ROWID;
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

// An index also has the primary key of its table. Stored databases have these names.
constexpr const char* kCopies = R"(
    BEGIN;
    DROP INDEX jobs_by_revision;
    CREATE INDEX jobs_by_revision ON jobs(revision, version, attempts, flags, due)
        WHERE revision IS NOT NULL;
    DROP INDEX done_by_revision;
    CREATE INDEX done_by_revision ON done(revision, last, at);
    DROP INDEX keys_by_revision;
    CREATE INDEX keys_by_revision ON keys(revision, at);
    CREATE INDEX batches_copy ON batches(number, stream, seq, after, count, uid, size, created);
    COMMIT;
)";
// The largest copy has 70 bytes, and is written to the log and to the file.
constexpr std::uint64_t kRoomPerCopy = 200;
constexpr std::size_t kCheckedTopicsMax = 1024;

using Definitions = std::map<std::string, std::string>;

// The table `totals` is left out, as it gains columns.
Definitions definitions_in(Sqlite& database) {
    Definitions found;
    for (SqliteRows row = database.query("SELECT name, sql FROM sqlite_master"); row.next();)
        if (row.text(0) != "totals") found.emplace(row.text(0), row.text(1));
    return found;
}

// Without the copies, and with them.
std::array<Definitions, 2> expected_definitions() {
    Sqlite model(":memory:");
    model.run_script(kTables);
    Definitions released = definitions_in(model);
    model.run_script(kCopies);
    return {std::move(released), definitions_in(model)};
}

}  // namespace

BatchRow batch_row_in(const SqliteRows& row, int column) {
    return {row.number(column),
            {row.number(column + 1), row.number(column + 2), row.number(column + 3),
             static_cast<std::uint32_t>(row.number(column + 4))},
            row.fixed<crypto::Uid>(column + 5),
            row.number(column + 6),
            row.number(column + 8)};
}

JobState state_in(const SqliteRows& row, int column) {
    JobState state{.version = static_cast<std::uint32_t>(row.number(column)),
                   .attempts = static_cast<std::uint32_t>(row.number(column + 1)),
                   .due_ms = row.number(column + 3)};
    state.set_flags(static_cast<std::uint8_t>(row.number(column + 2)));
    return state;
}

JobFailure failure_in(const SqliteRows& row, int column) {
    return {row.fixed<crypto::NodeId>(column), error_line(row.text(column + 1))};
}

JobChanges::Done done_in(const SqliteRows& row) {
    return {row.number(0), row.number(1), row.number(2), row.number(3)};
}

JobChanges::Done done_range_of(const BatchHead& head, std::uint32_t first, std::uint32_t last,
                               std::uint64_t at_ms) {
    const std::uint64_t base = head.seq << kJobIndexBits;
    return {head.stream, first == 0 ? (head.after + 1) << kJobIndexBits : base + first,
            base + (last + 1 == head.count ? JobRange::kIndexEnd - 1 : last), at_ms};
}

std::uint64_t checksum_of(ByteView bytes) { return crypto::short_hash({}, bytes); }

bool JobTables::exist() {
    const std::uint64_t version = database_.number("PRAGMA user_version").value_or(0);
    if (version > kJobSchemaVersion) throw SqliteError("a newer hearsay has written it");
    return version != 0;
}

void JobTables::create() {
    database_.run("BEGIN");
    database_.run_script(kTables);
    database_.run("COMMIT");
}

// Further tables are allowed, such as the statistics that an operator's ANALYZE leaves.
void JobTables::check_definitions() {
    static const std::array<Definitions, 2> kExpected = expected_definitions();
    if (!std::ranges::includes(definitions_in(database_), kExpected.at(find_copies() ? 1 : 0)))
        throw SqliteError::damage("its tables are not defined as they were");
}

void JobTables::check_indexes() {
    SqliteRows verdict = database_.query("PRAGMA integrity_check(1)");
    if (verdict.next() && verdict.text(0) != "ok")
        throw SqliteError::damage(error_line(verdict.text(0)));
}

bool JobTables::find_copies() {
    has_copies_ =
        database_.number("SELECT 1 FROM sqlite_master WHERE name = 'batches_copy'").has_value();
    return has_copies_;
}

// A range that is damaged already must not get a copy. It shows by covering a job that is open.
void JobTables::add_copies(std::uint64_t free_bytes) {
    if (has_copies_) return;
    if (database_.number("SELECT 1 FROM done CROSS JOIN batches ON batches.stream = done.stream "
                         "AND seq BETWEEN first >> ?1 AND last >> ?1 CROSS JOIN jobs ON batch = "
                         "number AND idx BETWEEN first - (seq << ?1) AND last - (seq << ?1)",
                         kJobIndexBits))
        throw SqliteError::damage("a job is both open and done");
    const std::uint64_t rows = *database_.number(
        "SELECT (SELECT count(*) FROM batches) + (SELECT count(*) FROM done) + "
        "(SELECT count(*) FROM keys) + (SELECT count(*) FROM jobs WHERE revision IS NOT NULL)");
    if (rows * kRoomPerCopy > free_bytes) return;
    database_.run_script(kCopies);
    has_copies_ = true;
}

void JobTables::check(const BatchRow& batch) {
    const BatchHead& head = batch.head;
    require_row(
        "SELECT 1 FROM batches INDEXED BY batches_copy WHERE (number, stream, seq, after, count, "
        "uid, size, created) = (?, ?, ?, ?, ?, ?, ?, ?)",
        batch.number, head.stream, head.seq, head.after, head.count, batch.uid.view(), batch.size,
        batch.created_ms);
}

// These three may have been read from either copy, so both are looked up.
void JobTables::check(const JobChanges::Done& done, std::uint64_t revision) {
    require_row(
        "SELECT 1 FROM done WHERE (stream, first, last, at) = (?1, ?2, ?3, ?4) AND EXISTS "
        "(SELECT 1 FROM done INDEXED BY done_by_revision "
        "WHERE (stream, first, last, at, revision) = (?1, ?2, ?3, ?4, ?5))",
        done.stream, done.first, done.last, done.at_ms, revision);
}

void JobTables::check(const JobChanges::UsedKey& used, std::uint64_t revision) {
    require_row(
        "SELECT 1 FROM keys WHERE (key, at) = (?1, ?2) AND EXISTS (SELECT 1 FROM keys "
        "INDEXED BY keys_by_revision WHERE (key, at, revision) = (?1, ?2, ?3))",
        used.key.view(), used.at_ms, revision);
}

// A state of version 0 follows from the message, and no other host takes it.
void JobTables::check(std::uint64_t batch, std::uint64_t index, const JobState& state) {
    if (state.version == 0) return;
    require_row(
        "SELECT 1 FROM jobs AS own CROSS JOIN jobs AS copy INDEXED BY jobs_by_revision "
        "USING (revision, version, attempts, flags, due, batch, idx) "
        "WHERE copy.revision IS NOT NULL AND (own.batch, own.idx, own.version, own.attempts, "
        "own.due) = (?, ?, ?, ?, ?)",
        batch, index, state.version, state.attempts, state.due_ms);
}

// ---- reading rows that may be damaged -----------------------------------------------------------

BatchRow JobTables::batch_in(const SqliteRows& row, int column) {
    const BatchRow batch = batch_row_in(row, column);
    if (!row.is_null(column)) check(batch);
    return batch;
}

JobState JobTables::state_of(std::uint64_t batch, std::uint64_t index, const SqliteRows& row,
                             int column) {
    const JobState state = state_in(row, column);
    check(batch, index, state);
    return state;
}

JobChanges::Done JobTables::range_in(const SqliteRows& row) {
    check(done_in(row), row.number(4));
    return done_in(row);
}

// Jobs are confirmed by the uid of their batch. If that leads nowhere, they would run for ever.
void JobTables::check_uid(std::uint64_t batch) {
    BatchRow own;
    if (SqliteRows row = database_.query("SELECT * FROM batches WHERE number = ?", batch);
        row.next())
        own = batch_row_in(row, 0);
    if (database_.number("SELECT number FROM batches WHERE uid = ?", own.uid.view()) != batch)
        throw SqliteError::damage("a batch cannot be found by its uid");
}

// The job was found in the index of keys. The plus makes SQLite read the table.
void JobTables::check_key(const BatchRow& batch, std::uint32_t index, const crypto::Uid& key) {
    if (!database_.number("SELECT 1 FROM jobs WHERE batch = ? AND idx = ? AND +key = ?",
                          batch.number, index, key.view()))
        throw SqliteError::damage("an id leads to another job");
}

// A job that has expired in the table alone would be neither handed out nor failed.
void JobTables::check_expiry(std::uint64_t batch, std::uint64_t index, std::uint64_t expires_ms) {
    if (!database_.number("SELECT 1 FROM jobs INDEXED BY jobs_by_expiry WHERE expires = ? AND "
                          "batch = ? AND idx = ? AND due < 9223372036854775807",
                          expires_ms, batch, index))
        throw SqliteError::damage("a deadline is not as it was written");
}

// A job with a damaged topic would wait for a worker for ever.
void JobTables::check_topic(std::uint64_t batch, std::uint64_t index, std::string_view topic) {
    if (checked_topics_.size() >= kCheckedTopicsMax || !checked_topics_.emplace(topic).second)
        return;
    const auto opened = gossip::open_portable(body_of(batch), {}, nullptr);
    if (opened != nullptr && (index >= opened->messages.size() ||
                              opened->messages[static_cast<std::size_t>(index)].topic != topic))
        throw SqliteError::damage("a topic is not as it was written");
}

std::optional<BatchRow> JobTables::first_batch_in(SqliteRows rows) {
    return rows.next() ? std::optional(batch_in(rows)) : std::nullopt;
}

std::optional<BatchRow> JobTables::find(const crypto::Uid& uid) {
    return first_batch_in(database_.query("SELECT * FROM batches WHERE uid = ?", uid.view()));
}

std::optional<BatchRow> JobTables::find(const BatchHead& head) {
    return first_batch_in(database_.query("SELECT * FROM batches WHERE stream = ? AND seq = ?",
                                          head.stream, head.seq));
}

std::vector<JobTables::BatchPart> JobTables::find_undeleted() {
    std::vector<BatchPart> parts;
    if (!has_copies_) return parts;
    for (SqliteRows row = database_.query(
             "SELECT done.*, batches.* FROM done CROSS JOIN batches ON batches.stream = "
             "done.stream "
             "AND seq = last >> ?1 WHERE EXISTS (SELECT 1 FROM jobs WHERE batch = number AND idx "
             "BETWEEN first - (seq << ?1) AND last - (seq << ?1))",
             kJobIndexBits);
         row.next();) {
        const JobChanges::Done done = range_in(row);
        const BatchRow batch = batch_in(row, 5);
        const std::uint64_t base = batch.head.seq << kJobIndexBits;
        parts.push_back({batch, static_cast<std::uint32_t>(std::max(done.first, base) - base),
                         static_cast<std::uint32_t>(done.last - base)});
    }
    return parts;
}

Bytes JobTables::body_of(std::uint64_t batch) {
    SqliteRows row = database_.query("SELECT checksum, bytes FROM bodies WHERE batch = ?", batch);
    if (!row.next() || checksum_of(row.bytes(1)) != row.number(0))
        throw SqliteError::damage("a job is not as it was written");
    return {row.bytes(1).begin(), row.bytes(1).end()};
}

}  // namespace hearsay::host
