#include "daemon/job_store/job_ends.h"

namespace hearsay::host {

// The second statement fails if the definition is damaged.
void JobEnds::open() {
    database_.run(
        "CREATE TABLE IF NOT EXISTS ends(number INTEGER PRIMARY KEY, uid, first, last, how, at)");
    database_.run("SELECT number, uid, first, last, how, at FROM ends LIMIT 0");
}

void JobEnds::add(const crypto::Uid& batch, std::uint32_t first, std::uint32_t last, JobEnd end) {
    database_.run("INSERT INTO ends VALUES (NULL, ?, ?, ?, ?, ?)", batch.view(), first, last,
                  static_cast<std::uint64_t>(end.how), end.at_ms);
    if (added_++ % kTrimInterval == 0)
        database_.run("DELETE FROM ends WHERE number <= last_insert_rowid() - ?", kCountMax);
}

// A later range may span a job that had already ended.
JobEnd JobEnds::find(const JobId& id) {
    SqliteRows row = database_.query(
        "SELECT how, at FROM ends WHERE uid = ? AND ? BETWEEN first AND last ORDER BY number",
        id.uid.view(), id.index);
    if (!row.next() || row.number(0) > static_cast<std::uint64_t>(JobEnd::How::cancelled))
        return {};
    return {static_cast<JobEnd::How>(row.number(0)), std::min(row.number(1), kNever)};
}

}  // namespace hearsay::host
