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
        for (const gossip::Delivery& delivery : step.messages)
            for (Follower* const reader : readers_.find(delivery.topic)) {
                if (reader->take_from_tail(delivery, step)) continue;
                gossip::Cursor unread = cursor_;
                unread.put_back(step.position_of(delivery));
                reader->fall_behind(unread);
            }
    }
}

bool Tail::admits(const gossip::Position& position) {
    if (readers_.empty()) cursor_ = node_.begin_replay({.in_order = in_order_});
    // Without a network there is no position, and the first network may bring a backlog.
    return position && position == cursor_.position();
}

}  // namespace hearsay::host
