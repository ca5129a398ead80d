#pragma once

#include <map>
#include <memory>

#include "daemon/job_store/sqlite_job_store.h"

namespace hearsay::sim {

// The databases of one host's queues: the real SQLite store, in memory. It stands in for JobFiles.
class JobDisk {
public:
    host::QueueDisk::Outcome run(const host::QueueFile& file, const host::QueueDisk::Work& work);
    // Null: there is none.
    host::SqliteJobStore* find(const std::string& queue) const;

    Duration sync_time = std::chrono::milliseconds(5);
    bool has_room = true;
    bool is_broken = false;   // every transaction fails
    bool is_damaged = false;  // the next one finds that, and all is lost

private:
    std::map<std::string, std::unique_ptr<host::SqliteJobStore>> stores_;
};

}  // namespace hearsay::sim
