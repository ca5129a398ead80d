#include "daemon/gossip/types/snapshot.h"

#include <charconv>

namespace hearsay::gossip {

bool MemberSnapshot::is_too_old() const {
    constexpr std::string_view kBeforeMinor = "hearsay 0.";
    constexpr unsigned kOldestMinor = 6;
    if (!software.starts_with(kBeforeMinor)) return false;
    unsigned minor = kOldestMinor;  // stays if no number follows
    std::from_chars(software.data() + kBeforeMinor.size(), software.data() + software.size(),
                    minor);
    return minor < kOldestMinor;
}

}  // namespace hearsay::gossip
