#pragma once

#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <unordered_map>
#include <utility>

#include "base/bytes.h"

struct sqlite3;
struct sqlite3_stmt;

// What the job store needs of SQLite. Every failure throws SqliteError.
namespace hearsay::host {

struct SqliteError : std::runtime_error {
    enum class Cause : std::uint8_t {
        other,        // such as a full disk
        unreadable,   // the disk has failed a read, which says nothing about the file
        statement,    // SQLite has refused it, perhaps because of damage
        damaged,      // what was read is not what was written
        rolled_back,  // transactions that were on disk are missing
    };

    explicit SqliteError(const std::string& what, Cause why = Cause::other)
        : std::runtime_error(what), cause(why) {}
    // For what the last statement has found. That is no damage if a read has failed in it.
    static SqliteError damage(const std::string& what);

    Cause cause;
};

// For the files beside a database. Both throw SqliteError if the disk fails.
void insist_on(std::error_code error);
bool is_there(const std::string& path);

// The rows of one statement. Texts and bytes are valid until the next row.
class SqliteRows {
public:
    explicit SqliteRows(sqlite3_stmt* statement) : statement_(statement) {}
    ~SqliteRows();
    SqliteRows(SqliteRows&& other) noexcept
        : statement_(std::exchange(other.statement_, nullptr)) {}

    // Also before the first.
    bool next();
    bool is_null(int column) const;
    std::uint64_t number(int column) const;  // 0 for NULL
    ByteView bytes(int column) const;
    std::string_view text(int column) const { return text_of(bytes(column)); }
    // Zeros if it has another size.
    template <typename Fixed>
    Fixed fixed(int column) const {
        const ByteView found = bytes(column);
        return found.size() == Fixed::kSize ? Fixed::from(found) : Fixed{};
    }

private:
    friend class Sqlite;

    void bind(int index, std::uint64_t number);
    void bind(int index, std::string_view text);
    void bind(int index, ByteView bytes);
    template <typename T>
    void bind(int index, const std::optional<T>& value) {
        if (value) bind(index, *value);
    }

    sqlite3_stmt* statement_;
};

class Sqlite {
public:
    static constexpr std::uint32_t kPageSize = 4096;

    // The file has to exist. ":memory:" is a database without one.
    explicit Sqlite(const std::string& path);
    ~Sqlite();
    Sqlite(const Sqlite&) = delete;
    Sqlite& operator=(const Sqlite&) = delete;

    // While it is on, the log is not moved into the file, not even when the database is closed.
    void freeze(bool is_on);
    bool is_frozen() const { return is_frozen_; }
    // Moves the log into the file, if the disk allows.
    void empty_log();

    // Lowers the size to which the cache of pages may grow.
    void limit_cache(std::size_t bytes);
    std::size_t cache_limit() const { return cache_limit_; }
    // The memory of its cached pages and compiled statements.
    std::size_t cached_bytes() const;
    // Frees that memory. Precondition: it has no rows and no transaction.
    void release_cache();

    // Any number of statements, without parameters.
    void run_script(const char* sql);

    // `sql` is a literal, and is compiled once. So its earlier rows must have been destroyed. The
    // values must outlive the rows; an empty optional is NULL.
    template <typename... Values>
    SqliteRows query(const char* sql, const Values&... values) {
        SqliteRows rows(prepared(sql));
        [[maybe_unused]] int index = 0;
        (rows.bind(++index, values), ...);
        return rows;
    }
    template <typename... Values>
    void run(const char* sql, const Values&... values) {
        for (SqliteRows rows = query(sql, values...); rows.next();) {
        }
    }
    // The first column of the first row; nullopt if there is none, or it is NULL.
    template <typename... Values>
    std::optional<std::uint64_t> number(const char* sql, const Values&... values) {
        SqliteRows rows = query(sql, values...);
        return rows.next() && !rows.is_null(0) ? std::optional(rows.number(0)) : std::nullopt;
    }
    // The rows that the last statement has changed.
    std::uint64_t changes() const;
    // The steps of SQLite's virtual machine since the last call, which measure its work.
    std::uint64_t take_steps();

private:
    sqlite3_stmt* prepared(const char* sql);

    sqlite3* database_ = nullptr;
    bool is_frozen_ = false;
    std::size_t cache_limit_ = std::size_t{2} << 20;  // SQLite's default, rounded
    std::unordered_map<const char*, sqlite3_stmt*> statements_;
};

}  // namespace hearsay::host
