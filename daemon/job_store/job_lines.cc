#include "daemon/job_store/job_lines.h"

#include <set>

namespace hearsay::host {
namespace {

// The column `standing`. A job with a lifetime steps aside when it fails, until it is retried.
enum class LineStanding : std::uint8_t { open, blocking, aside };

// `line` is the key's text, since `key` means the job id in this database. The first index repeats
// what decides the order, so SQLite notices a damaged row when the job is deleted.
constexpr const char* kLinesTable = R"(
    CREATE TABLE lines(batch INTEGER, idx, line, stamp, stream, addressed, standing,
                       PRIMARY KEY(batch, idx)) WITHOUT ROWID;
    CREATE INDEX lines_in_order ON lines(line, stamp, stream) WHERE standing < 2;
    CREATE INDEX lines_blocked ON lines(line, stamp, stream) WHERE standing = 1;
    PRAGMA user_version = 2;
)";

constexpr auto kBlocking = static_cast<std::uint64_t>(LineStanding::blocking);

std::uint64_t standing_of(const JobState& state, bool has_lifetime) {
    using enum LineStanding;
    const bool steps_aside = has_lifetime && !state.is_retried;
    return static_cast<std::uint64_t>(!state.is_set_aside() ? open
                                      : steps_aside         ? aside
                                                            : blocking);
}

}  // namespace

// The last statement fails if the table is missing, or its definition is damaged.
void JobLines::open() {
    exist_ = database_.number("PRAGMA user_version") == 2U ||
             database_.number("SELECT 1 FROM sqlite_master WHERE name = 'lines'");
    if (!exist_) return;
    highest_stamp_ = database_.number("SELECT max(stamp) FROM lines").value_or(0);
    blocked_count_ = *database_.number(
        "SELECT count(DISTINCT line) FROM lines INDEXED BY lines_blocked WHERE standing = 1");
    note_leader();
    database_.run(
        "SELECT batch, idx, line, stream, addressed FROM lines INDEXED BY lines_in_order "
        "WHERE standing < 2 LIMIT 0");
}

void JobLines::create() {
    if (!std::exchange(exist_, true)) database_.run_script(kLinesTable);
}

bool JobLines::is_blocked(std::string_view key) {
    return blocked_count_ > 0 &&
           database_.number(
               "SELECT 1 FROM lines INDEXED BY lines_blocked WHERE line = ? AND standing = 1", key);
}

bool JobLines::is_empty(std::string_view key) {
    return !exist_ || !database_.number(
                          "SELECT 1 FROM lines INDEXED BY lines_in_order WHERE line = ? AND "
                          "standing < 2 LIMIT 1",
                          key);
}

void JobLines::add(std::uint64_t batch, std::uint64_t stream, const StoredJob& job, bool is_first) {
    const JobLine& line = *job.line;
    create();
    const std::uint64_t standing = standing_of(job.state, job.expires_ms != 0);
    const bool was_blocked = !is_first && is_blocked(line.key);
    if (standing == kBlocking && !was_blocked) ++blocked_count_;
    database_.run("INSERT INTO lines VALUES (?, ?, ?, ?, ?, ?, ?)", batch, job.index,
                  std::string_view(line.key), line.stamp, stream, line.is_addressed, standing);
    const bool is_last = line.stamp > highest_stamp_;
    highest_stamp_ = std::max(highest_stamp_, line.stamp);
    if (is_first) return;
    if (!is_last)
        reorder(line.key);
    else if (!was_blocked)
        note_leader();
}

std::optional<JobLine> JobLines::find(std::uint64_t batch, std::uint64_t index) {
    if (!exist_) return std::nullopt;
    SqliteRows row = database_.query(
        "SELECT line, stamp, addressed FROM lines WHERE batch = ? AND idx = ?", batch, index);
    if (!row.next()) return std::nullopt;
    return JobLine{std::string(row.text(0)), row.number(1), row.number(2) != 0};
}

void JobLines::follow_state(std::uint64_t batch, std::uint64_t index, const JobLine& line,
                            const JobState& state, bool has_lifetime) {
    const std::uint64_t standing = standing_of(state, has_lifetime);
    const bool was_blocked = is_blocked(line.key);
    database_.run("UPDATE lines SET standing = ?3 WHERE batch = ?1 AND idx = ?2 AND standing != ?3",
                  batch, index, standing);
    if (!was_blocked && standing == kBlocking) ++blocked_count_;
    if (was_blocked && !is_blocked(line.key)) --blocked_count_;
    reorder(line.key);
}

void JobLines::erase(std::uint64_t batch, std::uint32_t first, std::uint32_t last) {
    if (!exist_) return;
    std::vector<std::string> keys;  // in the order of their jobs, which they keep in their turns
    std::set<std::string, std::less<>> seen;
    std::set<std::string> blocked;
    for (SqliteRows row = database_.query(
             "SELECT line, standing FROM lines WHERE batch = ? AND idx BETWEEN ? AND ?", batch,
             first, last);
         row.next();) {
        if (seen.emplace(row.text(0)).second) keys.emplace_back(row.text(0));
        if (row.number(1) == kBlocking) blocked.emplace(row.text(0));
    }
    database_.run("DELETE FROM lines WHERE batch = ? AND idx BETWEEN ? AND ?", batch, first, last);
    for (const std::string& key : blocked)
        if (blocked_count_ > 0 && !is_blocked(key)) --blocked_count_;
    for (const std::string& key : keys) reorder(key);
}

void JobLines::renumber(std::uint64_t batch, std::uint64_t new_number) {
    if (exist_) database_.run("UPDATE lines SET batch = ? WHERE batch = ?", new_number, batch);
}

// A job that has just come to the front has pushed the former first one to the second position.
void JobLines::reorder(std::string_view key) {
    std::vector<std::array<std::uint64_t, 3>> moves;  // batch, index and the new place
    bool is_first = true;
    bool is_offered = false;  // the first job
    for (SqliteRows job = database_.query(
             "SELECT batch, idx, place, jobs.batch FROM lines INDEXED BY lines_in_order LEFT JOIN "
             "jobs USING (batch, idx) WHERE line = ? AND standing < 2 ORDER BY stamp, stream "
             "LIMIT 2",
             key);
         job.next(); is_first = false) {
        if (job.is_null(3)) throw SqliteError::damage("a key leads to no job");
        if (is_first) is_offered = !job.is_null(2);
        if (!is_first && is_offered) note_leader();
        if (job.is_null(2) || is_first == (job.number(2) != kFollowerPlace)) continue;
        moves.push_back({job.number(0), job.number(1), is_first ? ++last_place_ : kFollowerPlace});
    }
    for (const auto& [batch, index, place] : moves)
        database_.run("UPDATE jobs SET place = ? WHERE batch = ? AND idx = ?", place, batch, index);
}

// A failed job behind the first one, as after a partition, is going to block its key as well.
std::optional<BlockedLines> JobLines::find_blocked() {
    if (blocked_count_ == 0) return std::nullopt;
    SqliteRows first = database_.query(
        "SELECT line, uid, idx FROM lines INDEXED BY lines_blocked CROSS JOIN batches ON number = "
        "batch WHERE standing = 1 ORDER BY line, stamp, lines.stream LIMIT 1");
    if (!first.next()) return std::nullopt;
    return BlockedLines{blocked_count_,
                        std::string(first.text(0)),
                        {first.fixed<crypto::Uid>(1), static_cast<std::uint32_t>(first.number(2))}};
}

std::vector<LineLength> JobLines::find_longest(std::uint64_t longest, std::uint64_t blocked) {
    std::vector<LineLength> found;
    if (!exist_) return found;
    for (SqliteRows row = database_.query(
             "SELECT line, jobs, EXISTS (SELECT 1 FROM lines INDEXED BY lines_blocked "
             "WHERE line = listed.line AND standing = 1) FROM ("
             "SELECT * FROM (SELECT line, count(*) AS jobs FROM lines INDEXED BY lines_in_order "
             "WHERE standing < 2 GROUP BY line ORDER BY 2 DESC, 1 LIMIT ?1) "
             "UNION SELECT line, (SELECT count(*) FROM lines INDEXED BY lines_in_order "
             "WHERE line = blocked.line AND standing < 2) FROM (SELECT DISTINCT line FROM lines "
             "INDEXED BY lines_blocked WHERE standing = 1 LIMIT ?2) AS blocked"
             ") AS listed",
             longest, blocked);
         row.next();)
        found.push_back({std::string(row.text(0)), row.number(1), row.number(2) != 0});
    return found;
}

}  // namespace hearsay::host
