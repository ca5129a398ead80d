// What time asks of a database.
#include "daemon/gossip/told/kept.h"
#include "daemon/job_store/sqlite_job_store.h"
#include "daemon/messaging/port/unset_clock.h"

namespace hearsay::host {
namespace {

// No delay is longer, so a job that is due still later was dated by a wrong clock.
constexpr std::uint64_t kDelayMsMax =
    gossip::KeptMessage::kLifetimeMsMax + std::uint64_t{86'400'000};
// 4 MiB. Less is left for the next jobs.
constexpr std::uint64_t kFreePagesMin = 1024;

}  // namespace

// Each page that is freed while most are in use would move another.
bool SqliteJobStore::has_pages_to_free() {
    const std::uint64_t unused = *database_.number("PRAGMA freelist_count");
    return unused > kFreePagesMin && 4 * unused > 3 * *database_.number("PRAGMA page_count");
}

std::uint64_t SqliteJobStore::next_chores_ms() {
    if (totals_.revision - trimmed_at_revision_ > remembered_max_ / 4 || has_pages_to_free())
        return now_ms_;
    const auto due_ms = database_.number("SELECT min(due) FROM jobs WHERE place IS NULL");
    const auto expires_ms = database_.number(
        "SELECT min(expires) FROM jobs WHERE expires IS NOT NULL AND due < 9223372036854775807");
    return std::min(due_ms.value_or(kNever), expires_ms.value_or(kNever));
}

void SqliteJobStore::do_chores() {
    struct Found {
        Batch batch;
        std::uint32_t index = 0;
        JobState state;
    };
    const auto all_of = [](SqliteRows rows) {
        std::vector<Found> found;
        while (rows.next())
            found.push_back(
                {batch_in(rows, 5), static_cast<std::uint32_t>(rows.number(0)), state_in(rows, 1)});
        return found;
    };

    const JobFailure expiry{{}, "expired"};
    for (auto& [batch, index, state] : all_of(database_.query(
             "SELECT idx, version, attempts, flags, due, batches.* FROM jobs CROSS JOIN batches ON "
             "number = batch WHERE expires IS NOT NULL AND due < 9223372036854775807 "
             "AND expires <= ? LIMIT ?",
             now_ms_, kRowsPerStep))) {
        ++state.version;
        state.due_ms = kNever;
        set_state(batch, index, state, &expiry);
    }

    const auto make_due = [&](std::uint64_t from_ms, std::uint64_t until_ms) {
        return all_of(database_.query(
            "SELECT idx, version, attempts, flags, due, batches.* FROM jobs CROSS JOIN batches ON "
            "number = batch WHERE place IS NULL AND due BETWEEN ? AND ? ORDER BY due LIMIT ?",
            from_ms, until_ms, kRowsPerStep));
    };
    for (const auto& [batch, index, state] : make_due(0, now_ms_)) {
        database_.run("UPDATE jobs SET place = ? WHERE batch = ? AND idx = ?", ++totals_.last_place,
                      batch.number, index);
        --totals_.delayed;
        ++totals_.waiting;
    }
    if (!is_of_unset_clock({now_ms_}, {kNever}))
        for (auto& [batch, index, state] : make_due(now_ms_ + kDelayMsMax, kNever - 1)) {
            ++state.version;
            state.due_ms = 0;
            set_state(batch, index, state, nullptr);
        }

    if (totals_.revision - trimmed_at_revision_ > remembered_max_ / 4) {
        forget_oldest();
        trimmed_at_revision_ = totals_.revision;
    }
    if (has_pages_to_free()) database_.run("PRAGMA incremental_vacuum(4096)");
}

}  // namespace hearsay::host
