#pragma once

#include <algorithm>
#include <deque>
#include <span>
#include <vector>

#include "daemon/gossip/neighbour/loss_recovery.h"
#include "daemon/gossip/store/chunk_ref.h"

namespace hearsay::gossip {

// Names of the chunks that wait for one neighbour, in lanes: one for each publisher, and one for
// the pieces of large messages (bulk). All lanes of publishers take turns, datagram by datagram, so
// who says little never waits behind who says much, on no link of the way. Publishers are told
// apart by a byte of their key: two that share it share a lane (Stochastic Fairness Queueing,
// McKenney 1990). Records share one: after a mass join there are those of everybody.
//
// Within a publisher's turn its topics take turns, so an alarm does not wait behind the same host's
// logs. With kTopicLanesMax lanes in use, further topics of a publisher share one lane.
//
// Bulk has every other turn, and leaves a quarter of the congestion window free. So a short message
// waits for one piece of a large one, not for a thousand, and a flood of short ones cannot stop a
// large one either.
//
// Only here can one overtake another, not in a switch or a socket. So when the way is full
// (DelayWindow) long lanes wait here, and short ones go on.
class SendQueue {
public:
    using Lane = std::deque<ChunkRef>;
    static constexpr std::size_t kShortLane = 3;  // chunks: 2 KB of messages
    static constexpr std::size_t kTopicLanesMax = 64;

    // What waits of one publisher, or of large messages, without what the neighbour catches up on.
    struct Backlog {
        std::size_t chunks = 0;
        ChunkRef newest;
    };

    Lane& lane_of(const ChunkRef& chunk) {
        return chunk.is_bulk ? bulk_ : quick_lane_of(chunk);
    }
    // Whether it is at the front of a lane.
    bool is_next(const ChunkRef& chunk) const;
    std::size_t quick_size(bool is_catch_up) const {
        std::size_t size = 0;
        for (const Flow& flow : quick_) size += flow.size(is_catch_up);
        return size;
    }
    std::size_t size_of(std::uint8_t flow, bool is_catch_up) const {
        const auto found = std::ranges::find(quick_, flow, &Flow::of);
        return found == quick_.end() ? 0 : found->size(is_catch_up);
    }
    std::size_t bulk_size() const { return bulk_.size(); }
    // Judged by the newest piece, as the lane is shared.
    std::size_t live_bulk_size() const {
        return bulk_.empty() || bulk_.back().is_catch_up ? 0 : bulk_.size();
    }
    std::size_t size() const { return quick_size(false) + quick_size(true) + bulk_size(); }
    std::vector<Backlog> backlogs() const;

    // Lost ones go first again, in their order. Clang 14 cannot compile views::reverse here.
    void put_back(std::span<const ChunkRef> chunks) {
        for (auto chunk = chunks.rbegin(); chunk != chunks.rend(); ++chunk)  // NOLINT(*-convert)
            lane_of(*chunk).push_front(*chunk);
    }

    // Whether a datagram with chunks may leave now.
    bool may_send(const LossRecovery& recovery) const {
        return recovery.has_room() && (may_send_quick(recovery) || may_send_bulk(recovery));
    }
    // The lane that the next datagram begins with. Precondition: may_send().
    Lane& next_lane(const LossRecovery& recovery) {
        if (!may_send_quick(recovery)) return bulk_;
        is_turn_of_bulk_ = !is_turn_of_bulk_ && may_send_bulk(recovery);
        return is_turn_of_bulk_ ? bulk_ : *next_quick(recovery);
    }
    // One that has something for the room that is left in a datagram; nullptr: none has.
    Lane* next_filled(const LossRecovery& recovery) {
        Lane* const quick = next_quick(recovery);
        return quick != nullptr || bulk_.empty() || recovery.is_way_full() ? quick : &bulk_;
    }

    // Returns how many were removed.
    template <typename Fits>
    std::size_t remove_if(const Fits& fits) {
        std::size_t count = std::erase_if(bulk_, fits);
        for (Flow& flow : quick_)
            for (Topic& topic : flow.topics) count += std::erase_if(topic.lane, fits);
        return count;
    }
    // Sorts each lane but the bulk one.
    template <typename Key>
    void sort_by(const Key& key) {
        for (Flow& flow : quick_)
            for (Topic& topic : flow.topics) std::ranges::stable_sort(topic.lane, {}, key);
    }
    void clear() {
        quick_.clear();
        bulk_.clear();
    }

private:
    struct Topic {
        std::uint16_t hash = 0;
        bool is_catch_up = false;
        Lane lane;
    };
    struct Flow {
        std::uint8_t of = 0;  // ChunkRef::flow
        std::vector<Topic> topics;
        std::size_t turn = 0;

        std::size_t size(bool is_catch_up) const {
            std::size_t size = 0;
            for (const Topic& topic : topics)
                if (topic.is_catch_up == is_catch_up) size += topic.lane.size();
            return size;
        }
        bool is_empty() const { return size(false) + size(true) == 0; }
    };

    static bool may_go(const Lane& lane, const LossRecovery& recovery) {
        return !lane.empty() && (lane.size() <= kShortLane || !recovery.is_way_full());
    }
    bool may_send_quick(const LossRecovery& recovery) const {
        for (const Flow& flow : quick_)
            for (const Topic& topic : flow.topics)
                if (may_go(topic.lane, recovery)) return true;
        return false;
    }
    bool may_send_bulk(const LossRecovery& recovery) const {
        return !bulk_.empty() && !recovery.is_way_full() &&
               recovery.weight() < recovery.window() - recovery.window() / 4;
    }

    Flow& flow_of(std::uint8_t publisher);
    Lane& quick_lane_of(const ChunkRef& chunk);
    Lane* next_quick(const LossRecovery& recovery);

    std::vector<Flow> quick_;
    Lane bulk_;
    std::size_t turn_ = 0;
    bool is_turn_of_bulk_ = false;
};

}  // namespace hearsay::gossip
