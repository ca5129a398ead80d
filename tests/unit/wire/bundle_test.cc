#include "wire/bundle.h"

#include "crypto/ids.h"
#include "tests/catch.h"
#include "tests/unit/wire/vectors.h"

namespace hearsay::wire {
namespace {

// Chunks 2 and 3 of a batch whose header the receiver has.
Bundle two_chunks() {
    Chunk chunk;
    chunk.has_header = false;
    chunk.uid = test::counting<crypto::Uid>(0x10);
    chunk.hops = 1;
    Bundle bundle{{chunk, chunk}, {test::counting<crypto::Hash>(0x80)}};
    bundle.chunks[0].index = 2;
    bundle.chunks[0].first_message = 7;
    bundle.chunks[0].lead = 1;
    bundle.chunks[0].bytes = bytes_of("abc");
    bundle.chunks[1].index = 3;
    bundle.chunks[1].first_message = 8;
    bundle.chunks[1].bytes = bytes_of("de");
    return bundle;
}

TEST_CASE("a bundle has the documented layout, and is read back", "[bundle]") {
    const auto codec = make_flatbuffers_codec();
    Bytes bytes;
    REQUIRE(encode_bundle(two_chunks(), *codec, bytes));
    const std::string hex = crypto::to_hex(bytes);
    CHECK(hex.substr(4, 12) == "020100000000");
    CHECK(hex.substr(2 * (8 + std::size_t{bytes[0]})) ==
          crypto::to_hex(test::counting<crypto::Hash>(0x80).view()) +
              "0700000001000300616263"
              "08000000000002006465");
    FrameArena arena;
    Bundle read;
    REQUIRE(decode_bundle(bytes, *codec, arena, read));
    CHECK(read.proof == two_chunks().proof);
    REQUIRE(read.chunks.size() == 2);
    const Chunk& last = read.chunks[1];
    CHECK((!last.has_header && last.uid == two_chunks().chunks[0].uid && last.hops == 1));
    CHECK((last.index == 3 && last.first_message == 8 && last.lead == 0));
    CHECK(text_of(last.bytes) == "de");
}

TEST_CASE("a bundle that is cut, too long or over a limit is refused", "[bundle]") {
    const auto codec = make_flatbuffers_codec();
    FrameArena arena;
    Bundle bundle = two_chunks();
    Bundle read;
    Bytes bytes;
    REQUIRE(encode_bundle(bundle, *codec, bytes));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_bundle(ByteView(bytes).first(size), *codec, arena, read));
    const Bytes large(kChunkBudget + 1);
    SECTION("a byte more") { bytes.push_back(0); }
    SECTION("a zero that is not") { bytes[5] = 1; }
    SECTION("too many chunks") {
        bundle.chunks.resize(kBundleChunksMax + 1, bundle.chunks[1]);
        encode_bundle(bundle, *codec, bytes);
    }
    SECTION("an index beyond every batch") {
        bundle.chunks[0].index = kChunksPerBatchMax - 1;
        encode_bundle(bundle, *codec, bytes);
    }
    SECTION("a chunk over its budget") {
        bundle.chunks[1].bytes = large;
        encode_bundle(bundle, *codec, bytes);
    }
    CHECK_FALSE(decode_bundle(bytes, *codec, arena, read));
}

TEST_CASE("a fragment has the documented layout, and stays within its bundle", "[bundle]") {
    Bytes bytes;
    const auto is_read = [&](const Fragment& fragment) {
        encode_fragment_header(fragment, bytes);
        bytes.insert(bytes.end(), fragment.bytes.begin(), fragment.bytes.end());
        return decode_fragment(bytes).has_value();
    };
    CHECK(is_read({9, 0x100, 0x102, bytes_of("ab")}));
    CHECK(crypto::to_hex(bytes) == "0900000102016162");
    CHECK_FALSE(is_read({9, 0x101, 0x102, bytes_of("ab")}));
    CHECK_FALSE(is_read({9, 0, 2, {}}));
    CHECK_FALSE(is_read({9, 0, kBundleSizeMax + 1, bytes_of("ab")}));
}

}  // namespace
}  // namespace hearsay::wire
