#pragma once

#include <array>
#include <string_view>

#include "base/time.h"

namespace hearsay::gossip {

// Which of this node's topics carry most of what it publishes. The others are spared their fate: an
// alarm overtakes a flood of logs, and shares no batch with it.
//
// A topic is busy if its family is (family_of()), unless one topic outweighs it: `jobs/18` is busy
// among a thousand of its kind, and `camera/2` is not beside a flood on `camera/1`. Bytes are
// counted by hash, so a quiet topic is taken for busy in one of 256 cases for each busy one.
class BusyTopics {
public:
    // A topic or family is quiet beside one that has so many times its bytes.
    static constexpr std::uint64_t kQuieter = 4;
    static constexpr Duration kHalfLife = std::chrono::seconds(1);

    void note(std::string_view topic, std::size_t bytes, Instant now);
    bool is_busy(std::string_view topic) const;

private:
    struct Volumes {
        std::array<std::uint64_t, 256> by_hash{};
        std::uint64_t most = 0;
        std::uint64_t total = 0;

        std::size_t place_of(std::string_view name) const;
        void add(std::string_view name, std::size_t bytes);
        void halve();
        bool is_quiet(std::string_view name) const;
    };

    Volumes topics_;
    Volumes families_;
    Instant halved_at_{};
};

}  // namespace hearsay::gossip
