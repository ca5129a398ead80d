#pragma once

#include <string>
#include <vector>

#include "base/byte_io.h"

// What a shared file or folder consists of: docs/internals/PROTOCOL.md, "Files".
namespace hearsay::files {

inline constexpr std::uint64_t kSharedSizeMax = std::uint64_t{1} << 40;
inline constexpr std::uint64_t kEntriesMax = 1'000'000;
// What each entry is taken to cost beside its bytes: a block of the usual file systems.
inline constexpr std::uint64_t kEntryRoom = 4096;

struct Entry {
    enum class Kind : std::uint8_t { file, program, folder, link };
    // Leaves 1 KiB of PATH_MAX for where it lands.
    static constexpr std::size_t kPathSizeMax = 3072;
    static constexpr std::size_t kWrittenSizeMax = 13 + 2 * kPathSizeMax;

    Kind kind = Kind::file;
    std::uint64_t size = 0;
    std::string path;    // "" of the top, else "/a/b"
    std::string target;  // of a link

    bool has_bytes() const { return kind == Kind::file || kind == Kind::program; }
    void write(Bytes& out) const;
    static Entry read(ByteReader& in);
};

// Holds entries, one after the other, to the rules by which nothing lands or leads outside the top:
// each stands in a real folder that came before it, no name comes twice, links stay inside. It
// remembers only the folders above the last entry.
class ListingCheck {
public:
    // Throws Trouble.
    void add(const Entry& entry);

    std::uint64_t entries() const { return entries_; }
    std::uint64_t size() const { return size_; }

private:
    struct Folder {
        std::string path;
        std::string last_name;
    };
    void place(const std::string& path);

    std::vector<Folder> above_;
    std::uint64_t entries_ = 0;
    std::uint64_t size_ = 0;
};

}  // namespace hearsay::files
