#pragma once

#include <set>

#include "daemon/job_store/deferred_deletions.h"
#include "daemon/job_store/job_twins.h"

namespace hearsay::host {

// Finds the jobs that an operator asks for. It changes nothing.
class JobListing {
public:
    JobListing(Sqlite& database, JobTables& tables, JobLines& lines, const JobTwins& twins,
               const DeferredDeletions& deferred)
        : database_(database), tables_(tables), lines_(lines), twins_(twins), deferred_(deferred) {}

    std::vector<ListedJob> list(const JobQuery& query);
    // See JobStore::longest_lines().
    std::vector<LineLength> longest_lines(std::uint64_t limit);
    // See JobStore::keys_of().
    std::set<crypto::Uid> keys_of(std::string_view job_id);
    // A job with an id is stored on this topic. Returns whether the topic is remembered.
    bool note_topic(std::string_view topic);

private:
    // With jobs on more topics, each search for a job id reads all jobs.
    static constexpr std::size_t kTopicsMax = 256;

    // Appends the jobs from one position to another.
    void read(const JobQuery& query, std::uint64_t first, std::uint64_t last,
              std::vector<ListedJob>& listed);

    Sqlite& database_;
    JobTables& tables_;
    JobLines& lines_;
    const JobTwins& twins_;
    const DeferredDeletions& deferred_;
    std::set<std::string, std::less<>> topics_;
    bool has_all_topics_ = false;  // of the open jobs with ids
};

}  // namespace hearsay::host
