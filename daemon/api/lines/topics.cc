#include "daemon/api/lines/topics.h"

#include <algorithm>

namespace hearsay::host {

void RecentTopics::note(std::string_view topic, std::size_t bytes, Instant now, std::size_t count) {
    // Most have the topic of the one before.
    if (topics_.empty() || topics_.front().name != topic) {
        if (const auto found = by_name_.find(topic); found != by_name_.end()) {
            topics_.splice(topics_.begin(), topics_, found->second);
        } else {
            if (topics_.size() >= kCountMax) {
                by_name_.erase(topics_.back().name);
                topics_.pop_back();
            }
            topics_.push_front({std::string(topic), 0, 0, now});
            by_name_.emplace(topics_.front().name, topics_.begin());
        }
    }
    Topic& seen = topics_.front();
    seen.messages += count;
    seen.bytes += bytes;
    seen.last_seen = now;
}

std::vector<RecentTopics::Topic> RecentTopics::sorted() const {
    std::vector<Topic> sorted(topics_.begin(), topics_.end());
    std::sort(sorted.begin(), sorted.end(),
              [](const Topic& a, const Topic& b) { return a.name < b.name; });
    return sorted;
}

}  // namespace hearsay::host
