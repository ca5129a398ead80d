// What is done, and how databases learn from each other.
#include "daemon/job_store/sqlite_job_store.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kIndexMask = JobRange::kIndexEnd - 1;
constexpr auto kKeyKeptForMs =
    static_cast<std::uint64_t>(JobStore::kKeyKeptFor / std::chrono::milliseconds(1));

}  // namespace

bool SqliteJobStore::is_done(std::uint64_t stream, std::uint64_t first, std::uint64_t last) {
    return database_.number(
               "SELECT last FROM done WHERE stream = ? AND first <= ? ORDER BY first DESC LIMIT 1",
               stream, first) >= last;
}

// Ranges that touch become one, with a new revision.
void SqliteJobStore::note_done(JobChanges::Done done) {
    for (SqliteRows range = database_.query("SELECT first, last, at FROM done WHERE stream = ? "
                                            "AND first <= ? ORDER BY first DESC",
                                            done.stream, done.last + 1);
         range.next() && range.number(1) + 1 >= done.first;) {
        if (range.number(0) <= done.first && range.number(1) >= done.last &&
            range.number(2) >= done.at_ms)
            return;
        done = {done.stream, std::min(done.first, range.number(0)),
                std::max(done.last, range.number(1)), std::max(done.at_ms, range.number(2))};
    }
    database_.run("DELETE FROM done WHERE stream = ? AND first BETWEEN ? AND ?", done.stream,
                  done.first, done.last);
    database_.run("INSERT INTO done VALUES (?, ?, ?, ?, ?)", done.stream, done.first, done.last,
                  std::max(done.at_ms, totals_.done_floor_ms + 1), ++totals_.revision);
}

// With its first job go the batches before it that have none, and with its last the unused indexes.
void SqliteJobStore::note_done(const BatchHead& head, std::uint32_t first, std::uint32_t last) {
    const std::uint64_t base = head.seq << kJobIndexBits;
    note_done({head.stream, first == 0 ? (head.after + 1) << kJobIndexBits : base + first,
               base + (last + 1 == head.count ? kIndexMask : last), now_ms_});
}

bool SqliteJobStore::has(const BatchHead& head) {
    const std::uint64_t base = head.seq << kJobIndexBits;
    const auto batch = find(head);
    if (batch && batch->head.after <= head.after) return true;
    // A holder that has taken a batch from the flood learns only now what came before it.
    const std::uint64_t first = (head.after + 1) << kJobIndexBits;
    if (first < base && is_done(head.stream, base, base) && !is_done(head.stream, first, base))
        note_done({head.stream, first, base, now_ms_});
    if (!batch) return is_done(head.stream, base, base + head.count - 1);
    database_.run("UPDATE batches SET after = ? WHERE number = ?", head.after, batch->number);
    return true;
}

bool SqliteJobStore::is_key_used(const crypto::Uid& key) {
    const auto at_ms = database_.number("SELECT at FROM keys WHERE key = ?", key.view());
    return at_ms && *at_ms + kKeyKeptForMs > now_ms_;
}

// Another host may have done a twin of the job that is open here.
void SqliteJobStore::use_key(const crypto::Uid& key, std::uint64_t at_ms) {
    if (is_key_used(key)) return;
    database_.run("INSERT OR REPLACE INTO keys VALUES (?, ?, ?)", key.view(), at_ms,
                  ++totals_.revision);
    Batch batch;
    std::uint32_t index = 0;
    {
        SqliteRows twin = database_.query(
            "SELECT idx, batches.* FROM jobs JOIN batches ON number = batch WHERE key = ?",
            key.view());
        if (!twin.next()) return;
        index = static_cast<std::uint32_t>(twin.number(0));
        batch = batch_in(twin, 1);
    }
    finish(batch, index, index);
}

JobChanges SqliteJobStore::changes(std::uint64_t after) {
    JobChanges found;
    const auto end = database_.number(
        "SELECT revision FROM done WHERE revision > ?1 UNION ALL "
        "SELECT revision FROM keys WHERE revision > ?1 UNION ALL "
        "SELECT revision FROM jobs WHERE revision > ?1 ORDER BY 1 LIMIT 1 OFFSET ?2",
        after, kRowsPerStep);
    found.is_last = !end;
    found.end = end.value_or(totals_.revision);
    for (SqliteRows row = database_.query("SELECT * FROM done WHERE revision > ? AND revision <= ?",
                                          after, found.end);
         row.next();)
        found.done.push_back({row.number(0), row.number(1), row.number(2), row.number(3)});
    for (SqliteRows row = database_.query("SELECT * FROM keys WHERE revision > ? AND revision <= ?",
                                          after, found.end);
         row.next();)
        found.keys.push_back({row.fixed<crypto::Uid>(0), row.number(1)});
    for (SqliteRows row = database_.query(
             "SELECT uid, idx, version, attempts, flags, due, host, error, batch FROM jobs "
             "CROSS JOIN batches ON number = batch WHERE revision > ? AND revision <= ?",
             after, found.end);
         row.next();) {
        found.last_batch = std::max(found.last_batch, row.number(8));
        found.states.push_back(
            {{row.fixed<crypto::Uid>(0), static_cast<std::uint32_t>(row.number(1))},
             state_in(row, 2),
             failure_in(row, 6)});
    }
    return found;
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
        batches.push_back(batch_in(row));
    std::uint64_t count = 0;
    for (const Batch& batch : batches) {
        const std::uint64_t base = batch.head.seq << kJobIndexBits;
        count += erase(batch, static_cast<std::uint32_t>(std::max(done.first, base) - base),
                       static_cast<std::uint32_t>(std::min(done.last - base, kIndexMask)),
                       Erasure::finished);
    }
    // Or hosts would for ever tell each other what each has just forgotten.
    if (count > 0 || done.at_ms > totals_.done_floor_ms) note_done(done);
}

void SqliteJobStore::merge(const JobChanges& changes) {
    for (const JobChanges::Done& done : changes.done) merge_done(done);
    for (const auto& [key, at_ms] : changes.keys)
        if (at_ms > totals_.keys_floor_ms && at_ms + kKeyKeptForMs > now_ms_) use_key(key, at_ms);
    for (const auto& [id, state, failure] : changes.states)
        if (const auto batch = find(id.uid)) set_state(*batch, id.index, state, &failure);
}

void SqliteJobStore::forget_oldest() {
    if (const auto floor = database_.number("SELECT at FROM done ORDER BY at DESC LIMIT 1 OFFSET ?",
                                            remembered_max_))
        database_.run("DELETE FROM done WHERE at <= ?", totals_.done_floor_ms = *floor);
    if (const auto floor = database_.number("SELECT at FROM keys ORDER BY at DESC LIMIT 1 OFFSET ?",
                                            remembered_max_))
        database_.run("DELETE FROM keys WHERE at <= ?", totals_.keys_floor_ms = *floor);
}

}  // namespace hearsay::host
