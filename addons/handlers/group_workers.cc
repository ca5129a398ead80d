#include "addons/handlers/group_workers.h"

#include <algorithm>
#include <tuple>

#include "api/json/reader.h"
#include "os/service_log.h"
#include "platform/connection.h"
#include "platform/missing.h"

namespace hearsay::handlers {
namespace {

constexpr std::chrono::milliseconds kConfirmTimeout{30'000};
constexpr std::chrono::milliseconds kJoinPause{1000};
constexpr int kWorkerTimeoutMs = 1000;  // other handlers wait meanwhile
constexpr std::uint64_t kGroupSinceMaxMs = 3'600'000;

auto subscription_of(const config::Handler& handler) {
    return std::tie(handler.group, handler.queue, handler.topic, handler.names_only_queue,
                    handler.grace, handler.cut_off_wait);
}

std::uint32_t lease_time_ms(Duration time) {
    if (time == Duration::max()) return HEARSAY_FOREVER;
    return static_cast<std::uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(time).count());
}

}  // namespace

GroupWorkers::Worker::Worker(Rule& its_rule)
    : rule(&its_rule), handler(its_rule.handler), held(client, kConfirmTimeout, os::log_warning) {
    client.set_timeout(kWorkerTimeoutMs);
}

void GroupWorkers::advance(std::list<Rule>& rules, bool may_take, const Take& take) {
    const auto takes_jobs = [&](const Rule& rule) {
        return may_take && rule.handler.is_worker() && !rule.is_removed && !rule.is_held;
    };
    for (Worker& worker : workers_)
        if (std::ranges::none_of(rules, [&](const Rule& rule) {
                return &rule == worker.rule && takes_jobs(rule) &&
                       subscription_of(rule.handler) == subscription_of(worker.handler);
            }))
            leave(worker);
    workers_.remove_if([](const Worker& worker) { return !worker.rule && worker.held.empty(); });
    for (Rule& rule : rules)
        if (takes_jobs(rule) && std::ranges::count(workers_, &rule, &Worker::rule) == 0)
            workers_.emplace_back(rule);
    for (Worker& worker : workers_) {
        try {
            if (worker.rule && worker.join_at && *worker.join_at <= Clock::now()) join(worker);
            worker.held.advance();
            if (!worker.join_at) read(worker, take);
        } catch (const client::Error& error) {
            worker.client.set_reconnect(false);
            hearsay_close(worker.client.get());
            worker.join_at = Clock::now() + kJoinPause;
            if (worker.rule == nullptr) continue;
            const std::string what = worker.handler.queue.empty() ? "group " + worker.handler.group
                                                                  : "queue " + worker.handler.queue;
            os::log_new_warning(
                worker.rule->group_problem,
                worker.rule->handler.name + ": cannot join the " + what + ": " + error.what());
        }
    }
}

// A new group begins with the messages since the handler's file was written, as any handler does.
void GroupWorkers::join(Worker& worker) const {
    const config::Handler& handler = worker.handler;
    hearsay_group_options options{1, static_cast<std::uint32_t>(kConfirmTimeout.count()), 0, 0};
    if (const std::uint64_t since_ms = worker.rule->since_ms;
        since_ms != 0 && handler.queue.empty())
        options.since_ms = static_cast<std::uint32_t>(
            std::min(std::max(unix_ms(), since_ms) - since_ms + 1, kGroupSinceMaxMs));
    worker.client.connect(socket_);
    const std::vector<std::string> topics(handler.names_only_queue ? 0 : 1, handler.topic);
    if (handler.queue.empty())
        worker.client.join_group(handler.group, topics, options);
    else
        worker.client.join_queue_with(
            handler.queue, topics,
            {0, options, lease_time_ms(handler.grace), lease_time_ms(handler.cut_off_wait)});
    for (const std::string& warning : texts_in(worker.client.warnings()))
        os::log_warning(handler.name + ": " + warning);
    worker.join_at.reset();
    worker.rule->group_problem.clear();
    if (const std::string text = platform::uncovered_text(worker.client); !text.empty())
        os::log_warning(text);
}

void GroupWorkers::read(Worker& worker, const Take& take) {
    while (const auto item = worker.client.next(0)) {
        if (item->kind != HEARSAY_MESSAGE) {
            worker.held.take_report(*item);
        } else if (worker.rule != nullptr && worker.held.add(*item)) {
            const auto event = std::make_shared<Event>(*item);
            event->held_by = &worker.held;
            take(event, *worker.rule);
        }
    }
}

void GroupWorkers::leave(Worker& worker) {
    if (std::exchange(worker.rule, nullptr) != nullptr && !worker.join_at)
        hearsay_leave_group(worker.client.get());
}

void GroupWorkers::add_descriptors(std::vector<pollfd>& descriptors) const {
    for (const Worker& worker : workers_) descriptors.push_back({worker.client.fd(), POLLIN, 0});
}

int GroupWorkers::wait_ms() const {
    int most = -1;
    for (const Worker& worker : workers_) {
        const int own = platform::bounded_wait(worker.client, worker.held.wait_ms());
        if (own >= 0 && (most < 0 || own < most)) most = own;
    }
    return most;
}

}  // namespace hearsay::handlers
