#include "tests/sim/programs/hosts.h"

#include <iostream>

#include "api/names.h"
#include "tests/sim/load/workload.h"

namespace hearsay::sim {
namespace {

// Links and trees have settled by then, so that a test of one situation meets no other.
constexpr Duration kSettledAfter = 6s;
// With HEARSAY_SIM_ROUTED=1 a test of the flood has every topic routed. A route has to spare a
// host, so there are further ones.
constexpr std::size_t kIdleHosts = 2;

}  // namespace

Hosts::Hosts(Options options, Start start)
    : random_(plan_random("programs", options.seed)),
      network_(with_tenant(std::move(options), start)) {
    history_.began = network_.time() - network_.elapsed();
    if (start == Start::with_daemons) return;
    INSIST(network_.run_until([&] { return network_.members_agree(); }, 60s));
    network_.run_for(kSettledAfter);
}

// Connections end before their daemons, and those before their engines.
Hosts::~Hosts() {
    programs_.clear();
    daemons_.clear();
}

Options Hosts::with_tenant(Options options, Start start) {
    if (start == Start::with_daemons) options.start_spread = 1us;
    if (start == Start::after_forming && number_from_environment("HEARSAY_SIM_ROUTED", 0) != 0 &&
        options.host(0).config.flood.routed.empty()) {
        options.nodes += kIdleHosts;
        for (std::size_t node = 0; node < options.nodes; ++node)
            options.host(node).config.flood.routed = {"*"};
    }
    disks_.resize(options.nodes);
    daemons_.resize(options.nodes);
    history_.hosts.resize(options.nodes);
    options.tenant = this;
    return options;
}

void Hosts::trace(const std::string& what) const {
    if (is_verbose()) std::cout << network_.elapsed() / 1ms << " ms: " << what << std::endl;
}

void Hosts::wake(std::size_t host) {
    if (daemons_[host]) daemons_[host]->wake();
}

void Hosts::publish(const Post& post) {
    Daemon* const daemon = daemons_[post.publisher].get();
    if (daemon == nullptr || network_.node(post.publisher).is_paused) return;
    const std::size_t number = history_.messages.size();
    std::string payload = std::to_string(number);
    payload.resize(std::max(payload.size(), post.size), ' ');
    gossip::PublishOptions options{post.lifetime, std::nullopt, post.connection};
    if (post.has_default_lifetime) options.lifetime.reset();
    if (post.to || gossip::is_kept(post.lifetime)) options.letter.emplace();
    if (post.to) options.letter->to = {crypto::to_text(network_.node(*post.to).id)};
    gossip::PublishTicket ticket = 0;
    if (daemon->publish(post.topic, bytes_of(payload), options, ticket)) return;
    history_.messages.push_back(
        {post.publisher, post.connection, post.topic, post.to, network_.time(), post.lifetime});
    history_.messages.back().has_default_lifetime = post.has_default_lifetime;
    daemon->when_accepted(ticket, [this, number](const gossip::Event& accepted) {
        history_.messages[number].is_accepted = true;
        history_.messages[number].is_routed = routed_.contains(accepted.id.uid);
        numbers_[accepted.id] = number;
    });
    network_.settle(post.publisher);
}

void Hosts::prepare_start(std::size_t node, gossip::EngineSetup& setup) {
    setup.values = disks_[node].values;
    setup.kept = disks_[node].kept;
}

void Hosts::handle_start(std::size_t node) {
    trace("host " + std::to_string(node) + " starts");
    HostHistory& host = history_.hosts[node];
    host.id = network_.node(node).id;
    if (host.down.empty()) set_open(host.unlinked, true, network_.time());
    set_open(host.down, false, network_.time());
    set_open(host.leaf, network_.node(node).settings.config.flood.leaf, network_.time());
    Daemon& daemon = *(daemons_[node] = std::make_unique<Daemon>(network_, node, disks_[node]));
    daemon.on_turn = [this, node, &daemon] {
        for (const auto& program : programs_)
            if (program->host() == node) program->take_turn(daemon);
    };
    daemon.messaging().workers().on_report = [this](const auto&, auto kind, const auto& jobs) {
        note_report(kind, jobs);
    };
    daemon.wake();
}

void Hosts::note_report(std::string_view kind, const std::vector<host::JobTable::Lost>& jobs) {
    for (const host::JobTable::Lost& lost : jobs) {
        const auto number = numbers_.find(lost.id);
        if (number == numbers_.end()) continue;
        history_.jobs[number->second].is_reported = true;
        history_.jobs[number->second].has_failed |= kind == "job_failed";
    }
}

void Hosts::handle_outputs(std::size_t node, const gossip::Outputs& outputs) {
    const Instant now = network_.time();
    for (const gossip::Delivery& one : outputs.deliveries) {
        if (one.topic.starts_with(api::kGroupPrefix) ||
            (one.letter != nullptr && one.letter->kind != gossip::Letter::Kind::message))
            continue;
        MessageHistory& message = history_.messages.at(number_in(one.payload));
        message.delivered.try_emplace(node, Period{now}).first->second.until = now;
        message.numbers = {one.shown_epoch(), one.shown_seq(), one.id.index};
        if (is_verbose())
            trace("host " + std::to_string(node) + " delivers " +
                  history_.describe(number_in(one.payload), node) + " as number " +
                  std::to_string(one.seq) + " of route " +
                  std::to_string(wire::route_of(one.epoch)));
        history_.routed_deliveries += wire::route_of(one.epoch) != 0 ? 1 : 0;
    }
    HostHistory& host = history_.hosts[node];
    for (const gossip::Event& event : outputs.events) {
        if (event.kind == gossip::EventKind::accepted && wire::route_of(event.epoch) != 0)
            routed_.insert(event.id.uid);
        if (event.kind == gossip::EventKind::link_up) {
            set_open(host.crashed, false, now);
            set_open(host.unlinked, false, now);
        }
        if (event.kind == gossip::EventKind::member_updated && !event.text.empty() &&
            !network_.node(node).settings.config.flood.leaf)
            set_open(host.leaf, event.text.starts_with("this host is now a leaf"), now);
    }
    // Any event may have changed what a watcher sees.
    if (!history_.watchers.empty() && !outputs.events.empty()) wake(node);
    daemons_[node]->handle_outputs(outputs);
}

void Hosts::handle_stop(std::size_t node) {
    trace("host " + std::to_string(node) + " stops");
    history_.hosts[node].down.push_back({network_.time()});
    daemons_[node]->handle_stop();
}

void Hosts::handle_end(std::size_t node, bool is_crash) {
    HostHistory& host = history_.hosts[node];
    if (is_crash) {
        trace("host " + std::to_string(node) + " crashes");
        set_open(host.down, true, network_.time());
        set_open(host.crashed, true, network_.time());
    }
    daemons_[node]->handle_end(is_crash);
    // What one program leaves behind reaches no other, as the daemon writes nothing more.
    for (const auto step : {&SimulatedProgram::read_inbox, &SimulatedProgram::drop_connection})
        for (const auto& program : programs_)
            if (program->host() == node && program->connection() != nullptr) (*program.*step)();
    daemons_[node].reset();
}

}  // namespace hearsay::sim
