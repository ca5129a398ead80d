#include "daemon/job_store/job_files.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include <cstdio>

#include "crypto/network.h"
#include "os/atomic_file.h"

namespace hearsay::host {
namespace {

constexpr const char* kLogSuffix = "-wal";
constexpr const char* kDamagedSuffix = ".damaged";

bool is_there(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

void insist_on(std::error_code error) {
    if (error) throw SqliteError(error.message(), false);
}

// An earlier damaged file stays too. The log goes first, as it must not meet a new database.
bool set_aside(const std::string& path) {
    std::string aside = path + kDamagedSuffix;
    for (int number = 2; is_there(aside); ++number)
        aside = path + kDamagedSuffix + std::to_string(number);
    std::rename((path + kLogSuffix).c_str(), (aside + kLogSuffix).c_str());
    return std::rename(path.c_str(), aside.c_str()) == 0;
}

}  // namespace

void JobFiles::create(const std::string& path) const {
    insist_on(os::make_folder(folder_, 0700));
    insist_on(os::make_folder(path.substr(0, path.rfind('/')), 0700));
    insist_on(os::remove_file(path + kLogSuffix));
    insist_on(os::replace_file(path, "", 0600, os::Durability::synced));
}

SqliteJobStore* JobFiles::open(const QueueFile& file, const std::string& path) {
    const auto has_room = [folder = folder_] {
        struct statvfs disk {};
        return statvfs(folder.c_str(), &disk) != 0 ||
               std::uint64_t{disk.f_bavail} * disk.f_frsize >= kFreeBytesMin;
    };
    std::unique_ptr<SqliteJobStore>& store = open_[path];
    if (!store && is_there(path)) store = std::make_unique<SqliteJobStore>(path, has_room);
    if (store && store->created() <= file.deleted) {
        store.reset();
        insist_on(os::remove_file(path));
    }
    if (!store && file.may_create) {
        create(path);
        store = std::make_unique<SqliteJobStore>(path, has_room);
    }
    if (store) return store.get();
    open_.erase(path);
    return nullptr;
}

QueueDisk::Outcome JobFiles::run(const QueueFile& file, const QueueDisk::Work& work) {
    Bytes network;  // as `hearsay network show` prints it
    ByteWriter(network).u64(crypto::network_tag(file.network));
    const std::string path = folder_ + '/' + crypto::to_hex(network) + '/' + file.name + ".db";
    QueueDisk::Outcome outcome;
    try {
        if (SqliteJobStore* const store = open(file, path)) {
            store->transact(file.created, work);
            outcome.is_saved = true;
        }
    } catch (const SqliteError& error) {
        open_.erase(path);
        outcome.problem = "cannot use " + path + ": " + error.what();
        outcome.is_reset = error.is_damaged && set_aside(path);
    }
    if (is_there(path + kDamagedSuffix))
        outcome.notice = "its database was damaged, and is set aside as " + path + kDamagedSuffix +
                         "; jobs that no other holder had are only in that file";
    return outcome;
}

}  // namespace hearsay::host
