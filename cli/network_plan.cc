#include "cli/network_plan.h"

#include <cerrno>
#include <cstring>
#include <fstream>

#include "api/rules.h"
#include "api/status.h"

namespace hearsay::client {
namespace {

// Twice what 4,096 hosts with long names and all their roles take.
constexpr std::size_t kPlanSizeMax = std::size_t{4} << 20;

std::string comment_on(const api::ListedHost& host) {
    std::string text = "# " + printable(host.name) + (host.is_online ? ", online" : ", offline");
    if (host.is_keeper) text += ", a keeper";
    if (host.since) text += ", since " + printable(*host.since);
    return text + "\n";
}

// A request that plans nothing is refused in any case, and the code tells why.
bool takes_plans(Visit& visit) try {
    visit.client().request(R"({"op":"network.plan"})");
    return true;
} catch (const Error& error) {
    return error.name() != "unknown_op";
}

void admit_now(Visit& visit, const config::NetworkPlan::Host& host) {
    visit.ask("network.accept", {{"member", host.key}, {"name", host.name}});
    for (const std::string& role : host.roles)
        visit.ask("network.role", {{"member", host.key}, {"name", role}});
}

}  // namespace

std::string export_plan(Visit& visit) {
    const auto network = visit.ask<api::NetworkState>().network;
    if (!network) throw Stop{kExitRefused, "this host is in no network"};
    const auto rules = visit.ask<api::Rules>();
    std::string text = "# Hosts, names, roles and ACLs of the network " + printable(network->name) +
                       ".\n# Anyone with its admin key may have added any of them: delete what you "
                       "do not recognise.\n";
    for (const api::ListedHost& host : rules.hosts) {
        text.append("\n").append(comment_on(host));
        if (host.standing == api::Standing::in)
            text += config::to_text(config::NetworkPlan::Host{
                host.id, host.is_confirmed ? host.listed_name : "", host.roles});
        else
            text.append("# Left out, as it is ")
                .append(host.standing == api::Standing::out ? "banned: " : "not admitted: ")
                .append(printable(host.id))
                .append("\n");
    }
    for (const api::TopicRule& rule : rules.topics)
        text.append("\n").append(config::to_text(config::NetworkPlan::Acl{rule.topic, rule.roles}));
    return text;
}

config::NetworkPlan load_plan(const std::string& file) {
    std::ifstream input(file, std::ios::binary);
    std::string text(kPlanSizeMax + 1, '\0');
    if (input) input.read(text.data(), static_cast<std::streamsize>(text.size()));
    if (!input.is_open() || input.bad())
        throw Stop{kExitRefused, "cannot read " + printable(file) + ": " + std::strerror(errno)};
    text.resize(static_cast<std::size_t>(input.gcount()));
    if (text.size() > kPlanSizeMax)
        throw Stop{kExitRefused, printable(file) + " is larger than 4 MiB"};
    std::vector<config::Problem> problems;
    config::NetworkPlan plan = config::read_network_plan(text, file, problems);
    if (!problems.empty()) throw Stop{kExitRefused, printable(config::to_text(problems.front()))};
    return plan;
}

Json create_from_plan(Visit& visit, const std::string& name, const config::NetworkPlan& plan,
                      const std::string& file) {
    const auto create = [&] { return visit.ask("network.create", {{"name", name}}); };
    // A daemon of 0.3.0 takes each decision by itself, in the network that it has just created.
    const bool is_atomic = takes_plans(visit);
    const Json created = is_atomic ? Json() : create();
    unsigned line = 0;
    try {
        // The first invitation turns admission control on. Nobody gets this one.
        if (!is_atomic) visit.ask("network.invite", {{"lifetime", 1}});
        for (const config::NetworkPlan::Host& host : plan.hosts) {
            line = host.line;
            if (is_atomic)
                visit.ask("network.plan",
                          {{"member", host.key}, {"name", host.name}, {"roles", host.roles}});
            else
                admit_now(visit, host);
        }
        for (const config::NetworkPlan::Acl& acl : plan.acls) {
            line = acl.line;
            visit.ask(is_atomic ? "network.plan" : "network.allow",
                      {{"topic", acl.topic}, {"roles", acl.roles}});
        }
    } catch (Stop& stop) {
        if (!is_atomic) visit.ask("network.leave");
        stop.text = printable(config::to_text(config::Problem{file, line, 0, "", ""})) + stop.text +
                    "; no network was created";
        throw;
    }
    return is_atomic ? create() : created;
}

}  // namespace hearsay::client
