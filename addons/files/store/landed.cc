#include "addons/files/store/landed.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <filesystem>

#include "base/installation.h"
#include "config/text/escape.h"

namespace hearsay::files {
namespace {

bool has_kind_of(const Entry& entry, const struct stat& status) {
    if (entry.has_bytes()) return S_ISREG(status.st_mode);
    return entry.kind == Entry::Kind::link ? S_ISLNK(status.st_mode) : S_ISDIR(status.st_mode);
}

bool has_target_of(const Entry& link, const std::string& path) {
    std::error_code error;
    const std::filesystem::path target = std::filesystem::read_symlink(path, error);
    if (error) fail("cannot read " + path, error.value());
    return target.native() == link.target;
}

}  // namespace

void for_each_entry(const Landed& version, const std::function<void(const Entry&)>& visit) {
    const FileDescriptor index = open_file(version.places.index(), O_RDONLY);
    const std::uint64_t end = version.shape.offset_of_listing() + version.shape.listing_size;
    ListingCheck check;  // a damaged index must not lead outside the top
    Bytes block;
    for (std::uint64_t offset = version.shape.offset_of_listing(); offset < end;) {
        block.resize(static_cast<std::size_t>(std::min<std::uint64_t>(end - offset, kPieceSize)));
        read_at(index, offset, block);
        // An entry may be cut off at the end of any block but the last.
        const std::size_t spared = offset + block.size() < end ? Entry::kWrittenSizeMax : 0;
        ByteView rest = block;
        while (rest.size() > spared) {
            ByteReader reader(rest);
            const Entry entry = Entry::read(reader);
            check.add(entry);
            visit(entry);
            rest = reader.rest();
        }
        offset += block.size() - rest.size();
    }
}

std::uint64_t unix_ms_of(const timespec& time) {
    const std::int64_t seconds = std::max<std::int64_t>(time.tv_sec, 0);
    return static_cast<std::uint64_t>(seconds * 1000 + time.tv_nsec / 1'000'000);
}

void require_writable(const std::string& directory, const std::string& top) {
    if (faccessat(AT_FDCWD, directory.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) == 0) return;
    if (errno != EACCES) fail("cannot write to " + directory);
    const std::string user = Installation::current().is_of_user ? "$USER" : "_hearsay-files";
    throw Trouble("hearsay-files may not write to " + directory + ": sudo chown -R " + user + " " +
                  config::shell_word(top) + " && sudo chmod -R u+rwX " + config::shell_word(top));
}

Inspection inspect_entries(const Landed& version, std::uint64_t sound_ms) {
    using Outcome = Inspection::Outcome;
    bool has_gap = false;
    bool has_edit = false;
    bool is_written = false;
    std::uint64_t modified_ms = 0;
    for_each_entry(version, [&](const Entry& entry) {
        const std::string path = version.places.name + entry.path;
        struct stat status {};
        if (lstat(path.c_str(), &status) != 0) {
            if (errno != ENOENT && errno != ENOTDIR) fail("cannot read " + path);
            has_gap = true;
        } else if (!has_kind_of(entry, status)) {
            has_edit = true;
        } else if (entry.kind == Entry::Kind::link) {
            has_edit |= !has_target_of(entry, path);
        } else if (entry.has_bytes() && status.st_size == 0) {
            has_gap |= entry.size != 0;
        } else if (entry.has_bytes()) {
            has_edit |= std::cmp_not_equal(status.st_size, entry.size);
            modified_ms = std::max(modified_ms, unix_ms_of(status.st_ctim));
            is_written |= unix_ms_of(status.st_mtim) > sound_ms;
        }
    });
    const bool is_modified = modified_ms > sound_ms;
    if (has_edit || (has_gap && is_modified)) return {Outcome::changed, modified_ms};
    if (has_gap) return {Outcome::incomplete, modified_ms};
    return {is_modified ? Outcome::unsure : Outcome::intact, modified_ms, is_written};
}

bool has_its_modes(const Landed& version) {
    bool is_same = true;
    for_each_entry(version, [&](const Entry& entry) {
        if (!entry.has_bytes()) return;
        const std::string path = version.places.name + entry.path;
        struct stat status {};
        if (lstat(path.c_str(), &status) != 0) fail("cannot read " + path);
        is_same &= ((status.st_mode & S_IXUSR) != 0) == (entry.kind == Entry::Kind::program);
    });
    return is_same;
}

bool has_its_hashes(const Landed& version) {
    // Not the share's own pieces: to mark those as damaged starts a repair.
    Pieces pieces(version.places, version.shape, Pieces::Found::under_name);
    for (Piece piece = 0; piece < version.shape.count(); ++piece)
        if (!pieces.check(piece)) return false;
    return true;
}

}  // namespace hearsay::files
