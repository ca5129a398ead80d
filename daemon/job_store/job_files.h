#pragma once

#include <atomic>
#include <map>
#include <mutex>

#include "daemon/job_store/job_file.h"

namespace hearsay::host {

// The databases in a host's state directory, as jobs/NETWORK/NAME.db. Every call waits for the
// disk. Several threads may call at once, but only one at a time for each queue.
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
    void freeze() { set_frozen(true); }
    // False: it has ended early.
    bool thaw() { return set_frozen(false); }

private:
    struct Entry {
        Entry(const std::string& path, std::function<std::uint64_t()> free_bytes)
            : file(path, std::move(free_bytes)) {}

        std::mutex mutex;  // freezing comes from other threads
        JobFile file;
    };

    std::shared_ptr<Entry> entry_at(const std::string& path);
    // Returns the state before.
    bool set_frozen(bool is_on);

    std::string folder_;
    std::function<std::uint64_t()> free_bytes_;
    std::mutex freezing_;       // is held for all of set_frozen()
    mutable std::mutex mutex_;  // for changes of the two below; never held while the disk works
    std::map<std::string, std::shared_ptr<Entry>> files_;  // by path
    std::atomic<bool> is_frozen_ = false;
};

}  // namespace hearsay::host
