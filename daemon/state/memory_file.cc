#include "daemon/state/memory_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

namespace hearsay::host {
namespace {

constexpr off_t kMemoryFileSizeMax = off_t{1} << 20;

bool is_tmpfs(const std::string& folder) {
    struct statfs system {};
    return statfs(folder.c_str(), &system) == 0 && system.f_type == TMPFS_MAGIC;
}

// Every user may create files in /dev/shm, so only one that nobody else can have written counts.
Bytes read_own_file(const std::string& path) {
    const os::FileDescriptor file(
        open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    struct stat status {};
    if (!file.is_open() || fstat(file.get(), &status) != 0 || !S_ISREG(status.st_mode) ||
        status.st_uid != geteuid() || (status.st_mode & (S_IWGRP | S_IWOTH)) != 0 ||
        status.st_size > kMemoryFileSizeMax)
        return {};
    Bytes content(static_cast<std::size_t>(status.st_size));
    if (pread(file.get(), content.data(), content.size(), 0) != status.st_size) return {};
    return content;
}

}  // namespace

MemoryFile::MemoryFile(std::span<const std::string> folders, const std::string& name) {
    for (const std::string& folder : folders) {
        if (!is_tmpfs(folder)) continue;
        path_ = folder;
        path_.append("/").append(name);
        former_ = read_own_file(path_);
        unlink(path_.c_str());
        file_ =
            os::FileDescriptor(open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
        if (file_.is_open()) return;
    }
}

void MemoryFile::write(std::uint64_t offset, ByteView bytes) {
    if (!file_.is_open()) return;
    if (pwrite(file_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset)) !=
        std::ssize(bytes))
        remove();
}

void MemoryFile::remove() {
    if (!file_.is_open()) return;
    unlink(path_.c_str());
    file_.reset();
}

}  // namespace hearsay::host
