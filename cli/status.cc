#include <algorithm>
#include <cstdio>

#include "api/selection.h"
#include "cli/shared/arguments.h"
#include "cli/shared/findings.h"
#include "cli/shared/refusals.h"
#include "cli/shared/sending.h"
#include "cli/shared/upkeep.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

struct StatusOptions {
    bool is_json = false;
};

void print_field(const char* name, const std::string& value) {
    std::printf("%-10s %s\n", name, value.c_str());
}

std::string keeper_words(const api::Status& status) {
    std::string words;
    for (const std::string& name : status.kept_by)
        words += (words.empty() ? ", kept by " : " and ") + printable(name);
    return words;
}

void print_backup_reminder(const api::Texts& keepers) {
    const std::string host = keepers.empty() ? "" : printable(keepers.front());
    print_field("", "Only " + (host.empty() ? "one host" : host) +
                        " has the admin key, and it has no backup. On " +
                        (host.empty() ? "that host" : host) + ", run:");
    print_field("", "  " + config::hint::sudo() + "hearsay network keeper export");
}

std::string network_words(const std::optional<api::Network>& network) {
    if (!network) return "none yet";
    const std::string name = printable(network->name);
    if (network->is_open) return name + ", open: anyone who can reach this host can join";
    const std::uint64_t secrets = network->secrets;
    return name + ", closed" + (secrets > 1 ? ", " + std::to_string(secrets) + " secrets" : "");
}

std::string member_words(const api::MemberCounts& members) {
    std::string words;
    for (const auto& [state, count] : members.by_state()) {
        if (count == 0 && state != api::MemberState::alive) continue;
        words += (words.empty() ? "" : ", ") + std::to_string(count) + " " + name_of(state);
    }
    return words;
}

std::string scan_words(const api::Scan& scan) {
    std::string words;
    for (const std::string& range : scan.ranges) words += (words.empty() ? "" : ", ") + range;
    const std::string tried = std::to_string(scan.addresses) + " addresses tried, " +
                              std::to_string(scan.answered) + " answered";
    if (scan.is_running) return words + ": " + std::to_string(scan.tried) + " of " + tried;
    const std::string begins =
        scan.next_pass ? (scan.passes > 0 ? "again in " : "begins in ") + age_text(*scan.next_pass)
                       : "paused while this host has links";
    return words + ": " + (scan.passes > 0 ? tried + "; " : "") + begins;
}

void print_rates(const api::Rates& rates) {
    print_field("traffic", count_text(rates.datagrams_received) + " datagrams/s in (" +
                               bytes_text(rates.bytes_received) + "/s), " +
                               count_text(rates.datagrams_sent) + " datagrams/s out (" +
                               bytes_text(rates.bytes_sent) + "/s)");
    print_field("messages", count_text(rates.messages_delivered) + "/s delivered, " +
                                count_text(rates.messages_published) + "/s published");
}

void print_kept_use(const api::KeptUse& kept) {
    if (kept.messages == 0) return;
    print_field("kept", std::to_string(kept.messages) + " in " + size_text(kept.bytes) + " of " +
                            size_text(kept.bytes_max) + "; from this host " +
                            std::to_string(kept.own_messages) + " of " +
                            std::to_string(kept.own_messages_max) + " in " +
                            size_text(kept.own_bytes) + " of " + size_text(kept.own_bytes_max));
}

std::string reason_words(const api::Waiting& waiting) {
    if (waiting.reason == "rate")
        return "flood.rate, " + size_text(waiting.rate) + "/s" +
               (seconds_in(waiting.debt) < 1 ? ""
                                             : ": the next is sent in " + age_text(waiting.debt));
    if (waiting.reason == "link") return "capacity on the link to " + printable(waiting.label);
    if (waiting.reason == "large") return "the previous large message to be fetched";
    return "quieter hosts, whose messages would be late";
}

void print_waiting(const api::Waiting& waiting) {
    if (!waiting.slowed.empty()) print_field("slowed", printable(waiting.slowed));
    if (!waiting.reason) return;
    print_field("waiting", "for " + reason_words(waiting));
    for (const api::WaitingTopic& topic : waiting.topics)
        print_field("", std::to_string(topic.messages) + " of " + printable(topic.topic) + ", " +
                            size_text(topic.bytes) + ", since " + age_text(topic.age));
}

std::string host_words(const std::vector<api::LabelledHost>& hosts) {
    std::vector<std::string> labels;
    labels.reserve(hosts.size());
    for (const api::LabelledHost& host : hosts) labels.push_back(host.label);
    return all_of(labels);
}

void print_leaf(const api::Delivery& delivery) {
    if (!delivery.is_leaf) return;
    const api::Texts& topics = delivery.topics;
    print_field("leaf", (delivery.hubs.empty() ? "no hub" : "hubs " + host_words(delivery.hubs)) +
                            (topics.empty() ? "; no topics" : "; topics " + all_of(topics)));
    if (const auto& leaf = delivery.auto_leaf)
        print_field("slow link", "a leaf for " + age_text(leaf->duration) +
                                     ", because it slowed publishers; retries as a full host in " +
                                     age_text(leaf->next_try));
}

void print_routes(const std::vector<api::Route>& routes) {
    constexpr std::size_t kShownMax = 5;
    for (std::size_t i = 0; i < std::min(routes.size(), kShownMax); ++i) {
        const api::Route& route = routes[i];
        std::string words = some_of(route.topics) + ": read by " +
                            (route.readers.empty() ? "no other host" : host_words(route.readers));
        if (!route.holders.empty()) words += "; held by " + host_words(route.holders);
        print_field(i == 0 ? "routes" : "", words);
    }
    if (routes.size() > kShownMax)
        print_field("",
                    "and " + std::to_string(routes.size() - kShownMax) + " more; --json lists all");
}

void print_components(const std::vector<api::Component>& components) {
    std::string words;
    for (const api::Component& component : components)
        words += (words.empty() ? "" : ", ") + component.name + " " + component.state;
    if (!words.empty()) print_field("units", printable(words));
}

void print_health(const api::Status& status, const Painter& paint) {
    std::printf("\n%s\n", paint(Color::bold, "Health:").c_str());
    const std::vector<Finding> findings = findings_in(status.health);
    if (findings.empty()) std::printf("  %s\n", paint(Color::green, "all is well").c_str());
    for (const Finding& finding : findings)
        print_finding(finding, paint(finding.is_note ? Color::dim : Color::yellow, "!"), 2);
    // Every restart and lost packet raises some counter, so they are shown only next to a problem.
    if (std::ranges::all_of(findings, &Finding::is_note)) return;
    bool has_head = false;
    for (const auto& [name, count] : status.counters) {
        if (!is_refusal(name) || count == 0) continue;
        if (!has_head) std::printf("  refused since the daemon started:\n");
        has_head = true;
        std::printf("  %8s  %s\n", total_text(count).c_str(), refusal_words(name).c_str());
    }
    const std::uint64_t lagged = status.local_use.lagged;
    if (lagged > 0)
        std::printf("  %8s  messages and events dropped for slow local subscribers\n",
                    total_text(lagged).c_str());
}

// Unlike the list of members, a selection has the hosts that are remembered from before the start.
std::vector<std::string> missing_hosts(Visit& visit) {
    std::vector<std::string> labels;
    for (const api::SelectedHost& host : visit.ask<api::Selection>().hosts)
        if (host.state == api::MemberState::failed || host.state == api::MemberState::left)
            labels.push_back(printable(host.label));
    return labels;
}

void print_sync(api::SyncStage state, Visit& visit) {
    if (state == api::SyncStage::current) return;
    const char* const hint = state == api::SyncStage::isolated
                                 ? "; if a host is gone for good: hearsay forget HOST"
                                 : "";
    print_field("sync", std::string(name_of(state)) + ", so lists may be incomplete" + hint);
    if (const auto missing = missing_hosts(visit); !missing.empty())
        print_field("missing", some_of(missing));
}

void print_status(Visit& visit, const Painter& paint) {
    const auto status = visit.ask<api::Status>();
    const api::Self& self = status.daemon;
    std::printf("%s, hearsayd %s, up %s\n", paint(Color::bold, printable(self.name)).c_str(),
                printable(self.version).c_str(), uptime_text(seconds_in(self.uptime)).c_str());
    print_field("key", self.id);
    print_field("network", network_words(status.network) + keeper_words(status));
    if (!status.network)
        std::fputs(
            ("           This host is not in a network yet. Run one of these:\n             " +
             config::hint::sudo() +
             "hearsay network create NAME   # creates one and prints its token\n             " +
             config::hint::sudo() +
             "hearsay network join          # joins one; asks for its token\n")
                .c_str(),
            stdout);
    if (status.needs_recovery_line) print_backup_reminder(status.kept_by);
    std::string addresses;
    for (const std::string& address : self.addresses)
        addresses += (addresses.empty() ? "" : ", ") + address;
    print_field("listening", addresses);
    print_field("links", std::to_string(status.links));
    print_leaf(status.delivery);
    print_field("members", member_words(status.members));
    print_sync(status.sync.state, visit);
    if (status.scan) print_field("scan", scan_words(*status.scan));
    print_rates(status.rates);
    if (counts_upkeep(status))
        print_field("", "including the upkeep of queues; `hearsay top` has each topic's own rate");
    print_routes(status.delivery.routes);
    print_waiting(status.waiting);
    print_kept_use(status.kept);
    print_components(status.components);
    print_health(status, paint);
}

}  // namespace

void add_status(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<StatusOptions>();
    CLI::App& verb =
        *app.add_subcommand("status", "Show this host's network, links, rates and health");
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals](const StatusOptions& chosen) {
        Visit visit(globals);
        if (chosen.is_json) return print_json(visit.ask(api::Status::kOperation));
        print_status(visit, globals.paint);
    });
}

}  // namespace hearsay::client
