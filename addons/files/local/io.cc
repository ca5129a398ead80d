#include "addons/files/local/io.h"

#include <fcntl.h>
#include <sys/stat.h>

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
