#include <stdexcept>

#include "tests/sim/world/cheap_crypto.h"
#include "tests/sim/world/network.h"

// What happens at each event.
namespace hearsay::sim {
namespace {

// A host's loop turn: what arrives within it is answered together.
constexpr Duration kTurn = 20us;
constexpr Duration kVerifyJitterMax = 100us;  // several workers: verdicts overtake each other
constexpr std::uint32_t kSpinsMax = 1000;
constexpr Duration kFirewallTimeout = 30s;  // Linux: nf_conntrack_udp_timeout

bool is_multicast(const Endpoint& to) {
    return to.is_ipv4() ? to.address[12] >= 224 && to.address[12] < 240 : to.address[0] == 0xff;
}

}  // namespace

void Network::step() {
    now_ = std::max(now_, queue_.next_time());
    ++events_;
    Event event = queue_.take();
    if (const auto* arrival = std::get_if<Arrival>(&event)) {
        handle(*arrival);
    } else if (auto* transit = std::get_if<Transit>(&event)) {
        handle(std::move(*transit));
    } else if (const auto* timer = std::get_if<Timer>(&event)) {
        handle(*timer);
    } else if (const auto* verdict = std::get_if<Verdict>(&event)) {
        handle(*verdict);
    } else {
        std::get<Action>(event)();
    }
}

void Network::handle(const Arrival& arrival) {
    const auto found = by_address_.find(arrival.to);
    if (found == by_address_.end()) return;
    Node& node = *nodes_[found->second];
    if (!node.is_running() || !passes_firewall(node, arrival.from)) return;
    if (node.is_paused) {
        if (node.backlog.size() < options_.receive_queue) node.backlog.push_back(arrival);
        return;
    }
    if (intercept && intercept(node.index, arrival)) return;
    feed(node, arrival);
}

bool Network::passes_firewall(const Node& node, const Endpoint& from) const {
    if (!node.settings.is_firewalled) return true;
    const auto sender = by_address_.find(from);
    if (sender == by_address_.end() || nodes_[sender->second]->settings.is_firewalled) return false;
    const auto sent = node.last_sent_to.find(sender->second);
    return sent != node.last_sent_to.end() && now_ - sent->second < kFirewallTimeout;
}

// Each bottleneck is an event of its own, so that its queue fills in the order of time.
void Network::handle(Transit transit) {
    Bottleneck* const link = bottlenecks().next(transit.from, transit.to, transit.passed++);
    const Arrival& arrival = transit.arrival;
    const std::size_t size = frame_size(arrival.datagram.size(), arrival.to.is_ipv4());
    if (const auto at = link != nullptr ? link->pass(size, now_) : now_)
        forward(std::move(transit), *at);
}

void Network::forward(Transit transit, Instant at) {
    if (bottlenecks().next(transit.from, transit.to, transit.passed) != nullptr)
        queue_.add(at, std::move(transit));
    else
        queue_.add(wake_time(*nodes_[transit.to], at), std::move(transit.arrival));
}

void Network::feed(Node& node, const Arrival& arrival) {
    // Its end holds the tag, which depends on all of it.
    const ByteView datagram = arrival.datagram;
    note(1, node.index, datagram.last(std::min<std::size_t>(datagram.size(), 32)));
    act(node, node.engine->handle_datagram(arrival.from, arrival.datagram, now_of(node),
                                           arrival.to.with_port(0)));
    if (!has_more(arrival)) settle(node);
}

void Network::handle(const Timer& timer) {
    Node& node = *nodes_[timer.node];
    if (!node.is_running() || timer.process != node.process) return;
    if (timer.number != node.timer_number) return;
    node.timer_at.reset();
    if (node.is_paused) return;
    const auto deadline = node.engine->next_deadline();
    if (deadline && *deadline <= now_ - node.uncounted) {
        note(2, node.index, {});
        const gossip::Outputs outputs = node.engine->handle_timeout(now_of(node));
        const bool did_nothing = outputs.is_empty();
        act(node, outputs);
        const auto next = node.engine->next_deadline();
        node.spins = did_nothing && next && *next <= now_ - node.uncounted ? node.spins + 1 : 0;
        if (node.spins > kSpinsMax) breach(node, "its deadline never passes");
    }
    settle(node);
}

void Network::handle(const Verdict& verdict) {
    Node& node = *nodes_[verdict.node];
    if (!node.is_running() || verdict.process != node.process) return;
    if (node.is_paused) {  // its loop picks the verdict up when it runs again
        queue_.add(now_ + 1ms, verdict);
        return;
    }
    note(3, node.index, {});
    act(node, node.engine->handle_verified(verdict.ticket, verdict.is_valid, now_of(node)));
    settle(node);
}

void Network::keep_books(Node& node, const gossip::Outputs& outputs) {
    for (const gossip::Event& event : outputs.events) {
        if (event.kind != gossip::EventKind::accepted) {
            noticed_.push_back({now_, node.index, event, is_healthy(event.member)});
            continue;
        }
        const auto ticket = node.tickets.find(event.ticket);
        if (ticket == node.tickets.end()) breach(node, "accepted an unknown ticket");
        ledger_.accept(ticket->second, event.id);
        if (on_accepted) on_accepted(ticket->second);
        node.tickets.erase(ticket);
    }
    for (const gossip::Delivery& delivery : outputs.deliveries) {
        if (node.liar != nullptr) continue;  // nobody is promised what a liar hears
        note(4, node.index, delivery.id.uid.view());
        if (const auto problem = ledger_.deliver(node.index, delivery, now_))
            breach(node, *problem);
        if (const auto objection = object ? object(node.index, delivery) : std::nullopt)
            breach(node, *objection);
    }
}

void Network::act(Node& node, gossip::Outputs outputs) {
    if (const auto patch = node.engine->take_questions_patch()) {
        node.questions.resize(std::max(node.questions.size(), patch->offset + patch->bytes.size()));
        std::ranges::copy(patch->bytes, node.questions.data() + patch->offset);
    }
    if (options_.tenant != nullptr)
        options_.tenant->handle_outputs(node.index, outputs);
    else
        keep_books(node, outputs);
    for (const gossip::VerifyJob& job : outputs.verifications) verify(node, job);
    for (const gossip::Transmit& transmit : outputs.transmits) {
        const auto changed =
            node.liar != nullptr ? node.liar->rewrite(transmit.datagram) : std::nullopt;
        send(node, changed ? gossip::Transmit{transmit.to, *changed} : transmit);
    }
    if (node.liar != nullptr) node.liar->end_call();
}

// Every 200 ms a liar looks around; a flooder publishes, in bursts.
void Network::lie(Node& node) {
    constexpr Duration kPause = 200ms;
    constexpr std::size_t kFlood = 100;
    if (!node.is_paused) {
        node.liar->look(snapshot(node.index), now_of(node).wall);
        const bool floods = node.liar->lie() == Lie::flooder && random_.below(10) == 0;
        for (std::size_t i = 0; floods && i < kFlood; ++i) {
            const std::string text = "flood " + std::to_string(++lies_published_);
            if (!try_publish(node.index, "lies", bytes_of(text), {})) break;
        }
    }
    at(kPause, [this, &node, process = node.process] {
        if (node.is_running() && node.process == process) lie(node);
    });
}

void Network::verify(Node& node, const gossip::VerifyJob& job) {
    node.verify_free_at = std::max(node.verify_free_at, now_) + options_.verify_cost;
    const auto planted = judge ? judge(node.index, job) : std::nullopt;
    const bool is_valid =
        planted ? *planted : verifier_->verify(job.signer, job.message, job.signature);
    const Verdict verdict{node.index, node.process, job.ticket, is_valid};
    if (options_.turn > 0ns)
        verdicts_.push_back(verdict);
    else
        queue_.add(node.verify_free_at + random_.between(0ns, kVerifyJitterMax), verdict);
}

void Network::send(Node& node, const gossip::Transmit& transmit) {
    if (transmit.datagram.size() > node.settings.config.wire.datagram_size)
        breach(node, "sent a datagram of " + std::to_string(transmit.datagram.size()) + " bytes");
    ++traffic_.datagrams;
    traffic_.bytes += transmit.datagram.size();
    traffic_.largest = std::max<std::uint64_t>(traffic_.largest, transmit.datagram.size());
    if (!node.settings.attachments.empty()) return send_on_segment(node, transmit);
    if (!is_multicast(transmit.to)) {
        const auto found = by_address_.find(transmit.to);
        if (found != by_address_.end()) send_to(node, *nodes_[found->second], transmit.datagram);
        return;
    }
    for (const auto& other : nodes_)
        if (other->lan == node.lan && other->at.is_ipv4() == transmit.to.is_ipv4())
            send_to(node, *other, transmit.datagram);  // its sender too: loopback is the default
}

// It leaves by the interface of its source address. Without one it takes the first in whose subnet
// the destination is, whether that works or not, or else a gateway.
void Network::send_on_segment(const Node& node, const gossip::Transmit& transmit) {
    const auto target = by_address_.find(transmit.to);
    const Attachment* own = nullptr;
    for (const Attachment& each : node.settings.attachments) {
        if (!each.segment) continue;
        if (transmit.from != Endpoint{} && transmit.from != each.interface.address) continue;
        if (each.has_gateway || each.interface.contains(transmit.to)) own = &each;
        if (each.interface.contains(transmit.to)) break;
    }
    if (target == by_address_.end() || own == nullptr) return;
    const std::size_t size = frame_size(transmit.datagram.size(), transmit.to.is_ipv4());
    auto at = segments().pass(*own->segment, node.index, size, now_);
    for (const Attachment& far : nodes_[target->second]->settings.attachments)
        if (at && far.segment && far.segment != own->segment &&
            far.interface.address == transmit.to.with_port(0))
            at = segments().pass(*far.segment, node.index, size, *at);
    if (!at) return;
    carried_.clear();
    fabric_.carry(node.index, target->second, transmit.datagram, *at, carried_);
    const Endpoint from = own->interface.address.with_port(node.at.port);
    for (Carried& carried : carried_)
        queue_.add(carried.at, Arrival{from, transmit.to, std::move(carried.datagram)});
}

void Network::send_to(Node& from, const Node& to, ByteView datagram) {
    if (from.settings.is_firewalled) from.last_sent_to[to.index] = now_;
    carried_.clear();
    fabric_.carry(from.index, to.index, datagram, now_, carried_);
    for (Carried& carried : carried_) {
        Arrival arrival{nodes_[carried.from]->at, nodes_[carried.to]->at,
                        std::move(carried.datagram)};
        forward({std::move(arrival), carried.from, carried.to}, carried.at);
    }
}

// When the node next wakes: each at a moment of its own, so that all it has to do then is done in
// one go.
Instant Network::wake_time(const Node& node, Instant at) const {
    if (options_.turn == 0ns) return at;
    const Duration phase = std::chrono::microseconds(node.index) % options_.turn;
    const Duration since = at - kStart - phase;
    const auto turns = (since + options_.turn - 1ns) / options_.turn;
    return std::max(at, kStart + phase + turns * options_.turn);
}

// Another datagram for the same node that has come by now.
bool Network::has_more(const Arrival& than) const {
    if (options_.turn == 0ns || queue_.is_empty() || queue_.next_time() > now_) return false;
    const auto* next = std::get_if<Arrival>(&queue_.next());
    return next != nullptr && next->to == than.to;
}

// Everything the node has to do by now.
void Network::answer(Node& node) {
    for (std::uint32_t turns = 0;; ++turns) {
        if (turns > kSpinsMax) breach(node, "its deadline never passes");
        while (!verdicts_.empty()) {
            const Verdict verdict = verdicts_.back();
            verdicts_.pop_back();
            act(node, node.engine->handle_verified(verdict.ticket, verdict.is_valid, now_of(node)));
        }
        const auto deadline = node.engine->next_deadline();
        if (!deadline || *deadline > now_ - node.uncounted) return;
        act(node, node.engine->handle_timeout(now_of(node)));
    }
}

// As the daemon does it. New hosts get the keeper's.
void Network::follow_secrets(Node& node) {
    auto decided = node.engine->take_network();
    if (!decided) return;
    node.engine->set_network(*decided);
    if (options_.keepers.contains(node.index)) network_ = decided->clone();
    node.secrets = std::move(decided);
}

// After every use of an engine: ends a process that has said goodbye, sets the timer, and now and
// then looks for contradictions.
void Network::settle(Node& node) {
    follow_secrets(node);
    if (options_.turn > 0ns && !node.is_paused) answer(node);
    if (node.is_leaving && (node.engine->has_left() || now_ >= node.leave_limit)) {
        Kept kept{node.engine->save(now_of(node)), {}, node.engine->save_decisions()};
        kept.deliveries = node.engine->save_deliveries(kept.state, now_of(node));
        kept.progress = node.engine->save_progress(kept.state, now_of(node));
        node.unsent = 0;
        for (const auto& [topic, count] : node.engine->unsent()) node.unsent += count;
        end_process(node, std::move(kept), false);
        return;
    }
    if (options_.tenant != nullptr) options_.tenant->end_turn(node.index);
    set_timer(node);
    if (options_.invariants_every > 0 && events_ % options_.invariants_every == 0)
        node.engine->check_invariants();
}

void Network::set_timer(Node& node) {
    if (node.is_paused) return;
    const auto deadline = node.engine->next_deadline();
    if (!deadline) return;
    const Instant at = wake_time(node, std::max(*deadline + node.uncounted, now_ + kTurn));
    if (node.timer_at && *node.timer_at <= at) return;
    node.timer_at = at;
    queue_.add(at, Timer{node.index, node.process, ++node.timer_number});
}

Now Network::now_of(const Node& node) const {
    const auto elapsed_ms = static_cast<std::int64_t>((now_ - kStart) / 1ms);
    const std::int64_t wall = static_cast<std::int64_t>(kStartWallMs) + elapsed_ms;
    const std::int64_t drifted = elapsed_ms * node.clock_drift_ppm / 1'000'000;
    const std::int64_t shown = wall + node.clock_offset_ms + drifted;
    return {now_ - node.uncounted, {static_cast<std::uint64_t>(std::max<std::int64_t>(shown, 0))}};
}

void Network::note(std::uint64_t what, std::size_t node, ByteView bytes) {
    const std::array<std::uint64_t, 3> facts{
        static_cast<std::uint64_t>(now_.time_since_epoch().count()), what, node};
    const ByteView view(reinterpret_cast<const std::uint8_t*>(facts.data()), sizeof facts);
    event_hash_ = mix_hash(mix_hash(event_hash_, view), bytes);
}

void Network::breach(const Node& node, const std::string& what) const {
    throw std::runtime_error(node.name() + " at " + std::to_string(elapsed() / 1us) +
                             " us: " + what + "; " + replay_hint(options_.seed));
}

}  // namespace hearsay::sim
