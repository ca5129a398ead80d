#include "daemon/job_store/job_files.h"

#include <sys/statvfs.h>

#include <filesystem>

#include "crypto/network.h"
#include "daemon/job_store/sqlite_repair.h"

namespace hearsay::host {

JobFiles::JobFiles(const std::string& state_folder, std::function<std::uint64_t()> free_bytes)
    : folder_(state_folder + "/jobs"), free_bytes_(std::move(free_bytes)) {
    if (free_bytes_) return;
    free_bytes_ = [folder = folder_] {
        struct statvfs disk {};
        return statvfs(folder.c_str(), &disk) == 0 ? std::uint64_t{disk.f_bavail} * disk.f_frsize
                                                   : kNever;
    };
}

std::string JobFiles::path_of(const QueueFile& file) const {
    Bytes network;  // as `hearsay network show` prints it
    ByteWriter(network).u64(crypto::network_tag(file.network));
    return folder_ + '/' + crypto::to_hex(network) + '/' + file.name + ".db";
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
    in_use.unlock();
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
