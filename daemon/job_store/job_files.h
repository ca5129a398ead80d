#pragma once

#include <map>

#include "daemon/job_store/job_file.h"

namespace hearsay::host {

// The databases in a host's state directory, as jobs/NETWORK/NAME.db. Every call waits for the
// disk.
class JobFiles {
public:
    // `free_bytes` replaces the file system's word on its room.
    explicit JobFiles(const std::string& state_folder,
                      std::function<std::uint64_t()> free_bytes = nullptr);

    QueueDisk::Outcome run(const QueueFile& file, const QueueDisk::Work& work);
    std::string path_of(const QueueFile& file) const;
    // Null: it is not open.
    SqliteJobStore* find(const QueueFile& file) const;

    // Until thaw(), no database file changes and logs only grow. So another process can copy them
    // while work goes on. That ends early if the logs would fill the disk.
    void freeze();
    // False: it has ended early.
    bool thaw();

private:
    std::string folder_;
    std::function<std::uint64_t()> free_bytes_;
    std::map<std::string, JobFile> files_;  // by path
    bool is_frozen_ = false;
};

}  // namespace hearsay::host
