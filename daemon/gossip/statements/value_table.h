#pragma once

#include <array>
#include <map>
#include <vector>

#include "base/bytes.h"
#include "crypto/signing.h"
#include "daemon/gossip/told/value.h"

namespace hearsay::gossip {

struct SignedValue {
    Value says;
    crypto::Signature signature;

    static SignedValue make(Value value, const crypto::Signer& signer,
                            const crypto::NetworkId& network);
    // host[32] | signature[64] | version u64 | since_ms u64 | until_ms u64 | flags u8 | key_size u8
    // | key | text
    Bytes encode() const;
    // nullopt: damaged, or beyond a bound.
    static std::optional<SignedValue> parse(ByteView bytes);
    // label[32] | network_id[32] | host[32] | what follows the signature
    Bytes signed_bytes(const crypto::NetworkId& network) const;
};

// The newest value of each host and key, what was unset among them, and sums by which two hosts
// find out where they differ: 64 buckets of 64 parts, each the sum of its values' hashes.
class ValueTable {
public:
    static constexpr std::size_t kBuckets = 64;
    static constexpr std::size_t kParts = kBuckets * kBuckets;
    using Sums = std::array<std::uint64_t, kBuckets>;

    const SignedValue* find(const crypto::NodeId& host, const std::string& key) const;
    // Precondition: it is newer than what is known.
    void put(SignedValue value);
    void erase_before(std::uint64_t version);

    std::size_t size() const { return held_.size(); }
    std::size_t bytes() const { return bytes_; }
    std::size_t count_of(const crypto::NodeId& host) const;
    std::uint64_t digest() const { return digest_; }
    Sums bucket_sums() const;
    Sums part_sums(std::size_t bucket) const;
    // Those in the parts of a bucket whose bits are set.
    std::vector<const SignedValue*> list(std::size_t bucket, std::uint64_t parts) const;
    // By host, then key.
    std::vector<const SignedValue*> all() const;
    std::vector<const SignedValue*> of(const crypto::NodeId& host) const;

private:
    using Place = std::pair<crypto::NodeId, std::string>;
    struct Held {
        SignedValue value;
        std::uint64_t hash = 0;
        std::uint16_t part = 0;
    };
    using Table = std::map<Place, Held>;
    Table::iterator erase(Table::iterator held);

    Table held_;
    std::map<crypto::NodeId, std::size_t> counts_;
    std::vector<std::vector<const SignedValue*>> parts_;  // kParts, once there is a value
    std::vector<std::uint64_t> sums_;                     // likewise
    std::uint64_t digest_ = 0;
    std::size_t bytes_ = 0;
};

}  // namespace hearsay::gossip
