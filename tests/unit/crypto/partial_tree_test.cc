#include "crypto/partial_tree.h"

#include "tests/support/merkle.h"
#include "tests/unit/crypto/support.h"

namespace hearsay::crypto::test {
namespace {

std::vector<Hash> random_leaves(Random& random, std::size_t count) {
    std::vector<Hash> leaves(count);
    for (Hash& leaf : leaves) random.fill(leaf.mutable_view());
    return leaves;
}

std::vector<Hash> path_in(const PartialTree& tree, std::size_t index) {
    std::array<Hash, 16> space;
    const auto path = tree.path(index, space);
    return {path.begin(), path.end()};
}

std::vector<std::size_t> shuffled(Random& random, std::size_t count) {
    std::vector<std::size_t> order(count);
    for (std::size_t i = 0; i < count; ++i) order[i] = i;
    for (std::size_t i = count; i > 1; --i) std::swap(order[i - 1], order[random.below(i)]);
    return order;
}

TEST_CASE("a tree made of all leaves has their root and paths, for every count to 200") {
    HEARSAY_RANDOM(random);
    for (std::size_t count = 1; count <= 200; ++count) {
        const std::vector<Hash> leaves = random_leaves(random, count);
        const PartialTree tree(leaves);
        bool is_right = tree.root() == merkle_root(leaves);
        for (std::size_t i = 0; i < count; ++i)
            is_right &= path_in(tree, i) == merkle_path(leaves, i);
        CAPTURE(count);
        CHECK(is_right);
    }
}

TEST_CASE("a range of leaves is proven, and gives each its path") {
    HEARSAY_RANDOM(random);
    for (const std::size_t count : {1U, 2U, 3U, 5U, 6U, 7U, 8U, 11U, 13U, 16U, 17U, 20U, 67U}) {
        const std::vector<Hash> leaves = random_leaves(random, count);
        const PartialTree whole(leaves);
        std::size_t problems = 0;
        for (std::size_t first = 0; first < count; ++first)
            for (std::size_t size = 1; size <= std::min<std::size_t>(count - first, 17); ++size) {
                const auto range = std::span(leaves).subspan(first, size);
                std::vector<Hash> proof;
                whole.range_proof(first, size, proof);
                const auto made = PartialTree::from_range(range, first, count, proof);
                PartialTree known(count, whole.root());
                const std::size_t other = random.below(count);
                known.prove(leaves[other], other, merkle_path(leaves, other));
                problems += made && made->root() == whole.root() ? 0 : 1;
                problems += known.prove_range(range, first, proof) ? 0 : 1;
                for (std::size_t i = first; made && i < first + size; ++i) {
                    const std::vector<Hash> path = path_in(whole, i);
                    problems += path_in(*made, i) == path && path_in(known, i) == path ? 0 : 1;
                }
            }
        CAPTURE(count);
        CHECK(problems == 0);
    }
}

TEST_CASE("a damaged range is refused and leaves nothing behind") {
    HEARSAY_RANDOM(random);
    const std::vector<Hash> leaves = random_leaves(random, 45);
    const PartialTree whole(leaves);
    std::vector<Hash> range(leaves.begin() + 5, leaves.begin() + 19);
    std::vector<Hash> proof;
    whole.range_proof(5, range.size(), proof);
    PartialTree tree(leaves.size(), whole.root());
    for (auto* hashes : {&range, &proof})
        for (Hash& hash : *hashes) {
            hash.bytes[7] ^= 1;
            CHECK_FALSE(tree.prove_range(range, 5, proof));
            CHECK_FALSE(tree.prove(range[0], 5, {}));
            hash.bytes[7] ^= 1;
        }
    CHECK_FALSE(tree.prove_range(range, 6, proof));
    CHECK_FALSE(tree.prove_range(range, 40, proof));
    CHECK_FALSE(tree.prove_range({}, 5, proof));
    CHECK_FALSE(tree.prove_range(range, 5, std::span(proof).first(proof.size() - 1)));
    CHECK(tree.prove_range(range, 5, proof));
    proof.emplace_back();
    CHECK_FALSE(PartialTree::from_range(range, 5, leaves.size(), proof));
}

// Goal: in whatever order leaves come, what is true is proven and keeps its path, and what is
// false is refused and leaves nothing behind.
// Method: before each true leaf one with a flipped bit, in the leaf or anywhere in its path.
TEST_CASE("leaves are proven in any order, and damaged ones are not") {
    HEARSAY_RANDOM(random);
    for (std::size_t count = 1; count <= 70; ++count) {
        const std::vector<Hash> leaves = random_leaves(random, count);
        PartialTree tree(count, merkle_root(leaves));
        std::size_t problems = 0;
        for (const std::size_t i : shuffled(random, count)) {
            const std::vector<Hash> path = merkle_path(leaves, i);
            std::vector<Hash> damaged = path;
            damaged.push_back(leaves[i]);
            damaged[random.below(damaged.size())].bytes[random.below(32)] ^= 1;
            const Hash leaf = damaged.back();
            damaged.pop_back();
            problems += tree.prove(leaf, i, damaged);
            problems += !tree.prove(leaves[i], i, path);
            problems += !tree.prove(leaves[i], i, path);  // again
            problems += tree.prove(leaf, i, damaged);
            problems += path_in(tree, i) != path;
        }
        CAPTURE(count);
        CHECK(problems == 0);
    }
}

// Goal: a path may leave out what is known, and no more.
// Method: leaves in order, each with the hashes that those before it have not told; then with one
// of those less.
TEST_CASE("a path may end where a node is known") {
    HEARSAY_RANDOM(random);
    for (std::size_t count = 1; count <= 200; ++count) {
        const std::vector<Hash> leaves = random_leaves(random, count);
        PartialTree tree(count, merkle_root(leaves));
        std::size_t problems = 0;
        for (std::size_t i = 0; i < count; ++i) {
            const std::vector<Hash> path = merkle_path(leaves, i);
            const auto untold = static_cast<std::size_t>(std::countr_zero(i));
            const std::span<const Hash> needed(path.data(), std::min(path.size(), untold));
            const bool has_all_siblings =
                (i | ((std::size_t{1} << std::min(untold, std::size_t{8})) - 1)) < count;
            if (!needed.empty() && has_all_siblings)
                problems += tree.prove(leaves[i], i, needed.first(needed.size() - 1));
            problems += !tree.prove(leaves[i], i, needed);
            problems += path_in(tree, i) != path;
        }
        CAPTURE(count);
        CHECK(problems == 0);
    }
}

TEST_CASE("the first leaf brings the root, and the others must lead there") {
    HEARSAY_RANDOM(random);
    const std::vector<Hash> leaves = random_leaves(random, 11);
    auto tree = PartialTree::from_path(leaves[4], 4, 11, merkle_path(leaves, 4));
    REQUIRE(tree);
    CHECK(tree->root() == merkle_root(leaves));
    CHECK(path_in(*tree, 4) == merkle_path(leaves, 4));
    for (std::size_t i = 0; i < leaves.size(); ++i)
        CHECK(tree->prove(leaves[i], i, merkle_path(leaves, i)));
    CHECK_FALSE(tree->prove(leaves[3], 2, merkle_path(leaves, 2)));
    CHECK_FALSE(tree->prove(leaves[3], 11, merkle_path(leaves, 3)));
    CHECK_FALSE(tree->prove(leaves[2], 3, {}));
    CHECK_FALSE(PartialTree::from_path(leaves[4], 4, 11, merkle_path(leaves, 10)));
}

}  // namespace
}  // namespace hearsay::crypto::test
