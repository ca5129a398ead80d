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

    // The caches of idle databases together keep at most `bytes`, and so do those of the databases
    // on which `threads` work at once. To be called before any work.
    void limit_caches(std::uint64_t bytes, std::size_t threads);

    QueueDisk::Outcome run(const QueueFile& file, const QueueDisk::Work& work);
    std::string path_of(const QueueFile& file) const;
    // Null: it is not open.
    SqliteJobStore* find(const QueueFile& file) const;

    // Until thaw(), no database file changes and logs only grow. So another process can copy them
    // while work goes on. That ends early if the logs would fill the disk.
    void freeze() { set_frozen(true); }
    // False: it has ended early.
    bool thaw() { return set_frozen(false); }
    bool is_frozen() const { return is_frozen_; }

private:
    struct Entry {
        Entry(const std::string& path, std::function<std::uint64_t()> free_bytes)
            : file(path, std::move(free_bytes)) {}

        std::mutex mutex;  // freezing comes from other threads
        JobFile file;
        // Both are guarded by JobFiles::mutex_.
        std::size_t cached_bytes = 0;
        std::uint64_t last_use = 0;
    };

    std::shared_ptr<Entry> entry_at(const std::string& path);
    void shrink_caches(Entry& used, std::size_t cached_bytes);
    // Returns the state before.
    bool set_frozen(bool is_on);

    std::string folder_;
    std::function<std::uint64_t()> free_bytes_;
    std::size_t all_caches_max_ = SIZE_MAX;
    std::size_t one_cache_max_ = SIZE_MAX;
    std::mutex freezing_;       // is held for all of set_frozen()
    mutable std::mutex mutex_;  // for changes of all below; never held while the disk works
    std::map<std::string, std::shared_ptr<Entry>> files_;  // by path
    std::atomic<bool> is_frozen_ = false;
    std::uint64_t uses_ = 0;
};

}  // namespace hearsay::host
