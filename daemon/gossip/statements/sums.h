#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

namespace hearsay::gossip {

// Of 64 buckets, or of the 64 parts of one: the hashes of the statements there, modulo 2^64.
inline constexpr std::size_t kSumCount = 64;
using Sums = std::array<std::uint64_t, kSumCount>;

// The sums of a table by bucket and part, and what lies in each part. A statement's `place` is a
// hash of what it is about, so all its versions lie in one part. Takes no memory while empty.
template <typename Statement>
class SumTree {
public:
    static std::size_t bucket_of(std::uint64_t place) { return place % kParts / kSumCount; }

    // The statement stays at its address until it is removed.
    void add(const Statement& statement, std::uint64_t place, std::uint64_t hash) {
        parts_.resize(kParts);
        parts_[place % kParts].held.push_back(&statement);
        count(place, hash);
    }
    void remove(const Statement& statement, std::uint64_t place, std::uint64_t hash) {
        std::erase(parts_[place % kParts].held, &statement);
        count(place, 0 - hash);
    }

    std::uint64_t digest() const { return digest_; }
    const Sums& of_buckets() const { return buckets_; }
    Sums of_parts(std::size_t bucket) const {
        Sums sums{};
        for (std::size_t i = 0; i < kSumCount && !parts_.empty(); ++i)
            sums[i] = parts_[bucket * kSumCount + i].sum;
        return sums;
    }
    // Those in the parts of a bucket whose bits are set.
    std::vector<const Statement*> list(std::size_t bucket, std::uint64_t parts) const {
        std::vector<const Statement*> result;
        for (std::size_t i = 0; i < kSumCount && !parts_.empty(); ++i) {
            const auto& held = parts_[bucket * kSumCount + i].held;
            if ((parts >> i & 1) != 0) result.insert(result.end(), held.begin(), held.end());
        }
        return result;
    }

private:
    static constexpr std::size_t kParts = kSumCount * kSumCount;
    struct Part {
        std::vector<const Statement*> held;
        std::uint64_t sum = 0;
    };
    void count(std::uint64_t place, std::uint64_t hash) {
        parts_[place % kParts].sum += hash;
        buckets_[bucket_of(place)] += hash;
        digest_ += hash;
    }

    std::vector<Part> parts_;
    Sums buckets_{};
    std::uint64_t digest_ = 0;
};

}  // namespace hearsay::gossip
