#include "daemon/job_store/sqlite.h"

#include <sqlite3.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

namespace hearsay::host {
namespace {

// SQLite's default.
constexpr int kLogPagesMax = 1000;
// A guess at the mean, as SQLite can only measure statements by walking through all of them.
constexpr std::size_t kStatementBytes = 4096;

SqliteError last_error_of(sqlite3* database) {
    using enum SqliteError::Cause;
    const int code = sqlite3_errcode(database);
    const char* const what = sqlite3_errmsg(database);
    if (code == SQLITE_CORRUPT || code == SQLITE_NOTADB) return SqliteError::damage(what);
    if (code == SQLITE_ERROR || code == SQLITE_CONSTRAINT || code == SQLITE_TOOBIG ||
        code == SQLITE_MISMATCH)
        return SqliteError(what, errno == EIO ? unreadable : statement);
    const bool is_read = sqlite3_extended_errcode(database) == SQLITE_IOERR_READ;
    return SqliteError(what, is_read ? unreadable : other);
}

}  // namespace

// SQLite reports a read that fails with EIO or ENXIO as corruption, and its integrity check does so
// with any error. Only errno tells them apart, so it is cleared before each call.
SqliteError SqliteError::damage(const std::string& what) {
    for (const int error : {EIO, ENXIO, EBADMSG, EUCLEAN, ESTALE, ETIMEDOUT, ENOTCONN})
        if (errno == error) return SqliteError(std::strerror(error), Cause::unreadable);
    return SqliteError(what, Cause::damaged);
}

void insist_on(std::error_code error) {
    if (error) throw SqliteError(error.message());
}

bool is_there(const std::string& path) {
    std::error_code error;
    const bool is_found = std::filesystem::exists(path, error);
    insist_on(error);
    return is_found;
}

SqliteRows::~SqliteRows() {
    if (statement_ == nullptr) return;
    sqlite3_reset(statement_);
    sqlite3_clear_bindings(statement_);
}

bool SqliteRows::next() {
    errno = 0;
    const int result = sqlite3_step(statement_);
    if (result != SQLITE_ROW && result != SQLITE_DONE)
        throw last_error_of(sqlite3_db_handle(statement_));
    return result == SQLITE_ROW;
}

bool SqliteRows::is_null(int column) const {
    return sqlite3_column_type(statement_, column) == SQLITE_NULL;
}

std::uint64_t SqliteRows::number(int column) const {
    return static_cast<std::uint64_t>(sqlite3_column_int64(statement_, column));
}

ByteView SqliteRows::bytes(int column) const {
    const auto* const data =
        static_cast<const std::uint8_t*>(sqlite3_column_blob(statement_, column));
    return {data, static_cast<std::size_t>(sqlite3_column_bytes(statement_, column))};
}

void SqliteRows::bind(int index, std::uint64_t number) {
    sqlite3_bind_int64(statement_, index, static_cast<sqlite3_int64>(number));
}

// A null pointer would bind NULL.
void SqliteRows::bind(int index, std::string_view text) {
    sqlite3_bind_text64(statement_, index, text.empty() ? "" : text.data(), text.size(),
                        SQLITE_STATIC, SQLITE_UTF8);
}

void SqliteRows::bind(int index, ByteView bytes) {
    sqlite3_bind_blob64(statement_, index, bytes.data(), bytes.size(), SQLITE_STATIC);
}

Sqlite::Sqlite(const std::string& path) {
    // The statistics would take a lock for each allocation, and every statement makes several.
    [[maybe_unused]] static const int kConfigured = sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
    if (sqlite3_open_v2(path.c_str(), &database_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                        nullptr) == SQLITE_OK)
        return;
    const std::string why = sqlite3_errmsg(database_);
    sqlite3_close(database_);
    throw SqliteError(why);
}

Sqlite::~Sqlite() {
    for (const auto& [sql, statement] : statements_) sqlite3_finalize(statement);
    sqlite3_close(database_);
}

void Sqlite::freeze(bool is_on) {
    is_frozen_ = is_on;
    sqlite3_db_config(database_, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, is_on ? 1 : 0, nullptr);
    sqlite3_wal_autocheckpoint(database_, is_on ? 0 : kLogPagesMax);
}

void Sqlite::empty_log() {
    sqlite3_wal_checkpoint_v2(database_, nullptr, SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr);
}

void Sqlite::limit_cache(std::size_t bytes) {
    if (bytes >= cache_limit_) return;
    const std::string sql = "PRAGMA cache_size = -" + std::to_string(bytes >> 10);
    if (sqlite3_exec(database_, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK)
        cache_limit_ = bytes;
}

std::size_t Sqlite::cached_bytes() const {
    int pages = 0;
    int highest = 0;
    sqlite3_db_status(database_, SQLITE_DBSTATUS_CACHE_USED, &pages, &highest, 0);
    return static_cast<std::size_t>(pages) + statements_.size() * kStatementBytes;
}

void Sqlite::release_cache() {
    for (const auto& [sql, statement] : std::exchange(statements_, {})) sqlite3_finalize(statement);
    sqlite3_db_release_memory(database_);
}

void Sqlite::run_script(const char* sql) {
    errno = 0;
    if (sqlite3_exec(database_, sql, nullptr, nullptr, nullptr) != SQLITE_OK)
        throw last_error_of(database_);
}

sqlite3_stmt* Sqlite::prepared(const char* sql) {
    sqlite3_stmt*& statement = statements_[sql];
    errno = 0;
    if (statement == nullptr && sqlite3_prepare_v3(database_, sql, -1, SQLITE_PREPARE_PERSISTENT,
                                                   &statement, nullptr) != SQLITE_OK)
        throw last_error_of(database_);
    return statement;
}

std::uint64_t Sqlite::take_steps() {
    std::uint64_t steps = 0;
    for (const auto& [sql, statement] : statements_)
        steps +=
            static_cast<unsigned>(sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1));
    return steps;
}

std::uint64_t Sqlite::changes() const {
    return static_cast<std::uint64_t>(sqlite3_changes(database_));
}

}  // namespace hearsay::host
