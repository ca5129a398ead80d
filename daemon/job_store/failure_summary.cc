#include "daemon/job_store/failure_summary.h"

namespace hearsay::host {

// It looks at the jobs that have changed last. Choices are changes too, and may have crowded out
// the failures. So a queue with job ids adds the jobs that are due next.
const FailureSummary::Summary& FailureSummary::summary() {
    constexpr std::size_t kCausesMax = 3;
    if (summary_) return *summary_;
    Summary found;
    for (SqliteRows row = database_.query(
             "SELECT error, count(*), sum(due < ?3 AND attempts > 0), sum((due < ?3) * attempts) "
             "FROM (SELECT * FROM (SELECT revision, error, place, due, attempts FROM jobs INDEXED "
             "BY jobs_by_revision WHERE revision IS NOT NULL ORDER BY revision DESC LIMIT ?1) "
             "UNION SELECT * FROM (SELECT revision, error, place, due, attempts FROM jobs INDEXED "
             "BY jobs_by_due WHERE place IS NULL ORDER BY due LIMIT ?2)) "
             "WHERE place IS NULL AND error IS NOT NULL GROUP BY 1 ORDER BY 2 DESC, 1",
             rows_max_, twins_.has_job_with_id() ? rows_max_ : 0, kNever);
         row.next();) {
        if (found.causes.size() < kCausesMax)
            found.causes.emplace_back(error_line(row.text(0)), row.number(1));
        found.retries.jobs += row.number(2);
        found.retries.attempts += row.number(3);
    }
    return summary_.emplace(std::move(found));
}

}  // namespace hearsay::host
