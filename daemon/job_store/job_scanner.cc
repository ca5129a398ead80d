#include "daemon/job_store/job_scanner.h"

#include <algorithm>
#include <filesystem>

#include "crypto/ed25519.h"
#include "daemon/gossip/engine/stored_batches.h"
#include "daemon/job_store/sqlite_repair.h"
#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {

JobScanner::JobScanner(const std::string& path, Options options) : options_(std::move(options)) {
    // SQLite would delete the log of an empty file, which may have all of a young database.
    if (std::error_code ignored; std::filesystem::file_size(path, ignored) == 0)
        repair_header(path);
    attempt([&] { repair_log(path, 2); });
    if (!attempt([&] { open(path); })) {
        database_.reset();
        repair_header(path);
        if (!attempt([&] { open(path); })) return;
    }
    attempt([&] {
        SqliteRows row = database_->query("SELECT * FROM totals");
        if (!row.next()) return;
        progress_ = {row.number(1), row.number(2), row.number(4) + row.number(5) + row.number(6)};
    });
    list_jobs();
    if (!options_.is_own) attempt([&] { leave_out_done(); });
}

bool JobScanner::attempt(const std::function<void()>& read) const try {
    read();
    return true;
} catch (const SqliteError& error) {
    using enum SqliteError::Cause;
    if (error.cause == other || (error.cause == unreadable && !options_.skips_unreadable)) throw;
    return false;
}

// With `writable_schema` SQLite reads a truncated file, and one with a damaged definition.
void JobScanner::open(const std::string& path) {
    database_.emplace(path).freeze(true);
    database_->run_script(
        "PRAGMA locking_mode = EXCLUSIVE; PRAGMA writable_schema = ON; PRAGMA query_only = ON; "
        "PRAGMA cell_size_check = ON; PRAGMA temp_store = MEMORY");
    has_copies_ = tables_.emplace(*database_).find_copies();
    if (!options_.is_own) tables_->exist();  // which refuses a newer one
}

// Each job is in the table and in one of these indexes, so one of the two is enough.
void JobScanner::list_jobs() {
    for (const char* const sql :
         {"SELECT batch, idx FROM jobs ORDER BY batch, idx",
          "SELECT batch, idx FROM jobs INDEXED BY jobs_by_place WHERE place IS NOT NULL",
          "SELECT batch, idx FROM jobs INDEXED BY jobs_by_due WHERE place IS NULL"}) {
        const auto known = static_cast<std::ptrdiff_t>(jobs_.size());
        attempt([&] {
            for (SqliteRows row = database_->query(sql); row.next();) {
                const std::uint64_t job =
                    row.number(0) << kJobIndexBits | row.number(1) % JobRange::kIndexEnd;
                if (!std::binary_search(jobs_.begin(), jobs_.begin() + known, job))
                    jobs_.push_back(job);
            }
        });
        std::ranges::sort(jobs_);
    }
    jobs_.erase(std::unique(jobs_.begin(), jobs_.end()), jobs_.end());
}

// A file may have rows of done jobs. A salvage takes its ranges of done jobs, but no import does.
void JobScanner::leave_out_done() {
    std::set<std::uint64_t> done;
    for (const auto& [batch, first, last] : tables_->find_undeleted()) {
        const std::uint64_t base = batch.number << kJobIndexBits;
        done.insert(std::ranges::lower_bound(jobs_, base + first),
                    std::ranges::upper_bound(jobs_, base + last));
    }
    std::erase_if(jobs_, [&](std::uint64_t job) { return done.contains(job); });
    if (progress_) progress_->jobs -= std::min<std::uint64_t>(progress_->jobs, done.size());
}

JobChanges JobScanner::read_finished() {
    JobChanges proven;
    if (!has_copies_) return proven;
    attempt([&] {
        for (SqliteRows row = database_->query("SELECT * FROM done"); row.next();)
            if (attempt([&] { tables_->check(done_in(row), row.number(4)); }))
                proven.done.push_back(done_in(row));
    });
    attempt([&] {
        for (SqliteRows row = database_->query("SELECT * FROM keys"); row.next();) {
            const JobChanges::UsedKey used{row.fixed<crypto::Uid>(0), row.number(1)};
            if (attempt([&] { tables_->check(used, row.number(2)); })) proven.keys.push_back(used);
        }
    });
    return proven;
}

JobScanner::Page JobScanner::read_page() {
    Page page;
    std::size_t bytes = 0;
    for (std::size_t batches = 0;
         jobs_left() > 0 && batches < kPageBatches && page.jobs < kPageJobs && bytes < kPageBytes;
         ++batches) {
        const std::span<const std::uint64_t> rest = std::span(jobs_).subspan(next_);
        const std::span<const std::uint64_t> jobs(
            rest.begin(), std::ranges::upper_bound(rest, rest[0] | (JobRange::kIndexEnd - 1)));
        std::optional<JobBatch> batch;
        attempt([&] { batch = read_batch(jobs); });
        next_ += jobs.size();
        page.unreadable += jobs.size() - (batch ? batch->jobs.size() : 0);
        if (!batch) continue;
        page.jobs += batch->jobs.size();
        page.has_former |= gossip::former_network_of(batch->bytes).has_value();
        bytes += batch->bytes.size();
        page.batches.push_back(std::move(*batch));
    }
    return page;
}

std::optional<JobBatch> JobScanner::read_batch(std::span<const std::uint64_t> jobs) {
    const std::uint64_t number = jobs.front() >> kJobIndexBits;
    SqliteRows body = database_->query("SELECT * FROM bodies WHERE rowid = ?", number);
    if (!body.next()) return std::nullopt;
    const ByteView bytes = body.bytes(2);
    const crypto::Ed25519Verifier verifier;
    const bool is_proven = options_.is_own && checksum_of(bytes) == body.number(1);
    auto opened = gossip::open_portable({bytes.begin(), bytes.end()}, options_.network,
                                        is_proven ? nullptr : &verifier);
    for (const crypto::NetworkId& former : options_.former_networks)
        if (opened == nullptr)
            opened = gossip::open_portable(gossip::from_former_network(former, bytes),
                                           options_.network, &verifier);
    if (opened == nullptr) return std::nullopt;
    auto batch = jobs_in(*opened, [&](const gossip::Delivery& message) {
        return std::ranges::binary_search(jobs, number << kJobIndexBits | message.id.index);
    });
    if (batch) read_states(number, *batch);
    return batch;
}

// A job whose state is lost begins again as it was published.
void JobScanner::read_states(std::uint64_t number, JobBatch& batch) {
    attempt([&] {
        SqliteRows row = database_->query("SELECT * FROM batches WHERE rowid = ?", number);
        if (!has_copies_ || !row.next()) return;
        const BatchRow stored = batch_row_in(row, 0);
        tables_->check(stored);
        if (stored.head.is(batch.head))
            batch.head.after = std::min(batch.head.after, stored.head.after);
    });
    attempt([&] {
        for (SqliteRows row = database_->query(
                 "SELECT idx, version, attempts, flags, due, host, error FROM jobs "
                 "WHERE batch = ? AND version > 0 AND due >= 0",
                 number);
             row.next();) {
            const std::uint64_t index = row.number(0);
            const auto job = std::ranges::lower_bound(batch.jobs, index, {}, &StoredJob::index);
            if (job == batch.jobs.end() || job->index != index ||
                !attempt([&] { tables_->check(number, index, state_in(row, 1)); }))
                continue;
            job->state = state_in(row, 1);
            job->failure = failure_in(row, 5);
        }
    });
}

}  // namespace hearsay::host
