#include "daemon/gossip/engine/parts.h"

// Links as they come and go, and who must hear of it.
namespace hearsay::gossip {

using namespace std::chrono_literals;

void Engine::Parts::handle_close(Link& link, const wire::Close& close, Now now) {
    for (const Endpoint& at : close.candidates)
        overlay.add(at, LearntFrom::close, std::nullopt, now.monotonic);
    const bool keeps_away =
        close.reason == wire::CloseReason::asked || close.reason == wire::CloseReason::misbehaved;
    if (keeps_away) overlay.avoid(link.id(), false, now.monotonic);
    if (close.reason == wire::CloseReason::full) overlay.note_full(link.id(), now.monotonic);
    links.drop(link, std::string(explain(close.reason)));
}

void Engine::Parts::handle_closed(Instant now) {
    for (ClosedLink& closed : links.take_closed()) {
        keeping.handle_link_down(closed.slot);
        if (trials.erase(closed.id) != 0) continue;  // nobody has heard of it
        repair.handle_link_down(closed.slot);
        tree.handle_link_down(closed.slot);
        backpressure.handle_link_down(closed.slot);
        fetch.handle_link_down(closed.slot);
        membership.handle_link_down(closed.id, closed.slot, closed.is_silent, now);
        if (!closed.is_silent) sweep.handle_close(now);
        const Member* member = membership.find(closed.id);
        const bool said_goodbye = member != nullptr && member->state == MemberState::left;
        overlay.handle_link_down(closed.id, closed.at, said_goodbye, now);
        Event event;
        event.kind = EventKind::link_lost;
        event.member = closed.id;
        event.at = closed.at;
        event.text = std::move(closed.why);
        core.outbox.tell(std::move(event));
    }
}

void Engine::Parts::open_link(Established established, Now now) {
    const crypto::NodeId id = established.peer;
    const Endpoint at = established.at;
    if (leave_asked) return;
    if (established.is_initiator) overlay.note_reached(id, at);
    const bool is_out = keeping.is_out(id);
    if (overlay.is_refused(id, now.monotonic) || (is_out && !may_try(id)))
        return refuse_link(std::move(established), now);
    if (links.find(id) == nullptr && !is_out) overlay.make_room(now);
    bool is_new = false;
    Link* link = links.establish(std::move(established), now.monotonic, is_new);
    handle_closed(now.monotonic);  // a restarted neighbour's old link, before its slot is used
    if (link == nullptr) return;
    if (is_out) return is_new ? try_outcast(*link, now) : void();
    overlay.handle_link_up(id, at);
    if (is_new) introduce(*link, now);
}

void Engine::Parts::introduce(Link& link, Now now) {
    const crypto::NodeId& id = link.id();
    membership.handle_link_up(id, link.slot(), link.at(), now.monotonic);
    if (const Record* record = records.find(id))
        link.set_known_record(record->epoch(), record->version());
    keeping.handle_link_up(link, now);  // first: it may not be told of messages
    tree.handle_link_up(link, now.monotonic);
    repair.handle_link_up(link, now.monotonic);
    spread.handle_link_up(link);
    sweep.handle_link_up(now.monotonic);
    for (const auto& [gone, member] : membership.all())
        if (member.is_forgotten) tell_forgotten(link, member);
    Event event;
    event.kind = EventKind::link_up;
    event.member = id;
    event.at = link.at();
    core.outbox.tell(std::move(event));
}

// Tells it why, or it would believe in a link that is none.
void Engine::Parts::refuse_link(Established established, Now now) {
    handle_closed(now.monotonic);
    bool is_new = false;
    Link* link = links.establish(std::move(established), now.monotonic, is_new);
    if (link != nullptr)
        links.close(*link, wire::CloseReason::asked, "an operator wants no link to it", now);
    links.take_closed();  // nobody has heard of it
}

void Engine::Parts::learn_addresses(const crypto::NodeId& id, Instant now) {
    const Link* link = links.find(id);
    if (link != nullptr) return membership.handle_link_up(id, link->slot(), link->at(), now);
    overlay.add_member(id, now);
}

void Engine::Parts::rekey(Now now) {
    links.for_each([&](Link& link) {
        if (!link.wants_rekey(now.monotonic)) return;
        handshakes.dial(link.at(), 4, now.monotonic);
        link.postpone_rekey(now.monotonic + 5s);
    });
}

void Engine::Parts::watch_clock(Now now) {
    constexpr Duration kAgainAfter = 1min;
    const auto offset = links.clock_offset_ms();
    const auto limit = std::chrono::duration_cast<std::chrono::milliseconds>(
                           core.config.flood.clock_skew_max).count();
    if (!offset || std::abs(*offset) <= limit || now.monotonic < clock_told_at) return;
    clock_told_at = now.monotonic + kAgainAfter;
    Event event;
    event.kind = EventKind::clock_skew;
    event.member = core.self_id;
    event.text = std::to_string(*offset) + " ms from the neighbours' median";
    core.outbox.tell(std::move(event));
}

}  // namespace hearsay::gossip
