#include "daemon/gossip/neighbour/pings.h"

namespace hearsay::gossip {

bool Pings::start(std::uint64_t ticket, Link& link, Instant now) {
    if (pings_.size() >= kCountMax) return false;
    pings_.push_back({ticket, link.id(), now});
    link.ask_reply();
    return true;
}

// An echo of what was sent before the question is an answer to nobody; one from the future, or of
// less time than the neighbour says it took, is a lie.
void Pings::handle_heartbeat(const Link& link, const wire::Heartbeat& heartbeat, Instant now) {
    const std::uint64_t now_us = microseconds(now);
    if (pings_.empty() || heartbeat.echo_us == 0 || heartbeat.echo_us > now_us ||
        now_us - heartbeat.echo_us < heartbeat.echo_delay_us)
        return;
    const Duration round_trip =
        std::chrono::microseconds(now_us - heartbeat.echo_us - heartbeat.echo_delay_us);
    std::erase_if(pings_, [&](const Ping& ping) {
        if (ping.member != link.id() || heartbeat.echo_us < microseconds(ping.asked)) return false;
        tell(ping, round_trip);
        return true;
    });
}

void Pings::handle_timeout(Instant now) {
    std::erase_if(pings_, [&](const Ping& ping) {
        if (now < ping.asked + kPatience && links_.find(ping.member) != nullptr) return false;
        tell(ping, std::nullopt);
        return true;
    });
}

void Pings::give_up() {
    for (const Ping& ping : pings_) tell(ping, std::nullopt);
    pings_.clear();
}

std::optional<Instant> Pings::next_deadline() const {
    if (pings_.empty()) return std::nullopt;
    return pings_.front().asked + kPatience;
}

void Pings::tell(const Ping& ping, std::optional<Duration> round_trip) {
    Event event;
    event.kind = EventKind::pinged;
    event.member = ping.member;
    event.ticket = ping.ticket;
    event.round_trip = round_trip;
    core_.outbox.tell(std::move(event));
}

}  // namespace hearsay::gossip
