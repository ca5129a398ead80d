#include "cli/backup/archive.h"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include "base/byte_io.h"
#include "cli/backup/file_kind.h"

namespace hearsay::client {
namespace {

constexpr std::string_view kBackupVersion = "1\n";
constexpr std::size_t kEntryHeadSize = 9;

// It must not lead out of the state directory.
bool is_entry_name(const std::string& name) {
    const std::string path = '/' + name + '/';
    return std::ranges::count(name, '/') == (name.starts_with("jobs/") ? 2 : 0) &&
           name.find('\0') == name.npos && path.find("//") == path.npos &&
           path.find("/./") == path.npos && path.find("/../") == path.npos;
}

}  // namespace

ArchiveWriter::ArchiveWriter(BlockSink output) : output_(std::move(output)) {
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
    output_(block);
}

void ArchiveWriter::finish() {
    begin("", 0);
    output_(hash_.view());
}

void ArchiveReader::check_start(const Source& source) {
    const std::string_view start = source.start();
    const std::string expected = std::string(kBackupFamily).append(kBackupVersion);
    if (start.starts_with(expected)) return;
    if (const std::string cause = explain_wrong_file(start); !cause.empty())
        throw std::runtime_error(cause);
    if (expected.starts_with(start)) throw std::runtime_error("the file is truncated");
    if (!start.starts_with(kBackupFamily))
        throw std::runtime_error(
            std::string("that is not a file of `hearsay backup`") +
            (may_be_queue_database(start) ? ", but a database for `hearsay queue import`" : ""));
    const std::size_t end = start.find_first_not_of("0123456789", kBackupFamily.size());
    if (end != start.npos && end > kBackupFamily.size() && start[end] == '\n')
        throw std::runtime_error("a newer hearsay has written the file; upgrade this host first");
    throw std::runtime_error("the file is damaged");
}

ArchiveReader::ArchiveReader(Source& source) : source_(source) {
    check_start(source);
    take(kBackupFamily.size());
    take(kBackupVersion.size());
}

void ArchiveReader::read(const BlockSink& sink) {
    source_.read(std::exchange(unread_, 0), [&](ByteView block) {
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
