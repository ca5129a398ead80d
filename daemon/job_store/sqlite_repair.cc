#include "daemon/job_store/sqlite_repair.h"

#include <endian.h>
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <span>

#include "daemon/job_store/sqlite.h"
#include "os/file_descriptor.h"

namespace hearsay::host {
namespace {

constexpr std::uint32_t kLogMagic = 0x377f0682;  // with checksums over little-endian words
constexpr std::uint32_t kLogVersion = 3007000;

using WordPair = std::array<std::uint32_t, 2>;

// Both are as on disk, so their numbers are big-endian.
struct LogHeader {
    std::array<std::uint32_t, 4> format;  // magic, version, page size, checkpoints
    WordPair salt;
    WordPair checksum;
};
struct LogFrame {
    WordPair place;  // the page's number; and the database's size, if a transaction ends here
    WordPair salt;
    WordPair checksum;
    std::array<std::uint32_t, Sqlite::kPageSize / 4> page;
};

WordPair add_to_checksum(WordPair checksum, std::span<const std::uint32_t> words) {
    std::uint32_t first = be32toh(checksum[0]);
    std::uint32_t second = be32toh(checksum[1]);
    for (std::size_t i = 0; i < words.size(); i += 2) {
        first += le32toh(words[i]) + second;
        second += le32toh(words[i + 1]) + first;
    }
    return {htobe32(first), htobe32(second)};
}

// False: the file ends before it.
template <typename Block>
bool read_block(int file, off_t offset, Block& block) {
    const ssize_t size = pread(file, &block, sizeof block, offset);
    if (size < 0) throw SqliteError(std::strerror(errno), SqliteError::Cause::unreadable);
    return size == sizeof block;
}

template <typename Block>
void write_block(int file, off_t offset, const Block& block) {
    if (pwrite(file, &block, sizeof block, offset) != sizeof block)
        throw SqliteError(std::strerror(errno));
}

// Returns the number of transactions that SQLite would drop.
unsigned walk_log(int file, bool repairs) {
    LogHeader found{};
    if (!read_block(file, 0, found)) return 0;
    LogHeader header = found;
    header.format = {htobe32(kLogMagic), htobe32(kLogVersion), htobe32(Sqlite::kPageSize),
                     found.format[3]};
    WordPair checksum = add_to_checksum(add_to_checksum({}, header.format), header.salt);
    header.checksum = checksum;
    // That is no damage, but the log of a machine with another byte order or page size.
    if (header.format != found.format && checksum != found.checksum) return 0;
    bool is_broken = header.format != found.format || checksum != found.checksum;
    if (repairs) write_block(file, 0, header);

    unsigned dropped = 0;
    LogFrame frame{};
    for (off_t at = sizeof header; read_block(file, at, frame); at += off_t{sizeof frame}) {
        // Both salts change when the log begins anew, and older frames stay behind its end.
        if (frame.salt[0] != header.salt[0] && frame.salt[1] != header.salt[1]) break;
        checksum = add_to_checksum(add_to_checksum(checksum, frame.place), frame.page);
        is_broken |= frame.checksum != checksum || frame.salt != header.salt;
        if (is_broken && frame.place[1] != 0) ++dropped;
        frame.salt = header.salt;
        frame.checksum = checksum;
        if (is_broken && repairs) write_block(file, at, frame);
    }
    return dropped;
}

}  // namespace

bool repair_log(const std::string& database, unsigned transactions_min) {
    const os::FileDescriptor log(open((database + kLogSuffix).c_str(), O_RDWR | O_CLOEXEC));
    return log.is_open() && walk_log(log.get(), false) >= transactions_min &&
           walk_log(log.get(), true) > 0;
}

void repair_header(const std::string& database) {
    // Pages of 4 KiB, a write-ahead log, and the three fixed payload fractions.
    std::array<char, 100> header{"SQLite format 3\0\x10\0\2\2\0\x40\x20\x20"};
    header[47] = 4;  // the schema format
    header[59] = 1;  // UTF-8
    const os::FileDescriptor file(open(database.c_str(), O_WRONLY | O_CLOEXEC));
    write_block(file.get(), 0, header);
}

}  // namespace hearsay::host
