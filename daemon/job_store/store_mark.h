#pragma once

#include "daemon/job_store/job_tables.h"

namespace hearsay::host {

// A small file beside a database that says how far it has got. By it a database that was emptied or
// has lost its last transactions is noticed, and the lost jobs are counted. It is written after
// each transaction without a sync, so it may be behind the database, but never ahead.
struct StoreMark {
    static constexpr const char* kSuffix = "-mark";

    std::uint64_t created = 0;  // see QueueFile
    StoreProgress progress{};

    // Of a database that has been set aside.
    bool is_salvaged = false;
    bool is_loss_exact = false;
    std::uint64_t saved = 0;
    std::uint64_t lost = 0;

    // nullopt: there is none, or it is damaged. Throws SqliteError if the disk fails.
    static std::optional<StoreMark> read(const std::string& database);
    // Always of the same size, so that it can be overwritten in place.
    Bytes encode() const;
    // On disk when it returns. Throws SqliteError.
    void save(const std::string& database) const;

    bool operator==(const StoreMark&) const = default;
};

}  // namespace hearsay::host
