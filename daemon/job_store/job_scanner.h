#pragma once

#include "daemon/job_store/job_tables.h"

namespace hearsay::host {

// Reads what it can of a database that may be damaged, for salvage and for `hearsay queue import`.
// All that follows from a job's message is taken from the signed batch, and the rest from rows that
// agree with their copies. It throws SqliteError only if trying again may help.
//
// It holds 8 bytes for each job, and one page.
class JobScanner {
public:
    // A page ends at the first of these. It is stored in about a tenth of a second.
    static constexpr std::size_t kPageJobs = 8192;
    static constexpr std::size_t kPageBatches = 1024;
    static constexpr std::size_t kPageBytes = std::size_t{4} << 20;

    struct Options {
        crypto::NetworkId network;
        // Others for which the jobs may have been signed.
        std::vector<crypto::NetworkId> former_networks{};
        // This daemon has verified the jobs before, so a right checksum stands for the signature.
        bool is_own = false;
        // The disk is not going to recover, so what it cannot read counts as lost.
        bool skips_unreadable = false;
    };
    struct Page {
        std::vector<JobBatch> batches;
        std::uint64_t jobs = 0;
        std::uint64_t unreadable = 0;  // further jobs, which are damaged or not proven
        bool has_former = false;       // jobs of a former network
    };

    // It may repair the file: see sqlite_repair.h.
    JobScanner(const std::string& path, Options options);

    // By its totals; nullopt: they cannot be read.
    const std::optional<StoreProgress>& progress() const { return progress_; }
    // The ranges of done jobs and the used keys that are proven.
    JobChanges read_finished();
    Page read_page();
    std::uint64_t jobs_left() const { return jobs_.size() - next_; }

private:
    // False: it has met damage, and has ended there.
    bool attempt(const std::function<void()>& read) const;
    void open(const std::string& path);
    void list_jobs();
    void leave_out_done();
    std::optional<JobBatch> read_batch(std::span<const std::uint64_t> jobs);
    void read_states(std::uint64_t number, JobBatch& batch);

    Options options_;
    std::optional<Sqlite> database_;
    std::optional<JobTables> tables_;
    bool has_copies_ = false;
    std::optional<StoreProgress> progress_;
    std::vector<std::uint64_t> jobs_;  // their positions, ascending: see ListedJob
    std::size_t next_ = 0;
};

}  // namespace hearsay::host
