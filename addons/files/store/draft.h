#pragma once

#include "addons/files/store/pieces.h"

namespace hearsay::files {

// Makes the copy and the index of what is being shared from this host, in one pass.
class Draft {
public:
    explicit Draft(Places places);

    void add(const Entry& entry);
    // Of the last entry, in ascending order; what is left out is zeros.
    void add(std::uint64_t offset, ByteView bytes);
    std::uint64_t room() const { return shape_.room(); }
    Shape finish();

private:
    void cut(ByteView bytes);
    void cut_zeros_until(std::uint64_t end);
    void note_piece(const Hash& hash, std::size_t size);
    void append_listing();

    const Places places_;
    FileDescriptor index_;
    FileDescriptor listing_;  // by itself until it is known where the hashes end
    FileDescriptor file_;
    std::uint64_t file_begin_ = 0;  // in the content
    ListingCheck check_;
    Shape shape_;  // of the pieces so far
    Bytes begun_;  // the next piece
};

}  // namespace hearsay::files
