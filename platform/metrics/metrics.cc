#include "platform/metrics/metrics.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "api/links.h"
#include "api/status.h"
#include "client/replies.h"
#include "platform/json.h"
#include "platform/metrics/counter_help.h"

namespace hearsay::platform {
namespace {

using Labels = std::vector<std::pair<const char*, std::string>>;

constexpr std::string_view kRefused = "refused_";

std::string escaped(std::string_view text) {
    std::string out;
    for (const char c : text) {
        if (c == '\\' || c == '"') out += '\\';
        if (c == '\n')
            out += "\\n";
        else
            out += c;
    }
    return out;
}

std::string number_text(const Json& value) {
    if (value.is_boolean()) return value.get<bool>() ? "1" : "0";
    return value.is_number() ? value.dump() : "NaN";
}

// One family after the other, as both formats want it.
class Page {
public:
    void gauge(const std::string& name, std::string_view help) {
        begin(name, help);
        text_ += "# TYPE " + family_ + " gauge\n";
    }
    // `name` without "_total".
    void counter(const std::string& name, std::string_view help) { begin(name + "_total", help); }
    void histogram(const std::string& name, std::string_view help) {
        begin(name, help);
        text_ += "# TYPE " + family_ + " histogram\n";
    }

    void sample(const Json& value, const Labels& labels = {}, const char* suffix = "") {
        text_ += family_ + suffix;
        char before = '{';
        for (const auto& [name, label] : labels) {
            text_ += before + std::string(name) + "=\"" + escaped(label) + '"';
            before = ',';
        }
        text_ += (labels.empty() ? " " : "} ") + number_text(value) + '\n';
    }

    std::string finish() && { return std::move(text_) + "# EOF\n"; }

private:
    void begin(const std::string& name, std::string_view help) {
        family_ = "hearsay_" + name;
        text_ += "# HELP " + family_ + ' ' + std::string(help) + '\n';
    }

    std::string family_;
    std::string text_;
};

// Left out if `value` is null.
struct Figure {
    Json value;
    const char* name;
    const char* help;
    bool only_rises = false;
};

void write_figures(Page& page, const std::vector<Figure>& figures) {
    for (const Figure& figure : figures) {
        if (figure.value.is_null()) continue;
        figure.only_rises ? page.counter(figure.name, figure.help)
                          : page.gauge(figure.name, figure.help);
        page.sample(figure.value);
    }
}

void write_self(Page& page, const api::Status& status) {
    page.gauge("up", "1 if the daemon of this host answers, otherwise 0.");
    page.sample(1);
    page.gauge("build_info", "Always 1; the label gives the version of this host's daemon.");
    page.sample(1, {{"version", status.daemon.version}});
    page.gauge("in_network", "1 if this host is in a network, which the label names, otherwise 0.");
    page.sample(status.network.has_value(),
                {{"network", status.network ? status.network->name : ""}});
    write_figures(page, {{seconds_json(status.daemon.uptime), "uptime_seconds",
                          "Time since this host's daemon started, in seconds."}});
    write_figures(page,
                  {{status.links, "links", "Number of neighbours to which this host has a link."}});
    page.gauge("members", "Number of members that this host knows, itself included, by state.");
    for (const auto& [state, count] : status.members.by_state())
        page.sample(count, {{"state", name_of(state)}});
    write_figures(page, {{status.is_synced(), "synced",
                          "1 if this host has caught up with the members, rules, values and "
                          "durable messages of the other hosts, otherwise 0."}});
}

void write_findings(Page& page, const api::Status& status) {
    std::map<std::pair<std::string, std::string>, int> counts;
    for (const api::Finding& finding : status.health.findings)
        ++counts[{finding.severity, finding.code}];
    page.gauge(
        "findings",
        "Number of problems that `hearsay status` finds on this host, by severity and code.");
    for (const auto& [kind, count] : counts)
        page.sample(count, {{"severity", kind.first}, {"code", kind.second}});
}

void write_components(Page& page, const std::vector<api::Component>& components) {
    page.gauge("component_up",
               "1 if the add-on that the label names is running on this host, 0 if it is "
               "configured and not running.");
    for (const api::Component& component : components)
        if (component.state != "unknown")
            page.sample(component.state == "running", {{"component", component.name}});
    std::map<std::pair<std::string, std::string>, int> counts;
    for (const api::Component& component : components)
        for (const api::ComponentProblem& problem : component.problems)
            ++counts[{component.name, problem.code}];
    page.gauge("component_problems",
               "Number of problems that an add-on of this host reports, by code.");
    for (const auto& [kind, count] : counts)
        page.sample(count, {{"component", kind.first}, {"code", kind.second}});
}

void write_tables(Page& page, const api::Status& status) {
    write_figures(
        page,
        {{status.tables.batches_stored, "stored_batches",
          "Number of message batches that this host keeps in memory for neighbours and late "
          "subscribers."},
         {status.tables.bytes_stored, "stored_bytes",
          "Memory used by the message batches that this host stores, in bytes (`limits.store`)."},
         {status.tables.streams, "streams",
          "Number of publishers whose sequence numbers this host tracks (`limits.streams`)."},
         {status.tables.verifications_pending, "pending_verifications",
          "Number of received message batches whose signatures wait to be checked."},
         {seconds_json(status.tables.loop_lag_max), "loop_lag_seconds",
          "Longest recent delay of the daemon's event loop, in seconds. A high value means that "
          "the host is overloaded."},
         {seconds_json(status.tables.clock_offset), "clock_offset_seconds",
          "Time by which the neighbours' clocks are ahead of this host's clock, in seconds."},
         {status.tables.receive_dropped, "receive_dropped",
          "Number of incoming datagrams that the kernel dropped because the receive buffer was "
          "full.",
          true}});
    write_figures(
        page,
        {{status.kept.messages, "kept_messages",
          "Number of durable messages that this host stores on disk for offline hosts."},
         {status.kept.bytes, "kept_bytes",
          "Size of the durable messages that this host stores, in bytes."},
         {status.kept.bytes_max, "kept_limit_bytes",
          "Maximum size of all durable messages that this host can store, in bytes."},
         {status.kept.own_messages, "kept_own_messages",
          "Number of stored durable messages that this host has published."},
         {status.kept.own_messages_max, "kept_own_limit_messages",
          "Maximum number of its own durable messages that this host may have stored at once."},
         {status.kept.own_bytes, "kept_own_bytes",
          "Size of the stored durable messages that this host has published, in bytes."},
         {status.kept.own_bytes_max, "kept_own_limit_bytes",
          "Maximum size of its own durable messages that this host may have stored at once, in "
          "bytes."},
         {status.kept.payload_max, "kept_payload_limit_bytes",
          "Maximum payload size of one durable message, in bytes."}});
    write_figures(
        page,
        {{status.sockets.send_dropped, "send_dropped",
          "Number of outgoing datagrams dropped because the kernel's send buffer was full.", true},
         {status.sockets.send_failed, "send_failed",
          "Number of outgoing datagrams that the kernel refused with an error, such as a missing "
          "route.",
          true}});
    write_figures(
        page,
        {{status.local_use.clients, "api_clients",
          "Number of connections from local programs to this host's daemon."},
         {status.local_use.subscribers, "api_subscribers",
          "Number of local connections that subscribe to messages or events."},
         {status.local_use.lagged, "api_lagged",
          "Number of messages and events that local subscribers lost because they read too slowly.",
          true},
         {status.local_use.missed, "api_missed",
          "Number of messages that were no longer stored when a local subscriber resumed.", true}});
    if (status.local_use.memory_limit == 0) return;
    write_figures(
        page, {{status.local_use.memory, "api_memory_bytes",
                "Memory that the daemon currently uses for local programs, in bytes."},
               {status.local_use.memory_limit, "api_memory_limit_bytes",
                "Memory that the daemon may use for local programs, in bytes (`api.memory`)."}});
}

void write_delivery(Page& page, const api::Delivery& delivery) {
    write_figures(
        page,
        {{delivery.is_leaf, "leaf",
          "1 if this host is a leaf, which receives only selected topics, otherwise 0."},
         {delivery.auto_leaf.has_value(), "auto_leaf",
          "1 if this host has become a leaf by itself because its link is too slow, otherwise 0."},
         {seconds_json(delivery.congested_for), "congested_seconds",
          "Time for which more has been published than this host can receive, in seconds."}});
    page.gauge("hubs",
               "Number of hubs (full hosts that forward messages to a leaf) to which this host has "
               "a link.");
    page.sample(delivery.hubs.size());
    // A series must be there once, however many neighbours report the host.
    std::map<std::pair<std::string, std::string>, std::uint64_t> rates;
    for (const api::SlowHost& slow : delivery.slow_hosts)
        rates[{slow.label, slow.is_outrun ? "outrun" : "limiting"}] = slow.rate;
    page.gauge("slow_host_bytes_per_second",
               "Receive rate of a host that is too slow for what this host publishes, in bytes per "
               "second.");
    for (const auto& [host, rate] : rates)
        page.sample(rate, {{"member", host.first}, {"state", host.second}});
}

// Each host of a group counts for the whole group, so the series of several hosts must not be
// added.
void write_groups(Page& page, const std::vector<api::Group>& groups) {
    if (groups.empty()) return;
    const auto sample_all = [&](api::GroupCount api::Group::*figure) {
        for (const api::Group& group : groups)
            page.sample((group.*figure).value_or(0), {{"group", group.name}});
    };
    page.gauge("group_workers", "Number of workers of the queue group, on all hosts.");
    for (const api::Group& group : groups) page.sample(group.workers, {{"group", group.name}});
    page.gauge("group_waiting_jobs", "Number of jobs of the queue group that wait for a worker.");
    sample_all(&api::Group::waiting);
    page.gauge("group_held_jobs",
               "Number of jobs of the queue group that a worker has taken and not yet confirmed.");
    sample_all(&api::Group::held);
    page.gauge("group_oldest_job_seconds",
               "Age of the queue group's oldest unfinished job, in seconds; 0 if it has none.");
    for (const api::Group& group : groups)
        page.sample(seconds_json(group.oldest_age.value_or(Duration{})), {{"group", group.name}});
    page.counter("group_confirmed_jobs",
                 "Number of jobs of the queue group that workers have confirmed as done.");
    sample_all(&api::Group::confirmed);
    page.counter("group_repeated_jobs",
                 "Number of times a job of the queue group was given to a worker again after a "
                 "failed attempt.");
    sample_all(&api::Group::repeats);
    page.counter(
        "group_failed_jobs",
        "Number of jobs of the queue group that were dropped after their last attempt failed.");
    sample_all(&api::Group::failed);
    page.counter("group_expired_jobs",
                 "Number of jobs of the queue group that expired before a worker had done them.");
    sample_all(&api::Group::expired);
}

// Every host tells of every queue, so these must not be added either. Counts that no holder has
// told are left out.
void write_queues(Page& page, const std::vector<api::Queue>& queues) {
    if (queues.empty()) return;
    const auto gauge = [&](const char* name, const char* help, const auto& figure) {
        page.gauge(name, help);
        for (const api::Queue& queue : queues)
            page.sample(std::invoke(figure, queue), {{"queue", queue.name}});
    };
    const auto sample_counts = [&](std::uint64_t api::QueueCounts::*figure) {
        for (const api::Queue& queue : queues)
            if (queue.counts) page.sample(*queue.counts.*figure, {{"queue", queue.name}});
    };
    gauge("queue_workers", "Number of workers of the durable queue, on all hosts.",
          &api::Queue::workers);
    gauge("queue_full", "1 if the queue is full and refuses new jobs, otherwise 0.",
          &api::Queue::is_full);
    gauge("queue_paused", "1 if the queue is paused and starts no jobs, otherwise 0.",
          &api::Queue::is_paused);
    gauge("queue_running_jobs", "Number of jobs of the queue that workers are running.",
          &api::Queue::running);
    gauge("queue_limit_jobs", "Maximum number of jobs that the queue may hold.",
          &api::Queue::max_jobs);
    gauge("queue_limit_bytes", "Maximum size of all jobs that the queue may hold, in bytes.",
          &api::Queue::max_bytes);
    page.gauge("queue_limit_running_jobs",
               "Maximum number of jobs of the queue that may run at once, on all hosts together.");
    for (const api::Queue& queue : queues)
        if (queue.max_running > 0) page.sample(queue.max_running, {{"queue", queue.name}});
    page.gauge("queue_limit_jobs_per_second",
               "Maximum number of jobs of the queue that may start in a second, on all hosts "
               "together.");
    for (const api::Queue& queue : queues)
        if (queue.max_rate.per_day > 0)
            page.sample(queue.max_rate.per_second(), {{"queue", queue.name}});
    gauge("queue_holders", "Number of hosts that are chosen to store the queue's jobs.",
          [](const api::Queue& queue) { return queue.holders.size(); });
    gauge("queue_copies", "Number of hosts with a complete, healthy copy of the queue.",
          [](const api::Queue& queue) {
              return std::ranges::count(queue.holders, "ok", &api::QueueHolder::state);
          });
    gauge("queue_only_here_jobs",
          "Number of jobs of the queue of which this host has the only known copy.",
          &api::Queue::only_here);
    page.gauge(
        "queue_waiting_jobs",
        "Number of jobs of the queue that are due, including those that workers are running.");
    sample_counts(&api::QueueCounts::waiting);
    page.gauge(
        "queue_delayed_jobs",
        "Number of jobs of the queue that wait for their scheduled time or their next attempt.");
    sample_counts(&api::QueueCounts::delayed);
    page.gauge(
        "queue_failed_jobs",
        "Number of jobs of the queue that have failed and stay until they are retried or deleted.");
    sample_counts(&api::QueueCounts::failed);
    page.gauge("queue_blocked_keys",
               "Number of keys of a keyed queue whose jobs wait behind one that has failed.");
    for (const api::Queue& queue : queues)
        if (queue.is_keyed && queue.counts)
            page.sample(queue.counts->blocked ? queue.counts->blocked->keys : 0,
                        {{"queue", queue.name}});
    page.gauge("queue_bytes", "Size of the queue's waiting, delayed and failed jobs, in bytes.");
    sample_counts(&api::QueueCounts::bytes);
    // Not `counts.done`, which falls when another holder reports.
    page.counter(
        "queue_done_jobs",
        "Number of jobs of the queue that were done on any host since this daemon started.");
    for (const api::Queue& queue : queues) page.sample(queue.done_total, {{"queue", queue.name}});
    page.gauge(
        "queue_oldest_job_seconds",
        "Time for which the queue's oldest waiting job has been due, in seconds; 0 if none waits.");
    for (const api::Queue& queue : queues)
        if (queue.counts)
            page.sample(seconds_json(queue.oldest_age.value_or(Duration{})),
                        {{"queue", queue.name}});
}

void write_durations(Page& page, const api::WorkTotals& totals, const Labels& labels) {
    if (totals.buckets.size() != api::kLatencyBoundsUs.size() + 1) return;  // of another release
    std::uint64_t count = 0;
    for (std::size_t i = 0; i < totals.buckets.size(); ++i) {
        Labels bucket = labels;
        bucket.emplace_back("le",
                            i < api::kLatencyBoundsUs.size()
                                ? number_text(static_cast<double>(api::kLatencyBoundsUs[i]) / 1e6)
                                : "+Inf");
        count += totals.buckets[i];
        page.sample(count, bucket, "_bucket");
    }
    page.sample(count, labels, "_count");
    page.sample(seconds_json(totals.time), labels, "_sum");
}

using LabelledTotals = std::vector<std::pair<const api::WorkTotals*, Labels>>;

void write_totals(Page& page, const std::string& name, const std::string& what,
                  const LabelledTotals& rows) {
    if (rows.empty()) return;
    page.counter(name + "s", "Number of " + what + ", by outcome.");
    for (const auto& [totals, labels] : rows) {
        std::vector<std::pair<const char*, std::uint64_t>> counts{
            {"done", totals->done}, {"failed", totals->failed}, {"dropped", totals->dropped}};
        if (name != "job_attempt") counts.emplace_back("declined", totals->declined);
        if (name == "call") counts.emplace_back("absent", totals->absent);
        for (const auto& [outcome, count] : counts) {
            Labels all = labels;
            all.emplace_back("outcome", outcome);
            page.sample(count, all);
        }
    }
    page.histogram(name + "_duration_seconds",
                   "Duration of the done and failed " + what + ", in seconds.");
    for (const auto& [totals, labels] : rows) write_durations(page, *totals, labels);
}

// Each host counts only its own programs, so these are added over hosts. The daemon bounds the
// subjects.
void write_work(Page& page, const std::vector<api::WorkTotals>& work) {
    LabelledTotals requests;
    LabelledTotals attempts;
    for (const api::WorkTotals& totals : work) {
        if (totals.kind == "request")
            requests.emplace_back(&totals, Labels{{"topic", totals.subject}});
        else
            attempts.emplace_back(&totals, Labels{{"kind", totals.kind}, {"name", totals.subject}});
    }
    write_totals(page, "request", "requests to this host's responders", requests);
    write_totals(page, "job_attempt", "attempts at jobs by this host's workers", attempts);
}

void write_calls(Page& page, const std::vector<api::CalledService>& services) {
    if (services.empty()) return;
    LabelledTotals rows;
    for (const api::CalledService& service : services)
        for (const api::WorkTotals& totals : service.callers)
            rows.emplace_back(&totals,
                              Labels{{"topic", service.topic}, {"caller", totals.subject}});
    write_totals(page, "call", "requests that this host's programs have asked", rows);
    page.gauge("call_problem",
               "1 for each service that this host's programs call, and that has no responder or is "
               "failing.");
    for (const api::CalledService& service : services)
        if (!service.problem.empty())
            page.sample(1, {{"topic", service.topic.empty() ? service.last_topic : service.topic},
                            {"problem", service.problem}});
}

// Names and process ids are no labels here, since nothing bounds how many come and go.
void write_programs(Page& page, const api::HostClients& host) {
    std::map<std::pair<std::string, std::string>, int> counts;
    for (const api::Client& program : host.clients)
        if (!program.has_ended || !program.problem.empty())
            ++counts[{std::string(name_of(program.kind)),
                      program.problem.empty() ? "none" : program.problem}];
    page.gauge("programs",
               "Number of subscribers, responders and workers on this host, by kind and problem.");
    for (const auto& [kind, count] : counts)
        page.sample(count, {{"kind", kind.first}, {"problem", kind.second}});
}

void write_drain(Page& page, const std::optional<api::Drain>& drain) {
    write_figures(
        page,
        {{drain.has_value(), "draining",
          "1 if this host is handing its work to other hosts (`hearsay drain`), otherwise 0."},
         {drain && drain->waiting_for.empty(), "drained",
          "1 if this host has finished draining and may be switched off, otherwise 0."}});
}

void write_counters(Page& page, const api::Entries<std::uint64_t>& counters) {
    page.counter("refused",
                 "Number of packets, messages and records from the network that this host has "
                 "refused, by cause.");
    for (const auto& [name, count] : counters)
        if (name.starts_with(kRefused))
            page.sample(count, {{"cause", name.substr(kRefused.size())}});
    for (const auto& [name, count] : counters) {
        if (name.starts_with(kRefused)) continue;
        page.counter(name, counter_help(name));
        page.sample(count);
    }
}

void write_links(Page& page, const std::vector<api::Link>& links) {
    const auto sample = [&](const api::Link& link, const Json& value) {
        page.sample(value, {{"neighbour", link.label.empty() ? link.short_id : link.label}});
    };
    const auto sample_all = [&](std::uint64_t api::Link::*figure) {
        for (const api::Link& link : links) sample(link, link.*figure);
    };
    page.gauge("link_rtt_seconds", "Round-trip time from this host to the neighbour, in seconds.");
    for (const api::Link& link : links)
        if (link.rtt) sample(link, seconds_json(link.rtt));
    page.gauge("link_queued_chunks",
               "Number of chunks (datagram-sized parts of message batches) that wait to be sent to "
               "the neighbour.");
    sample_all(&api::Link::chunks_queued);
    page.counter("link_lost_packets",
                 "Number of packets to the neighbour that this host has considered lost.");
    sample_all(&api::Link::packets_lost);
    page.counter("link_received_bytes",
                 "Traffic that this host has received from the neighbour, in bytes.");
    sample_all(&api::Link::bytes_received);
    page.counter("link_sent_bytes", "Traffic that this host has sent to the neighbour, in bytes.");
    sample_all(&api::Link::bytes_sent);
}

}  // namespace

std::string ask_for_metrics(client::Client& daemon) {
    const auto status = client::ask_for<api::Status>(daemon);
    Page page;
    write_self(page, status);
    write_findings(page, status);
    write_components(page, status.components);
    write_tables(page, status);
    write_delivery(page, status.delivery);
    write_groups(page, status.groups);
    write_queues(page, status.queues);
    write_work(page, status.work);
    write_calls(page, status.calls);
    for (const auto& self : client::ask_for<api::Clients>(daemon, R"("local":true)").hosts)
        write_programs(page, self);
    write_drain(page, status.drain);
    write_links(page, client::ask_for<api::Links>(daemon).links);
    write_counters(page, status.counters);
    return std::move(page).finish();
}

std::string metrics_of_nothing() {
    Page page;
    page.gauge("up", "1 if the daemon of this host answers, otherwise 0.");
    page.sample(0);
    return std::move(page).finish();
}

}  // namespace hearsay::platform
