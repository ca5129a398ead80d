#pragma once

#include <functional>

#include "addons/files/local/io.h"
#include "addons/files/store/shape.h"

namespace hearsay::files {

// Makes an entry below `top`, a file with its size and no bytes; open if it is a file.
FileDescriptor create_entry(const std::string& top, const Entry& entry, bool is_private);

// The files of a listing as one run of bytes. It does not say where they are: read below another
// top, an older version gives what has stayed at its place in a file of the same path.
//
// The listing stays on disk; in memory are 16 bytes for kMarkEvery entries.
class Tree {
public:
    // Throws if the listing breaks a rule, or is not what `shape` says.
    Tree(std::string index_file, const Shape& shape);

    // All entries, or those that an earlier call has not made.
    void create(const std::string& top, bool is_private = false) const;
    void read(const std::string& top, std::uint64_t offset, MutableBytes into) const;
    void write(const std::string& top, std::uint64_t offset, ByteView bytes) const;
    // The lengths of the files, or parts of files, that so many bytes consist of.
    std::vector<std::size_t> file_lengths(std::uint64_t offset, std::size_t size) const;
    // make_durable() for each file and directory.
    void sync(const std::string& top) const;

private:
    static constexpr std::uint64_t kMarkEvery = 128;

    struct Mark {
        std::uint64_t in_index;
        std::uint64_t in_content;
    };
    // So many bytes of a run, from its byte `skipped` on, stand in this file at `offset`.
    struct Extent {
        const std::string& path;
        std::uint64_t offset;
        std::size_t skipped;
        std::size_t size;
    };

    // Until `visit` says false.
    void scan(Mark from, const std::function<bool(const Entry&, Mark)>& visit) const;
    void for_extents(std::uint64_t offset, std::size_t size,
                     const std::function<void(const Extent&)>& visit) const;

    std::string index_file_;
    std::uint64_t listing_end_;
    std::vector<Mark> marks_;
};

}  // namespace hearsay::files
