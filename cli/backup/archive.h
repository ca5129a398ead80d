#pragma once

#include <functional>
#include <optional>
#include <string>

#include "crypto/hash.h"

// The file of `hearsay backup`. Both ends hold one block, and work on a pipe too.
//
//     "hearsay-backup-1\n" | (name_size u8 | size u64 | name | content)... | 0 u8 | 0 u64 |
//     hash[32]
//
// The hash is a BLAKE2b-256 chain over all before it. The version rises whenever that of a state
// file or of the databases does. Failures throw std::runtime_error.
namespace hearsay::client {

inline constexpr std::string_view kBackupFamily = "hearsay-backup-";

using BlockSink = std::function<void(ByteView)>;

// Passes so many bytes on in blocks, or throws.
void read_blocks(int file, std::uint64_t size, const BlockSink& sink);
void write_block(int file, ByteView block);

class ArchiveWriter {
public:
    explicit ArchiveWriter(int file);

    // Its content follows in the blocks of read_blocks().
    void begin(const std::string& name, std::uint64_t size);
    void add(ByteView block);
    void finish();

private:
    int file_;
    crypto::Hash hash_;
};

class ArchiveReader {
public:
    explicit ArchiveReader(int file);

    // The name of the next file: NAME or jobs/NETWORK/NAME. nullopt: the archive has ended, and
    // only that proves all before it whole.
    std::optional<std::string> next();
    // The content of that file. It need not be read.
    void read(const BlockSink& sink);

private:
    Bytes take(std::size_t size);

    int file_;
    crypto::Hash hash_;
    std::uint64_t unread_ = 0;
};

}  // namespace hearsay::client
