#include "daemon/job_store/job_listing.h"

#include <algorithm>
#include <array>

#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {
namespace {

static_assert(static_cast<int>(JobPhase::retrying) == 5);

// The table `lines` comes first for the jobs of one key, so that no other job is looked up.
std::string listing_statement(bool is_of_line, bool is_backwards) {
    return std::string(
               "SELECT uid, idx, batch, publisher, created, topic, iif(place IS NOT NULL, 1, "
               "iif(due < ?1, 2, 3)) AS phase, version, attempts, flags, due, host, error FROM ") +
           (is_of_line ? "lines CROSS JOIN jobs USING (batch, idx)" : "jobs") +
           " CROSS JOIN batches ON number = batch WHERE " + (is_of_line ? "line" : "''") +
           " = ?2 AND (batch, idx) >= (?3, ?4) AND (batch, idx) <= (?5, ?6) "
           "AND (?7 IN (0, phase) OR (?7 = 5 AND attempts > 0 AND phase < 3)) "
           "AND NOT (?8 AND EXISTS (SELECT 1 FROM jobs AS twin WHERE twin.key = jobs.key "
           "AND (twin.batch, twin.idx) < (jobs.batch, jobs.idx))) ORDER BY " +
           (is_backwards ? "batch DESC, idx DESC" : "batch, idx");
}

}  // namespace

std::vector<ListedJob> JobListing::list(const JobQuery& query) {
    std::vector<ListedJob> listed;
    if (!query.line.empty() && !lines_.exist()) return listed;
    if (query.ids.empty() && query.is_backwards)
        read(query, 0, query.after == 0 ? kNever : query.after - 1, listed);
    else if (query.ids.empty())
        read(query, query.after + 1, kNever, listed);
    for (const JobId& id : query.ids) {
        const auto batch = tables_.find(id.uid);
        if (!batch || id.index >= batch->head.count) continue;
        const std::uint64_t position = batch->number << kJobIndexBits | id.index;
        read(query, position, position, listed);
    }
    for (std::uint64_t last = 0; ListedJob & job : listed) {
        const std::uint64_t batch = job.position >> kJobIndexBits;
        if (std::exchange(last, batch) != batch) tables_.check_uid(batch);
        job.line = lines_.find(batch, job.id.index).value_or(JobLine()).key;
    }
    return listed;
}

// A later twin is left out unless it is named, since its publisher was told that it is a duplicate.
void JobListing::read(const JobQuery& query, std::uint64_t first, std::uint64_t last,
                      std::vector<ListedJob>& listed) {
    static const std::array kStatements{
        listing_statement(false, false), listing_statement(false, true),
        listing_statement(true, false), listing_statement(true, true)};
    const std::string& statement =
        kStatements.at((query.line.empty() ? 0U : 2U) + (query.is_backwards ? 1U : 0U));
    const std::size_t size_max = listed.size() + (query.ids.empty() ? query.limit : 1);
    for (SqliteRows job = database_.query(
             statement.c_str(), kNever, std::string_view(query.line), first >> kJobIndexBits,
             first % JobRange::kIndexEnd, last >> kJobIndexBits, last % JobRange::kIndexEnd,
             static_cast<std::uint64_t>(query.phase), query.ids.empty() && twins_.may_exist());
         listed.size() < size_max && job.next();) {
        if (deferred_.contains(job.number(2), job.number(1))) continue;
        listed.push_back({{job.fixed<crypto::Uid>(0), static_cast<std::uint32_t>(job.number(1))},
                          job.number(2) << kJobIndexBits | job.number(1),
                          job.fixed<crypto::NodeId>(3),
                          job.number(4),
                          std::string(job.text(5)),
                          static_cast<JobPhase>(job.number(6)),
                          tables_.state_of(job.number(2), job.number(1), job, 7),
                          failure_in(job, 11)});
    }
}

// The rows of done jobs make a line seem longer, so each such line may displace another.
std::vector<LineLength> JobListing::longest_lines(std::uint64_t limit) {
    std::vector<LineLength> lines = lines_.find_longest(limit + deferred_.count_runs(), limit);
    for (LineLength& line : lines) line.jobs -= deferred_.count_jobs_of(line.key);
    std::ranges::sort(lines, [](const LineLength& one, const LineLength& other) {
        return std::tie(other.jobs, one.key) < std::tie(one.jobs, other.key);
    });
    std::vector<LineLength> listed;
    for (LineLength& line : lines)
        if (listed.size() < limit || (line.is_blocked && listed.size() < 2 * limit))
            listed.push_back(std::move(line));
    return listed;
}

bool JobListing::note_topic(std::string_view topic) {
    if (topics_.contains(topic)) return true;
    const bool has_room = topics_.size() < kTopicsMax;
    if (has_room) topics_.emplace(topic);
    has_all_topics_ &= has_room;
    return has_room;
}

// A database has only the hash of a job's topic and id, so the id is tried with each topic. The
// plus makes SQLite read the table in its order, and not by way of the index.
std::set<crypto::Uid> JobListing::keys_of(std::string_view job_id) {
    std::set<crypto::Uid> keys;
    if (!std::exchange(has_all_topics_, true))
        for (SqliteRows job = database_.query("SELECT topic, key FROM jobs WHERE +key IS NOT NULL");
             keys.size() < kTopicsMax && job.next();)
            if (const auto key = job.fixed<crypto::Uid>(1);
                !note_topic(job.text(0)) && key == key_of_job_id(job.text(0), job_id))
                keys.insert(key);
    for (const std::string& topic : topics_) keys.insert(key_of_job_id(topic, job_id));
    return keys;
}

}  // namespace hearsay::host
