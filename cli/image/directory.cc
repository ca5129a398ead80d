#include "cli/image/directory.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <memory>
#include <system_error>
#include <utility>

#include "config/text/escape.h"
#include "os/state_lock.h"

namespace hearsay::client {
namespace {

[[noreturn]] void throw_errno(const char* action, const std::string& path, int error = errno) {
    throw std::system_error(error, std::generic_category(), action + config::printable(path));
}

}  // namespace

Directory::Directory(os::FileDescriptor fd, std::string path)
    : fd_(std::move(fd)), path_(std::move(path)) {}

std::optional<Directory> Directory::open_at(int parent, const std::string& name, std::string path) {
    os::FileDescriptor fd(
        openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (fd.is_open()) return Directory(std::move(fd), std::move(path));
    if (errno != ENOENT) throw_errno("cannot open ", path);
    return std::nullopt;
}

std::optional<Directory> Directory::open(const std::string& path) {
    return open_at(AT_FDCWD, path, path);
}

std::optional<Directory> Directory::open_inside(const std::string& name) const {
    return open_at(fd_.get(), name, path_of(name));
}

std::string Directory::path_of(const std::string& name) const {
    return path_ + (path_.ends_with('/') ? "" : "/") + name;
}

std::vector<std::string> Directory::names() const {
    os::FileDescriptor own(openat(fd_.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    const std::unique_ptr<DIR, int (*)(DIR*)> listing(
        own.is_open() ? fdopendir(own.get()) : nullptr, closedir);
    if (!listing) throw_errno("cannot list ", path_);
    own.release();
    std::vector<std::string> found;
    while (true) {
        errno = 0;
        const dirent* const entry = readdir(listing.get());
        if (entry == nullptr) break;
        const std::string name = entry->d_name;
        if (name != "." && name != "..") found.push_back(name);
    }
    if (errno != 0) throw_errno("cannot list ", path_);
    std::ranges::sort(found);
    return found;
}

std::optional<struct stat> Directory::status_of(const std::string& name) const {
    struct stat status {};
    if (fstatat(fd_.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0) return status;
    if (const int error = errno; error != ENOENT)
        throw_errno("cannot examine ", path_of(name), error);
    return std::nullopt;
}

std::string Directory::start_of(const std::string& name, std::size_t size) const {
    const os::FileDescriptor file = open_file(name);
    if (!file.is_open()) return "";
    const std::string path = path_of(name);
    std::string text(size, '\0');
    const ssize_t count = read(file.get(), text.data(), size);
    if (count < 0) throw_errno("cannot read ", path);
    text.resize(static_cast<std::size_t>(count));
    return text;
}

os::FileDescriptor Directory::open_file(const std::string& name) const {
    const auto status = status_of(name);
    if (!status || !S_ISREG(status->st_mode)) return os::FileDescriptor();
    const std::string path = path_of(name);
    os::FileDescriptor file(
        openat(fd_.get(), name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    // A running daemon may have renamed its draft.
    if (!file.is_open() && errno != ENOENT) throw_errno("cannot read ", path);
    return file;
}

os::FileDescriptor Directory::create_file(const std::string& name) const {
    const std::string path = path_of(name);
    os::FileDescriptor file(
        openat(fd_.get(), name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (!file.is_open()) throw_errno("cannot create ", path);
    give_to_owner(file.get());
    return file;
}

Directory Directory::make_inside(const std::string& name) const {
    if (auto existing = open_inside(name)) return std::move(*existing);
    const std::string path = path_of(name);
    if (mkdirat(fd_.get(), name.c_str(), 0700) != 0) throw_errno("cannot create ", path);
    Directory made = open_inside(name).value();
    give_to_owner(made.fd_.get());
    sync();
    return made;
}

void Directory::give_to_owner(int file) const {
    const struct stat own = status_of(".").value();
    if (geteuid() == 0 && own.st_uid != 0 && fchown(file, own.st_uid, own.st_gid) != 0)
        throw_errno("cannot give a file to the owner of ", path_);
}

void Directory::move(const std::string& name, const Directory& to) const {
    const std::string path = path_of(name);
    if (renameat(fd_.get(), name.c_str(), to.fd_.get(), name.c_str()) != 0)
        throw_errno("cannot move ", path);
}

bool Directory::try_lock() const {
    const auto tell = [] { std::fprintf(stderr, "hearsay: %s\n", os::kAwaitingStop); };
    if (os::lock_after_stop(fd_.get(), path_, tell)) return true;
    if (errno != EWOULDBLOCK) throw_errno("cannot lock ", path_);
    return false;
}

bool Directory::is_mount_point() const {
    struct statx status {};
    if (statx(fd_.get(), "", AT_EMPTY_PATH, 0, &status) == 0 &&
        (status.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) != 0)
        return (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
    // Before Linux 5.8, which misses a bind mount within one file system.
    const auto own = status_of(".");
    const auto parent = status_of("..");
    return !own || !parent || own->st_dev != parent->st_dev;
}

void Directory::remove(const std::string& name, std::vector<std::string>& failures) const try {
    const std::string path = path_of(name);
    const auto status = status_of(name);
    if (!status) return;
    const bool is_directory = S_ISDIR(status->st_mode);
    if (const auto inner = is_directory ? open_inside(name) : std::nullopt) {
        if (inner->is_mount_point())
            return failures.push_back(config::printable(path) + " is a mount point; unmount it");
        // A shared directory may be read-only. If this fails, so does what follows.
        if ((status->st_mode & S_IRWXU) != S_IRWXU) fchmod(inner->fd_.get(), S_IRWXU);
        const std::size_t before = failures.size();
        for (const std::string& each : inner->names()) inner->remove(each, failures);
        if (failures.size() != before) return;
    }
    if (unlinkat(fd_.get(), name.c_str(), is_directory ? AT_REMOVEDIR : 0) != 0 && errno != ENOENT)
        throw_errno("cannot delete ", path);
} catch (const std::system_error& error) {
    failures.emplace_back(error.what());
}

void Directory::sync() const {
    if (fsync(fd_.get()) != 0) throw_errno("cannot sync ", path_);
}

}  // namespace hearsay::client
