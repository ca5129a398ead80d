#include "daemon/messaging/durable/tail.h"

#include "api/names.h"

namespace hearsay::host {

// It needs no limit on its looks: there is only what the engine has delivered in one turn.
void Tail::read() {
    const gossip::ReplayFilter filter{
        .wants_topic = [this](std::string_view topic) { return !readers_.find(topic).empty(); }};
    while (!readers_.empty() && node_.state_of(cursor_) == gossip::ReplayState::readable) {
        const gossip::Cursor before = cursor_;
        std::size_t looks = SIZE_MAX;
        const gossip::ReplayStep step = node_.replay(cursor_, filter, looks);
        // Whether it is a gap for a reader depends on its topics, so each looks for itself.
        if (step.gap)
            for (TailReader* const reader : readers_.all()) reader->fall_behind(before);
        for (const gossip::Delivery& delivery : step.messages)
            for (TailReader* const reader : readers_.find(delivery.topic)) {
                if (!reader->wants(delivery.topic, delivery.spared_at) || reader->send(delivery))
                    continue;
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

TailReader::TailReader(Tail& tail, Program& program, const TopicPatterns& topics,
                       std::uint64_t number, const gossip::ReplayStart& start)
    : tail_(tail),
      program_(program),
      topics_(topics),
      number_(number),
      cursor_(tail.node_.begin_replay(start)),
      replay_end_(tail.node_.begin_replay({.in_order = start.in_order}).position()) {}

void TailReader::note_patterns_changed() {
    if (!cursor_) tail_.readers_.set(number_, *this, topics_.texts());
}

bool TailReader::can_follow() const {
    return cursor_ && has_room() && tail_.node_.state_of(*cursor_) == gossip::ReplayState::readable;
}

void TailReader::follow(std::size_t looks, std::uint64_t& missed) {
    if (!cursor_) return;
    gossip::ReplayFilter filter;
    filter.wants_topic = [this](std::string_view topic) { return wants(topic); };
    filter.may_want = [this](std::string_view pattern) {
        return !pattern.starts_with(api::kGroupPrefix) && topics_.overlap(pattern) &&
               (pattern.ends_with('*') || program_.may(ApiRight::read, pattern));
    };
    filter.wants_message = [this](const gossip::Delivery& message) {
        return topics_.match(message.topic, message.spared_at);
    };
    while (has_room() && program_.queued() < Program::kQueuedMax) {
        const gossip::ReplayStep step = tail_.node_.replay(*cursor_, filter, looks);
        if (!step.gap && step.messages.empty()) break;
        if (step.gap.reason != gossip::ReplayGap::never_came) missed += step.gap.missed;
        if (step.gap) program_.add_gap(step.gap.reason, step.gap.missed);
        for (const gossip::Delivery& delivery : step.messages)
            if (!send(delivery)) return cursor_->put_back(step.position_of(delivery));
    }
    if (tail_.node_.state_of(*cursor_) != gossip::ReplayState::end ||
        !tail_.admits(cursor_->position()))
        return;
    cursor_.reset();
    note_patterns_changed();
}

bool TailReader::wants(std::string_view topic, Instant published) const {
    return topics_.match(topic, published) && !topic.starts_with(api::kGroupPrefix) &&
           program_.may(ApiRight::read, topic);
}

bool TailReader::send(const gossip::Delivery& delivery) {
    if (!has_room()) return false;
    if (program_.admits(delivery)) program_.add_message(delivery);
    program_.wake();
    return true;
}

void TailReader::fall_behind(const gossip::Cursor& cursor) {
    cursor_ = cursor;
    tail_.readers_.erase(number_);
    program_.wake();
}

}  // namespace hearsay::host
