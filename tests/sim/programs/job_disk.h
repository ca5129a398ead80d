#pragma once

#include <map>
#include <memory>

#include "daemon/job_store/job_files.h"

namespace hearsay::sim {

// The databases of one host's queues: the real SQLite store, in memory unless use_files() is
// called.
class JobDisk {
public:
    host::QueueDisk::Outcome run(const host::QueueFile& file, const host::QueueDisk::Work& work);
    // Null: there is none.
    host::SqliteJobStore* find(const std::string& queue) const;

    // Before the first work. The real JobFiles then keeps them, in a temporary directory.
    void use_files();
    // Flips the bit that this number chooses in each database. Precondition: use_files().
    void flip_bit(std::uint64_t choice);

    Duration sync_time = std::chrono::milliseconds(5);
    bool has_room = true;
    bool is_broken = false;   // every transaction fails
    bool is_hanging = false;  // none ends: see Daemon
    bool is_damaged = false;  // the next one finds that, and all is lost

private:
    struct Files;

    host::QueueDisk::Outcome run_in_files(const host::QueueFile& file,
                                          const host::QueueDisk::Work& work);

    std::map<std::string, std::unique_ptr<host::SqliteJobStore>> stores_;
    std::shared_ptr<Files> files_;
};

}  // namespace hearsay::sim
