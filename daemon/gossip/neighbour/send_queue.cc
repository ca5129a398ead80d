#include "daemon/gossip/neighbour/send_queue.h"

namespace hearsay::gossip {

// An empty flow is anybody's: there are as many as have been in use at once.
SendQueue::Flow& SendQueue::flow_of(std::uint8_t publisher) {
    if (const auto own = std::ranges::find(quick_, publisher, &Flow::of); own != quick_.end())
        return *own;
    const auto free = std::ranges::find_if(quick_, &Flow::is_empty);
    Flow& flow = free != quick_.end() ? *free : quick_.emplace_back();
    flow.of = publisher;
    return flow;
}

SendQueue::Lane& SendQueue::quick_lane_of(const ChunkRef& chunk) {
    std::vector<Topic>& topics = flow_of(chunk.flow).topics;
    Topic* free = nullptr;
    for (Topic& topic : topics) {
        if (topic.hash == chunk.topic && topic.is_catch_up == chunk.is_catch_up) return topic.lane;
        if (topic.lane.empty()) free = &topic;
    }
    if (free == nullptr) {
        std::size_t in_use = 0;
        for (Flow& flow : quick_) {
            std::erase_if(flow.topics, [](const Topic& topic) { return topic.lane.empty(); });
            in_use += flow.topics.size();
        }
        if (in_use >= kTopicLanesMax && !topics.empty()) return topics.back().lane;
        free = &topics.emplace_back();
    }
    free->hash = chunk.topic;
    free->is_catch_up = chunk.is_catch_up;
    return free->lane;
}

bool SendQueue::is_next(const ChunkRef& chunk) const {
    const auto leads = [&](const Lane& lane) { return !lane.empty() && lane.front() == chunk; };
    return leads(bulk_) || std::ranges::any_of(quick_, [&](const Flow& flow) {
               return std::ranges::any_of(flow.topics, leads, &Topic::lane);
           });
}

SendQueue::Lane* SendQueue::next_quick(const LossRecovery& recovery) {
    for (std::size_t flows = quick_.size(); flows > 0; --flows) {
        if (++turn_ >= quick_.size()) turn_ = 0;
        Flow& flow = quick_[turn_];
        for (std::size_t topics = flow.topics.size(); topics > 0; --topics) {
            if (++flow.turn >= flow.topics.size()) flow.turn = 0;
            if (Lane& lane = flow.topics[flow.turn].lane; may_go(lane, recovery)) return &lane;
        }
    }
    return nullptr;
}

std::vector<SendQueue::Backlog> SendQueue::backlogs() const {
    std::vector<Backlog> result;
    if (live_bulk_size() > 0) result.push_back({bulk_.size(), bulk_.back()});
    for (const Flow& flow : quick_) {
        Backlog backlog;
        for (const Topic& topic : flow.topics) {
            if (topic.is_catch_up) continue;
            if (topic.lane.size() > backlog.chunks) backlog.newest = topic.lane.back();
            backlog.chunks += topic.lane.size();
        }
        if (backlog.chunks > kShortLane) result.push_back(backlog);
    }
    return result;
}

}  // namespace hearsay::gossip
