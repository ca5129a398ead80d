// `network apply` and `network create --from`: docs/operate/NETWORK-FILE.md.
#include <algorithm>
#include <cstdio>
#include <thread>

#include "api/members.h"
#include "api/status.h"
#include "cli/network_difference.h"
#include "cli/network_plan.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/sending.h"

namespace hearsay::client {
namespace {

constexpr int kExitDrift = 4;
// A playbook applies the file just after it has started the daemon.
constexpr auto kApplySyncWait = api::kAssumedSyncTime + std::chrono::seconds(2);

struct ApplyOptions {
    std::string file;
    bool is_check = false;
    bool prunes = false;
    bool is_sure = false;
    bool is_json = false;
};

struct ApplyOutcome {
    NetworkDifference difference;
    bool has_changed = false;
};

// A host that has not caught up would miss drift, and its changes could lose against earlier ones.
CurrentNetwork read_current_network(Visit& visit) {
    const auto end = std::chrono::steady_clock::now() + kApplySyncWait;
    for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
        auto rules = visit.ask<api::Rules>();
        if (rules.own != api::Standing::in)
            throw Stop{kExitRefused, "this host is not admitted; see `hearsay status`"};
        auto queues = visit.ask<api::Queues>();
        if (rules.is_complete && queues.is_complete) {
            CurrentNetwork current{
                visit.ask("key").value("node", ""), std::move(rules), std::move(queues.queues), {}};
            for (const api::Member& member : visit.ask<api::Members>().members)
                current.members.insert(member.id);
            return current;
        }
        if (std::chrono::steady_clock::now() >= end)
            throw Stop{kExitRefused, std::string("nothing was compared, as ") + kNotSynced};
    }
}

// An export names no network, so that it also fits the one that is created from it.
void refuse_other_network(const config::NetworkPlan& plan, const std::string& file,
                          const api::Network& network, const api::Rules& rules) {
    const auto is_listed_admin = [&](const api::ListedHost& host) {
        return (host.is_keeper || !rules.keeper.key) &&
               std::ranges::count(plan.hosts, host.id, &config::NetworkPlan::Host::key) > 0;
    };
    const std::string name = config::in_quotes(network.name);
    if (plan.network.empty() && std::ranges::none_of(rules.hosts, is_listed_admin))
        stop_with({{file, 0, 0, "",
                    "may describe another network, as it has the key of no admin host of " + name +
                        ". If it is meant for this one, begin it with: network = " + name}});
    if (!plan.network.empty() && plan.network != network.name && plan.network != network.id)
        stop_with({{file, 0, 0, "",
                    "describes the network " + config::in_quotes(plan.network) +
                        ", but this host is in " + name}});
}

// The daemon only notes the entries, until `network.create` or `network.apply`.
void send_plan(Visit& visit, const NetworkDifference& difference, const std::string& file) {
    for (const NetworkDifference::PlanEntry& entry : difference.access) {
        try {
            visit.ask("network.plan", entry.request);
        } catch (const Stop& stop) {
            if (stop.exit_code != kExitRefused) throw;
            stop_with({{file, entry.line, 1, "", stop.text}});
        }
    }
}

void refuse_unready(const NetworkDifference& difference, const api::Rules& rules, bool is_sure) {
    api::Texts admins, risks;
    for (const api::ListedHost& host : rules.hosts)
        if (host.is_keeper && host.standing == api::Standing::in)
            admins.push_back(printable(host.name));
    if (!difference.access.empty() && !rules.keeper.is_here)
        throw Stop{kExitRefused, "nothing was changed, as this host lacks the admin key" +
                                     (admins.empty() ? "" : "; run this on " + some_of(admins))};
    for (const NetworkDifference::Change& change : difference.changes)
        if (!change.risk.empty() && !is_sure)
            risks.push_back(printable(change.action + " " + change.target));
    if (!risks.empty())
        throw Stop{kExitRefused, "nothing was changed; add --yes to " + some_of(risks)};
}

void make_changes(Visit& visit, const std::string& file, ApplyOutcome& outcome) {
    const NetworkDifference& difference = outcome.difference;
    const auto change_queues = [&](const std::vector<NetworkDifference::QueueStep>& steps) {
        for (const NetworkDifference::QueueStep& step : steps) {
            try {
                step.run(visit);
            } catch (Stop& stop) {
                stop.text.insert(0, "the queue " + step.queue + ": ");
                throw;
            }
            outcome.has_changed = true;
        }
    };
    send_plan(visit, difference, file);
    change_queues(difference.queues_before);
    if (!difference.access.empty()) {
        visit.ask("network.apply");
        outcome.has_changed = true;
    }
    change_queues(difference.queues_after);
}

void print_difference(const NetworkDifference& difference, bool is_sure) {
    const auto print = [&](const char* start, const NetworkDifference::Change& change) {
        std::string text = start + change.action + " " + change.target;
        if (!change.detail.empty()) text += ": " + change.detail;
        if (!change.risk.empty() && !is_sure) text += " (needs --yes, as " + change.risk + ")";
        std::puts(printable(text).c_str());
    };
    for (const auto& change : difference.changes) print("", change);
    for (const auto& change : difference.extras) print("only with --prune: ", change);
    for (const std::string& text : difference.waiting)
        std::printf("waiting: %s\n", printable(text).c_str());
    std::fflush(stdout);
}

void print_outcome(const ApplyOutcome& outcome, const ApplyOptions& options, const Json& error) {
    const auto listed = [](const std::vector<NetworkDifference::Change>& changes) {
        Json list = Json::array();
        for (const auto& [action, target, detail, risk] : changes)
            list.push_back({{"action", action},
                            {"target", target},
                            {"detail", detail},
                            {"needs_yes", !risk.empty()}});
        return list;
    };
    const NetworkDifference& difference = outcome.difference;
    print_json({{"changed", options.is_check ? !difference.changes.empty() : outcome.has_changed},
                {"dry_run", options.is_check},
                {"changes", listed(difference.changes)},
                {"extras", listed(difference.extras)},
                {"waiting", difference.waiting},
                {"warnings", difference.warnings},
                {"error", error}});
}

void apply_plan(const Globals& globals, const ApplyOptions& options, ApplyOutcome& outcome) {
    const config::NetworkPlan plan = load_plan(options.file);
    Visit visit(globals);
    const auto network = visit.ask<api::NetworkState>().network;
    if (!network) throw Stop{kExitRefused, "this host is in no network"};
    const CurrentNetwork current = read_current_network(visit);
    refuse_other_network(plan, options.file, *network, current.rules);
    NetworkDifference difference = difference_between(current, plan, options.file, options.prunes);
    if (!difference.problems.empty()) stop_with(difference.problems);
    outcome.difference = std::move(difference);
    for (const std::string& warning : outcome.difference.warnings) warn_once(warning);
    if (!plan.has_queues && !current.queues.empty())
        advise("The file has no [[queue]], so queues are left alone. `queue = []` means none.\n");
    if (!options.is_json) print_difference(outcome.difference, options.is_sure);
    if (options.is_check) return;
    refuse_unready(outcome.difference, current.rules, options.is_sure);
    make_changes(visit, options.file, outcome);
}

void apply_and_report(const Globals& globals, const ApplyOptions& options) {
    ApplyOutcome outcome;
    try {
        apply_plan(globals, options, outcome);
    } catch (Stop& stop) {
        if (outcome.has_changed)
            stop.text += "\nSome changes were made; run this again for the rest.";
        if (options.is_json) print_outcome(outcome, options, stop.text);
        throw;
    }
    const bool has_drift = options.is_check && (!outcome.difference.changes.empty() ||
                                                !outcome.difference.extras.empty());
    if (options.is_json)
        print_outcome(outcome, options, nullptr);
    else
        std::puts(has_drift             ? "The network differs from the file. Nothing was changed."
                  : outcome.has_changed ? "Applied."
                                        : "Nothing was changed.");
    if (has_drift) throw Stop{kExitDrift, ""};
}

}  // namespace

Json create_from_plan(Visit& visit, const std::string& name, const config::NetworkPlan& plan,
                      const std::string& file, std::string& queue_problems) {
    if (!plan.network.empty() && plan.network != name)
        stop_with(
            {{file, 0, 0, "",
              "describes the network " + config::in_quotes(plan.network) +
                  ". If it is meant for this one, write: network = " + config::in_quotes(name)}});
    const NetworkDifference difference = difference_between({}, plan, file, false);
    if (!difference.problems.empty()) stop_with(difference.problems);
    // A network that is created with a plan admits only its keys, so without any it would admit
    // nobody.
    const bool has_keys = difference.waiting.size() < plan.hosts.size();
    if (has_keys) send_plan(visit, difference, file);
    Json reply = visit.ask("network.create", {{"name", name}});
    if (!has_keys && !difference.access.empty()) {
        send_plan(visit, difference, file);
        visit.ask("network.apply");
    }
    for (const NetworkDifference::QueueStep& step : difference.queues_after) {
        try {
            step.run(visit);
        } catch (const Stop& stop) {
            queue_problems += "\n  " + step.queue + ": " + stop.text;
        }
    }
    for (const std::string& warning : difference.warnings) warn_once(warning);
    if (!difference.waiting.empty())
        advise("The hosts without a key get their roles from `hearsay network apply`.\n");
    return reply;
}

void add_apply(CLI::App& network, Globals& globals) {
    auto options = std::make_shared<ApplyOptions>();
    CLI::App& verb =
        *network.add_subcommand("apply", "Make the roles, bans, ACLs and queues match a file");
    verb.add_option("FILE", options->file,
                    "TOML file like that of `hearsay network export`; - is standard input")
        ->type_name("FILE")
        ->required();
    verb.add_flag("--check", options->is_check,
                  "Print the difference and change nothing; exit with code 4 if there is any");
    verb.add_flag("--prune", options->prunes, "Also remove what the file lacks");
    verb.add_flag("--yes", options->is_sure,
                  "Confirm the changes that need it, such as lifting a ban, opening a topic or "
                  "deleting jobs");
    add_json_flag(verb, options->is_json);
    on_run(verb, options,
           [&globals](const ApplyOptions& chosen) { apply_and_report(globals, chosen); });
}

}  // namespace hearsay::client
