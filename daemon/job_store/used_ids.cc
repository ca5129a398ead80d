#include "daemon/job_store/used_ids.h"

#include <algorithm>

namespace hearsay::host {
namespace {

constexpr auto kKeyKeptForMs =
    static_cast<std::uint64_t>(JobStore::kKeyKeptFor / std::chrono::milliseconds(1));

}  // namespace

bool are_twins(std::uint64_t one_ms, std::uint64_t other_ms) {
    return std::max(one_ms, other_ms) - std::min(one_ms, other_ms) < kKeyKeptForMs;
}

void UsedIds::open() {
    count_ = *database_.number("SELECT count(*) FROM keys");
    find_recent();
}

void UsedIds::clear() {
    database_.run("DELETE FROM keys");
    hashes_.reset();
    count_ = recent_after_ = 0;
}

void UsedIds::find_recent() {
    recent_after_ = 0;
    if (count_ <= recent_max_) return;
    recent_after_ = database_
                        .number("SELECT revision FROM keys ORDER BY revision DESC LIMIT 1 OFFSET ?",
                                recent_max_)
                        .value_or(0);
}

std::optional<std::uint64_t> UsedIds::used_at(const crypto::Uid& key) {
    SqliteRows row = database_.query("SELECT at, revision FROM keys WHERE key = ?", key.view());
    if (!row.next()) return std::nullopt;
    tables_.check(JobChanges::UsedKey{key, row.number(0)}, row.number(1));
    return row.number(0);
}

bool UsedIds::add(const JobChanges::UsedKey& used) {
    const std::optional<std::uint64_t> earlier_ms = used_at(used.key);
    if (earlier_ms >= used.at_ms) return false;
    if (!earlier_ms) ++count_;
    ++unhashed_;
    database_.run("INSERT OR REPLACE INTO keys VALUES (?, ?, ?)", used.key.view(), used.at_ms,
                  ++revision_);
    return true;
}

bool UsedIds::may_lack(const JobChanges::UsedKey& used, const JobChanges& page) {
    return used.at_ms > floor_ms_ && !was_in_table(used, page);
}

void UsedIds::read(std::uint64_t after, std::uint64_t until, JobChanges& page) {
    for (SqliteRows row = database_.query("SELECT * FROM keys WHERE revision > ? AND revision <= ?",
                                          after, until);
         row.next();) {
        page.keys.push_back({row.fixed<crypto::Uid>(0), row.number(1)});
        if (!was_in_table(page.keys.back(), page)) tables_.check(page.keys.back(), row.number(2));
    }
}

std::uint64_t UsedIds::read_older(std::uint64_t until, JobChanges& page) {
    const std::uint64_t after =
        database_
            .number(
                "SELECT revision FROM keys WHERE revision <= ? ORDER BY 1 DESC LIMIT 1 OFFSET ?",
                until, kOlderPerPage)
            .value_or(0);
    read(after, until, page);
    return after;
}

// After a restart holders send each other all their recent ids. One scan of the table then replaces
// a search for each, on both sides. The plus keeps SQLite from reading the index instead.
bool UsedIds::was_in_table(const JobChanges::UsedKey& used, const JobChanges& page) {
    const auto hash_of = [](const crypto::Uid& key, std::uint64_t at_ms) {
        return checksum_of(key.view()) + at_ms;
    };
    if (!hashes_ && !page.is_last) {
        hashes_.emplace();
        unhashed_ = 0;
        for (SqliteRows row = database_.query(
                 "SELECT key, at FROM keys WHERE +revision > ? ORDER BY key", recent_after_);
             row.next();)
            hashes_->push_back(hash_of(row.fixed<crypto::Uid>(0), row.number(1)));
        std::sort(hashes_->begin(), hashes_->end());
    }
    return hashes_ &&
           std::binary_search(hashes_->begin(), hashes_->end(), hash_of(used.key, used.at_ms));
}

// Ids go in the order of their revisions, which has an index, and is nearly that of their times.
bool UsedIds::forget_oldest(std::uint64_t count_max, std::uint64_t now_ms, std::uint64_t step) {
    std::uint64_t found = 0;
    std::uint64_t last = 0;
    std::uint64_t oldest_ms = now_ms;
    for (SqliteRows row = database_.query("SELECT revision, at FROM keys ORDER BY 1 LIMIT ?",
                                          std::min(step, count_ - std::min(count_, recent_max_)));
         row.next() && (count_ - found > count_max || row.number(1) + kKeyKeptForMs <= now_ms);
         ++found) {
        last = row.number(0);
        oldest_ms = std::min(oldest_ms, row.number(1));
    }
    if (found > 0) {
        database_.run("DELETE FROM keys WHERE revision <= ?", last);
        count_ -= database_.changes();
        floor_ms_ = std::max(floor_ms_, oldest_ms);
    }
    if (found == step) return false;
    find_recent();
    // A new scan costs in proportion to the table, so it waits until a share of the ids is new.
    if (unhashed_ > count_ / 16) hashes_.reset();
    return true;
}

}  // namespace hearsay::host
