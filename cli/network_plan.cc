#include "cli/network_plan.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>

#include "api/rules.h"
#include "api/status.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/sending.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

// Twice what 4,096 hosts with long names and all their roles take.
constexpr std::size_t kPlanSizeMax = std::size_t{4} << 20;

std::string comment_on(const api::ListedHost& host) {
    std::string text = "# " + printable(host.name.empty() ? host.short_id : host.name) +
                       (host.is_online ? ", online" : ", offline");
    if (host.is_keeper) text += ", a keeper";
    if (host.has_invited_roles) text += ", with the roles of its invitation";
    if (host.since) text += ", since " + printable(*host.since);
    return text + "\n";
}

std::string table_of_queue(const api::Queue& queue) {
    std::string text = "\n";
    if (queue.has_named_holders) {
        std::string command = "hearsay queue set " + printable(queue.name);
        for (const api::QueueHolder& holder : queue.holders)
            command += " --holder " + printable(holder.label);
        const std::string advice =
            "Once the hosts have moved, name the holders again: " + command + "\n";
        advise(advice);
        text += "# " + advice;
    }
    const api::QueueSettings& settings = queue;
    return text + config::to_text(config::NetworkPlan::Queue{queue.name, queue.topics, settings,
                                                             queue.is_paused});
}

std::string how_to_bring_jobs() {
    const std::string command = config::hint::sudo() + "hearsay ";
    return "after the move run `" + command + "backup --this-host-only FILE`, then `" + command +
           "queue import --yes FILE`.\n";
}

}  // namespace

void print_plan(Visit& visit, bool with_queues) {
    const auto network = visit.ask<api::NetworkState>().network;
    if (!network) throw Stop{kExitRefused, "this host is in no network"};
    const auto rules = visit.ask<api::Rules>();
    std::string text = "# Hosts, names, roles and ACLs of the network " + printable(network->name) +
                       ".\n# Anyone with its admin key may have added any of them: delete what you "
                       "do not recognise.\n";
    const auto queues = visit.ask<api::Queues>();
    if (with_queues && queues.queues.empty()) text += "\nqueue = []\n";
    for (const api::ListedHost& host : rules.hosts) {
        text.append("\n").append(comment_on(host));
        if (host.standing == api::Standing::in)
            text += config::to_text(
                "host", {host.id, host.is_confirmed ? host.listed_name : "", host.roles});
        else if (host.standing == api::Standing::out)
            text += config::to_text("ban", {host.id, ""});
        else
            text += "# Left out, as it is not admitted: " + printable(host.id) + "\n";
    }
    std::vector<config::NetworkPlan::Acl> acls;
    acls.reserve(rules.topics.size());
    for (const api::TopicRule& rule : rules.topics) acls.push_back({rule.topic, rule.roles});
    text += config::to_text(acls);
    if (with_queues)
        for (const api::Queue& queue : queues.queues) text += table_of_queue(queue);
    if (!queues.queues.empty())
        advise(with_queues ? "The jobs are not in this file. On one holder of each queue, " +
                                 how_to_bring_jobs()
                           : "The network's queues are not in this file; --queues adds them.\n");
    // It is printed all the same, since after a disaster there may be no better source.
    std::fputs(text.c_str(), stdout);
    if (!rules.is_complete || (with_queues && !queues.is_complete))
        throw Stop{kExitRefused,
                   std::string("this file may lack hosts, ACLs and queues, as ") + kNotSynced};
}

config::NetworkPlan load_plan(const std::string& file) {
    std::ifstream input(file == "-" ? "/dev/stdin" : file, std::ios::binary);
    std::string text(kPlanSizeMax + 1, '\0');
    if (input) input.read(text.data(), static_cast<std::streamsize>(text.size()));
    if (!input.is_open() || input.bad())
        throw Stop{kExitRefused, "cannot read " + printable(file) + ": " + std::strerror(errno)};
    text.resize(static_cast<std::size_t>(input.gcount()));
    if (text.size() > kPlanSizeMax)
        throw Stop{kExitRefused, printable(file) + " is larger than 4 MiB"};
    std::vector<config::Problem> problems;
    config::NetworkPlan plan = config::read_network_plan(text, file, problems);
    if (!problems.empty()) stop_with(problems);
    return plan;
}

void stop_with(const std::vector<config::Problem>& problems) {
    constexpr std::size_t kShownMax = 20;
    std::string text;
    for (std::size_t i = 0; i < std::min(problems.size(), kShownMax); ++i)
        text.append(printable(config::to_text(problems[i]))).append("\n");
    throw Stop{kExitRefused, text + "Nothing was changed."};
}

std::string advice_on_jobs(Visit& visit) {
    std::vector<std::string> names;
    for (const api::Queue& queue : visit.ask<api::Queues>().queues) {
        const std::string self = visit.ask("key").value("node", "");
        const bool is_holder = std::ranges::count(queue.holders, self, &api::QueueHolder::id) > 0;
        if (queue.only_here > 0 || (is_holder && queue.counts && queue.counts->jobs() > 0))
            names.push_back(queue.name);
    }
    if (names.empty()) return "";
    return "The jobs of the queue " + all_of(names) +
           " stay behind on this disk. To bring them into another network, " + how_to_bring_jobs();
}

}  // namespace hearsay::client
