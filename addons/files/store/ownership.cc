#include "addons/files/store/ownership.h"

#include <fcntl.h>

#include <algorithm>
#include <fstream>

#include "os/atomic_file.h"

namespace hearsay::files {
namespace {

using FileType = std::filesystem::file_type;

constexpr std::uint64_t kClockTickMs = 10;  // the times of files lag by as much

// A link in the place of a file is not ours, and neither is a file in the place of a directory.
std::uint64_t fingerprint(const std::string& path, FileType type) {
    const std::string text = std::to_string(static_cast<int>(type)) + " " + path;
    const Hash hash = hash_of(bytes_of(text));
    return ByteReader(hash.view()).u64();
}

// A directory that both have is shared between them, if the service may write there.
void find_collisions(const std::string& path, const std::string& top, const std::string& content,
                     std::vector<std::string>& found) {
    const FileType wanted = type_of(content + path);
    const FileType there = type_of(top + path);
    if (wanted == FileType::not_found || there == FileType::not_found) return;
    if (wanted != FileType::directory || there != FileType::directory ||
        faccessat(AT_FDCWD, (top + path).c_str(), R_OK | W_OK | X_OK, AT_EACCESS) != 0)
        return found.push_back(path);
    for (const std::string& name : sorted_names_in(content + path))
        find_collisions(path + "/" += name, top, content, found);
}

// Whether `content` has a file or link where that path needs a directory.
bool is_blocked(const std::string& path, const std::string& content) {
    for (std::size_t end = 0; end != path.npos; end = path.find('/', end + 1)) {
        const FileType above = type_of(content + path.substr(0, end));
        if (above != FileType::directory) return above != FileType::not_found;
    }
    return false;
}

}  // namespace

FileType type_of(const std::string& path) {
    std::error_code error;
    const FileType type = std::filesystem::symlink_status(path, error).type();
    if (type == FileType::none) fail("cannot read " + path, error.value());
    return type;
}

void Ownership::add(const Landed& version) try {
    // So that a file whose index is damaged can be replaced.
    if (version.shape.entries == 1 && type_of(top_) == FileType::regular) {
        fingerprints_.push_back(fingerprint("", FileType::regular));
    } else {
        for_each_entry(version, [&](const Entry& entry) {
            const FileType other =
                entry.kind == Entry::Kind::link ? FileType::symlink : FileType::directory;
            fingerprints_.push_back(
                fingerprint(entry.path, entry.has_bytes() ? FileType::regular : other));
        });
    }
    std::ifstream taken_over(version.places.replaced());
    for (std::uint64_t each = 0; taken_over >> each;) fingerprints_.push_back(each);
    std::ranges::sort(fingerprints_);
} catch (const Trouble& trouble) {
    throw Trouble("cannot tell what in " + top_ + " was put there by hearsay (" + trouble.what() +
                  "): move it away");
}

void Ownership::drop_replaced_files(const Landed& version, std::uint64_t sound_ms) {
    bool has_other_size = false;
    const auto look_at = [&](const Entry& entry) {
        struct stat status {};
        if (!entry.has_bytes() || lstat((top_ + entry.path).c_str(), &status) != 0 ||
            !S_ISREG(status.st_mode) || status.st_uid == geteuid() || status.st_size == 0 ||
            unix_ms_of(status.st_ctim) + kClockTickMs <= sound_ms)
            return;
        has_other_size |= std::cmp_not_equal(status.st_size, entry.size);
        replaced_.insert(entry.path);
    };
    if (version.shape.entries == 1)
        look_at({.size = version.shape.size, .path = "", .target = ""});
    else
        for_each_entry(version, look_at);
    // Then they have only been given to another user.
    if (!replaced_.empty() && !has_other_size && has_its_hashes(version)) replaced_.clear();
}

void Ownership::add_emptied_top() {
    const std::uint64_t top = fingerprint("", FileType::directory);
    fingerprints_.insert(std::ranges::upper_bound(fingerprints_, top), top);
}

void Ownership::save(const Places& successor) const {
    std::string text;
    for (const std::uint64_t each : fingerprints_) text += std::to_string(each) + "\n";
    const std::string file = successor.replaced();
    if (const auto error = os::replace_file(file, text, 0600, os::Durability::synced))
        fail("cannot write " + file, error.value());
}

bool Ownership::is_ours(const std::string& path) const {
    return std::ranges::binary_search(fingerprints_, fingerprint(path, type_of(top_ + path))) &&
           !replaced_.contains(path);
}

std::vector<std::string> Ownership::foreign() const {
    std::vector<std::string> found;
    find_foreign("", found);
    return found;
}

void Ownership::find_foreign(const std::string& path, std::vector<std::string>& found) const {
    const FileType type = type_of(top_ + path);
    if (type == FileType::not_found) return;
    if (!is_ours(path)) return found.push_back(path);
    if (type != FileType::directory) return;
    require_writable(top_ + path, top_);
    for (const std::string& name : sorted_names_in(top_ + path))
        find_foreign(path + "/" += name, found);
}

std::vector<std::string> collisions(const std::vector<std::string>& foreign, const std::string& top,
                                    const std::string& content) {
    std::vector<std::string> found;
    for (const std::string& path : foreign)
        is_blocked(path, content) ? found.push_back(path)
                                  : find_collisions(path, top, content, found);
    return found;
}

}  // namespace hearsay::files
