#include "daemon/job_store/sqlite.h"

#include <sqlite3.h>

namespace hearsay::host {
namespace {

SqliteError last_error_of(sqlite3* database) {
    const int code = sqlite3_errcode(database);
    // A generic error or a broken constraint means that the tables are not what was written.
    return {sqlite3_errmsg(database), code == SQLITE_CORRUPT || code == SQLITE_NOTADB ||
                                          code == SQLITE_ERROR || code == SQLITE_CONSTRAINT};
}

}  // namespace

SqliteRows::~SqliteRows() {
    if (statement_ == nullptr) return;
    sqlite3_reset(statement_);
    sqlite3_clear_bindings(statement_);
}

bool SqliteRows::next() {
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
    if (sqlite3_open_v2(path.c_str(), &database_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX,
                        nullptr) == SQLITE_OK)
        return;
    const std::string why = sqlite3_errmsg(database_);
    sqlite3_close(database_);
    throw SqliteError(why, false);
}

Sqlite::~Sqlite() {
    for (const auto& [sql, statement] : statements_) sqlite3_finalize(statement);
    sqlite3_close(database_);
}

void Sqlite::run_script(const char* sql) {
    if (sqlite3_exec(database_, sql, nullptr, nullptr, nullptr) != SQLITE_OK)
        throw last_error_of(database_);
}

sqlite3_stmt* Sqlite::prepared(const char* sql) {
    sqlite3_stmt*& statement = statements_[sql];
    if (statement == nullptr && sqlite3_prepare_v3(database_, sql, -1, SQLITE_PREPARE_PERSISTENT,
                                                   &statement, nullptr) != SQLITE_OK)
        throw last_error_of(database_);
    return statement;
}

std::uint64_t Sqlite::changes() const {
    return static_cast<std::uint64_t>(sqlite3_changes(database_));
}

}  // namespace hearsay::host
