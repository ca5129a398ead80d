#pragma once

#include <functional>
#include <map>
#include <vector>

#include "base/bytes.h"
#include "crypto/signing.h"
#include "daemon/gossip/statements/sums.h"
#include "daemon/gossip/types/value.h"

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

// The same for all versions of a value.
std::uint64_t place_hash_of(const Value& value);

// The newest value of each host and key, what was unset among them.
class ValueTable {
public:
    const SignedValue* find(const crypto::NodeId& host, const std::string& key) const;
    // Precondition: it is newer than what is known.
    void put(SignedValue value);
    void erase_if(const std::function<bool(const Value&)>& is_gone);

    // The last value of the host that has most, other than `own`; null: there is none. Takes time
    // in the number of hosts.
    const Value* last_of_fullest(const crypto::NodeId& own) const;
    void erase(const Value& value) { erase(held_.find({value.host, value.key})); }

    std::size_t size() const { return held_.size(); }
    std::size_t bytes() const { return bytes_; }
    std::size_t count_of(const crypto::NodeId& host) const;
    const SumTree<SignedValue>& sums() const { return sums_; }
    // By host, then key.
    std::vector<const SignedValue*> all() const;
    std::vector<const SignedValue*> of(const crypto::NodeId& host) const;
    // By host.
    std::vector<const Value*> with_key(const std::string& key) const;

private:
    using Place = std::pair<crypto::NodeId, std::string>;
    struct Held {
        SignedValue value;
        std::uint64_t hash = 0;
        std::uint64_t place_hash = 0;
    };
    using Table = std::map<Place, Held>;
    Table::iterator erase(Table::iterator held);

    Table held_;
    std::map<std::pair<std::string_view, crypto::NodeId>, const Value*> by_key_;  // into `held_`
    std::map<crypto::NodeId, std::size_t> counts_;
    SumTree<SignedValue> sums_;
    std::size_t bytes_ = 0;
};

}  // namespace hearsay::gossip
