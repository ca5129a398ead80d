#include "tests/sim/queues/lease_workers.h"

#include <iostream>

#include "tests/sim/load/workload.h"

namespace hearsay::sim {

LeaseWorkers::LeaseWorkers(QueueHosts& hosts) : hosts_(hosts) {
    hosts.on_turn = [this](std::size_t host, Daemon& daemon) {
        for (Worker& worker : all)
            if (worker.host == host && !worker.is_dead) take_turn(worker, daemon);
    };
    hosts.on_end = [this](std::size_t host) {
        for (Worker& worker : all) {
            if (worker.host != host) continue;
            worker.connection.reset();
            worker.connects_at.reset();
        }
    };
}

LeaseWorkers::Worker& LeaseWorkers::add(Worker worker) {
    hosts_.wake(worker.host);
    return all.emplace_back(std::move(worker));
}

void LeaseWorkers::kill(Worker& worker) {
    worker.is_dead = true;
    worker.connection.reset();
    hosts_.wake(worker.host);
}

void LeaseWorkers::publish(std::size_t host, Duration time, QueueHosts::Job job) {
    times_[hosts_.jobs.size()] = time;
    hosts_.publish(host, std::move(job));
}

std::size_t LeaseWorkers::count_starts() const {
    std::size_t count = 0;
    for (const Worker& worker : all) count += worker.starts;
    return count;
}

std::size_t LeaseWorkers::count_done() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        hosts_.jobs, [](const QueueHosts::Job& job) { return job.confirmed.has_value(); }));
}

void LeaseWorkers::wake_after(Duration delay, const Worker& worker) {
    hosts_.network().at(delay, [this, host = worker.host] { hosts_.wake(host); });
}

void LeaseWorkers::connect(Worker& worker, Daemon& daemon) {
    if (!worker.connects_at) {
        worker.connects_at = hosts_.network().time() + worker.reconnects_after;
        wake_after(worker.reconnects_after, worker);
    }
    if (hosts_.network().time() < *worker.connects_at) return;
    worker.connects_at.reset();
    const auto on_cancel = [this, &worker](const host::JobId& job) {
        worker.jobs.at(job).until = {};
        ++worker.cancellations;
        hosts_.wake(worker.host);
    };
    const auto on_recall = [this, &worker](const host::JobId& job) {
        worker.recalled.insert(job);
        hosts_.wake(worker.host);
    };
    worker.connection = std::make_unique<Connection>(daemon, 256, [](std::size_t) {});
    if (daemon.messaging().queues().subscribe({.group = {QueueHosts::kQueue, true},
                                               .topics = worker.topics,
                                               .limit = worker.limit,
                                               .timeout = worker.blocks_for,
                                               .attempts = worker.attempts,
                                               .on_recall = on_recall,
                                               .resumes = true,
                                               .is_blocking = worker.blocks_for.has_value(),
                                               .grace = worker.grace,
                                               .cut_off_wait = worker.cut_off_wait,
                                               .worker_name = "tester",
                                               .on_cancel = on_cancel,
                                               .starts = worker.tells},
                                              *worker.connection)) {
        worker.connection.reset();
        return daemon.wake();
    }
    std::vector<host::JobId> kept;
    kept.reserve(worker.jobs.size() + worker.prefetched.size());
    for (const auto& [id, running] : worker.jobs) kept.push_back(id);
    for (const Connection::Item& item : worker.prefetched) kept.push_back(item.id);
    const auto resumed = daemon.messaging().workers().resume(kept, true, *worker.connection);
    worker.refusals += kept.size() - resumed.size();
    std::erase_if(worker.prefetched, [&](const Connection::Item& item) {
        return std::ranges::count(resumed, item.id) == 0;
    });
}

// A daemon that is stopping reads no more requests, so a recalled job waits for the next one.
void LeaseWorkers::serve_prefetched(Worker& worker, Daemon& daemon) {
    std::erase_if(worker.prefetched, [&](const Connection::Item& item) {
        const bool has_room = worker.jobs.size() < worker.runs_at_once;
        if (has_room && !worker.recalled.contains(item.id)) {
            start(worker, item);
            return true;
        }
        if (daemon.is_stopping() || !(worker.is_draining || worker.recalled.contains(item.id)))
            return false;
        daemon.messaging().workers().release(item.id, {}, *worker.connection);
        return true;
    });
    if (!daemon.is_stopping()) worker.recalled.clear();
}

void LeaseWorkers::start(Worker& worker, const Connection::Item& item) {
    QueueHosts::Job& job = hosts_.jobs.at(item.number);
    const Duration time = worker.is_broken ? 1ms : times_.at(item.number);
    if (is_verbose())
        std::cout << hosts_.network().elapsed() / 1ms << " ms: host " << worker.host
                  << " starts job " << item.number << " of " << time / 1ms << " ms, "
                  << (hosts_.network().time() - job.published) / 1ms << " ms old\n";
    job.starts.push_back(hosts_.network().time());
    job.unflagged_starts += item.may_repeat ? 0 : 1;
    ++worker.starts;
    worker.jobs[item.id] = {item.number, hosts_.network().time() + time};
    wake_after(time, worker);
}

void LeaseWorkers::take_turn(Worker& worker, Daemon& daemon) {
    if (!worker.connection && !daemon.is_stopping()) connect(worker, daemon);
    if (!worker.connection) return;
    Connection& connection = *worker.connection;
    for (const Connection::Item& item : std::exchange(connection.inbox, {})) {
        worker.prefetched.push_back(item);
        if (on_job) on_job();
    }
    serve_prefetched(worker, daemon);
    if (daemon.is_stopping()) return;  // it reads no more requests
    host::WorkerConnections& api = daemon.messaging().workers();
    const Instant now = hosts_.network().time();
    std::erase_if(worker.jobs, [&](const auto& entry) {
        if (now < entry.second.until) return false;
        QueueHosts::Job& job = hosts_.jobs.at(entry.second.number);
        if (worker.is_broken || job.starts.size() <= job.failures)
            api.release(entry.first, {.has_failed = true}, connection);
        else if (api.confirm(entry.first, connection))
            job.confirmed = now;
        return true;
    });
    serve_prefetched(worker, daemon);
    if (now >= worker.extends_at) {
        for (const Connection::Item& item : worker.prefetched) api.extend(item.id, connection);
        for (const auto& [id, running] : worker.jobs) api.extend(id, connection);
        worker.extends_at = now + 10s;
        wake_after(10s, worker);
    }
    if (!worker.is_draining) return;
    if (!api.worker_of(connection)->topics.empty()) api.stop_listening(connection);
    if (worker.jobs.empty()) kill(worker);
}

}  // namespace hearsay::sim
