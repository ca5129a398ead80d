#include "addons/files/local/original.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <cerrno>
#include <climits>
#include <cstdlib>

namespace hearsay::files {
namespace {

Entry entry_for(const std::string& top, const std::string& path, const struct stat& status) {
    if (S_ISDIR(status.st_mode)) return {Entry::Kind::folder, 0, path, ""};
    if (S_ISREG(status.st_mode))
        return {(status.st_mode & S_IXUSR) != 0 ? Entry::Kind::program : Entry::Kind::file,
                static_cast<std::uint64_t>(status.st_size), path, ""};
    if (!S_ISLNK(status.st_mode))
        throw Trouble(
            top + path + " is a device, a pipe or a socket, which cannot be shared: " +
            (path.empty() ? "copy it into a file first" : "move it out of the directory"));
    char target[PATH_MAX];
    const ssize_t size = readlink((top + path).c_str(), target, sizeof target);
    if (size < 0) fail("cannot read " + top + path);
    return {Entry::Kind::link, 0, path, std::string(target, static_cast<std::size_t>(size))};
}

// An empty file, such as a lock, hides nothing.
bool is_private(const struct stat& status) {
    const mode_t needed = S_ISDIR(status.st_mode) ? S_IROTH | S_IXOTH : S_IROTH;
    const bool is_empty = S_ISREG(status.st_mode) && status.st_size == 0;
    return (status.st_mode & needed) != needed && !is_empty;
}

// The kernel makes up the content of files in /proc and /sys, and reports a size of 0 or 4,096.
void require_true_size(const FileDescriptor& file, const std::string& path, std::uint64_t size) {
    std::array<std::uint8_t, 2> end{};
    const ssize_t expected = size == 0 ? 0 : 1;
    const ssize_t got =
        pread(file.get(), end.data(), end.size(), static_cast<off_t>(size) - expected);
    if (got < 0) fail("cannot read " + path);
    if (got != expected)
        throw Trouble(path + " does not have the " + std::to_string(size) +
                      " bytes that its size says, like files in /proc and /sys: share a copy made "
                      "with cat");
}

// A lock file of another user, say: on a real disk there is nothing to read in it.
bool is_closed_and_empty(const std::string& path, std::uint64_t size) {
    struct statvfs disk {};
    return size == 0 && access(path.c_str(), R_OK) != 0 && errno == EACCES &&
           statvfs(path.c_str(), &disk) == 0 && disk.f_blocks != 0;
}

// Holes are left out.
void send_bytes(Line& line, const std::string& path, std::uint64_t size,
                const std::function<void(std::uint64_t)>& tell) {
    if (is_closed_and_empty(path, size)) return;
    const FileDescriptor file = open_file(path, O_RDONLY);
    require_true_size(file, path, size);
    for (std::uint64_t offset = 0; offset < size; offset += Line::kBytesMax) {
        // After any other error the holes are read as zeros.
        const off_t data = lseek(file.get(), static_cast<off_t>(offset), SEEK_DATA);
        if (data < 0 && errno == ENXIO) return;
        if (data > 0) offset = std::min(size, static_cast<std::uint64_t>(data));
        const auto count =
            static_cast<std::size_t>(std::min<std::uint64_t>(Line::kBytesMax, size - offset));
        Bytes head{Line::kBytes};
        ByteWriter(head).u64(offset);
        try {
            line.send(head, file, offset, count);
        } catch (const SystemError& error) {
            throw Trouble(path + ": " + error.what());
        }
        tell(offset + count);
    }
}

}  // namespace

Original::Original(const std::string& path) {
    struct stat status {};
    if (stat(path.c_str(), &status) != 0) fail("cannot read " + path);
    entry_for(path, "", status);  // refuses /dev/stdin as the pipe that it is
    char real[PATH_MAX];
    if (realpath(path.c_str(), real) == nullptr) fail("cannot read " + path);
    top_ = real;
    seen_ = look();
}

void Original::send(Line& line, const std::function<void(std::uint64_t)>& tell) const {
    std::uint64_t done = 0;
    try {
        walk("", [&](const Entry& entry, const struct stat&) {
            Bytes parcel{Line::kEntry};
            entry.write(parcel);
            line.send(parcel);
            if (!entry.has_bytes()) return;
            send_bytes(line, top_ + entry.path, entry.size,
                       [&](std::uint64_t offset) { tell(done + offset); });
            done += entry.size;
        });
        line.drain();  // until then a write to the original would still reach the copy
    } catch (const Trouble&) {
        refuse_if_changed();  // the better explanation
        throw;
    }
    refuse_if_changed();
    line.send(Bytes{Line::kEnd});
}

Original::Seen Original::look() const {
    Seen seen;
    ListingCheck check;
    walk("", [&](const Entry& entry, const struct stat& status) {
        check.add(entry);
        if (seen.private_entry.empty() && is_private(status))
            seen.private_entry = top_ + entry.path;
        seen.room +=
            kEntryRoom + std::min(entry.size, static_cast<std::uint64_t>(status.st_blocks) * 512);
        seen.stamp += std::hash<std::string>()(entry.path + " " + std::to_string(entry.size) + " " +
                                               std::to_string(status.st_ctim.tv_sec) + "." +
                                               std::to_string(status.st_ctim.tv_nsec));
    });
    seen.size = check.size();
    return seen;
}

void Original::refuse_if_changed() const {
    if (look().stamp != seen_.stamp)
        throw Trouble(top_ +
                      " changed while it was being read: share it when nothing writes to it");
}

void Original::walk(const std::string& path, const Visit& visit) const {
    struct stat status {};
    if (lstat((top_ + path).c_str(), &status) != 0) fail("cannot read " + top_ + path);
    visit(entry_for(top_, path, status), status);
    if (!S_ISDIR(status.st_mode)) return;
    for (const std::string& name : sorted_names_in(top_ + path)) walk(path + "/" + name, visit);
}

}  // namespace hearsay::files
