#pragma once

#include <array>
#include <cstdint>
#include <string_view>

#include "base/time.h"

namespace hearsay::gossip {

// Hashes of a topic and of its family, which is the topic with each word cut off at its first
// digit: `jobs/17` and `jobs/18` are of one family, `jobs/alarm` is of another.
struct TopicKey {
    std::uint32_t topic = 0;
    std::uint32_t family = 0;
};
TopicKey key_of_topic(std::string_view topic);

// Which of a publisher's topics carry most of its bytes. The others are spared their fate: an alarm
// overtakes a flood of logs, shares no batch with it, and outlasts it in a full store.
//
// A topic is as quiet as its family, or as it is by itself where few topics carry the bytes:
// `jobs/18` is busy among a thousand of its kind, and `camera/2` is not beside a flood on
// `camera/1`.
//
// Bound: 32 KiB, for about a thousand topics and as many families. Beyond, the smallest make room
// and count as quiet.
class BusyTopics {
public:
    // A topic or family is one step quieter than one that has so many times its bytes.
    static constexpr std::uint64_t kQuieter = 4;
    static constexpr unsigned kQuietnessMax = 5;
    // Topics are compared by themselves while the largest has this part of all bytes. That is
    // twice as many topics as a store tells apart (StoreShares::kGroupsMax).
    static constexpr std::uint64_t kFewTopics = 128;
    // A step counts if the topics beyond it carry at most this part of the bytes beyond the last
    // one that did. Under Zipf's law each quiet step carries about a fifth, so they count as one.
    static constexpr std::uint64_t kRarer = 8;
    static constexpr Duration kHalfLife = std::chrono::seconds(1);

    // For a rate: what is noted fades.
    void note(std::string_view topic, std::size_t bytes, Instant now);
    // For an amount.
    void add(TopicKey key, std::size_t bytes);
    void remove(TopicKey key, std::size_t bytes);

    unsigned steps_below_busiest(TopicKey key) const;
    // For a rate: the same, without the steps that are not worth batches of their own. A long tail
    // of quiet topics is a flood itself, and parting it would only cost signatures.
    unsigned quietness(TopicKey key) const;
    bool is_busy(std::string_view topic) const { return quietness(key_of_topic(topic)) == 0; }

private:
    // A set-associative cache of byte counts.
    struct Volumes {
        struct Cell {
            std::uint32_t name = 0;
            std::uint32_t bytes = 0;
        };
        using Set = std::array<Cell, 8>;

        std::array<Set, 256> sets{};
        std::uint64_t most = 0;
        std::uint64_t total = 0;
        std::uint64_t removed = 0;  // since `most` was exact

        void add(std::uint32_t name, std::size_t bytes);
        void remove(std::uint32_t name, std::size_t bytes);
        void halve();
        unsigned steps_below_busiest(std::uint32_t name) const;
    };

    Volumes topics_;
    Volumes families_;
    // What was noted of topics that were at least so many steps below the busiest then.
    std::array<std::uint64_t, kQuietnessMax + 1> bytes_from_step_{};
    Instant halved_at_{};
};

}  // namespace hearsay::gossip
