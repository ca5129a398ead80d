#pragma once

#include <deque>
#include <map>

#include "crypto/signing.h"

namespace hearsay::crypto {

// A host's signer that remembers the result of unwrap_key() for the last kSlotsMax slots, so that
// a content key costs one key exchange, however many messages and readers it has. It remembers
// failures too, or a hostile batch could cost a key exchange for each message. A key that is
// dropped wipes itself. For one thread only.
class UnwrapCache final : public Signer {
public:
    static constexpr std::size_t kSlotsMax = 1024;

    explicit UnwrapCache(const Signer* host) : host_(host) {}

    NodeId id() const override { return host_->id(); }
    Signature sign(ByteView message) const override { return host_->sign(message); }
    std::optional<Secret> unwrap_key(ByteView slot) const override;

private:
    using Keys = std::map<Bytes, std::optional<Secret>>;

    const Signer* host_;
    mutable Keys keys_;
    mutable std::deque<Keys::iterator> oldest_first_;
};

}  // namespace hearsay::crypto
