#include "tests/sim/years/workers.h"

#include "api/names.h"

namespace hearsay::sim {

Workers::Workers(Options options) : network_(with_tenant(std::move(options))) {}

Options Workers::with_tenant(Options options) {
    options.tenant = this;
    return options;
}

const Workers::Message& Workers::publish(std::size_t node, std::string_view topic,
                                         Duration lifetime, std::size_t size) {
    std::string payload = std::to_string(messages_.size());
    payload.resize(std::max(payload.size(), size), ' ');
    Message& message = messages_.emplace_back();
    gossip::PublishOptions options{lifetime};
    if (gossip::is_kept(lifetime)) options.letter.emplace();
    gossip::PublishTicket ticket = 0;
    message.refusal = hosts_[node].daemon->publish(topic, bytes_of(payload), options, ticket);
    network_.settle(node);
    return message;
}

bool Workers::is_heard_by_all(const Message& message) const {
    return std::ranges::includes(message.heard_by, network_.running());
}

void Workers::prepare_start(std::size_t node, gossip::EngineSetup& setup) {
    setup.values = hosts_[node].disk.values;
    setup.kept = hosts_[node].disk.kept;
}

void Workers::handle_start(std::size_t node) {
    Host& host = hosts_[node];
    host.daemon = std::make_unique<Daemon>(network_, node, host.disk);
    host.daemon->on_turn = [this, node] { work(node); };
    host.daemon->messaging().workers().on_report = [this](const auto&, auto, const auto& jobs) {
        reported_count_ += jobs.size();
    };
    host.daemon->wake();
}

void Workers::work(std::size_t node) {
    Host& host = hosts_[node];
    if (!has_worker(node) || host.daemon->is_stopping()) return;
    auto& groups = host.daemon->messaging().groups();
    auto& workers = host.daemon->messaging().workers();
    if (!host.worker) {
        host.worker = std::make_unique<Connection>(*host.daemon, 32, [](std::size_t) {});
        INSIST(!groups.subscribe({{"workers"}, {std::string(kJobTopic)}}, *host.worker));
        if (workers.worker_of(*host.worker)->is_unsaved)
            workers.when_saved(*host.worker, groups.confirmations(), [](const std::string&) {});
    }
    for (const Connection::Item& item : std::exchange(host.worker->inbox, {}))
        if (item.kind == Connection::Item::Kind::message && workers.confirm(item.id, *host.worker))
            messages_.at(item.number).done_by.push_back(node);
}

void Workers::handle_outputs(std::size_t node, const gossip::Outputs& outputs) {
    for (const gossip::Delivery& one : outputs.deliveries)
        if (!one.topic.starts_with(api::kGroupPrefix))
            messages_.at(number_in(one.payload)).heard_by.insert(node);
    hosts_[node].daemon->handle_outputs(outputs);
}

void Workers::handle_end(std::size_t node, bool is_crash) {
    Host& host = hosts_[node];
    host.daemon->handle_end(is_crash);
    host.worker.reset();
    host.daemon.reset();
}

}  // namespace hearsay::sim
