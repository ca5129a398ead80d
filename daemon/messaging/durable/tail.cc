#include "daemon/messaging/durable/tail.h"

#include "daemon/messaging/durable/follower.h"

namespace hearsay::host {

// It needs no limit on its looks: there is only what the engine has delivered in one turn.
void Tail::read() {
    if (readers_.empty()) return;
    const gossip::ReplayFilter filter{
        .wants_topic = [this](std::string_view topic) { return !readers_.find(topic).empty(); },
        .stands_for_others = true};
    while (!readers_.empty() && node_.state_of(cursor_) == gossip::ReplayState::readable) {
        const gossip::Cursor before = cursor_;
        std::size_t looks = SIZE_MAX;
        const gossip::ReplayStep step = node_.replay(cursor_, filter, looks);
        // Whether it is a gap for a reader depends on its topics, so each looks for itself.
        if (step.gap)
            for (Follower* const reader : readers_.all()) reader->fall_behind(before);
        for (auto rest = step.messages; !rest.empty();) {
            const auto run = gossip::DeliveryRun::first_of(rest);
            hand_out(run, step);
            rest = rest.subspan(run.size());
        }
    }
}

// All readers get a message before any gets the next, so that its line is written once for all.
void Tail::hand_out(gossip::DeliveryRun run, const gossip::ReplayStep& step) {
    takers_.clear();
    for (Follower* const reader : readers_.find(run.front().topic))
        if (reader->wants(run.front(), step)) takers_.emplace_back(reader, 0);
    for (std::size_t lowest = 0; lowest < run.size();) {
        const std::size_t index = std::exchange(lowest, run.size());
        for (auto& [reader, next] : takers_) {
            if (next == index) next += reader->send(run.subspan(index), step, index == 0);
            if (next == index) {
                gossip::Cursor unread = cursor_;
                unread.put_back(step.position_of(run[index]));
                reader->fall_behind(unread);
                next = run.size();
            }
            lowest = std::min(lowest, next);
        }
    }
}

bool Tail::admits(const gossip::Position& position) {
    if (readers_.empty()) cursor_ = node_.begin_replay({.in_order = in_order_});
    // Without a network there is no position, and the first network may bring a backlog.
    return position && position == cursor_.position();
}

}  // namespace hearsay::host
