#include "daemon/job_store/job_files.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <filesystem>

#include "crypto/network.h"
#include "daemon/job_store/sqlite_repair.h"

namespace hearsay::host {
namespace {

// Enough for 30 busy queues. The system's page cache has the pages of the others.
constexpr std::uint64_t kAllCachesMax = std::uint64_t{64} << 20;

}  // namespace

JobFiles::JobFiles(const std::string& state_folder, std::function<std::uint64_t()> free_bytes)
    : folder_(state_folder + "/jobs"), free_bytes_(std::move(free_bytes)) {
    if (free_bytes_) return;
    free_bytes_ = [folder = folder_] {
        struct statvfs disk {};
        return statvfs(folder.c_str(), &disk) == 0 ? std::uint64_t{disk.f_bavail} * disk.f_frsize
                                                   : kNever;
    };
}

void JobFiles::limit_caches(std::uint64_t bytes, std::size_t threads) {
    all_caches_max_ = static_cast<std::size_t>(std::min(bytes, kAllCachesMax));
    one_cache_max_ = all_caches_max_ / threads;
}

std::string JobFiles::path_of(const QueueFile& file) const {
    return folder_ + '/' + crypto::network_tag_text(file.network) + '/' + file.name + ".db";
}

SqliteJobStore* JobFiles::find(const QueueFile& file) const {
    const std::lock_guard lock(mutex_);
    const auto found = files_.find(path_of(file));
    return found == files_.end() ? nullptr : found->second->file.store();
}

std::shared_ptr<JobFiles::Entry> JobFiles::entry_at(const std::string& path) {
    const std::lock_guard lock(mutex_);
    std::shared_ptr<Entry>& entry = files_[path];
    if (entry == nullptr) {
        entry = std::make_shared<Entry>(path, free_bytes_);
        entry->file.freeze(is_frozen_);
    }
    return entry;
}

QueueDisk::Outcome JobFiles::run(const QueueFile& file, const QueueDisk::Work& work) {
    const std::string path = path_of(file);
    const std::shared_ptr<Entry> entry = entry_at(path);
    std::unique_lock in_use(entry->mutex);
    QueueDisk::Outcome outcome = entry->file.run(file, work);
    SqliteJobStore* const store = entry->file.store();
    if (store != nullptr) store->limit_cache(one_cache_max_);
    const std::size_t cached_bytes = store == nullptr ? 0 : store->cached_bytes();
    in_use.unlock();
    shrink_caches(*entry, cached_bytes);
    if (!outcome.is_saved && outcome.problem.empty()) {
        const std::lock_guard lock(mutex_);
        files_.erase(path);
    }
    if (is_frozen_) {
        // Moving a log into its file may take its size once more.
        std::error_code error;
        const std::uint64_t logged = std::filesystem::file_size(path + kLogSuffix, error);
        if (!error && logged > free_bytes_() / 2) thaw();
    }
    return outcome;
}

// Empties the caches that were used least recently, but none that a thread is working with.
void JobFiles::shrink_caches(Entry& used, std::size_t cached_bytes) {
    const std::lock_guard lock(mutex_);
    used.cached_bytes = cached_bytes;
    used.last_use = ++uses_;
    std::size_t total = 0;
    for (const auto& [path, entry] : files_) total += entry->cached_bytes;
    if (total <= all_caches_max_) return;
    std::map<std::uint64_t, Entry*> by_use;
    for (const auto& [path, entry] : files_)
        if (entry->cached_bytes > 0) by_use[entry->last_use] = entry.get();
    for (const auto& [use, entry] : by_use) {
        const std::unique_lock in_use(entry->mutex, std::try_to_lock);
        if (!in_use || entry->file.store() == nullptr) continue;
        entry->file.store()->release_cache();
        total -= std::exchange(entry->cached_bytes, 0);
        if (total <= all_caches_max_) return;
    }
}

bool JobFiles::set_frozen(bool is_on) {
    const std::lock_guard one_at_a_time(freezing_);
    std::unique_lock lock(mutex_);
    const bool was_on = is_frozen_.exchange(is_on);
    const auto files = files_;
    lock.unlock();
    for (const auto& [path, entry] : files) {
        const std::lock_guard in_use(entry->mutex);
        entry->file.freeze(is_on);
    }
    return was_on;
}

}  // namespace hearsay::host
