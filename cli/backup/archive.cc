#include "cli/backup/archive.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/byte_io.h"
#include "os/atomic_file.h"

namespace hearsay::client {
namespace {

constexpr std::string_view kBackupVersion = "1\n";
constexpr std::size_t kBackupBlockSize = std::size_t{1} << 20;  // a part of the format
constexpr std::size_t kEntryHeadSize = 9;

// It must not lead out of the state directory.
bool is_entry_name(const std::string& name) {
    const std::string path = '/' + name + '/';
    return std::ranges::count(name, '/') == (name.starts_with("jobs/") ? 2 : 0) &&
           name.find('\0') == name.npos && path.find("//") == path.npos &&
           path.find("/./") == path.npos && path.find("/../") == path.npos;
}

}  // namespace

void read_blocks(int file, std::uint64_t size, const BlockSink& sink) {
    for (Bytes block; size > 0; size -= block.size()) {
        block.resize(static_cast<std::size_t>(std::min<std::uint64_t>(size, kBackupBlockSize)));
        for (std::size_t filled = 0; filled < block.size();) {
            const ssize_t count = ::read(file, block.data() + filled, block.size() - filled);
            if (count == 0) throw std::runtime_error("the file is truncated");
            if (count > 0)
                filled += static_cast<std::size_t>(count);
            else if (errno != EINTR)
                throw std::system_error(errno, std::generic_category(), "cannot read");
        }
        sink(block);
    }
}

void write_block(int file, ByteView block) {
    if (const std::error_code error = os::write_all(file, text_of(block)))
        throw std::system_error(error, "cannot write");
}

ArchiveWriter::ArchiveWriter(int file) : file_(file) {
    add(bytes_of(kBackupFamily));
    add(bytes_of(kBackupVersion));
}

void ArchiveWriter::begin(const std::string& name, std::uint64_t size) {
    if (name.size() > UINT8_MAX) throw std::runtime_error("this name is too long: " + name);
    Bytes head{static_cast<std::uint8_t>(name.size())};
    ByteWriter(head).u64(size);
    add(head);
    if (!name.empty()) add(bytes_of(name));
}

void ArchiveWriter::add(ByteView block) {
    hash_ = crypto::blake2b({hash_.view(), block});
    write_block(file_, block);
}

void ArchiveWriter::finish() {
    begin("", 0);
    write_block(file_, hash_.view());
}

ArchiveReader::ArchiveReader(int file) : file_(file) {
    if (text_of(take(kBackupFamily.size())) != kBackupFamily)
        throw std::runtime_error("that is not a file of `hearsay backup`");
    if (text_of(take(kBackupVersion.size())) != kBackupVersion)
        throw std::runtime_error("a newer hearsay has written the file; upgrade this host first");
}

void ArchiveReader::read(const BlockSink& sink) {
    read_blocks(file_, std::exchange(unread_, 0), [&](ByteView block) {
        hash_ = crypto::blake2b({hash_.view(), block});
        sink(block);
    });
}

Bytes ArchiveReader::take(std::size_t size) {
    Bytes taken;
    unread_ = size;
    read([&](ByteView block) { ByteWriter(taken).bytes(block); });
    return taken;
}

std::optional<std::string> ArchiveReader::next() {
    read([](ByteView) {});
    const Bytes head = take(kEntryHeadSize);
    ByteReader fields(head);
    std::string name(text_of(take(fields.u8())));
    unread_ = fields.u64();
    if (is_entry_name(name)) return name;
    const crypto::Hash expected = hash_;
    if (!name.empty() || crypto::Hash::from(take(crypto::Hash::kSize)) != expected)
        throw std::runtime_error("the file is damaged");
    return std::nullopt;
}

}  // namespace hearsay::client
