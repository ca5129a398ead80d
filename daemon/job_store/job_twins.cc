#include "daemon/job_store/job_twins.h"

#include <algorithm>
#include <tuple>

namespace hearsay::host {
namespace {

constexpr const char* kLosersTable =
    "CREATE TABLE losers(number INTEGER PRIMARY KEY, key, stream, first, last, checksum, "
    "UNIQUE(key, stream, last))";

// A damaged row would end other jobs, on all holders.
std::uint64_t loser_checksum(const crypto::Uid& key, const JobChanges::Done& range) {
    Bytes all;
    ByteWriter writer(all);
    writer.bytes(key.view());
    for (const std::uint64_t number : {range.stream, range.first, range.last}) writer.u64(number);
    return checksum_of(all);
}

}  // namespace

JobState as_chosen(JobState state) {
    state.version = 1;
    return state;
}

// The last statement fails if the definition is damaged.
void JobTwins::open() {
    may_exist_ = has_job_with_id();
    has_losers_ = database_.number("SELECT 1 FROM sqlite_master WHERE name = 'losers'").has_value();
    if (has_losers_)
        database_.run("SELECT number, key, stream, first, last, checksum FROM losers LIMIT 0");
}

bool JobTwins::has_job_with_id() {
    return database_.number("SELECT 1 FROM jobs WHERE key IS NOT NULL LIMIT 1").has_value();
}

bool JobTwins::is_kept_back(bool has_key, std::uint64_t version) const {
    return has_key && version == 0 && (role_ == TwinRole::follower || is_arbiter());
}

// Any of them may be chosen, and no later job of its key may pass it meanwhile.
bool JobTwins::keeps_undecided() const { return role_ == TwinRole::follower && lines_.exist(); }

void JobTwins::set_role(TwinRole role) {
    if (std::exchange(role_, role) == role || role == TwinRole::abstaining || !may_exist_) return;
    may_exist_ = keeps_undecided();
    std::vector<crypto::Uid> keys;
    for (SqliteRows row = database_.query("SELECT key FROM jobs WHERE key IS NOT NULL GROUP BY key "
                                          "HAVING count(*) > 1 AND (max(version) > 0 OR NOT ?)",
                                          keeps_undecided());
         row.next();)
        keys.push_back(row.fixed<crypto::Uid>(0));
    for (const crypto::Uid& key : keys) drop(key, 1);
}

bool JobTwins::has_earlier(ByteView key, std::uint64_t batch, std::uint64_t index) {
    return may_exist_ &&
           database_.number("SELECT 1 FROM jobs WHERE key = ? AND (batch, idx) < (?, ?)", key,
                            batch, index);
}

bool JobTwins::has_chosen(const crypto::Uid& key) {
    return role_ != TwinRole::abstaining &&
           database_.number("SELECT 1 FROM jobs WHERE key = ? AND version > 0", key.view());
}

bool JobTwins::admit(const JobBatch& batch, const StoredJob& job, std::uint64_t read_to) {
    // A twin on a former topic was published before the patterns changed, so it is the older.
    const auto former = std::ranges::find_if(job.former_keys, [&](const crypto::Uid& key) {
        return role_ != TwinRole::abstaining && first_with(key);
    });
    if (former == job.former_keys.end() && wins(batch, job, read_to)) return true;
    note_loser(former == job.former_keys.end() ? *job.key : *former, batch.head, job.index);
    return false;
}

// Of two open jobs with one key each host keeps the chosen one, or else the older, unless workers
// may have the other. The loser does not count as done, or two hosts that chose differently would
// delete both.
bool JobTwins::wins(const JobBatch& batch, const StoredJob& job, std::uint64_t read_to) {
    {
        SqliteRows twin = database_.query(
            "SELECT idx, place, created, version, batches.* FROM jobs LEFT JOIN batches "
            "ON number = batch WHERE key = ?",
            job.key->view());
        if (!twin.next()) return true;
        if (role_ == TwinRole::abstaining ||
            (keeps_undecided() && job.state.version == 0 && twin.number(3) == 0)) {
            may_exist_ = true;
            return true;
        }
        const bool is_offered =
            twin.number(1) > 0 && twin.number(1) <= read_to && !is_kept_back(true, twin.number(3));
        const BatchRow twins = tables_.batch_in(twin, 4);
        const auto rank_of = [](std::uint64_t version, std::uint64_t ms, const BatchHead& head) {
            return std::tuple(version == 0, ms, head.stream, head.seq);
        };
        if (is_offered || rank_of(twin.number(3), twin.number(2), twins.head) <=
                              rank_of(job.state.version, batch.created_ms, batch.head))
            return false;
    }
    drop(*job.key, 0);
    return true;
}

std::optional<JobId> JobTwins::first_with(const crypto::Uid& key) {
    SqliteRows open = database_.query(
        "SELECT uid, idx FROM jobs CROSS JOIN batches ON number = batch WHERE key = ?", key.view());
    if (!open.next()) return std::nullopt;
    return JobId{open.fixed<crypto::Uid>(0), static_cast<std::uint32_t>(open.number(1))};
}

std::vector<JobTwins::Twin> JobTwins::all_with(const crypto::Uid& key) {
    std::vector<Twin> twins;
    for (SqliteRows job = database_.query(
             "SELECT idx, batches.* FROM jobs JOIN batches ON number = batch WHERE key = ? "
             "ORDER BY version = 0, created, stream, seq, idx",
             key.view());
         job.next();)
        twins.push_back({tables_.batch_in(job, 1), static_cast<std::uint32_t>(job.number(0))});
    for (const auto& [batch, index] : twins) tables_.check_key(batch, index, key);
    return twins;
}

void JobTwins::drop(const crypto::Uid& key, std::size_t kept) {
    for (std::size_t seen = 0; const Twin& twin : all_with(key)) {
        if (++seen <= kept) continue;
        drop_(twin);
        note_loser(key, twin.batch.head, twin.index);
    }
}

void JobTwins::note_loser(const crypto::Uid& key, const BatchHead& head, std::uint32_t index) {
    if (!std::exchange(has_losers_, true)) database_.run(kLosersTable);
    const JobChanges::Done range = done_range_of(head, index, index, 0);
    database_.run("INSERT OR IGNORE INTO losers VALUES (NULL, ?, ?, ?, ?, ?)", key.view(),
                  range.stream, range.first, range.last, loser_checksum(key, range));
    database_.run("DELETE FROM losers WHERE number <= (SELECT max(number) FROM losers) - ?",
                  kLosersMax);
}

// Only the database that cancels does this. One that hears of it later may by then have dropped a
// job that was published after the cancellation.
std::vector<JobChanges::Done> JobTwins::cancel(const crypto::Uid& key, std::uint64_t now_ms) {
    if (may_exist_) drop(key, 0);
    std::vector<JobChanges::Done> ranges;
    if (!has_losers_) return ranges;
    for (SqliteRows row = database_.query(
             "SELECT stream, first, last, checksum FROM losers WHERE key = ?", key.view());
         row.next();)
        if (const JobChanges::Done range{row.number(0), row.number(1), row.number(2), now_ms};
            loser_checksum(key, range) == row.number(3))
            ranges.push_back(range);
    database_.run("DELETE FROM losers WHERE key = ?", key.view());
    return ranges;
}

JobTwins::Undecided JobTwins::find_undecided(const UndecidedJobs& jobs, std::size_t rows_max) {
    Undecided found{{}, (jobs.last_batch + 1) << kJobIndexBits};
    std::size_t rows = 0;
    for (SqliteRows job = database_.query(
             "SELECT batch, idx, key, created, version, attempts, flags, due, batches.* FROM jobs "
             "CROSS JOIN batches ON number = batch WHERE (batch, idx) >= (?, ?) AND batch <= ? "
             "ORDER BY batch, idx",
             jobs.from >> kJobIndexBits, jobs.from % JobRange::kIndexEnd, jobs.last_batch);
         job.next();) {
        if (++rows > rows_max) {
            found.next = job.number(0) << kJobIndexBits | job.number(1);
            break;
        }
        if (job.is_null(2) || job.number(3) < jobs.since_ms || job.number(4) != 0) continue;
        found.jobs.emplace_back(
            Twin{tables_.batch_in(job, 8), static_cast<std::uint32_t>(job.number(1))},
            tables_.state_of(job.number(0), job.number(1), job, 4));
    }
    return found;
}

bool JobTwins::has_undecided_after(std::uint64_t batch) {
    return database_
        .query("SELECT 1 FROM jobs WHERE batch > ? AND key IS NOT NULL AND version = 0", batch)
        .next();
}

}  // namespace hearsay::host
