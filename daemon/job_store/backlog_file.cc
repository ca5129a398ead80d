#include "daemon/job_store/backlog_file.h"

#include <algorithm>
#include <filesystem>

#include "api/transfer.h"
#include "daemon/job_store/sqlite_repair.h"
#include "os/atomic_file.h"

namespace hearsay::host {
namespace {

constexpr const char* kBacklogSettings = R"(
    PRAGMA locking_mode = EXCLUSIVE;
    PRAGMA auto_vacuum = INCREMENTAL;
    PRAGMA journal_mode = WAL;
    PRAGMA synchronous = FULL;
    PRAGMA journal_size_limit = 8388608;
    PRAGMA secure_delete = FAST;
    PRAGMA temp_store = MEMORY;
)";

// This is a stored format. The key of a row is its reader's id, shifted, plus its number. `gap` is
// a ReplayGap, `open` has the bits of an IndexSet, and `flags` has 1 for a repeat and 2 for a
// message that is out of order.
constexpr const char* kBacklogTables = R"(
    BEGIN;
    CREATE TABLE readers (
        id INTEGER PRIMARY KEY, user INTEGER NOT NULL, name TEXT NOT NULL,
        messages INTEGER NOT NULL DEFAULT 0, bytes INTEGER NOT NULL DEFAULT 0,
        dropped INTEGER NOT NULL DEFAULT 0, place BLOB);
    CREATE TABLE rows (
        key INTEGER PRIMARY KEY, gap INTEGER NOT NULL, missed INTEGER NOT NULL, open BLOB,
        created INTEGER NOT NULL, hops INTEGER NOT NULL, flags INTEGER NOT NULL, uid BLOB,
        batch BLOB);
    PRAGMA user_version = 1;
    COMMIT;
)";
constexpr unsigned kRowNumberBits = 44;
constexpr std::uint64_t kRowNumberMax = (std::uint64_t{1} << kRowNumberBits) - 1;
// So many free pages stay in the file for the next rows.
constexpr std::uint64_t kSparePages = 2048;

// Of a statement that selects key, gap, missed and open first.
BacklogRow row_without_batch(const SqliteRows& found) {
    const ByteView open = found.bytes(3);
    const auto last_reason = static_cast<std::uint64_t>(gossip::ReplayGap::never_came);
    return {.gap = {static_cast<gossip::ReplayGap>(std::min(found.number(1), last_reason)),
                    found.number(2)},
            .messages = {Bytes(open.begin(), open.end())},
            .number = found.number(0) & kRowNumberMax};
}

std::uint64_t dropped_in(const BacklogRow& row) {
    return row.gap.reason == gossip::ReplayGap::never_came ? 0 : row.gap.missed;
}

void subtract_row(BacklogTotals& totals, const BacklogRow& row, std::uint64_t batch_size) {
    totals.messages -= std::min(totals.messages, row.messages.count());
    totals.bytes -= std::min(totals.bytes, BacklogRow::kOverhead + batch_size);
    totals.dropped -= std::min(totals.dropped, dropped_in(row));
}

}  // namespace

std::uint64_t BacklogFile::Account::key(std::uint64_t number) const {
    return id << kRowNumberBits | number;
}

std::uint64_t BacklogFile::Account::last_key() const { return key(kRowNumberMax); }

BacklogFile::BacklogFile(const std::string& state_folder, std::function<std::uint64_t()> free_bytes)
    : path_(state_folder.empty() ? "" : state_folder + '/' + api::kBacklogsFile),
      free_bytes_(std::move(free_bytes)) {
    if (free_bytes_) return;
    free_bytes_ = [state_folder] {
        std::error_code error;
        const auto space = std::filesystem::space(state_folder, error);
        return error || space.capacity == 0 ? UINT64_MAX / 2 : space.available;
    };
}

void BacklogFile::open() {
    if (database_) return;
    if (!path_.empty() && !is_there(path_)) {
        insist_on(os::remove_file(path_ + kLogSuffix));
        insist_on(os::replace_file(path_, "", 0600, os::Durability::synced));
    }
    // SQLite would silently drop all transactions behind a damaged part of its log.
    if (!path_.empty() && repair_log(path_, 2))
        throw SqliteError("its log is damaged", SqliteError::Cause::damaged);
    Sqlite& database = database_.emplace(path_.empty() ? ":memory:" : path_);
    database.freeze(is_frozen_);
    database.run_script(kBacklogSettings);
    const std::uint64_t version = database.number("PRAGMA user_version").value_or(0);
    if (version > 1) throw SqliteError("a newer hearsay has written it");
    if (version == 0) database.run_script(kBacklogTables);
}

// Closing the database rolls its transaction back.
template <typename Work>
bool BacklogFile::attempt(BacklogTransaction& transaction, const Work& work) try {
    work();
    return true;
} catch (const SqliteError& error) {
    using enum SqliteError::Cause;
    transaction.problem = "cannot use " + path_ + ": " + error.what();
    database_.reset();
    if (error.cause == damaged || error.cause == statement) {
        set_aside();
        transaction.is_reset = true;
    }
    return false;
}

void BacklogFile::set_aside() {
    std::error_code ignored;
    for (const char* const suffix : {kLogSuffix, ""})
        std::filesystem::rename(path_ + suffix, path_ + ".damaged" + suffix, ignored);
}

BacklogTransaction BacklogFile::load() {
    const std::lock_guard lock(mutex_);
    BacklogTransaction stored;
    stored.is_saved = attempt(stored, [&] {
        if (!database_ && (path_.empty() || !is_there(path_))) return;
        open();
        for (SqliteRows found = database_->query("SELECT user, name, place FROM readers");
             found.next();) {
            const ByteView place = found.bytes(2);
            stored.changes.push_back(
                {{static_cast<uid_t>(found.number(0)), std::string(found.text(1))},
                 Bytes(place.begin(), place.end())});
        }
        for (BacklogChange& one : stored.changes) one.totals = totals_of(account_of(one.name));
    });
    if (!stored.is_saved) stored.changes.clear();
    return stored;
}

void BacklogFile::run(BacklogTransaction& transaction, bool fails_writes) {
    const std::lock_guard lock(mutex_);
    if (fails_writes) transaction.problem = "disk I/O error";
    transaction.is_saved = !fails_writes && attempt(transaction, [&] { write(transaction); });
    if (transaction.is_reset) return;
    attempt(transaction, [&] {
        for (BacklogChange& change : transaction.changes) {
            if (!change.wants_page) continue;
            open();
            change.page = read_page(account_of(change.name), change.read_to);
        }
    });
    // The rows that were just written are lost with the others, and have to be written again.
    transaction.is_saved &= !transaction.is_reset;
}

void BacklogFile::freeze(bool is_on) {
    const std::lock_guard lock(mutex_);
    is_frozen_ = is_on;
    if (!database_) return;
    database_->empty_log();
    database_->freeze(is_on);
}

// The id is 0 if the name is not stored.
BacklogFile::Account BacklogFile::account_of(const ReaderName& name) {
    SqliteRows found = database_->query(
        "SELECT id, messages, bytes, dropped FROM readers WHERE user = ? AND name = ?",
        std::uint64_t{name.first}, std::string_view(name.second));
    if (!found.next()) return {};
    return {found.number(0), 0, {found.number(1), found.number(2), found.number(3)}};
}

void BacklogFile::write(BacklogTransaction& transaction) {
    open();
    Sqlite& database = *database_;
    database.run("BEGIN");
    for (const ReaderName& name : transaction.removed) {
        const Account account = account_of(name);
        database.run("DELETE FROM rows WHERE key BETWEEN ? AND ?", account.key(0),
                     account.last_key());
        database.run("DELETE FROM readers WHERE id = ?", account.id);
    }
    std::vector<Account> accounts;
    for (const BacklogChange& change : transaction.changes) {
        if (account_of(change.name).id == 0)
            database.run("INSERT INTO readers (user, name) VALUES (?, ?)",
                         std::uint64_t{change.name.first}, std::string_view(change.name.second));
        accounts.emplace_back(account_of(change.name)).read_to = change.read_to;
    }
    const auto used = [&] {
        std::uint64_t bytes = 0;
        for (const Account& account : accounts) bytes += account.totals.bytes;
        return bytes;
    };
    const std::uint64_t room = room_of_all(used());
    for (std::size_t i = 0; i < accounts.size(); ++i) {
        Account& account = accounts[i];
        for (const BacklogRow& row : transaction.changes[i].rows) insert(account, row);
        for (const auto& [number, messages] : transaction.changes[i].finished)
            finish(account, number, messages);
        if (account.totals.bytes > transaction.limit)
            drop_oldest(account, account.totals.bytes - transaction.limit);
    }
    while (used() > room) {
        Account& largest = *std::ranges::max_element(
            accounts, {}, [](const Account& one) { return one.is_trimmed ? 0 : one.totals.bytes; });
        if (largest.is_trimmed) break;
        drop_oldest(largest, used() - room);
    }
    for (std::size_t i = 0; i < accounts.size(); ++i) {
        BacklogChange& change = transaction.changes[i];
        const BacklogTotals& totals = change.totals = totals_of(accounts[i]);
        database.run("UPDATE readers SET (messages, bytes, dropped) = (?, ?, ?) WHERE id = ?",
                     totals.messages, totals.bytes, totals.dropped, accounts[i].id);
        if (!change.place.empty())
            database.run("UPDATE readers SET place = ? WHERE id = ?", ByteView(change.place),
                         accounts[i].id);
    }
    // Free pages at the end of the file cost nothing to give back, and others are moved.
    if (!is_frozen_ && database.number("PRAGMA freelist_count") > kSparePages)
        database.run_script(used() == 0 ? "PRAGMA incremental_vacuum"
                                        : "PRAGMA incremental_vacuum(256)");
    database.run("COMMIT");
}

// Backlogs do not shrink because something else has filled the disk.
std::uint64_t BacklogFile::room_of_all(std::uint64_t used) {
    const std::uint64_t all = used + free_bytes_();
    return std::max(used, (all - std::min(all, kFreeBytesMin)) / 2);
}

void BacklogFile::insert(Account& account, const BacklogRow& row) {
    const std::uint64_t flags = (row.may_repeat ? 1 : 0) | (row.is_out_of_order ? 2 : 0);
    database_->run("INSERT OR IGNORE INTO rows VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
                   account.key(row.number), static_cast<std::uint64_t>(row.gap.reason),
                   row.gap.missed, ByteView(row.messages.bits), row.created_ms,
                   std::uint64_t{row.hops}, flags, row.uid.view(), ByteView(*row.batch));
    if (database_->changes() == 0) return;  // a transaction has failed only in its sync
    account.totals.messages += row.messages.count();
    account.totals.bytes += row.size();
    account.totals.dropped += dropped_in(row);
}

void BacklogFile::finish(Account& account, std::uint64_t number, const IndexSet& messages) {
    BacklogRow row;
    std::uint64_t batch_size = 0;
    {
        SqliteRows found =
            database_->query("SELECT key, gap, missed, open, length(batch) FROM rows WHERE key = ?",
                             account.key(number));
        if (!found.next()) return;
        row = row_without_batch(found);
        batch_size = found.number(4);
    }
    if (BacklogRow rest = row; rest.finish(messages)) {
        subtract_row(account.totals, row, batch_size);
        database_->run("DELETE FROM rows WHERE key = ?", account.key(number));
    } else {
        account.totals.messages -= row.messages.count() - rest.messages.count();
        database_->run("UPDATE rows SET open = ? WHERE key = ?", ByteView(rest.messages.bits),
                       account.key(number));
    }
}

// One gap takes the place of the rows, with the number of the last.
void BacklogFile::drop_oldest(Account& account, std::uint64_t bytes) {
    const std::uint64_t before = account.totals.bytes;
    BacklogRow gap{{gossip::ReplayGap::dropped}};
    account.is_trimmed = true;
    for (SqliteRows found = database_->query(
             "SELECT key, gap, missed, open, length(batch) FROM rows WHERE key > ? AND key <= ?",
             account.key(account.read_to), account.last_key());
         account.is_trimmed && found.next();) {
        const BacklogRow row = row_without_batch(found);
        subtract_row(account.totals, row, found.number(4));
        gap.gap.missed += row.gap.missed + row.messages.count();
        gap.number = row.number;
        account.is_trimmed = before - account.totals.bytes < bytes + BacklogRow::kOverhead;
    }
    if (gap.number == 0) return;
    database_->run("DELETE FROM rows WHERE key > ? AND key <= ?", account.key(account.read_to),
                   account.key(gap.number));
    insert(account, gap);
}

BacklogTotals BacklogFile::totals_of(const Account& account) {
    BacklogTotals totals = account.totals;
    totals.oldest_ms = database_
                           ->number(
                               "SELECT created FROM rows WHERE key BETWEEN ? AND ? AND gap = 0 "
                               "ORDER BY key LIMIT 1",
                               account.key(0), account.last_key())
                           .value_or(0);
    totals.last_number = database_
                             ->number("SELECT max(key) FROM rows WHERE key BETWEEN ? AND ?",
                                      account.key(0), account.last_key())
                             .value_or(0) &
                         kRowNumberMax;
    return totals;
}

std::vector<BacklogRow> BacklogFile::read_page(const Account& account, std::uint64_t after) {
    std::vector<BacklogRow> page;
    std::size_t bytes = 0;
    for (SqliteRows found = database_->query(
             "SELECT key, gap, missed, open, created, hops, flags, uid, batch FROM rows "
             "WHERE key > ? AND key <= ? ORDER BY key",
             account.key(after), account.last_key());
         page.size() < kPageRows && bytes < kPageBytes && found.next();) {
        BacklogRow& row = page.emplace_back(row_without_batch(found));
        row.created_ms = found.number(4);
        row.hops = static_cast<std::uint8_t>(found.number(5));
        row.may_repeat = (found.number(6) & 1) != 0;
        row.is_out_of_order = (found.number(6) & 2) != 0;
        row.uid = found.fixed<crypto::Uid>(7);
        const ByteView batch = found.bytes(8);
        row.batch = std::make_shared<Bytes>(batch.begin(), batch.end());
        bytes += row.size();
    }
    return page;
}

}  // namespace hearsay::host
