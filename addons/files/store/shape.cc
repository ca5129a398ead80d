#include "addons/files/store/shape.h"

#include <openssl/evp.h>

#include "addons/files/local/io.h"

namespace hearsay::files {
namespace {

Piece pieces_for(std::uint64_t size) {
    return static_cast<Piece>((size + kPieceSize - 1) / kPieceSize);
}

}  // namespace

Hash hash_of(ByteView bytes) {
    static const EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
    Hash hash;
    if (sha256 == nullptr)
        throw Trouble("OpenSSL has no SHA-256: check its providers in openssl.cnf");
    if (EVP_Digest(bytes.data(), bytes.size(), hash.bytes.data(), nullptr, sha256, nullptr) != 1)
        fail("OpenSSL cannot compute SHA-256", ENOMEM);
    return hash;
}

std::string hex_of(const Hash& hash) {
    std::string hex;
    for (const std::uint8_t byte : hash.bytes)
        for (const int digit : {byte >> 4, byte & 15}) hex += "0123456789abcdef"[digit];
    return hex;
}

Hash hash_in(const std::string& hex) {
    Hash hash;
    std::size_t size = 0;
    if (OPENSSL_hexstr2buf_ex(hash.bytes.data(), Hash::kSize, &size, hex.c_str(), '\0') != 1 ||
        size != Hash::kSize)
        throw Trouble("a hash cannot be read");
    return hash;
}

const Hash& hash_of_zeros() {
    static const Hash hash = hash_of(Bytes(kPieceSize));
    return hash;
}

bool Shape::is_possible() const {
    return size <= kSharedSizeMax && stored <= size && entries >= 1 && entries <= kEntriesMax &&
           listing_size >= 1 && listing_size <= kIndexSizeMax && index_size() <= kIndexSizeMax;
}

Piece Shape::first_of_content() const { return 1 + pieces_for(index_size()); }

Piece Shape::count() const { return first_of_content() + pieces_for(size); }

std::size_t Shape::size_of(Piece piece) const {
    if (piece == 0) return pieces_for(index_size()) * Hash::kSize;
    const std::uint64_t end = piece < first_of_content() ? kPieceSize + index_size() : size;
    return static_cast<std::size_t>(std::min<std::uint64_t>(kPieceSize, end - offset_of(piece)));
}

std::uint64_t Shape::offset_of(Piece piece) const {
    return std::uint64_t{kPieceSize} *
           (piece < first_of_content() ? piece : piece - first_of_content());
}

std::uint64_t Shape::offset_of_hash(Piece piece) const {
    if (piece < first_of_content()) return (piece - 1) * Hash::kSize;
    return kPieceSize + (piece - first_of_content()) * Hash::kSize;
}

std::uint64_t Shape::offset_of_listing() const {
    return kPieceSize + pieces_for(size) * Hash::kSize;
}

std::uint64_t Shape::index_size() const { return pieces_for(size) * Hash::kSize + listing_size; }

}  // namespace hearsay::files
