#pragma once

#include <cstdint>
#include <list>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/time.h"

namespace hearsay::host {

// The topics seen lately, for people and for completion. At most kCountMax: the one not seen for
// longest makes room, so a flood of topics costs no more than the list being useless.
class RecentTopics {
public:
    static constexpr std::size_t kCountMax = 256;

    struct Topic {
        std::string name;
        std::uint64_t messages = 0;
        std::uint64_t bytes = 0;  // of payload
        Instant last_seen;
    };

    void note(std::string_view topic, std::size_t bytes, Instant now, std::size_t count = 1);
    // By name.
    std::vector<Topic> sorted() const;
    std::size_t size() const { return topics_.size(); }

private:
    std::list<Topic> topics_;  // the one seen last is first
    std::unordered_map<std::string_view, std::list<Topic>::iterator> by_name_;
};

}  // namespace hearsay::host
