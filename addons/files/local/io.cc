#include "addons/files/local/io.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <system_error>

namespace hearsay::files {

bool SystemError::is_shortage() const {
    return error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS ||
           error == EAGAIN || error == EINTR;
}

void fail(const std::string& what) { fail(what, errno); }

void fail(const std::string& what, int error) {
    if (error == ENOSPC) throw SystemError("the disk is full", error);
    throw SystemError(what + ": " + std::generic_category().message(error), error);
}

FileDescriptor open_file(const std::string& path, int flags, unsigned mode) {
    FileDescriptor file(open(path.c_str(), flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, mode));
    if (!file.is_open()) fail("cannot open " + path);
    return file;
}

void read_at(const FileDescriptor& file, std::uint64_t offset, MutableBytes into) {
    while (!into.empty()) {
        const ssize_t got = pread(file.get(), into.data(), into.size(), static_cast<off_t>(offset));
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) fail("cannot read");
        if (got == 0) throw Trouble("a file is shorter than it was");
        offset += static_cast<std::size_t>(got);
        into = into.subspan(static_cast<std::size_t>(got));
    }
}

void write_at(const FileDescriptor& file, std::uint64_t offset, ByteView bytes) {
    while (!bytes.empty()) {
        const ssize_t put =
            pwrite(file.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
        if (put < 0 && errno == EINTR) continue;
        if (put <= 0) fail("cannot write", put < 0 ? errno : EIO);
        offset += static_cast<std::size_t>(put);
        bytes = bytes.subspan(static_cast<std::size_t>(put));
    }
}

void close_written(FileDescriptor file) {
    if (file.is_open() && close(file.release()) != 0 && errno != EINTR) fail("cannot write");
}

void move_path(const std::string& from, const std::string& to) {
    if (std::rename(from.c_str(), to.c_str()) != 0) fail("cannot move " + from + " to " + to);
}

void exchange_paths(const std::string& one, const std::string& other, const std::string& aside) {
    if (renameat2(AT_FDCWD, one.c_str(), AT_FDCWD, other.c_str(), RENAME_EXCHANGE) == 0) return;
    if (errno != ENOENT && errno != EINVAL && errno != ENOSYS && errno != EOPNOTSUPP)
        fail("cannot replace " + other);
    // With a second link to it, a file is never missing.
    const bool is_linked = link(other.c_str(), aside.c_str()) == 0;
    if (std::rename(one.c_str(), other.c_str()) != 0) {
        if (errno != ENOTEMPTY && errno != EEXIST && errno != EISDIR && errno != ENOTDIR)
            fail("cannot replace " + other);
        if (is_linked) unlink(aside.c_str());
        move_path(other, aside);
        if (std::rename(one.c_str(), other.c_str()) != 0) {
            const int error = errno;
            move_path(aside, other);
            fail("cannot replace " + other, error);
        }
    }
    if (is_there(aside)) move_path(aside, one);
}

std::vector<std::string> sorted_names_in(const std::string& folder) {
    DIR* const names = opendir(folder.c_str());
    if (names == nullptr) fail("cannot read " + folder);
    std::vector<std::string> sorted;
    while (true) {
        errno = 0;
        const dirent* const each = readdir(names);
        if (each == nullptr) break;
        if (const std::string_view name = each->d_name; name != "." && name != "..")
            sorted.emplace_back(name);
    }
    const int error = errno;
    closedir(names);
    if (error != 0) fail("cannot read " + folder, error);
    std::sort(sorted.begin(), sorted.end());
    return sorted;
}

void make_durable(const std::string& path) {
    const FileDescriptor file = open_file(path, O_RDONLY);
    if (fsync(file.get()) == 0) return;
    const int error = errno;
    // Linux marks the pages clean all the same: a later check has to read the disk, not the cache.
    posix_fadvise(file.get(), 0, 0, POSIX_FADV_DONTNEED);
    fail("cannot write " + path, error);
}

bool is_there(const std::string& path) {
    struct stat status {};
    return lstat(path.c_str(), &status) == 0 || errno != ENOENT;
}

bool is_zeros(ByteView bytes) {
    return bytes.empty() ||
           (bytes[0] == 0 && std::memcmp(bytes.data(), bytes.data() + 1, bytes.size() - 1) == 0);
}

}  // namespace hearsay::files
