#include "daemon/gossip/statements/accusers.h"

#include <algorithm>

namespace hearsay::gossip {

bool Accusers::note(const crypto::NodeId& accuser, Instant now) {
    if (busy_until_.size() >= clear_at_) {
        std::erase_if(busy_until_, [&](const auto& entry) { return entry.second <= now; });
        clear_at_ = std::max<std::size_t>(64, 2 * busy_until_.size());
    }
    Instant& until = busy_until_[accuser];
    if (until - now > kAheadMax) return false;
    until = std::max(until, now) + kPause;
    if (until - now <= kAheadMax) return false;
    until = now + kAheadMax + kDoubtedFor;
    return true;
}

bool Accusers::is_believed(const crypto::NodeId& accuser, Instant now) const {
    const auto found = busy_until_.find(accuser);
    return found == busy_until_.end() || found->second - now <= kAheadMax;
}

bool Accusers::is_ignored(const crypto::NodeId& accuser, Instant now) const {
    const auto found = busy_until_.find(accuser);
    if (found == busy_until_.end()) return false;
    const Duration left = found->second - now - kAheadMax;  // of the doubt
    return left > kDoubtSpreads && left <= kDoubtedFor - kDoubtSpreads;
}

}  // namespace hearsay::gossip
