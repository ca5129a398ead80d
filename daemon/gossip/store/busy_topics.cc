#include "daemon/gossip/store/busy_topics.h"

#include <algorithm>

#include "daemon/gossip/store/topic_family.h"

namespace hearsay::gossip {

std::size_t BusyTopics::Volumes::place_of(std::string_view name) const {
    return std::hash<std::string_view>{}(name) % by_hash.size();
}

void BusyTopics::Volumes::add(std::string_view name, std::size_t bytes) {
    most = std::max(most, by_hash[place_of(name)] += bytes);
    total += bytes;
}

void BusyTopics::Volumes::halve() {
    for (std::uint64_t& bytes : by_hash) bytes /= 2;
    most /= 2;
    total /= 2;
}

bool BusyTopics::Volumes::is_quiet(std::string_view name) const {
    return kQuieter * by_hash[place_of(name)] <= most;
}

// Only one half is lost in a pause, in which a slow host may have held the flood back.
void BusyTopics::note(std::string_view topic, std::size_t bytes, Instant now) {
    if (now - halved_at_ >= kHalfLife) {
        halved_at_ = now;
        topics_.halve();
        families_.halve();
    }
    topics_.add(topic, bytes);
    families_.add(family_of(topic), bytes);
}

bool BusyTopics::is_busy(std::string_view topic) const {
    const bool has_leader = 2 * kQuieter * topics_.most >= topics_.total;
    return !(has_leader && topics_.is_quiet(topic)) && !families_.is_quiet(family_of(topic));
}

}  // namespace hearsay::gossip
