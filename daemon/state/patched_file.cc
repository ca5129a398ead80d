#include "daemon/state/patched_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

#include "base/byte_io.h"
#include "os/atomic_file.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kPatchKind = "patch";

Bytes patch_between(ByteView before, ByteView after) {
    const auto offset = std::ranges::mismatch(before, after).in1 - before.begin();
    const auto [removed, inserted] = std::mismatch(before.rbegin(), before.rend() - offset,
                                                   after.rbegin(), after.rend() - offset);
    Bytes patch;
    ByteWriter writer(patch);
    writer.u32(static_cast<std::uint32_t>(offset));
    writer.u32(static_cast<std::uint32_t>(before.rend() - offset - removed));
    writer.bytes({after.begin() + offset, inserted.base()});
    return patch;
}

bool apply_patch(ByteView patch, Bytes& content) {
    ByteReader reader(patch);
    const std::uint32_t offset = reader.u32();
    const std::uint32_t removed = reader.u32();
    if (!reader.ok() || std::uint64_t{offset} + removed > content.size()) return false;
    const ByteView inserted = reader.rest();
    const auto first = content.begin() + offset;
    content.insert(content.erase(first, first + removed), inserted.begin(), inserted.end());
    return true;
}

}  // namespace

Result<PatchedFile::Found, StateFileError> PatchedFile::read(const std::string& path,
                                                             std::string_view kind,
                                                             std::size_t size_max) {
    const auto whole = read_file(path, 2 * size_max);
    if (!whole) return whole.error();
    if (whole->empty()) return StateFileError::empty;
    ByteView rest = *whole;
    const auto first = take_state(rest, kind);
    if (!first) return StateFileError::damaged;
    Found found{Bytes(first->begin(), first->end())};
    while (!rest.empty() && !found.has_damaged_patch) {
        const auto patch = take_state(rest, kPatchKind);
        found.has_damaged_patch = !patch || !apply_patch(*patch, found.content);
    }
    return found;
}

std::error_code PatchedFile::write(const std::string& path, const Bytes& content) {
    std::error_code error;
    if (content_.size() < kPatchedFrom || !append_patch(path, content)) {
        const Bytes whole = state_content(kind_, content);
        file_size_ = whole.size();
        error = os::replace_file(path, text_of(whole), 0600, os::Durability::synced);
    }
    content_ = error ? Bytes() : content;
    return error;
}

bool PatchedFile::append_patch(const std::string& path, const Bytes& content) {
    const Bytes patch = state_content(kPatchKind, patch_between(content_, content));
    const auto end = static_cast<off_t>(file_size_);
    file_size_ += patch.size();
    if (file_size_ >= 2 * content.size()) return false;
    const os::FileDescriptor file(
        open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    // A file of another size has been replaced or cut by somebody else.
    return file.is_open() && lseek(file.get(), 0, SEEK_END) == end &&
           !os::write_all(file.get(), text_of(patch)) && fdatasync(file.get()) == 0;
}

}  // namespace hearsay::host
