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
    const auto found = files_.find(path_of(file));
    return found == files_.end() ? nullptr : found->second.store();
}

QueueDisk::Outcome JobFiles::run(const QueueFile& file, const QueueDisk::Work& work) {
    const std::string path = path_of(file);
    const auto [entry, is_new] = files_.try_emplace(path, path, free_bytes_);
    if (is_new) entry->second.freeze(is_frozen_);
    QueueDisk::Outcome outcome = entry->second.run(file, work);
    if (!outcome.is_saved && outcome.problem.empty()) files_.erase(entry);
    if (is_frozen_) {
        // Moving a log into its file may take its size once more.
        std::error_code error;
        const std::uint64_t logged = std::filesystem::file_size(path + kLogSuffix, error);
        if (!error && logged > free_bytes_() / 2) thaw();
    }
    return outcome;
}

void JobFiles::freeze() {
    is_frozen_ = true;
    for (auto& [path, file] : files_) file.freeze(true);
}

bool JobFiles::thaw() {
    for (auto& [path, file] : files_) file.freeze(false);
    return std::exchange(is_frozen_, false);
}

}  // namespace hearsay::host
