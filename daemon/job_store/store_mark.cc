#include "daemon/job_store/store_mark.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "os/atomic_file.h"

namespace hearsay::host {

std::optional<StoreMark> StoreMark::read(const std::string& database) {
    Bytes bytes = StoreMark().encode();
    std::ranges::fill(bytes, 0);
    const std::string path = database + kSuffix;
    const os::FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.is_open() && errno == ENOENT) return std::nullopt;
    if (!file.is_open() || ::read(file.get(), bytes.data(), bytes.size()) < 0)
        throw SqliteError(std::string(std::strerror(errno)) + ", in " + path);
    ByteReader in(bytes);
    const StoreMark mark{
        in.u64(), {in.u64(), in.u64(), in.u64()}, in.u8() != 0, in.u8() != 0, in.u64(), in.u64()};
    return mark.encode() == bytes ? std::optional(mark) : std::nullopt;
}

Bytes StoreMark::encode() const {
    Bytes bytes;
    ByteWriter out(bytes);
    for (const auto number : {created, progress.revision, progress.last_batch, progress.jobs})
        out.u64(number);
    for (const bool flag : {is_salvaged, is_loss_exact}) out.u8(flag ? 1 : 0);
    for (const auto number : {saved, lost}) out.u64(number);
    out.u64(checksum_of(bytes));
    return bytes;
}

void StoreMark::save(const std::string& database) const {
    insist_on(
        os::replace_file(database + kSuffix, text_of(encode()), 0600, os::Durability::synced));
}

}  // namespace hearsay::host
