#include "addons/files/store/tree.h"

#include <fcntl.h>
#include <sys/stat.h>

namespace hearsay::files {
namespace {

// The disk works while the cable does, so that little is left to wait for at the end.
// What the hosts behind this one have long had leaves the page cache, so a large file reuses the
// same memory instead of evicting everything else. Both calls are hints: an error of the disk is
// kept for fsync.
void write_behind(const FileDescriptor& file, std::uint64_t end) {
    constexpr std::uint64_t kStride = 4 << 20;
    constexpr std::uint64_t kCached = 32 << 20;  // twice what a line of 128 hosts lags
    if (end < kStride || end % kStride >= kPieceSize) return;
    sync_file_range(file.get(), 0, static_cast<off_t>(end), SYNC_FILE_RANGE_WRITE);
    if (end > kCached)
        posix_fadvise(file.get(), 0, static_cast<off_t>(end - kCached), POSIX_FADV_DONTNEED);
}

bool is_made(const std::string& top, const Entry& entry) {
    struct stat status {};
    const std::string path = top + entry.path;
    if (lstat(path.c_str(), &status) != 0) {
        if (errno != ENOENT) fail("cannot read " + path);
        return false;
    }
    if (entry.kind == Entry::Kind::folder) return S_ISDIR(status.st_mode);
    if (entry.kind == Entry::Kind::link) return S_ISLNK(status.st_mode);
    if (!S_ISREG(status.st_mode)) return false;
    if (truncate(path.c_str(), static_cast<off_t>(entry.size)) != 0) fail("cannot create " + path);
    return true;
}

}  // namespace

FileDescriptor create_entry(const std::string& top, const Entry& entry, bool is_private) {
    const mode_t mode = is_private ? 0700 : 0755;
    const std::string path = top + entry.path;
    if (!entry.has_bytes()) {
        const int result = entry.kind == Entry::Kind::folder
                               ? mkdir(path.c_str(), mode)
                               : symlink(entry.target.c_str(), path.c_str());
        if (result != 0) fail("cannot create " + path);
        return FileDescriptor();
    }
    FileDescriptor file = open_file(path, O_WRONLY | O_CREAT | O_EXCL,
                                    entry.kind == Entry::Kind::program ? mode : mode & 0666);
    if (ftruncate(file.get(), static_cast<off_t>(entry.size)) != 0) fail("cannot create " + path);
    return file;
}

Tree::Tree(std::string index_file, const Shape& shape)
    : index_file_(std::move(index_file)),
      listing_end_(shape.offset_of_listing() + shape.listing_size) {
    ListingCheck check;
    scan({shape.offset_of_listing(), 0}, [&](const Entry& entry, Mark mark) {
        if (check.entries() % kMarkEvery == 0) marks_.push_back(mark);
        check.add(entry);
        return true;
    });
    if (check.entries() != shape.entries || check.size() != shape.size)
        throw Trouble("its list of files is not what was offered");
}

void Tree::create(const std::string& top, bool is_private) const {
    const bool was_begun = is_there(top);
    scan(marks_.front(), [&](const Entry& entry, Mark) {
        if (!was_begun || !is_made(top, entry)) create_entry(top, entry, is_private);
        return true;
    });
}

void Tree::read(const std::string& top, std::uint64_t offset, MutableBytes into) const {
    for_extents(offset, into.size(), [&](const Extent& extent) {
        read_at(open_file(top + extent.path, O_RDONLY), extent.offset,
                into.subspan(extent.skipped, extent.size));
    });
}

void Tree::write(const std::string& top, std::uint64_t offset, ByteView bytes) const {
    for_extents(offset, bytes.size(), [&](const Extent& extent) {
        FileDescriptor file = open_file(top + extent.path, O_WRONLY);
        write_at(file, extent.offset, bytes.subspan(extent.skipped, extent.size));
        write_behind(file, extent.offset + extent.size);
        close_written(std::move(file));
    });
}

std::vector<std::size_t> Tree::file_lengths(std::uint64_t offset, std::size_t size) const {
    std::vector<std::size_t> lengths;
    for_extents(offset, size, [&](const Extent& extent) { lengths.push_back(extent.size); });
    return lengths;
}

void Tree::sync(const std::string& top) const {
    scan(marks_.front(), [&](const Entry& entry, Mark) {
        if (entry.kind != Entry::Kind::link) make_durable(top + entry.path);
        return true;
    });
}

void Tree::scan(Mark from, const std::function<bool(const Entry&, Mark)>& visit) const {
    const FileDescriptor index = open_file(index_file_, O_RDONLY);
    Bytes block;
    ByteView rest;
    while (from.in_index < listing_end_) {
        const auto left = static_cast<std::size_t>(listing_end_ - from.in_index);
        if (rest.size() < std::min(left, Entry::kWrittenSizeMax)) {
            block.resize(std::min(left, 4 * Entry::kWrittenSizeMax));
            read_at(index, from.in_index, block);
            rest = block;
        }
        ByteReader reader(rest);
        const Entry entry = Entry::read(reader);
        if (!visit(entry, from)) return;
        from.in_index += rest.size() - reader.rest().size();
        from.in_content += entry.size;
        rest = reader.rest();
    }
}

void Tree::for_extents(std::uint64_t offset, std::size_t size,
                       const std::function<void(const Extent&)>& visit) const {
    const auto behind = std::ranges::upper_bound(marks_, offset, {}, &Mark::in_content);
    scan(*std::prev(behind), [&](const Entry& entry, Mark mark) {
        const std::uint64_t begin = std::max(offset, mark.in_content);
        const std::uint64_t end = std::min(offset + size, mark.in_content + entry.size);
        if (begin < end)
            visit({entry.path, begin - mark.in_content, static_cast<std::size_t>(begin - offset),
                   static_cast<std::size_t>(end - begin)});
        return end < offset + size;
    });
}

}  // namespace hearsay::files
