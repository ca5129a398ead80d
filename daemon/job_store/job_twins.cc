#include "daemon/job_store/job_twins.h"

#include <tuple>

namespace hearsay::host {

JobState as_chosen(JobState state) {
    state.version = 1;
    return state;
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

// Of two open jobs with one key each host keeps the chosen one, or else the older, unless workers
// may have the other. The loser does not count as done, or two hosts that chose differently would
// delete both.
bool JobTwins::admit(const JobBatch& batch, const StoredJob& job, std::uint64_t read_to) {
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
    for (std::size_t seen = 0; const Twin& twin : all_with(key))
        if (++seen > kept) drop_(twin);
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
