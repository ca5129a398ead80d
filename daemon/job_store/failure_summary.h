#pragma once

#include "daemon/job_store/job_twins.h"

namespace hearsay::host {

// Sums up why jobs are delayed or have failed. A holder asks for that twice a second while jobs
// end, and it takes thousands of rows. So the result is kept until such a job changes.
class FailureSummary {
public:
    // It looks at `rows_max` jobs, and at twice as many if jobs have ids.
    FailureSummary(Sqlite& database, JobTwins& twins, std::size_t rows_max)
        : database_(database), twins_(twins), rows_max_(rows_max) {}

    // A job that has an error has been added, changed or deleted.
    void invalidate() { summary_.reset(); }

    // Returns the three most frequent errors with their counts.
    api::Entries<std::uint64_t> causes() { return summary().causes; }
    JobStore::Retries retries() { return summary().retries; }

private:
    struct Summary {
        api::Entries<std::uint64_t> causes;
        JobStore::Retries retries;
    };

    const Summary& summary();

    Sqlite& database_;
    JobTwins& twins_;
    std::size_t rows_max_;
    std::optional<Summary> summary_;
};

}  // namespace hearsay::host
