#include "crypto/partial_tree.h"

#include <algorithm>
#include <array>

#include "base/insist.h"
#include "crypto/leaves/leaf_hashes.h"

namespace hearsay::crypto {
namespace {

// Of a tree whose leaves are counted in 32 bits, root included.
constexpr std::size_t kLevelsMax = 33;

// A node on its way from a leaf to the root: the levels of a tree lie one behind the other.
struct Climber {
    std::size_t index;
    std::size_t size;        // of its level
    std::size_t begin = 0;   // of its level

    bool is_root() const { return size == 1; }
    std::size_t place() const { return begin + index; }
    bool has_sibling() const { return (index ^ 1) < size; }
    std::size_t sibling() const { return begin + (index ^ 1); }
    // An odd last one is promoted as it is.
    Hash above(const Hash& node, const Hash& sibling) const {
        return index % 2 == 0 ? merkle_node(node, sibling) : merkle_node(sibling, node);
    }
    void climb() {
        begin += size;
        size = size / 2 + size % 2;
        index /= 2;
    }
};

std::size_t nodes_below_root(std::size_t leaves) {
    Climber climber{0, leaves};
    while (!climber.is_root()) climber.climb();
    return climber.begin;
}

}  // namespace

PartialTree::PartialTree(std::size_t count, const Hash& root)
    : root_(root), nodes_(nodes_below_root(count)), count_(count) {}

PartialTree::PartialTree(std::span<const Hash> leaves)
    : nodes_(nodes_below_root(leaves.size())), count_(leaves.size()) {
    INSIST(!leaves.empty());
    std::copy(leaves.begin(), leaves.end(), count_ == 1 ? &root_ : nodes_.data());
    for (Climber level{0, count_}; !level.is_root();) {
        const std::span<const Hash> below(&nodes_[level.begin], level.size);
        level.climb();
        hash_level(below, {level.is_root() ? &root_ : &nodes_[level.begin], level.size});
    }
}

std::optional<PartialTree> PartialTree::from_path(const Hash& leaf, std::size_t index,
                                                  std::size_t count,
                                                  std::span<const Hash> path) {
    const auto root = merkle_root_from_path(leaf, index, count, path);
    if (!root) return std::nullopt;
    PartialTree tree(count, *root);
    tree.prove(leaf, index, path);
    return tree;
}

bool PartialTree::prove(const Hash& leaf, std::size_t index, std::span<const Hash> path) {
    if (index >= count_ || path.size() > merkle_path_size(index, count_)) return false;
    // From the leaf up to the first one that is known: kept aside until they are proved.
    std::array<Hash, kLevelsMax> hashed;
    std::size_t level = 0;
    hashed[0] = leaf;
    auto next = path.begin();
    Climber climber{index, count_};
    for (; node_at(climber.place()).is_zero(); climber.climb(), ++level) {
        if (climber.has_sibling() && next == path.end()) return false;
        hashed[level + 1] =
            climber.has_sibling() ? climber.above(hashed[level], *next++) : hashed[level];
    }
    if (node_at(climber.place()) != hashed[level]) return false;
    // What is known needs no hashing, only to be the same.
    for (; next != path.end(); climber.climb())
        if (climber.has_sibling() && nodes_[climber.sibling()] != *next++) return false;

    climber = {index, count_};
    next = path.begin();
    for (std::size_t low = 0; low < level; ++low, climber.climb()) {
        nodes_[climber.place()] = hashed[low];
        if (climber.has_sibling()) nodes_[climber.sibling()] = *next++;
    }
    return true;
}

bool PartialTree::climb_range(std::span<const Hash> leaves, std::size_t first,
                              std::span<const Hash>& proof, Found& found) const {
    if (leaves.empty() || first >= count_ || leaves.size() > count_ - first) return false;
    const auto take_sibling = [&](std::size_t place) {
        if (proof.empty()) return false;
        found.emplace_back(place, proof.front());
        proof = proof.subspan(1);
        return true;
    };
    found.reserve(2 * (leaves.size() + proof.size()) + kLevelsMax);
    std::vector<Hash> row(leaves.begin(), leaves.end());
    for (Climber low{first, count_};; low.climb()) {
        if (row.size() == 1 && (low.is_root() || !node_at(low.place()).is_zero())) {
            found.emplace_back(low.place(), row.front());
            return true;
        }
        const std::size_t begin = found.size();
        const std::size_t end = low.index + row.size();
        if (low.index % 2 == 1 && !take_sibling(low.sibling())) return false;
        for (std::size_t i = 0; i < row.size(); ++i) found.emplace_back(low.place() + i, row[i]);
        if (end % 2 == 1 && end < low.size && !take_sibling(low.begin + end)) return false;
        row.clear();
        for (std::size_t i = begin; i < found.size(); ++i) row.push_back(found[i].second);
        const std::size_t parents = (row.size() + 1) / 2;
        hash_level(row, std::span(row).first(parents));
        row.resize(parents);
    }
}

void PartialTree::keep(const Found& found) {
    for (const auto& [place, hash] : found) (place == nodes_.size() ? root_ : nodes_[place]) = hash;
}

std::optional<PartialTree> PartialTree::from_range(std::span<const Hash> leaves, std::size_t first,
                                                   std::size_t count, std::span<const Hash> proof) {
    if (count == 0) return std::nullopt;
    PartialTree tree(count, Hash{});
    Found found;
    if (!tree.climb_range(leaves, first, proof, found) || !proof.empty()) return std::nullopt;
    tree.keep(found);
    return tree;
}

bool PartialTree::prove_range(std::span<const Hash> leaves, std::size_t first,
                              std::span<const Hash> proof) {
    Found found;
    if (!climb_range(leaves, first, proof, found)) return false;
    if (node_at(found.back().first) != found.back().second) return false;
    keep(found);
    return true;
}

void PartialTree::range_proof(std::size_t first, std::size_t count,
                              std::vector<Hash>& proof) const {
    INSIST(count > 0 && first + count <= count_);
    proof.clear();
    Climber high{first + count - 1, count_};
    for (Climber low{first, count_}; !low.is_root(); low.climb(), high.climb()) {
        if (low.index % 2 == 1) proof.push_back(nodes_[low.sibling()]);
        if (high.index % 2 == 0 && high.has_sibling()) proof.push_back(nodes_[high.sibling()]);
    }
}

std::span<const Hash> PartialTree::path(std::size_t index, std::span<Hash> space) const {
    INSIST(index < count_);
    std::size_t size = 0;
    for (Climber climber{index, count_}; !climber.is_root(); climber.climb())
        if (climber.has_sibling()) space[size++] = nodes_[climber.sibling()];
    return space.first(size);
}

}  // namespace hearsay::crypto
