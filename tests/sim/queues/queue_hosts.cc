#include "tests/sim/queues/queue_hosts.h"

#include <iostream>

#include "api/names.h"
#include "base/insist.h"
#include "tests/sim/load/workload.h"

namespace hearsay::sim {
namespace {

std::string payload_of(std::size_t number, const QueueHosts::Job& job) {
    std::string payload = std::to_string(number);
    payload.resize(std::max(payload.size(), job.size), ' ');
    return payload;
}

}  // namespace

QueueHosts::QueueHosts(Options options) : network_(with_tenant(std::move(options))) {
    INSIST(network_.run_until([&] { return network_.members_agree(); }, 60s));
    network_.run_for(3s);
}

// Connections end before their daemons, and those before their engines.
QueueHosts::~QueueHosts() {
    workers.clear();
    hosts_.clear();
}

Options QueueHosts::with_tenant(Options options) {
    options.tenant = this;
    return options;
}

void QueueHosts::prepare_start(std::size_t node, gossip::EngineSetup& setup) {
    setup.values = hosts_[node].disk.values;
    setup.kept = hosts_[node].disk.kept;
    if (software.contains(node)) setup.self.software = software.at(node);
}

void QueueHosts::handle_start(std::size_t node) {
    Host& host = hosts_[node];
    Daemon& daemon = *(host.daemon = std::make_unique<Daemon>(network_, node, host.disk));
    ++host.runs;
    host.unstamped.clear();
    host.awaits_stamp = false;
    daemon.on_turn = [this, node, &daemon] {
        stamp_jobs(hosts_[node]);
        for (Worker& worker : workers)
            if (worker.host == node) take_turn(worker, daemon);
        if (on_turn) on_turn(node, daemon);
    };
    daemon.messaging().workers().on_report = [](const auto&, auto, const auto&) {};
    daemon.messaging().workers().on_warning = [node](std::string_view sentence) {
        if (is_verbose()) std::cout << "host " << node << ": " << sentence << '\n';
    };
    daemon.wake();
}

void QueueHosts::handle_end(std::size_t node, bool is_crash) {
    hosts_[node].daemon->handle_end(is_crash);
    for (Worker& worker : workers)
        if (worker.host == node) worker.connection.reset();
    if (on_end) on_end(node);
    hosts_[node].daemon.reset();
}

void QueueHosts::wake(std::size_t host) {
    if (hosts_[host].daemon) hosts_[host].daemon->wake();
}

// ---- operators ----------------------------------------------------------------------------------

void QueueHosts::create(std::size_t host, const host::QueueOrder& order) {
    host::DurableQueues& all = queues(host);
    INSIST(!(all.exists(order.name) ? all.set(order) : all.create(order)));
    network_.settle(host);
}

void QueueHosts::stop(std::size_t host) {
    hosts_[host].daemon->handle_stop();
    network_.settle(host);
    leave_when_ready(host);
}

void QueueHosts::leave_when_ready(std::size_t host) {
    const Daemon* const daemon = hosts_[host].daemon.get();
    if (daemon == nullptr || !daemon->is_stopping()) return;
    if (queues(host).has_handed_over()) return network_.kill(host, Stop::clean);
    network_.at(5ms, [this, host] { leave_when_ready(host); });
}

void QueueHosts::stop_and_wait(std::size_t host) {
    stop(host);
    // The unit's TimeoutStopSec.
    INSIST(network_.run_until([&] { return !network_.is_running(host); }, 10s));
}

api::Queue QueueHosts::describe(std::size_t host) {
    api::Queues all = queues(host).list();
    network_.settle(host);
    return all.queues.empty() ? api::Queue{} : std::move(all.queues.front());
}

std::vector<std::size_t> QueueHosts::holders(std::size_t seen_by) {
    std::vector<std::size_t> found;
    for (const api::QueueHolder& holder : describe(seen_by).holders)
        for (std::size_t host = 0; host < network_.size(); ++host)
            if (crypto::to_text(network_.node(host).id).starts_with(holder.id))
                found.push_back(host);
    return found;
}

std::size_t QueueHosts::coordinator_of(const std::vector<std::size_t>& hosts) {
    return std::ranges::min(hosts, {}, [&](std::size_t host) {
        return gossip::first_bytes_of(network_.node(host).id);
    });
}

std::optional<host::CommandResult> QueueHosts::command(std::size_t host, host::JobCommand command) {
    const auto answer = std::make_shared<std::optional<std::optional<host::CommandResult>>>();
    if (queues(host).ask(kQueue, std::move(command),
                         [answer](auto result) { answer->emplace(std::move(result)); }))
        return std::nullopt;
    network_.settle(host);
    network_.run_until([&] { return answer->has_value(); }, 3min);
    return answer->value_or(std::nullopt);
}

api::QueueCounts QueueHosts::stored(std::size_t host) {
    host::SqliteJobStore* const store = disk(host).find(kQueue);
    return store == nullptr ? api::QueueCounts{} : store->status().counts;
}

// ---- publishers ---------------------------------------------------------------------------------

std::string QueueHosts::publish(std::size_t host, Job job) {
    std::string refusal = enqueue(host, std::move(job));
    if (refusal.empty()) network_.settle(host);
    return refusal;
}

void QueueHosts::publish_together(std::size_t host, std::vector<Job> some,
                                  const std::function<void()>& meanwhile) {
    const std::size_t before = jobs.size();
    for (Job& job : some) enqueue(host, std::move(job));
    if (meanwhile) meanwhile();
    if (jobs.size() > before) network_.settle(host);
}

std::string QueueHosts::enqueue(std::size_t host, Job job) {
    Daemon* const daemon = hosts_[host].daemon.get();
    if (daemon == nullptr || network_.node(host).is_paused) return "unreachable";
    host::DurableQueues& all = daemon->messaging().queues();
    if (all.queues_of(job.topic).empty()) return "no_queue";
    if (const auto error = all.refuse_job(job.topic, payload_of(jobs.size(), job).size(), 1))
        return std::string(error->code);
    const bool has_key = !job.job_key.empty();
    if (const auto error = has_key ? all.refuse_key(job.topic) : std::nullopt)
        return std::string(error->code);
    job.published = network_.time();
    job.connection = {host, hosts_[host].runs};
    jobs.push_back(std::move(job));
    if (has_key) {
        hosts_[host].unstamped.emplace_back(jobs.size() - 1, all.next_moment());
        stamp_jobs(hosts_[host]);
    } else if (!send(*daemon, jobs.size() - 1, {})) {
        jobs.pop_back();
        return "refused";
    }
    return "";
}

// A job that is refused now stays unanswered.
void QueueHosts::stamp_jobs(Host& host) {
    host::DurableQueues& all = host.daemon->messaging().queues();
    for (; !host.unstamped.empty() && !host.awaits_stamp; host.unstamped.pop_front()) {
        const auto [number, moment] = host.unstamped.front();
        Job& job = jobs[number];
        if (all.refuse_key(job.topic)) continue;
        const auto stamp = all.stamp_job(job.topic, moment, [&host] {
            host.awaits_stamp = false;
            host.daemon->wake();
        });
        host.awaits_stamp = !stamp;
        if (!stamp) return;
        job.is_unordered = !stamp->is_assured;
        send(*host.daemon, number,
             {{api::kJobKeyHeader, job.job_key}, {api::kJobStampHeader, stamp->text}});
    }
}

bool QueueHosts::send(Daemon& daemon, std::size_t number, gossip::Headers headers) {
    host::DurableQueues& all = daemon.messaging().queues();
    const Job& job = jobs[number];
    const std::string payload = payload_of(number, job);
    if (job.delay > 0s) headers.emplace_back(api::kDelayHeader, std::to_string(job.delay / 1s));
    if (job.lifetime > 0s)
        headers.emplace_back(api::kExpiresHeader, std::to_string(job.lifetime / 1s));
    if (!job.key.empty()) headers.emplace_back(api::kJobIdHeader, job.key);
    const Bytes encoded = *gossip::encode_headers(headers);
    gossip::PublishTicket ticket = 0;
    gossip::PublishOptions options{.lifetime = {},
                                   .program = 1,
                                   .headers = encoded,
                                   .is_job = true,
                                   .job_group = all.job_group_of(job.topic),
                                   .needs_order = !job.job_key.empty()};
    for (std::size_t host = 0; job.is_addressed && host < network_.size(); ++host) {
        if (!options.letter) options.letter.emplace();
        options.letter->to.push_back(crypto::to_text(network_.node(host).id));
    }
    if (daemon.publish(job.topic, bytes_of(payload), options, ticket)) return false;
    all.expect_job(job.topic, payload.size());
    daemon.when_accepted(ticket, [this, number, &all](const gossip::Event& accepted) {
        jobs[number].id = accepted.id;
        all.when_stored(accepted.id, [this, number](const host::StoredJobs& stored) {
            Job& answered = jobs[number];
            answered.copies = stored.copies;
            answered.is_duplicate = std::ranges::any_of(
                stored.duplicates, [&](const auto& one) { return one.second == answered.id; });
            answered.answered = network_.time();
            answered.is_unordered |= stored.is_unordered;
            if (on_answer) on_answer(number);
        });
    });
    return true;
}

// ---- workers ------------------------------------------------------------------------------------

QueueHosts::Worker& QueueHosts::add_worker(Worker worker) {
    wake(worker.host);
    return workers.emplace_back(std::move(worker));
}

void QueueHosts::connect(Worker& worker, Daemon& daemon) {
    host::Messaging& messaging = daemon.messaging();
    worker.connection = std::make_unique<Connection>(daemon, 256, [](std::size_t) {});
    if (messaging.queues().subscribe(
            {{kQueue, true}, {"jobs/*"}, {}, worker.limit, 10s, worker.attempts},
            *worker.connection)) {
        worker.connection.reset();
        worker.dead_until = network_.time() + 1s;
        daemon.after(1s, [&daemon] { daemon.wake(); });
    }
}

void QueueHosts::take_turn(Worker& worker, Daemon& daemon) {
    if (worker.is_stopped || network_.time() < worker.dead_until) return worker.connection.reset();
    if (!worker.connection && !daemon.is_stopping()) connect(worker, daemon);
    if (!worker.connection) return;
    for (const Connection::Item& item : std::exchange(worker.connection->inbox, {})) {
        Job& job = jobs.at(item.number);
        job.starts.push_back(network_.time());
        job.unflagged_starts += item.may_repeat ? 0 : 1;
        if (on_start) on_start(item.number);
        if (worker.habit != Habit::hangs)
            worker.connection->after(worker.job_time,
                                     [this, &worker, item] { finish(worker, item); });
    }
}

void QueueHosts::finish(Worker& worker, const Connection::Item& item) {
    Job& job = jobs.at(item.number);
    Daemon& daemon = worker.connection->daemon();
    host::WorkerConnections& all = daemon.messaging().workers();
    if (job.kills) {
        worker.connection.reset();
        worker.dead_until = network_.time() + 1s;
        daemon.after(1s, [&daemon] { daemon.wake(); });
    } else if (worker.habit == Habit::fails || job.starts.size() <= job.failures) {
        all.release(item.id, {{}, true, "it has failed"}, *worker.connection);
    } else if (all.confirm(item.id, *worker.connection) && !job.confirmed) {
        job.confirmed = network_.time();
    }
}

}  // namespace hearsay::sim
