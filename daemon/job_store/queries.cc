// Reading jobs: for other holders, for workers and for people.
#include "daemon/job_store/sqlite_job_store.h"

namespace hearsay::host {

std::optional<JobBatch> SqliteJobStore::load(const BatchHead& head) {
    const auto batch = find(head);
    if (!batch) return std::nullopt;
    JobBatch loaded{batch->head, body_of(batch->number), {}};
    for (SqliteRows job = database_.query("SELECT idx, version, attempts, flags, due, host, error "
                                          "FROM jobs WHERE batch = ?",
                                          batch->number);
         job.next();)
        loaded.jobs.push_back(
            {static_cast<std::uint32_t>(job.number(0)), state_in(job, 1), failure_in(job, 5)});
    return loaded;
}

std::vector<std::pair<std::uint64_t, BatchHead>> SqliteJobStore::heads(std::uint64_t after,
                                                                       std::uint64_t until,
                                                                       std::size_t limit) {
    std::vector<std::pair<std::uint64_t, BatchHead>> found;
    for (SqliteRows row = database_.query(
             "SELECT * FROM batches WHERE number > ? AND number <= ? LIMIT ?", after, until, limit);
         row.next();)
        found.emplace_back(row.number(0), batch_in(row).head);
    return found;
}

std::uint64_t SqliteJobStore::count_jobs(std::uint64_t after, std::uint64_t until) {
    return *database_.number("SELECT count(*) FROM jobs WHERE batch > ? AND batch <= ?", after,
                             until);
}

JobStore::ReadyJobs SqliteJobStore::read(std::uint64_t after,
                                         const std::function<bool(std::string_view)>& wants) {
    ReadyJobs page{{}, after};
    std::uint64_t last_batch = 0;
    std::size_t rows = 0;
    std::size_t jobs = 0;
    std::size_t bytes = 0;
    SqliteRows job = database_.query(
        "SELECT place, batch, idx, topic, expires, version, attempts, flags, due "
        "FROM jobs WHERE place > ? ORDER BY place",
        after);
    for (; rows < 2 * kRowsPerStep && jobs < kPageJobs; ++rows) {
        if (!job.next()) {
            page.end = std::max(after, totals_.last_place);
            break;
        }
        if (wants(job.text(3)) && (job.is_null(4) || job.number(4) > now_ms_)) {
            if (job.number(1) != last_batch) {
                if (bytes >= kPageBytes || page.batches.size() == kPageBatches) break;
                page.batches.push_back({{}, body_of(last_batch = job.number(1)), {}});
                bytes += page.batches.back().bytes.size();
            }
            page.batches.back().jobs.push_back(
                {static_cast<std::uint32_t>(job.number(2)), state_in(job, 5)});
            ++jobs;
        }
        page.end = job.number(0);
    }
    read_to_ = std::max(read_to_, std::min(page.end, totals_.last_place));
    return page;
}

std::vector<ListedJob> SqliteJobStore::list(const JobQuery& query) {
    std::vector<ListedJob> listed;
    const auto add = [&](std::uint64_t from, std::uint64_t until_batch, std::uint64_t limit) {
        for (SqliteRows job = database_.query(
                 "SELECT uid, idx, batch, publisher, created, topic, "
                 "iif(place IS NOT NULL, 1, iif(due < ?1, 2, 3)) AS phase, version, attempts, "
                 "flags, due, host, error FROM jobs CROSS JOIN batches ON number = batch "
                 "WHERE (batch, idx) >= (?2, ?3) AND batch <= ?4 AND ?5 IN (0, phase) "
                 "ORDER BY batch, idx LIMIT ?6",
                 kNever, from >> kJobIndexBits, from % JobRange::kIndexEnd, until_batch,
                 static_cast<std::uint64_t>(query.phase), limit);
             job.next();)
            listed.push_back(
                {{job.fixed<crypto::Uid>(0), static_cast<std::uint32_t>(job.number(1))},
                 job.number(2) << kJobIndexBits | job.number(1),
                 job.fixed<crypto::NodeId>(3),
                 job.number(4),
                 std::string(job.text(5)),
                 static_cast<JobPhase>(job.number(6)),
                 state_in(job, 7),
                 failure_in(job, 11)});
    };
    if (query.ids.empty()) add(query.after + 1, totals_.last_batch, query.limit);
    for (const JobId& id : query.ids) {
        const auto batch = find(id.uid);
        if (!batch || id.index >= batch->head.count) continue;
        const std::size_t count = listed.size();
        add(batch->number << kJobIndexBits | id.index, batch->number, 1);
        if (listed.size() > count && listed.back().id != id) listed.pop_back();
    }
    return listed;
}

Bytes SqliteJobStore::bytes_of(const JobId& id) {
    const auto batch = find(id.uid);
    return batch ? body_of(batch->number) : Bytes();
}

api::Entries<std::uint64_t> SqliteJobStore::causes() {
    api::Entries<std::uint64_t> found;
    for (SqliteRows row = database_.query(
             "SELECT error, count(*) FROM (SELECT error, place FROM jobs INDEXED BY "
             "jobs_by_revision WHERE revision IS NOT NULL ORDER BY revision DESC LIMIT ?) "
             "WHERE place IS NULL AND error IS NOT NULL GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 3",
             kRowsPerStep);
         row.next();)
        found.emplace_back(error_line(row.text(0)), row.number(1));
    return found;
}

StoreStatus SqliteJobStore::status() {
    const auto oldest_ms = database_.number(
        "SELECT max(created, due) FROM jobs CROSS JOIN batches ON number = batch "
        "WHERE place IS NOT NULL ORDER BY place LIMIT 1");
    return {{totals_.waiting, totals_.delayed, totals_.failed, totals_.bytes, totals_.done,
             oldest_ms.value_or(0)},
            totals_.revision,
            totals_.last_batch,
            totals_.last_place,
            next_chores_ms(),
            has_room_()};
}

}  // namespace hearsay::host
