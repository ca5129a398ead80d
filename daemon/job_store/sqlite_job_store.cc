#include "daemon/job_store/sqlite_job_store.h"

#include <map>

#include "daemon/gossip/engine/stored_batches.h"
#include "daemon/gossip/types/kept.h"
#include "daemon/messaging/port/unset_clock.h"
#include "daemon/messaging/queues/job_batch.h"
#include "daemon/messaging/queues/job_digests.h"

namespace hearsay::host {
namespace {

// The lock is held for good, so there is no shared memory that a full disk could tear. Freed pages
// are not overwritten, which would double what is written.
constexpr const char* kSettings = R"(
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA journal_size_limit = 8388608;
    PRAGMA secure_delete = FAST;
    PRAGMA temp_store = MEMORY;
)";

// A stored database may have stale values here, so they are valid only while `checked` equals
// `revision`.
constexpr const char* kFurtherTotals = R"(
    BEGIN;
    ALTER TABLE totals ADD open_bytes;
    ALTER TABLE totals ADD checked;
    ALTER TABLE totals ADD checksum;
    COMMIT;
)";

std::optional<std::uint64_t> unless_zero(std::uint64_t number) {
    return number == 0 ? std::nullopt : std::optional(number);
}

constexpr std::uint64_t kIndexMask = JobRange::kIndexEnd - 1;

// No delay is longer, so a job that is due still later was dated by a wrong clock.
constexpr std::uint64_t kDelayMsMax =
    gossip::KeptMessage::kLifetimeMsMax + std::uint64_t{86'400'000};
// Of 4 KiB each. Fewer free pages are left for the next jobs.
constexpr std::uint64_t kFreePagesMin = 1024;
// Shrinking copies the pages in use, in memory and then on the disk, which may be nearly full.
// The copy is at most so many times as large as the cache, which makes 16 MiB by default.
constexpr std::uint64_t kCopiedCachesMax = 8;
constexpr std::uint64_t kCopiedPagesOnFullDiskMax = 256;

}  // namespace

// ---- opening, and transactions ------------------------------------------------------------------

SqliteJobStore::SqliteJobStore(const std::string& path, Options options)
    : database_(path), options_(std::move(options)) {
    database_.freeze(true);
    try {
        open();
    } catch (const SqliteError& error) {
        // These statements work on every intact database.
        if (error.cause == SqliteError::Cause::statement) throw SqliteError::damage(error.what());
        throw;
    }
}

SqliteJobStore::SqliteJobStore(const std::string& path, std::function<bool()> has_room,
                               std::size_t remembered_max)
    : SqliteJobStore(
          path, Options{.free_bytes = [takes_jobs = std::move(
                                           has_room)] { return takes_jobs() ? kFreeBytesMin : 0; },
                        .remembered_max = remembered_max}) {
    database_.freeze(false);
}

// Nothing is written before the database is known to be whole, as that would overwrite its log.
void SqliteJobStore::open() {
    database_.run_script(kSettings);
    const bool exists = tables_.exist();
    const bool is_counted = exists && read_totals();
    if (progress().is_behind(options_.reached))
        throw SqliteError("its last transactions are missing", SqliteError::Cause::rolled_back);
    if (!exists) tables_.create();
    tables_.check_definitions();
    const bool checks_all =
        options_.is_suspect ||
        *database_.number("PRAGMA page_count") - free_pages() <= kCheckedPagesMax;
    if (checks_all) tables_.check_indexes();
    if (checks_all || !is_counted) recount();
    tables_.add_copies(options_.free_bytes());
    ends_.open();
    lines_.open();
    if (!database_.number("SELECT 1 FROM pragma_table_info('totals') WHERE name = 'checksum'"))
        database_.run_script(kFurtherTotals);
    database_.run(
        "SELECT created, revision, last_batch, last_place, waiting, delayed, failed, bytes, done, "
        "done_floor, keys_floor, open_bytes, checked FROM totals");  // their names are intact
    used_ids_.open();
    twins_.open();
    if (twins_.may_exist()) last_undecided_ = totals_.last_batch;
}

std::uint64_t SqliteJobStore::Totals::checksum() const {
    Bytes all;
    for (const std::uint64_t number :
         {created, revision, last_batch, last_place, waiting, delayed, failed, bytes, done,
          done_floor_ms, keys_floor_ms, open_bytes})
        ByteWriter(all).u64(number);
    return checksum_of(all);
}

bool SqliteJobStore::read_totals() {
    SqliteRows row = database_.query("SELECT *, NULL, NULL, NULL FROM totals");
    if (!row.next()) throw SqliteError::damage("its totals are missing");
    totals_ = {row.number(0), row.number(1), row.number(2),  row.number(3),
               row.number(4), row.number(5), row.number(6),  row.number(7),
               row.number(8), row.number(9), row.number(10), row.number(11)};
    // Such a database would be taken for that of a deleted queue.
    if (totals_.created == 0 && options_.reached.revision != 0 && totals_.revision != 0)
        throw SqliteError::damage("its totals are incomplete");
    if (row.is_null(12) || row.number(12) != totals_.revision) return false;
    if (row.number(13) != totals_.checksum())
        throw SqliteError::damage("its totals are not as they were written");
    return true;
}

void SqliteJobStore::recount() {
    SqliteRows found = database_.query(
        "SELECT count(*), count(place), max(batch), max(place), sum((size - 1) / count + 1) "
        "FROM jobs CROSS JOIN batches ON number = batch");
    if (!found.next() || found.number(0) != progress().jobs || found.number(1) != totals_.waiting ||
        found.number(2) > totals_.last_batch || found.number(3) > totals_.last_place ||
        totals_.revision > kNever)
        throw SqliteError::damage("its jobs do not match its totals");
    totals_.open_bytes = found.number(4);
}

StoreProgress SqliteJobStore::progress() const {
    return {totals_.revision, totals_.last_batch,
            totals_.waiting + totals_.delayed + totals_.failed};
}

std::uint64_t SqliteJobStore::free_pages() { return *database_.number("PRAGMA freelist_count"); }

bool SqliteJobStore::has_room() {
    const std::uint64_t on_disk = options_.free_bytes();
    if (on_disk >= kFreeBytesMin) return true;
    const std::uint64_t in_file = free_pages() * Sqlite::kPageSize;
    return on_disk + in_file >= kFreeBytesMin ||
           (on_disk >= kFreeBytesFloor &&
            (in_file >= kReservedBytes || totals_.bytes < kReservedBytes));
}

// The first transaction writes in any case, so it shows whether a disk that has failed works again.
void SqliteJobStore::transact(std::uint64_t created, const QueueDisk::Work& work) {
    const Totals before = totals_;
    database_.run("BEGIN");
    totals_.created = created;
    if (std::exchange(is_unwritten_, false)) {
        ++totals_.revision;
        restore_runs();
    }
    work(*this);
    if (const Totals& now = totals_; now != before)
        database_.run(
            "UPDATE totals SET (created, revision, last_batch, last_place, waiting, "
            "delayed, failed, bytes, done, done_floor, keys_floor, open_bytes, checked, checksum) "
            "= "
            "(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?2, ?)",
            now.created, now.revision, now.last_batch, now.last_place, now.waiting, now.delayed,
            now.failed, now.bytes, now.done, now.done_floor_ms, now.keys_floor_ms, now.open_bytes,
            now.checksum());
    database_.run("COMMIT");
    shrink_if_mostly_free();
}

bool SqliteJobStore::delete_deferred() {
    if (deferred_.count_runs() == 0) return false;
    transact(created(),
             [&](JobStore&) { delete_runs(deferred_.take_if([](const auto&) { return true; })); });
    return true;
}

bool SqliteJobStore::carry_over(const QueueFile& file) {
    if (file.created <= file.deleted ||
        !database_.number("SELECT 1 FROM batches WHERE created >= ? OR number > ?", file.created,
                          file.kept_after))
        return false;
    const JobFailure doubt{{}, "its queue was deleted and created again while it was out of reach"};
    transact(file.created, [&](JobStore&) {
        delete_runs(deferred_.take_if([](const auto&) { return true; }));
        for (Batch batch;;) {
            const auto next = tables_.first_batch_in(database_.query(
                "SELECT * FROM batches WHERE number > ? AND created < ? ORDER BY number",
                batch.number, file.created));
            if (!next) break;
            batch = *next;
            if (batch.number <= file.kept_after) {
                erase(batch, 0, batch.head.count, Erasure::dropped);
            } else if (batch.created_ms + file.clock_skew_ms < file.created) {
                const JobBatch kept = load(batch.head).value_or(JobBatch());
                for (const StoredJob& job : kept.jobs)
                    set_state(batch, job.index,
                              {.version = job.state.version + 1, .due_ms = kNever}, &doubt);
            }
        }
        database_.run("DELETE FROM done");
        used_ids_.clear();
        totals_.done = 0;
    });
    return true;
}

// ---- how jobs enter and leave the tables --------------------------------------------------------

std::uint64_t& SqliteJobStore::count_of(bool has_place, std::uint64_t due_ms) {
    return has_place ? totals_.waiting : due_ms == kNever ? totals_.failed : totals_.delayed;
}

// A batch may come again with other jobs, since holders hear of a new pattern at different times.
// It then gets a new number, so that it is offered to the other holders again.
JobStore::Added SqliteJobStore::add(const JobBatch& batch) {
    const BatchHead& head = batch.head;
    if (has(head)) return Added::is_known;
    const std::optional<Batch> earlier = tables_.find(head);
    if (earlier && earlier->uid != batch.uid) return Added::is_known;
    const std::uint64_t base = head.seq << kJobIndexBits;
    const bool is_partly_done = database_.number(
                                    "SELECT last FROM done WHERE stream = ? AND first < ? "
                                    "ORDER BY first DESC LIMIT 1",
                                    head.stream, base + head.count) >= base;
    const auto is_known = [&](const StoredJob& job) {
        return (is_partly_done && is_done(head.stream, base + job.index, base + job.index)) ||
               (earlier && database_.number("SELECT 1 FROM jobs WHERE batch = ? AND idx = ?",
                                            earlier->number, job.index));
    };
    if (earlier && std::ranges::all_of(batch.jobs, is_known)) return Added::is_known;
    if (!has_room()) return Added::no_room;
    if (earlier) delete_runs(deferred_.take_within(earlier->number, 0, head.count));
    const std::uint64_t number = totals_.last_batch + 1;
    const Batch row = earlier.value_or(Batch{number, head, batch.uid, batch.bytes.size()});
    bool has_jobs = false;
    for (const StoredJob& job : batch.jobs) {
        if (is_known(job) || (job.key && is_duplicate(batch, job))) continue;
        insert(number, head.stream, job);
        totals_.open_bytes += row.bytes_per_job();
        has_jobs = true;
    }
    if (!has_jobs) return Added::is_new;
    totals_.last_batch = number;
    if (earlier) {
        if (last_undecided_ >= earlier->number) last_undecided_ = number;
        database_.run("UPDATE batches SET number = ? WHERE number = ?", number, earlier->number);
        database_.run("UPDATE bodies SET batch = ? WHERE batch = ?", number, earlier->number);
        database_.run("UPDATE jobs SET batch = ? WHERE batch = ?", number, earlier->number);
        lines_.renumber(earlier->number, number);
        return Added::is_new;
    }
    const std::uint64_t size = batch.bytes.size();
    database_.run("INSERT INTO batches VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)", number, head.stream,
                  head.seq, head.after, head.count, batch.uid.view(), size, batch.publisher.view(),
                  batch.created_ms);
    database_.run("INSERT INTO bodies VALUES (?, ?, ?)", number, checksum_of(batch.bytes),
                  ByteView(batch.bytes));
    totals_.bytes += size;
    return Added::is_new;
}

void SqliteJobStore::drop_twin(const JobId& id) {
    if (const auto batch = tables_.find(id.uid))
        erase(*batch, id.index, id.index, Erasure::dropped);
}

bool SqliteJobStore::is_duplicate(const JobBatch& batch, const StoredJob& job) {
    const auto is_used = [&](const crypto::Uid& key) {
        const auto used_ms = key_used_at(key);
        return used_ms && are_twins(*used_ms, batch.created_ms);
    };
    if (is_used(*job.key) || std::ranges::any_of(job.former_keys, is_used)) {
        note_done(done_range_of(batch.head, job.index, job.index, now_ms_));
        return true;
    }
    return !twins_.admit(batch, job, read_to_);
}

bool SqliteJobStore::is_twin(const JobBatch& batch, const StoredJob& job) {
    if (!job.key) return false;
    if (const auto open = job_with_key(*job.key)) return *open != JobId{batch.uid, job.index};
    const auto is_used = [&](const crypto::Uid& key) {
        const auto used_ms = key_used_at(key);
        return used_ms && *used_ms != batch.created_ms && are_twins(*used_ms, batch.created_ms);
    };
    return is_used(*job.key) || std::ranges::any_of(job.former_keys, [&](const crypto::Uid& key) {
               return job_with_key(key) || is_used(key);
           });
}

JobStore::Chosen SqliteJobStore::choose(const UndecidedJobs& jobs) {
    const JobTwins::Undecided found = twins_.find_undecided(jobs, kRowsPerStep);
    Chosen chosen{found.next};
    for (const auto& [job, state] : found.jobs) {
        set_state(job.batch, job.index, as_chosen(state), nullptr);
        chosen.first_batch = chosen.first_batch.value_or(job.batch.number);
        last_choice_ = totals_.revision;
    }
    return chosen;
}

std::uint64_t SqliteJobStore::new_place(bool may_follow) {
    return may_follow ? JobLines::kFollowerPlace : ++totals_.last_place;
}

void SqliteJobStore::insert(std::uint64_t batch, std::uint64_t stream, const StoredJob& job) {
    const bool is_undecided = job.key && job.state.version == 0;
    const bool chooses = is_undecided && twins_.is_arbiter();
    const JobState state = chooses ? as_chosen(job.state) : job.state;
    const bool is_due = state.due_ms <= now_ms_;
    const bool has_failure = !job.failure.error.empty();
    if (job.line && job.line->stamp <= lines_.highest_stamp())
        delete_runs(deferred_.take_of_key(job.line->key));
    if (has_failure) failures_.invalidate();
    const bool is_first = !job.line || lines_.is_empty(job.line->key);
    database_.run("INSERT INTO jobs VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", batch,
                  job.index, std::string_view(job.topic),
                  is_due ? std::optional(new_place(!is_first)) : std::nullopt,
                  unless_zero(state.is_retried ? 0 : job.expires_ms),
                  job.key ? std::optional(job.key->view()) : std::nullopt,
                  unless_zero(state.version > 0 ? ++totals_.revision : 0), state.version,
                  state.attempts, state.flags(), state.due_ms,
                  has_failure ? std::optional(job.failure.host.view()) : std::nullopt,
                  has_failure ? std::optional(std::string_view(job.failure.error)) : std::nullopt);
    ++count_of(is_due, state.due_ms);
    if (job.key) listing_.note_topic(job.topic);
    if (job.line) lines_.add(batch, stream, job, is_first);
    if (chooses)
        last_choice_ = totals_.revision;
    else if (is_undecided)
        last_undecided_ = batch;
}

std::optional<std::uint64_t> SqliteJobStore::defer_erasure(const Batch& batch, std::uint32_t first,
                                                           std::uint32_t last) {
    // Only a range with a copy is proof enough that a stored job is done.
    const auto growth =
        lines_.exist() && tables_.has_copies() ? deferred_.defer(batch, first, last) : std::nullopt;
    if (!growth) return std::nullopt;
    if (growth->count == 0) return 0;
    lines_.note_leader();
    if (growth->place <= read_to_)
        append_jobs(news_,
                    {{batch.uid, growth->first}, 1, kNever, {.status = JobStatus::finished}});
    return growth->count;
}

// These jobs have been counted as done already.
void SqliteJobStore::delete_runs(const std::vector<DeferredDeletions::Run>& runs) {
    std::vector<crypto::Uid> no_keys;
    for (const DeferredDeletions::Run& run : runs)
        delete_rows(run.batch, run.first, run.head - 1, Erasure::dropped, no_keys);
}

void SqliteJobStore::restore_runs() {
    if (!lines_.exist()) return;
    for (const auto& [batch, first, last] : tables_.find_undeleted())
        if (!defer_erasure(batch, first, last)) erase(batch, first, last, Erasure::dropped);
}

// `keys` gets those of the jobs that were confirmed or cancelled.
std::uint64_t SqliteJobStore::delete_rows(const Batch& batch, std::uint32_t first,
                                          std::uint32_t last, Erasure why,
                                          std::vector<crypto::Uid>& keys) {
    const bool is_finished = why != Erasure::dropped;
    std::uint64_t count = 0;
    for (SqliteRows job = database_.query("SELECT idx, place, due, key, batch, error FROM jobs "
                                          "WHERE batch = ? AND idx BETWEEN ? AND ?",
                                          batch.number, first, last);
         job.next(); ++count) {
        if (job.number(0) < first || job.number(4) != batch.number)
            throw SqliteError::damage("its jobs are out of order");
        --count_of(!job.is_null(1), job.number(2));
        if (!job.is_null(5)) failures_.invalidate();
        if ((why == Erasure::confirmed || why == Erasure::cancelled) && !job.is_null(3))
            keys.push_back(job.fixed<crypto::Uid>(3));
        if (is_finished && !job.is_null(1) && job.number(1) <= read_to_)
            append_jobs(news_, {{batch.uid, static_cast<std::uint32_t>(job.number(0))},
                                1,
                                kNever,
                                {.status = JobStatus::finished}});
    }
    // A damaged neighbour can end that scan early, and the job would run for ever.
    if (count == 0 &&
        database_.number("SELECT 1 FROM jobs WHERE batch = ? AND idx = ?", batch.number, first))
        throw SqliteError::damage("its jobs are out of order");
    if (count == 0) return 0;
    totals_.open_bytes -= count * batch.bytes_per_job();
    database_.run("DELETE FROM jobs WHERE batch = ? AND idx BETWEEN ? AND ?", batch.number, first,
                  last);
    if (database_.changes() != count) throw SqliteError::damage("its jobs are out of order");
    lines_.erase(batch.number, first, last);
    if (!database_.number("SELECT 1 FROM jobs WHERE batch = ? LIMIT 1", batch.number)) {
        database_.run("DELETE FROM batches WHERE number = ?", batch.number);
        database_.run("DELETE FROM bodies WHERE batch = ?", batch.number);
        totals_.bytes -= batch.size;
    }
    return count;
}

std::uint64_t SqliteJobStore::erase(const Batch& batch, std::uint32_t first, std::uint32_t last,
                                    Erasure why) {
    const bool is_finished = why != Erasure::dropped;
    std::vector<crypto::Uid> keys;
    const auto deferred = is_finished ? defer_erasure(batch, first, last) : std::nullopt;
    if (!deferred) delete_runs(deferred_.take_within(batch.number, first, last));
    const std::uint64_t count = deferred ? *deferred : delete_rows(batch, first, last, why, keys);
    if (is_finished && count > 0) {
        totals_.done += count;
        using enum JobEnd::How;
        const JobEnd::How how = why == Erasure::confirmed   ? done
                                : why == Erasure::cancelled ? cancelled
                                                            : ended;
        ends_.add(batch.uid, first, std::min(last, batch.head.count - 1), {how, now_ms_});
    }
    for (const crypto::Uid& key : keys) {
        if (why == Erasure::confirmed) {
            use_key({key, batch.created_ms});
            continue;
        }
        for (const JobChanges::Done& twin : twins_.cancel(key, now_ms_)) note_done(twin);
        last_choice_ = totals_.revision + 1;  // at which finish() notes the job as done
    }
    return count;
}

void SqliteJobStore::finish(const Batch& batch, std::uint32_t first, std::uint32_t last,
                            Erasure why) {
    if (erase(batch, first, last, why) > 0)
        note_done(done_range_of(batch.head, first, last, now_ms_));
}

void SqliteJobStore::finish(const JobRange& jobs, Erasure why) {
    const auto batch = tables_.find(jobs.first.uid);
    if (!batch || jobs.first.index >= batch->head.count) return;
    finish(*batch, jobs.first.index, std::min(jobs.first.index + jobs.count, batch->head.count) - 1,
           why);
}

bool SqliteJobStore::drop(std::uint64_t until) {
    for (std::uint64_t rows = 0; rows < kRowsPerStep;) {
        const auto batch = tables_.first_batch_in(
            database_.query("SELECT * FROM batches NOT INDEXED WHERE number <= ? LIMIT 1", until));
        if (!batch) return true;
        const std::uint64_t count = erase(*batch, 0, batch->head.count, Erasure::dropped);
        if (count == 0) throw SqliteError::damage("a batch has lost its jobs");
        rows += count;
    }
    return false;
}

void SqliteJobStore::apply(const JobRange& jobs) {
    if (jobs.state.is_finished())
        return finish(jobs, jobs.state.status == JobStatus::confirmed ? Erasure::confirmed
                                                                      : Erasure::finished);
    const auto batch = tables_.find(jobs.first.uid);
    if (!batch || jobs.first.index >= batch->head.count) return;
    const std::uint32_t last = std::min(jobs.first.index + jobs.count, batch->head.count) - 1;
    for (std::uint32_t index = jobs.first.index; index <= last; ++index)
        set_state(*batch, index, jobs.state, nullptr);
}

// A job with a delay loses its place even if the delay is over, as windows drop it and have to read
// it again.
void SqliteJobStore::set_state(const Batch& batch, std::uint32_t index, const JobState& state,
                               const JobFailure* failure) {
    const std::optional<JobLine> line = lines_.find(batch.number, index);
    if (line) delete_runs(deferred_.take_of_key(line->key));
    bool has_place = false;  // no std::optional, which g++ 12 takes for uninitialised here
    std::uint64_t place = 0;
    JobState before;
    bool was_kept_back = false;
    bool has_lifetime = false;
    bool has_error = false;
    std::optional<crypto::Uid> undecided;  // its key, if it may have twins that lose by this
    {
        SqliteRows job = database_.query(
            "SELECT place, version, attempts, flags, due, key, expires, error FROM jobs "
            "WHERE batch = ? AND idx = ?",
            batch.number, index);
        if (!job.next()) return;
        has_place = !job.is_null(0);
        place = job.number(0);
        before = tables_.state_of(batch.number, index, job, 1);
        was_kept_back = twins_.is_kept_back(!job.is_null(5), before.version);
        has_lifetime = !job.is_null(6);
        has_error = !job.is_null(7);
        if (was_kept_back && twins_.may_exist()) undecided = job.fixed<crypto::Uid>(5);
    }
    if (state.status != JobStatus::waiting || state <= before) return;
    const bool is_passed = has_place && place <= read_to_;
    if (has_error) failures_.invalidate();
    // The group keeps a provisional state, and would reopen the job over an operator's retry.
    if ((is_passed && state != as_chosen(before)) || before.is_provisional)
        append_jobs(news_, {{batch.uid, index}, 1, kNever, state});
    --count_of(has_place, before.due_ms);
    if (state.due_ms == 0 && (!has_place || (is_passed && was_kept_back)))
        place = new_place(line.has_value());
    has_place = state.due_ms == 0;
    ++count_of(has_place, state.due_ms);
    database_.run(
        "UPDATE jobs SET (place, revision, version, attempts, flags, due) = "
        "(iif(?10, ?3, NULL), ?4, ?5, ?6, ?7, ?8), expires = iif(?9, NULL, expires) "
        "WHERE batch = ?1 AND idx = ?2",
        batch.number, index, place, ++totals_.revision, state.version, state.attempts,
        state.flags(), state.due_ms, state.is_retried, has_place);
    if (line) lines_.follow_state(batch.number, index, *line, state, has_lifetime);
    if (failure != nullptr && !failure->error.empty()) note_failure({batch.uid, index}, *failure);
    if (undecided) twins_.drop(*undecided, 1);
}

void SqliteJobStore::note_failure(const JobId& id, const JobFailure& failure) {
    if (const auto batch = deferred_.count_runs() > 0 ? tables_.find(id.uid) : std::nullopt)
        delete_runs(deferred_.take_within(batch->number, id.index, id.index));
    failures_.invalidate();
    database_.run(
        "UPDATE jobs SET (host, error, revision) = (?, ?, ?) "
        "WHERE batch = (SELECT number FROM batches WHERE uid = ?) AND idx = ?",
        failure.host.view(), std::string_view(failure.error), totals_.revision + 1, id.uid.view(),
        id.index);
    totals_.revision += database_.changes();
}

// ---- what is done, and how databases learn from each other --------------------------------------

bool SqliteJobStore::is_done(std::uint64_t stream, std::uint64_t first, std::uint64_t last) {
    SqliteRows range = database_.query(
        "SELECT * FROM done WHERE stream = ? AND first <= ? ORDER BY first DESC LIMIT 1", stream,
        first);
    return range.next() && range.number(2) >= last && tables_.range_in(range).first <= first;
}

// Ranges that touch become one, with a new revision.
void SqliteJobStore::note_done(JobChanges::Done done) {
    for (SqliteRows row = database_.query("SELECT * FROM done WHERE stream = ? "
                                          "AND first <= ? ORDER BY first DESC",
                                          done.stream, done.last + 1);
         row.next() && row.number(2) + 1 >= done.first;) {
        const JobChanges::Done range = tables_.range_in(row);
        if (range.stream != done.stream || range.first > done.last + 1)
            throw SqliteError::damage("its done jobs are out of order");
        if (range.first <= done.first && range.last >= done.last && range.at_ms >= done.at_ms)
            return;
        done = {done.stream, std::min(done.first, range.first), std::max(done.last, range.last),
                std::max(done.at_ms, range.at_ms)};
    }
    database_.run("DELETE FROM done WHERE stream = ? AND first BETWEEN ? AND ?", done.stream,
                  done.first, done.last);
    database_.run("INSERT INTO done VALUES (?, ?, ?, ?, ?)", done.stream, done.first, done.last,
                  std::max(done.at_ms, totals_.done_floor_ms + 1), ++totals_.revision);
}

bool SqliteJobStore::has(const BatchHead& head) {
    const std::uint64_t base = head.seq << kJobIndexBits;
    const auto batch = tables_.find(head);
    if (batch && batch->head.after <= head.after) return is_complete(*batch);
    // A holder that has taken a batch from the flood learns only now what came before it.
    const std::uint64_t first = (head.after + 1) << kJobIndexBits;
    if (first < base && is_done(head.stream, base, base) && !is_done(head.stream, first, base))
        note_done({head.stream, first, base, now_ms_});
    if (!batch) return is_done(head.stream, base, base + head.count - 1);
    database_.run("UPDATE batches SET after = ? WHERE number = ?", head.after, batch->number);
    return is_complete(*batch);
}

bool SqliteJobStore::is_complete(const Batch& batch) {
    const std::uint64_t base = batch.head.seq << kJobIndexBits;
    std::uint64_t next = 0;
    const auto is_done_below = [&](std::uint64_t index) {
        return next >= index || is_done(batch.head.stream, base + next, base + index - 1);
    };
    for (SqliteRows job =
             database_.query("SELECT idx FROM jobs WHERE batch = ? ORDER BY idx", batch.number);
         job.next(); next = job.number(0) + 1)
        if (!is_done_below(job.number(0))) return false;
    return is_done_below(batch.head.count);
}

// Another host may have done a twin of the job that is open here.
void SqliteJobStore::use_key(const JobChanges::UsedKey& used) {
    if (!used_ids_.add(used)) return;
    for (const auto& [batch, index] : twins_.all_with(used.key))
        if (are_twins(used.at_ms, batch.created_ms)) finish(batch, index, index, Erasure::finished);
}

JobChanges SqliteJobStore::changes(std::uint64_t after) {
    JobChanges found;
    const std::uint64_t ids_after = std::max(after, used_ids_.recent_after());
    const auto end = database_.number(
        "SELECT revision FROM done WHERE revision > ?1 UNION ALL "
        "SELECT revision FROM keys WHERE revision > ?3 UNION ALL "
        "SELECT revision FROM jobs WHERE revision > ?1 ORDER BY 1 LIMIT 1 OFFSET ?2",
        after, kRowsPerStep, ids_after);
    found.is_last = !end;
    found.end = end.value_or(totals_.revision);
    for (SqliteRows row = database_.query("SELECT * FROM done WHERE revision > ? AND revision <= ?",
                                          after, found.end);
         row.next();)
        found.done.push_back(tables_.range_in(row));
    used_ids_.read(ids_after, found.end, found);
    for (SqliteRows row = database_.query(
             "SELECT uid, idx, version, attempts, flags, due, host, error, batch FROM jobs "
             "CROSS JOIN batches ON number = batch WHERE revision > ? AND revision <= ?",
             after, found.end);
         row.next();) {
        found.last_batch = std::max(found.last_batch, row.number(8));
        found.states.push_back(
            {{row.fixed<crypto::Uid>(0), static_cast<std::uint32_t>(row.number(1))},
             tables_.state_of(row.number(8), row.number(1), row, 2),
             failure_in(row, 6)});
    }
    return found;
}

std::uint64_t SqliteJobStore::add_older_ids(std::uint64_t after, std::uint64_t until,
                                            JobChanges& changes) {
    if (after < used_ids_.recent_after()) until = used_ids_.recent_after();
    return until > 0 && changes.is_last ? used_ids_.read_older(until, changes) : until;
}

void SqliteJobStore::merge_done(const JobChanges::Done& done) {
    if (done.first > done.last || done.last >= kJobSeqEnd << kJobIndexBits ||
        is_done(done.stream, done.first, done.last))
        return;
    std::vector<Batch> batches;
    for (SqliteRows row =
             database_.query("SELECT * FROM batches WHERE stream = ? AND seq BETWEEN ? AND ?",
                             done.stream, done.first >> kJobIndexBits, done.last >> kJobIndexBits);
         row.next();)
        batches.push_back(tables_.batch_in(row));
    std::uint64_t count = 0;
    for (const Batch& batch : batches) {
        const std::uint64_t base = batch.head.seq << kJobIndexBits;
        if (batch.head.stream != done.stream || base > done.last || base + kIndexMask < done.first)
            throw SqliteError::damage("its batches are out of order");
        count += erase(batch, static_cast<std::uint32_t>(std::max(done.first, base) - base),
                       static_cast<std::uint32_t>(std::min(done.last - base, kIndexMask)),
                       Erasure::finished);
    }
    // Or hosts would for ever tell each other what each has just forgotten.
    if (count > 0 || done.at_ms > totals_.done_floor_ms) note_done(done);
}

void SqliteJobStore::merge(const JobChanges& changes) {
    for (const JobChanges::Done& done : changes.done) merge_done(done);
    for (const JobChanges::UsedKey& used : changes.keys)
        if (used_ids_.may_lack(used, changes)) use_key(used);
    for (const auto& [id, state, failure] : changes.states)
        if (const auto batch = tables_.find(id.uid)) set_state(*batch, id.index, state, &failure);
}

// Each job that waits behind another of its key may keep two ranges of done jobs apart.
void SqliteJobStore::forget_oldest_ranges() {
    const std::uint64_t ranges_max =
        options_.remembered_max + (lines_.exist() ? progress().jobs : 0);
    const auto floor =
        database_.number("SELECT at FROM done ORDER BY at DESC LIMIT 1 OFFSET ?", ranges_max);
    if (!floor) return;
    database_.run("DELETE FROM done WHERE at <= ?", totals_.done_floor_ms = *floor);
    delete_runs(deferred_.take_if([&](const DeferredDeletions::Run& run) {
        const std::uint64_t base = run.batch.head.seq << kJobIndexBits;
        return !is_done(run.batch.head.stream, base + run.first, base + run.head - 1);
    }));
}

// ---- reading jobs -------------------------------------------------------------------------------

std::optional<JobBatch> SqliteJobStore::load(const BatchHead& head) {
    const auto batch = tables_.find(head);
    if (!batch) return std::nullopt;
    JobBatch loaded{batch->head, tables_.body_of(batch->number), {}};
    for (SqliteRows job = database_.query("SELECT idx, version, attempts, flags, due, host, error "
                                          "FROM jobs WHERE batch = ?",
                                          batch->number);
         job.next();)
        if (!deferred_.contains(batch->number, job.number(0)))
            loaded.jobs.push_back({static_cast<std::uint32_t>(job.number(0)),
                                   tables_.state_of(batch->number, job.number(0), job, 1),
                                   failure_in(job, 5)});
    return loaded;
}

std::vector<std::pair<std::uint64_t, BatchHead>> SqliteJobStore::heads(std::uint64_t after,
                                                                       std::uint64_t until,
                                                                       std::size_t limit) {
    std::vector<std::pair<std::uint64_t, BatchHead>> found;
    for (SqliteRows row = database_.query(
             "SELECT * FROM batches NOT INDEXED WHERE number > ? AND number <= ? LIMIT ?", after,
             until, limit);
         row.next();)
        found.emplace_back(row.number(0), tables_.batch_in(row).head);
    return found;
}

std::uint64_t SqliteJobStore::count_jobs(std::uint64_t after, std::uint64_t until) {
    return *database_.number("SELECT count(*) FROM jobs WHERE batch > ? AND batch <= ?", after,
                             until);
}

struct SqliteJobStore::Page {
    ReadyJobs ready;
    std::map<std::uint64_t, std::size_t> entries{};  // of its batches, by their numbers
    std::size_t jobs = 0;
    std::size_t bytes = 0;
};

// The heads of runs have their places in memory, and stand between the rows that have theirs.
JobStore::ReadyJobs SqliteJobStore::read(std::uint64_t after,
                                         const std::function<bool(std::string_view)>& wants) {
    Page page{{{}, after}};
    std::uint64_t& end = page.ready.end;
    SqliteRows job = database_.query(
        "SELECT place, batch, idx, topic, expires, version, attempts, flags, due, key "
        "FROM jobs WHERE place > ? ORDER BY place",
        after);
    bool has_job = job.next();
    for (std::size_t rows = 0; rows < 2 * kRowsPerStep && page.jobs < kPageJobs; ++rows) {
        const DeferredDeletions::Run* const run = deferred_.next_after(end);
        if (run != nullptr && (!has_job || run->place < job.number(0))) {
            SqliteRows head = database_.query(
                "SELECT place, batch, idx, topic, expires, version, attempts, flags, due, key "
                "FROM jobs WHERE batch = ? AND idx = ?",
                run->batch.number, run->head);
            if (!head.next()) throw SqliteError::damage("a key leads to no job");
            if (!add_to_page(head, wants, page)) break;
            end = run->place;
            continue;
        }
        if (!has_job) {
            end = std::max(after, totals_.last_place);
            break;
        }
        if (job.number(0) <= end || job.number(0) > totals_.last_place)
            throw SqliteError::damage("its jobs are out of order");
        if (!deferred_.contains(job.number(1), job.number(2)) && !add_to_page(job, wants, page))
            break;
        end = job.number(0);
        has_job = job.next();
    }
    read_to_ = std::max(read_to_, std::min(end, totals_.last_place));
    return std::move(page.ready);
}

bool SqliteJobStore::add_to_page(const SqliteRows& job,
                                 const std::function<bool(std::string_view)>& wants, Page& page) {
    const std::uint64_t batch = job.number(1);
    const auto index = static_cast<std::uint32_t>(job.number(2));
    std::vector<JobBatch>& batches = page.ready.batches;
    if (!wants(job.text(3))) {
        tables_.check_topic(batch, job.number(2), job.text(3));
    } else if (!job.is_null(4) && job.number(4) <= now_ms_) {
        tables_.check_expiry(batch, job.number(2), job.number(4));
    } else if (twins_.is_kept_back(!job.is_null(9), job.number(5)) ||
               (!job.is_null(9) && twins_.has_earlier(job.bytes(9), batch, job.number(2)))) {
        // An undecided job gets a new place when it is chosen. A later twin is kept only for the
        // holders, in case the earlier one has been cancelled there.
    } else if (auto outline = outline_of(batch, index)) {
        outline->topic = job.text(3);
        outline->state = tables_.state_of(batch, job.number(2), job, 5);
        page.ready.outlines.push_back(std::move(*outline));
        ++page.jobs;
    } else {
        if (!page.entries.contains(batch)) {
            if (page.bytes >= kPageBytes || batches.size() == kPageBatches) return false;
            tables_.check_uid(batch);
            page.entries[batch] = batches.size();
            batches.push_back({{}, tables_.body_of(batch), {}});
            page.bytes += batches.back().bytes.size();
        }
        batches[page.entries[batch]].jobs.push_back(
            {index, tables_.state_of(batch, job.number(2), job, 5)});
        ++page.jobs;
    }
    return true;
}

std::optional<JobOutline> SqliteJobStore::outline_of(std::uint64_t batch, std::uint32_t index) {
    const std::optional<JobLine> line = lines_.find(batch, index);
    if (!line || line->is_addressed) return std::nullopt;
    SqliteRows row = database_.query("SELECT * FROM batches WHERE number = ? AND count > 1", batch);
    if (!row.next()) return std::nullopt;
    const Batch found = tables_.batch_in(row);
    return JobOutline{.id = {found.uid, index},
                      .state = {},
                      .topic = {},
                      .publisher = row.fixed<crypto::NodeId>(7),
                      .created_ms = found.created_ms,
                      .line = line_hash(line->key)};
}

Bytes SqliteJobStore::bytes_of(const JobId& id) {
    const auto batch = tables_.find(id.uid);
    return batch ? tables_.body_of(batch->number) : Bytes();
}

Bytes SqliteJobStore::excerpt_of(const JobId& id) {
    const auto opened = gossip::open_portable(bytes_of(id), {}, nullptr);
    return opened != nullptr && id.index < opened->messages.size()
               ? encode_excerpt(opened->messages[id.index])
               : Bytes();
}

std::optional<std::pair<std::uint64_t, std::uint64_t>> SqliteJobStore::find_first_due() {
    const DeferredDeletions::Run* const run = deferred_.next_after(0);
    for (SqliteRows job = database_.query(
             "SELECT place, max(created, due), batch, idx FROM jobs CROSS JOIN batches ON number = "
             "batch WHERE place > ? ORDER BY place",
             done_to_);
         job.next() && (run == nullptr || job.number(0) < run->place); done_to_ = job.number(0))
        if (!deferred_.contains(job.number(2), job.number(3)))
            return std::pair(job.number(0), job.number(1));
    if (run == nullptr) return std::nullopt;
    return std::pair(run->place, run->batch.created_ms);
}

StoreStatus SqliteJobStore::status() {
    const auto first = find_first_due();
    // All waiting jobs of a keyed queue may be behind delayed or failed ones.
    if (first ? totals_.waiting == 0 : totals_.waiting > 0 && !lines_.exist())
        throw SqliteError::damage("waiting jobs are missing");
    return {{totals_.waiting - deferred_.count_jobs(), totals_.delayed, totals_.failed,
             totals_.bytes, totals_.done, first ? first->second : 0},
            totals_.revision,
            totals_.last_batch,
            totals_.last_place,
            next_chores_ms(),
            has_room(),
            std::min(totals_.open_bytes - deferred_.count_bytes(), totals_.bytes),
            last_undecided_,
            last_choice_,
            lines_.exist(),
            lines_.highest_stamp(),
            first && first->first <= lines_.last_leader_place(),
            database_.number("SELECT ifnull(max(number), 0) FROM batches").value_or(0)};
}

// ---- what time asks of a database ---------------------------------------------------------------

// SQLite's incremental vacuum searches its list of free pages for each page. That takes time in the
// square of the file's size, and halved the rate at which a million jobs were done.
void SqliteJobStore::shrink_if_mostly_free() {
    const std::uint64_t unused = free_pages();
    if (unused <= kFreePagesMin || database_.is_frozen()) return;
    const std::uint64_t used = *database_.number("PRAGMA page_count") - unused;
    if (unused <= 3 * used || used >= shrink_below_ ||
        used > kCopiedCachesMax * database_.cache_limit() / Sqlite::kPageSize ||
        (used > kCopiedPagesOnFullDiskMax && options_.free_bytes() < kFreeBytesMin))
        return;
    try {
        database_.run_script("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)");
        shrink_below_ = UINT64_MAX;
    } catch (const SqliteError& error) {
        if (error.cause == SqliteError::Cause::damaged) throw;
        shrink_below_ = used / 2;  // the work is on disk all the same
    }
}

std::uint64_t SqliteJobStore::next_chores_ms() {
    if (totals_.revision - trimmed_at_revision_ > options_.remembered_max / 4) return now_ms_;
    // The topic makes SQLite find the job in the table too.
    const auto due_ms =
        database_.number("SELECT due, topic FROM jobs WHERE place IS NULL ORDER BY due LIMIT 1");
    if (due_ms.has_value() != (totals_.delayed + totals_.failed > 0))
        throw SqliteError::damage("delayed or failed jobs are missing");
    const auto expires_ms = database_.number(
        "SELECT min(expires) FROM jobs WHERE expires IS NOT NULL AND due < 9223372036854775807");
    return std::min(due_ms.value_or(kNever), expires_ms.value_or(kNever));
}

void SqliteJobStore::do_chores() {
    struct Found {
        Batch batch;
        std::uint32_t index = 0;
        JobState state;
    };
    const auto all_of = [this](SqliteRows rows) {
        std::vector<Found> found;
        while (rows.next())
            found.push_back({tables_.batch_in(rows, 5), static_cast<std::uint32_t>(rows.number(0)),
                             tables_.state_of(rows.number(5), rows.number(0), rows, 1)});
        return found;
    };

    const JobFailure expiry{{}, "expired"};
    for (auto& [batch, index, state] : all_of(database_.query(
             "SELECT idx, version, attempts, flags, due, batches.* FROM jobs CROSS JOIN batches ON "
             "number = batch WHERE expires IS NOT NULL AND due < 9223372036854775807 "
             "AND expires <= ? LIMIT ?",
             now_ms_, kRowsPerStep))) {
        ++state.version;
        state.due_ms = kNever;
        set_state(batch, index, state, &expiry);
    }

    const auto make_due = [&](std::uint64_t from_ms, std::uint64_t until_ms) {
        return all_of(database_.query(
            "SELECT idx, version, attempts, flags, due, batches.* FROM jobs CROSS JOIN batches ON "
            "number = batch WHERE place IS NULL AND due BETWEEN ? AND ? ORDER BY due LIMIT ?",
            from_ms, until_ms, kRowsPerStep));
    };
    for (const auto& [batch, index, state] : make_due(0, now_ms_)) {
        const std::optional<JobLine> line = lines_.find(batch.number, index);
        database_.run("UPDATE jobs SET place = ? WHERE batch = ? AND idx = ?",
                      new_place(line.has_value()), batch.number, index);
        if (line) lines_.reorder(line->key);
        if (state.version > 0) failures_.invalidate();
        --totals_.delayed;
        ++totals_.waiting;
    }
    if (!is_of_unset_clock({now_ms_}, {kNever}))
        for (auto& [batch, index, state] : make_due(now_ms_ + kDelayMsMax, kNever - 1)) {
            ++state.version;
            state.due_ms = 0;
            set_state(batch, index, state, nullptr);
        }

    if (totals_.revision - trimmed_at_revision_ > options_.remembered_max / 4 &&
        used_ids_.forget_oldest(max_jobs_, now_ms_, kRowsPerStep)) {
        forget_oldest_ranges();
        trimmed_at_revision_ = totals_.revision;
    }
}

}  // namespace hearsay::host
