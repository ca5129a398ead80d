#include "os/atomic_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>

namespace hearsay::os {
namespace {

std::string draft_of(const std::string& path) { return path + ".new"; }

std::string folder_of(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    return slash == path.npos ? "." : path.substr(0, slash + 1);
}

// By this path, linkat(2) can give an unnamed file a name without privileges.
std::string path_of_descriptor(int fd) { return "/proc/self/fd/" + std::to_string(fd); }

std::error_code last_error() { return {errno, std::generic_category()}; }

std::error_code write_draft(const std::string& path, std::string_view content, mode_t mode,
                            Durability durability) {
    FileDescriptor draft = open_draft(path, mode);
    if (!draft.is_open()) return last_error();
    if (const std::error_code error = write_all(draft.get(), content)) return error;
    if (durability == Durability::synced && fsync(draft.get()) != 0) return last_error();
    // NFS reports a full disk only here.
    return close(draft.release()) == 0 ? std::error_code() : last_error();
}

}  // namespace

std::error_code replace_file(const std::string& path, std::string_view content, mode_t mode,
                             Durability durability) {
    std::error_code error = write_draft(path, content, mode, durability);
    if (!error) error = commit_draft(path);
    if (error) discard_draft(path);
    return error || durability == Durability::lazy ? error : sync_folder_of(path);
}

std::error_code remove_file(const std::string& path) {
    if (unlink(path.c_str()) != 0 && errno != ENOENT) return last_error();
    return sync_folder_of(path);
}

std::error_code make_folder(const std::string& path, mode_t mode) {
    if (mkdir(path.c_str(), mode) != 0) return errno == EEXIST ? std::error_code() : last_error();
    return sync_folder_of(path + "/../");
}

std::error_code probe_file(const std::string& path, std::size_t size) {
    struct stat status {};
    for (const std::string& name : {path, draft_of(path)})
        if (stat(name.c_str(), &status) == 0 && S_ISDIR(status.st_mode))
            return std::make_error_code(std::errc::is_a_directory);
    // A file that is mounted by itself, as into a container, cannot be replaced.
    struct statx mounted {};
    if (statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW, 0, &mounted) == 0 &&
        (mounted.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0)
        return std::make_error_code(std::errc::device_or_resource_busy);
    const std::string probe = path + ".probe";
    const std::error_code error =
        write_draft(probe, std::string(size, ' '), 0600, Durability::lazy);
    discard_draft(probe);
    return error;
}

FileDescriptor open_draft(const std::string& path, mode_t mode) {
    discard_draft(path);  // what a crash may have left
    FileDescriptor draft(
        open(draft_of(path).c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode));
    // Its owner is refused this only by a file system that has no modes, such as FAT.
    if (draft.is_open()) fchmod(draft.get(), mode);
    return draft;
}

FileDescriptor open_unnamed_draft(const std::string& path, mode_t mode) {
    discard_draft(path);
    FileDescriptor draft(open(folder_of(path).c_str(), O_WRONLY | O_TMPFILE | O_CLOEXEC, mode));
    if (!draft.is_open() || access(path_of_descriptor(draft.get()).c_str(), F_OK) != 0)
        return FileDescriptor();
    fchmod(draft.get(), mode);
    return draft;
}

std::error_code name_draft(int fd, const std::string& path) {
    return linkat(AT_FDCWD, path_of_descriptor(fd).c_str(), AT_FDCWD, draft_of(path).c_str(),
                  AT_SYMLINK_FOLLOW) == 0
               ? std::error_code()
               : last_error();
}

std::error_code write_all(int fd, std::string_view content) {
    while (!content.empty()) {
        const ssize_t written = write(fd, content.data(), content.size());
        if (written < 0 && errno != EINTR) return last_error();
        if (written > 0) content.remove_prefix(static_cast<std::size_t>(written));
    }
    return {};
}

std::error_code commit_draft(const std::string& path) {
    return rename(draft_of(path).c_str(), path.c_str()) == 0 ? std::error_code() : last_error();
}

void discard_draft(const std::string& path) { unlink(draft_of(path).c_str()); }

std::error_code sync_folder_of(const std::string& path) {
    const FileDescriptor fd(open(folder_of(path).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    // EINVAL: this file system does not sync folders, see fsync(2).
    if (fd.is_open() && (fsync(fd.get()) == 0 || errno == EINVAL)) return {};
    return last_error();
}

}  // namespace hearsay::os
