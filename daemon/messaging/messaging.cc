#include "daemon/messaging/messaging.h"

#include "base/deadline.h"

namespace hearsay::host {

bool is_end_of_member(gossip::EventKind kind) {
    return kind == gossip::EventKind::member_failed || kind == gossip::EventKind::member_left ||
           kind == gossip::EventKind::banned;
}

bool Messaging::handle_delivery(const gossip::Delivery& delivery) {
    if (groups_.take(delivery) || queues_.take(delivery)) return false;
    return delivery.letter == nullptr || !questions_.take(delivery);
}

void Messaging::handle_event(const gossip::Event& event) {
    groups_.handle_event(event);
    queues_.handle_event(event);
    if (is_end_of_member(event.kind)) questions_.handle_gone(event.member);
    questions_.handle_event(event);
    names_.handle_event(event);
}

void Messaging::remove(const Program& program) {
    questions_.remove(program);
    dispatch_.workers.remove(program);
}

void Messaging::serve() {
    dispatch_.pauses.begin_turn(now_());
    questions_.serve();
    dispatch_.workers.begin_serving();
    groups_.serve();
    queues_.serve();
    dispatch_.workers.end_serving();
}

std::optional<Instant> Messaging::next_deadline() const {
    return earliest(earliest(questions_.next_deadline(), feed_.backlogs().next_deadline()),
                    earliest(earliest(groups_.next_deadline(), queues_.next_deadline()),
                             dispatch_.pauses.next_deadline()));
}

void Messaging::end_turn() {
    if (feed_.take_patterns_changed()) tell_patterns();
    feed_.close_starts();
    const auto leaving = node_.take_leaving(feed_.backlogs().is_needed() || groups_.has_any());
    feed_.backlogs().end_turn(leaving);
    groups_.hold_needed(leaving);
    for (const bool in_order : {false, true}) feed_.tail(in_order).read();
    for (const auto& [number, subscriber] : feed_.polled())
        if (subscriber->can_follow()) subscriber->program().wake();
}

void Messaging::tell_patterns() {
    std::set<std::string> patterns = feed_.collect_patterns();
    groups_.add_patterns_to(patterns);
    queues_.add_patterns_to(patterns);
    node_.set_readers(std::move(patterns));
}

void Messaging::keep_house() {
    feed_.note_patterns_changed();  // the place of a named reader may have expired
    feed_.backlogs().keep_house();
    groups_.forget_unused();
    queues_.look_again();
    questions_.keep_house();
}

}  // namespace hearsay::host
