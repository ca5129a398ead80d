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

void UsedIds::clear() {
    database_.run("DELETE FROM keys");
    hashes_.reset();
}

std::optional<std::uint64_t> UsedIds::used_at(const crypto::Uid& key) {
    SqliteRows row = database_.query("SELECT at, revision FROM keys WHERE key = ?", key.view());
    if (!row.next()) return std::nullopt;
    tables_.check(JobChanges::UsedKey{key, row.number(0)}, row.number(1));
    return row.number(0);
}

bool UsedIds::add(const JobChanges::UsedKey& used) {
    if (used_at(used.key) >= used.at_ms) return false;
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

// After a restart holders send each other all their keys, and hand out no job meanwhile. One scan
// of the table then replaces a search for each key, on both sides.
bool UsedIds::was_in_table(const JobChanges::UsedKey& used, const JobChanges& page) {
    const auto hash_of = [](const crypto::Uid& key, std::uint64_t at_ms) {
        return checksum_of(key.view()) + at_ms;
    };
    if (!hashes_ && !page.is_last) {
        hashes_.emplace();
        for (SqliteRows row = database_.query("SELECT key, at FROM keys ORDER BY key"); row.next();)
            hashes_->push_back(hash_of(row.fixed<crypto::Uid>(0), row.number(1)));
        std::sort(hashes_->begin(), hashes_->end());
    }
    return hashes_ &&
           std::binary_search(hashes_->begin(), hashes_->end(), hash_of(used.key, used.at_ms));
}

void UsedIds::forget_oldest(std::uint64_t kept) {
    hashes_.reset();
    if (database_.number("SELECT count(*) FROM keys") <= kept) return;
    if (const auto floor =
            database_.number("SELECT at FROM keys ORDER BY at DESC LIMIT 1 OFFSET ?", kept))
        database_.run("DELETE FROM keys WHERE at <= ?", floor_ms_ = *floor);
}

}  // namespace hearsay::host
