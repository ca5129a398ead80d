#include "crypto/leaves/leaf_hashes.h"

#include <random>

#include "tests/catch.h"

namespace hearsay::crypto {
namespace {

TEST_CASE("leaves hashed together have the hashes they have alone", "[hash]") {
    const std::size_t lanes = GENERATE(1U, 4U, 8U);
    if (lanes > hash_lanes()) return;
    const auto seed = Catch::rngSeed();
    INFO("seed " << seed);
    std::mt19937 random(seed);
    Bytes bytes(8 * 1024);
    for (auto& byte : bytes) byte = static_cast<std::uint8_t>(random());
    // Around the blocks of 128 bytes, the first of which has room for 119.
    std::vector<std::size_t> sizes{0, 1, 118, 119, 120, 246, 247, 248, 703, 900};
    for (int i = 0; i < 30; ++i) sizes.push_back(random() % 1'000);
    std::size_t wrong = 0;
    for (const std::size_t size : sizes)
        for (std::size_t count = 0; count <= 17; ++count) {
            std::vector<Leaf> leaves(count);
            for (std::size_t i = 0; i < count; ++i) {
                const std::size_t own = i == 10 ? size / 2 : size;  // one breaks the row
                leaves[i] = {
                    {static_cast<std::uint16_t>(random()), static_cast<std::uint32_t>(random()),
                     static_cast<std::uint16_t>(random())},
                    ByteView(bytes).subspan(random() % 1'000, own)};
            }
            std::vector<Hash> hashes(count);
            hash_leaves(leaves, hashes, lanes);
            for (std::size_t i = 0; i < count; ++i)
                wrong += hashes[i] != leaf_hash(leaves[i].position, leaves[i].bytes) ? 1U : 0U;
        }
    CHECK(wrong == 0);
}

TEST_CASE("a level that is hashed together has the nodes of pairs, also in place", "[hash]") {
    const std::size_t lanes = GENERATE(1U, 4U, 8U);
    if (lanes > hash_lanes()) return;
    for (std::size_t count = 1; count <= 37; ++count) {
        std::vector<Hash> nodes;
        std::vector<Hash> expected;
        while (nodes.size() < count)
            nodes.push_back(blake2b({bytes_of(std::to_string(nodes.size()))}));
        for (std::size_t i = 0; i < count; i += 2)
            expected.push_back(i + 1 < count ? merkle_node(nodes[i], nodes[i + 1]) : nodes[i]);
        hash_level(nodes, std::span(nodes).first(expected.size()), lanes);
        nodes.resize(expected.size());
        CHECK(nodes == expected);
    }
}

}  // namespace
}  // namespace hearsay::crypto
