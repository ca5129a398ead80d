#include "addons/files/local/original.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <climits>
#include <cstdlib>

namespace hearsay::files {
namespace {

std::vector<std::string> sorted_names_in(const std::string& folder) {
    DIR* const names = opendir(folder.c_str());
    if (names == nullptr) fail("cannot read " + folder);
    std::vector<std::string> sorted;
    errno = 0;
    while (const dirent* const each = readdir(names))
        if (const std::string_view name = each->d_name; name != "." && name != "..")
            sorted.emplace_back(name);
    const bool has_failed = errno != 0;
    closedir(names);
    if (has_failed) fail("cannot read " + folder);
    std::sort(sorted.begin(), sorted.end());
    return sorted;
}

Entry entry_for(const std::string& top, const std::string& path, const struct stat& status) {
    if (S_ISDIR(status.st_mode)) return {Entry::Kind::folder, 0, path, ""};
    if (S_ISREG(status.st_mode))
        return {(status.st_mode & S_IXUSR) != 0 ? Entry::Kind::program : Entry::Kind::file,
                static_cast<std::uint64_t>(status.st_size), path, ""};
    if (!S_ISLNK(status.st_mode))
        throw Trouble(top + path + " is a device, a pipe or a socket, which cannot be shared: " +
                      (path.empty() ? "copy it into a file first" : "move it out of the folder"));
    char target[PATH_MAX];
    const ssize_t size = readlink((top + path).c_str(), target, sizeof target);
    if (size < 0) fail("cannot read " + top + path);
    return {Entry::Kind::link, 0, path, std::string(target, static_cast<std::size_t>(size))};
}

// Holes and blocks of zeros are left out.
void send_bytes(Line& line, const std::string& path, std::uint64_t size,
                const std::function<void(std::uint64_t)>& tell) {
    const FileDescriptor file = open_file(path, O_RDONLY);
    Bytes parcel;
    for (std::uint64_t offset = 0; offset < size; offset += Line::kBytesMax) {
        const off_t data = lseek(file.get(), static_cast<off_t>(offset), SEEK_DATA);
        if (data < 0 && errno == ENXIO) return;
        if (data > 0) offset = std::min(size, static_cast<std::uint64_t>(data));
        const auto count =
            static_cast<std::size_t>(std::min<std::uint64_t>(Line::kBytesMax, size - offset));
        Bytes head{Line::kBytes};
        ByteWriter(head).u64(offset);
        parcel.resize(head.size() + count);
        std::copy(head.begin(), head.end(), parcel.begin());
        read_at(file, offset, MutableBytes(parcel).last(count));
        if (!is_zeros(ByteView(parcel).last(count))) line.send(parcel);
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
            if (entry.size == 0) return;
            send_bytes(line, top_ + entry.path, entry.size,
                       [&](std::uint64_t offset) { tell(done + offset); });
            done += entry.size;
        });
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
        throw Trouble(top_ + " has changed while it was read: share it when nothing writes to it");
}

void Original::walk(const std::string& path, const Visit& visit) const {
    struct stat status {};
    if (lstat((top_ + path).c_str(), &status) != 0) fail("cannot read " + top_ + path);
    visit(entry_for(top_, path, status), status);
    if (!S_ISDIR(status.st_mode)) return;
    for (const std::string& name : sorted_names_in(top_ + path)) walk(path + "/" + name, visit);
}

}  // namespace hearsay::files
