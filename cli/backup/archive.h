#pragma once

#include <optional>
#include <string>

#include "cli/backup/source.h"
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
// How `hearsay backup -` begins its refusal of a terminal. `ssh -t` puts that into the file.
inline constexpr const char* kSharesTerminal = "the backup cannot share a terminal";

class ArchiveWriter {
public:
    explicit ArchiveWriter(BlockSink output);

    // Its content follows in the blocks of Source::read().
    void begin(const std::string& name, std::uint64_t size);
    void add(ByteView block);
    void finish();

private:
    BlockSink output_;
    crypto::Hash hash_;
};

class ArchiveReader {
public:
    // `source` is at its beginning, and outlives this.
    explicit ArchiveReader(Source& source);
    // Throws unless the source begins as a backup that this release can read.
    static void check_start(const Source& source);

    // The name of the next file: NAME or jobs/NETWORK/NAME. nullopt: the archive has ended, and
    // only that proves all before it whole.
    std::optional<std::string> next();
    // The content of that file. It need not be read.
    void read(const BlockSink& sink);
    // The bytes of that content, as long as it is unread.
    std::uint64_t size() const { return unread_; }

private:
    Bytes take(std::size_t size);

    Source& source_;
    crypto::Hash hash_;
    std::uint64_t unread_ = 0;
};

}  // namespace hearsay::client
