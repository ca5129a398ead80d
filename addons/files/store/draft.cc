#include "addons/files/store/draft.h"

#include <fcntl.h>

namespace hearsay::files {

Draft::Draft(Places places)
    : places_(std::move(places)),
      index_(open_file(places_.index(), O_RDWR | O_CREAT)),
      listing_(open_file(places_.work + "/listing", O_RDWR | O_CREAT)) {
    if (unlink((places_.work + "/listing").c_str()) != 0) fail("cannot write in " + places_.work);
}

void Draft::add(const Entry& entry) {
    file_begin_ = check_.size();
    check_.add(entry);
    close_written(std::move(file_));
    file_ = create_entry(places_.part(), entry, places_.is_private);
    Bytes written;
    entry.write(written);
    write_at(listing_, shape_.listing_size, written);
    shape_.listing_size += written.size();
    shape_.entries = check_.entries();
}

void Draft::add(std::uint64_t offset, ByteView bytes) {
    const std::uint64_t begin = file_begin_ + offset;
    if (offset > kSharedSizeMax || begin < shape_.size + begun_.size() ||
        begin + bytes.size() > check_.size())
        throw Trouble("received data outside the file");
    if (!is_zeros(bytes)) write_at(file_, offset, bytes);
    cut_zeros_until(begin);
    cut(bytes);
}

Shape Draft::finish() {
    close_written(std::move(file_));
    cut_zeros_until(check_.size());
    if (!begun_.empty()) note_piece(hash_of(begun_), begun_.size());
    if (!shape_.is_possible()) throw Trouble("its list of files is too long: pack it with tar");
    append_listing();
    const auto hash_of_piece = [&](Piece piece) {
        Bytes bytes(shape_.size_of(piece));
        read_at(index_, shape_.offset_of(piece), bytes);
        return hash_of(bytes);
    };
    for (Piece piece = 1; piece < shape_.first_of_content(); ++piece)
        write_at(index_, shape_.offset_of_hash(piece), hash_of_piece(piece).view());
    shape_.root = hash_of_piece(0);
    close_written(std::move(index_));
    return shape_;
}

void Draft::cut(ByteView bytes) {
    while (!bytes.empty()) {
        const std::size_t taken = std::min(bytes.size(), kPieceSize - begun_.size());
        if (taken == kPieceSize) {
            note_piece(is_zeros(bytes.first(taken)) ? hash_of_zeros() : hash_of(bytes.first(taken)),
                       kPieceSize);
        } else {
            begun_.insert(begun_.end(), bytes.data(), bytes.data() + taken);
            if (begun_.size() == kPieceSize) note_piece(hash_of(begun_), kPieceSize);
        }
        bytes = bytes.subspan(taken);
    }
}

void Draft::cut_zeros_until(std::uint64_t end) {
    while (const std::uint64_t left = end - shape_.size - begun_.size()) {
        const auto taken =
            static_cast<std::size_t>(std::min<std::uint64_t>(left, kPieceSize - begun_.size()));
        if (taken == kPieceSize)
            note_piece(hash_of_zeros(), kPieceSize);
        else
            cut(Bytes(taken));
    }
}

void Draft::note_piece(const Hash& hash, std::size_t size) {
    write_at(index_, shape_.offset_of_listing(), hash.view());  // behind the hashes so far
    shape_.size += size;
    if (hash != hash_of_zeros()) shape_.stored += size;
    begun_.clear();
}

void Draft::append_listing() {
    for (std::uint64_t done = 0; done < shape_.listing_size; done += kPieceSize) {
        Bytes block(std::min(kPieceSize, static_cast<std::size_t>(shape_.listing_size - done)));
        read_at(listing_, done, block);
        write_at(index_, shape_.offset_of_listing() + done, block);
    }
}

}  // namespace hearsay::files
