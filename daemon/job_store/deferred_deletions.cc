#include "daemon/job_store/deferred_deletions.h"

namespace hearsay::host {

std::optional<DeferredDeletions::Growth> DeferredDeletions::defer(const BatchRow& batch,
                                                                  std::uint32_t first,
                                                                  std::uint32_t last) {
    if (last + 1 >= batch.head.count) return std::nullopt;
    Run run{batch, ""};
    {
        SqliteRows job = database_.query(
            "SELECT idx, place, line, addressed FROM jobs LEFT JOIN lines USING (batch, idx) "
            "WHERE batch = ? AND idx BETWEEN ? AND ? ORDER BY idx LIMIT 1",
            batch.number, first, last);
        if (!job.next() || job.is_null(2) || job.number(3) != 0) return std::nullopt;
        run.first = run.head = static_cast<std::uint32_t>(job.number(0));
        run.place = job.number(1);
        run.key = job.text(2);
    }
    const auto known = by_key_.find(run.key);
    if (known != by_key_.end()) {
        const Run& earlier = known->second->second;
        if (earlier.batch.number != batch.number || run.first < earlier.first ||
            run.first > earlier.head)
            return std::nullopt;
        if (last < earlier.head) return Growth{};
        run = earlier;
    }
    const Growth growth{run.head, last + 1 - run.head, run.place};
    if (last + 1 - run.first > kRunLengthMax || jobs_ + growth.count > kJobsMax ||
        (known == by_key_.end() && runs_.size() >= kRunsMax) || !can_pass(run, last + 1))
        return std::nullopt;

    const auto entry = runs_.try_emplace({batch.number, run.first}, std::move(run)).first;
    Run& stored = entry->second;
    by_key_.emplace(stored.key, entry);
    by_place_.erase(stored.place);
    stored.head = last + 1;
    stored.place = ++last_place_;
    by_place_.emplace(stored.place, &stored);
    jobs_ += growth.count;
    bytes_ += growth.count * batch.bytes_per_job();
    return growth;
}

// Returns whether the invariant would hold with that head.
bool DeferredDeletions::can_pass(const Run& run, std::uint32_t next_head) {
    const std::uint32_t count = next_head + 1 - run.head;
    SqliteRows job = database_.query(
        "SELECT batch, idx FROM lines INDEXED BY lines_in_order WHERE line = ? AND standing < 2 "
        "ORDER BY stamp, stream LIMIT ? OFFSET ?",
        std::string_view(run.key), count, run.head - run.first);
    for (std::uint32_t index = run.head; index <= next_head; ++index)
        if (!job.next() || job.number(0) != run.batch.number || job.number(1) != index)
            return false;
    return database_.number(
               "SELECT count(*) FROM jobs WHERE batch = ? AND idx BETWEEN ? AND ? AND place IS NOT "
               "NULL AND due = 0 AND coalesce(revision, key, expires) IS NULL",
               run.batch.number, run.head, next_head) == count;
}

DeferredDeletions::Run DeferredDeletions::take(Runs::iterator entry) {
    const Run& run = entry->second;
    database_.run("UPDATE jobs SET place = ? WHERE batch = ? AND idx = ?", run.place,
                  run.batch.number, run.head);
    jobs_ -= run.head - run.first;
    bytes_ -= (run.head - run.first) * run.batch.bytes_per_job();
    by_key_.erase(run.key);
    by_place_.erase(run.place);
    return std::move(runs_.extract(entry).mapped());
}

std::vector<DeferredDeletions::Run> DeferredDeletions::take_of_key(std::string_view key) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) return {};
    return {take(found->second)};
}

std::vector<DeferredDeletions::Run> DeferredDeletions::take_within(std::uint64_t batch,
                                                                   std::uint32_t first,
                                                                   std::uint32_t last) {
    std::vector<Run> taken;
    for (auto next = runs_.lower_bound({batch, first - std::min(first, kRunLengthMax)});
         next != runs_.end() && next->first <= Position(batch, last);)
        if (const auto entry = next++; entry->second.head >= first) taken.push_back(take(entry));
    return taken;
}

std::vector<DeferredDeletions::Run> DeferredDeletions::take_if(
    const std::function<bool(const Run&)>& is_taken) {
    std::vector<Run> taken;
    for (auto next = runs_.begin(); next != runs_.end();)
        if (const auto entry = next++; is_taken(entry->second)) taken.push_back(take(entry));
    return taken;
}

bool DeferredDeletions::contains(std::uint64_t batch, std::uint64_t index) const {
    const auto later = runs_.upper_bound({batch, index});
    if (later == runs_.begin()) return false;
    const Run& run = std::prev(later)->second;
    return run.batch.number == batch && index < run.head;
}

const DeferredDeletions::Run* DeferredDeletions::next_after(std::uint64_t place) const {
    const auto found = by_place_.upper_bound(place);
    return found == by_place_.end() ? nullptr : found->second;
}

std::uint64_t DeferredDeletions::count_jobs_of(std::string_view key) const {
    const auto found = by_key_.find(key);
    return found == by_key_.end() ? 0 : found->second->second.head - found->second->second.first;
}

}  // namespace hearsay::host
