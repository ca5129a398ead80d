#include "crypto/unwrap_cache.h"

namespace hearsay::crypto {

std::optional<Secret> UnwrapCache::unwrap_key(ByteView slot) const {
    const auto [entry, is_new] = keys_.try_emplace(Bytes(slot.begin(), slot.end()));
    std::optional<Secret>& key = entry->second;
    if (is_new) {
        key = host_->unwrap_key(slot);
        oldest_first_.push_back(entry);
    }
    if (keys_.size() > kSlotsMax) {
        keys_.erase(oldest_first_.front());
        oldest_first_.pop_front();
    }
    return key ? std::optional(key->clone()) : std::nullopt;
}

}  // namespace hearsay::crypto
