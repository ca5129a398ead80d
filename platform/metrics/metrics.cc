#include "platform/metrics/metrics.h"

#include <cstdio>
#include <map>
#include <nlohmann/json.hpp>
#include <stdexcept>
#include <utility>
#include <vector>

namespace hearsay::platform {
namespace {

using Reply = nlohmann::ordered_json;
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

std::string number_text(const Reply& value) {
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

    void sample(const Reply& value, const Labels& labels = {}) {
        text_ += family_;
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

std::string text_of(const Reply& object, const char* key) {
    const auto found = object.find(key);
    return found != object.end() && found->is_string() ? found->get<std::string>() : "";
}

// A number of `object` under another name; left out when a daemon of another release has none.
struct Figure {
    const char* key;
    const char* name;
    const char* help;
    bool only_rises = false;
};

void write_figures(Page& page, const Reply& object, const std::vector<Figure>& figures) {
    for (const Figure& figure : figures) {
        const auto value = object.find(figure.key);
        if (value == object.end() || value->is_null()) continue;
        figure.only_rises ? page.counter(figure.name, figure.help)
                          : page.gauge(figure.name, figure.help);
        page.sample(*value);
    }
}

void write_self(Page& page, const Reply& status) {
    const Reply& self = status.at("self");
    page.gauge("up", "1 when the daemon of this host answers.");
    page.sample(1);
    page.gauge("build_info", "Always 1; the labels tell the daemon's release.");
    page.sample(1, {{"version", text_of(self, "version")}});
    page.gauge("in_network", "1 when this host is in a network, which the label names.");
    const Reply& network = status.at("network");
    page.sample(!network.is_null(),
                {{"network", network.is_null() ? "" : text_of(network, "name")}});
    write_figures(page, self, {{"uptime", "uptime_seconds", "Time since the daemon's start."}});
    write_figures(page, status, {{"links", "links", "Neighbours this host is linked with."}});
    page.gauge("members", "Members this host knows, itself included, by state.");
    for (const auto& [state, count] : status.at("members").items())
        page.sample(count, {{"state", state}});
}

void write_findings(Page& page, const Reply& status) {
    std::map<std::pair<std::string, std::string>, int> counts;
    for (const Reply& finding : status.value("findings", Reply::array()))
        ++counts[{text_of(finding, "severity"), text_of(finding, "code")}];
    page.gauge("findings", "What `hearsay status` finds wrong on this host, by severity and code.");
    for (const auto& [kind, count] : counts)
        page.sample(count, {{"severity", kind.first}, {"code", kind.second}});
}

void write_components(Page& page, const Reply& components) {
    page.gauge("component_up", "1 when a configured program of hearsay works on this host.");
    for (const Reply& component : components)
        if (const std::string state = text_of(component, "state"); state != "unknown")
            page.sample(state == "running", {{"component", text_of(component, "name")}});
    std::map<std::pair<std::string, std::string>, int> counts;
    for (const Reply& component : components)
        for (const Reply& problem : component.at("problems"))
            ++counts[{text_of(component, "name"), text_of(problem, "code")}];
    page.gauge("component_problems", "Problems that a program of hearsay reports, by code.");
    for (const auto& [kind, count] : counts)
        page.sample(count, {{"component", kind.first}, {"code", kind.second}});
}

void write_tables(Page& page, const Reply& status) {
    write_figures(
        page, status.at("tables"),
        {{"batches_stored", "stored_batches", "Signed batches kept for neighbours."},
         {"bytes_stored", "stored_bytes", "Memory that they take."},
         {"streams", "streams", "Publishers whose messages are followed."},
         {"verifications_pending", "pending_verifications", "Signatures that wait to be checked."},
         {"loop_lag_max", "loop_lag_seconds", "Longest delay of the event loop, lately."},
         {"clock_offset", "clock_offset_seconds", "The neighbours' clocks minus this host's."},
         {"receive_dropped", "receive_dropped", "Datagrams that the kernel had no room for.",
          true}});
    write_figures(
        page, status.value("kept", Reply::object()),
        {{"messages", "kept_messages", "Messages kept on disk for hosts that are off."},
         {"bytes", "kept_bytes", "Room that they take."},
         {"bytes_max", "kept_limit_bytes", "Room that there is for them."},
         {"own_messages", "kept_own_messages", "Kept messages that this host has published."},
         {"own_messages_max", "kept_own_limit_messages", "How many it may."},
         {"own_bytes", "kept_own_bytes", "Room that this host's kept messages take."},
         {"own_bytes_max", "kept_own_limit_bytes", "This host's share of the room."},
         {"payload_max", "kept_payload_limit_bytes", "The largest payload that is kept."}});
    write_figures(page, status.value("sockets", Reply::object()),
                  {{"send_dropped", "send_dropped", "Datagrams the kernel did not take.", true},
                   {"send_failed", "send_failed", "Datagrams that could not be sent.", true}});
    write_figures(
        page, status.value("api", Reply::object()),
        {{"clients", "api_clients", "Local programs that are connected."},
         {"subscribers", "api_subscribers", "Of these, those that listen."},
         {"lagged", "api_lagged", "Messages and events that slow local readers lost.", true},
         {"missed", "api_missed", "Messages that were gone when a local reader came back.", true}});
}

void write_delivery(Page& page, const Reply& delivery) {
    write_figures(page, delivery,
                  {{"leaf", "leaf", "1 when this host is a leaf."},
                   {"congested_for", "congested_seconds",
                    "For how long more has been published than this host can receive."}});
    page.gauge("hubs", "Hubs that this leaf is linked with.");
    page.sample(delivery.at("hubs").size());
    // A series must be there once, however many neighbours report the host.
    std::map<std::pair<std::string, std::string>, Reply> rates;
    for (const Reply& slow : delivery.at("slow_hosts"))
        rates[{text_of(slow, "label"), slow.value("outrun", false) ? "outrun" : "limiting"}] =
            slow.at("rate");
    page.gauge("slow_host_bytes_per_second",
               "Rate of a host that is too slow for what this one publishes.");
    for (const auto& [host, rate] : rates)
        page.sample(rate, {{"member", host.first}, {"state", host.second}});
}

void write_counters(Page& page, const Reply& counters) {
    page.counter("refused", "What was refused, by cause: counters refused_* of `hearsay status`.");
    for (const auto& [name, count] : counters.items())
        if (name.starts_with(kRefused))
            page.sample(count, {{"cause", name.substr(kRefused.size())}});
    for (const auto& [name, count] : counters.items()) {
        if (name.starts_with(kRefused)) continue;
        page.counter(name, "Counter " + name + " of `hearsay status`, since the daemon's start.");
        page.sample(count);
    }
}

void write_links(Page& page, const Reply& links) {
    const std::vector<Figure> figures{
        {"rtt", "link_rtt_seconds", "Round trip to a neighbour."},
        {"chunks_queued", "link_queued_chunks", "What waits to be sent to a neighbour."},
        {"packets_lost", "link_lost_packets", "Packets to a neighbour believed lost.", true},
        {"bytes_received", "link_received_bytes", "Traffic from a neighbour.", true},
        {"bytes_sent", "link_sent_bytes", "Traffic to a neighbour.", true}};
    for (const Figure& figure : figures) {
        figure.only_rises ? page.counter(figure.name, figure.help)
                          : page.gauge(figure.name, figure.help);
        for (const Reply& link : links) {
            const auto value = link.find(figure.key);
            if (value == link.end() || value->is_null()) continue;
            const std::string label = text_of(link, "label");
            page.sample(*value, {{"neighbour", label.empty() ? text_of(link, "short") : label}});
        }
    }
}

}  // namespace

std::string metrics_text(std::string_view status_line, std::string_view links_line) {
    const Reply status = Reply::parse(status_line);
    const Reply links = Reply::parse(links_line);
    Page page;
    write_self(page, status);
    write_findings(page, status);
    write_components(page, status.value("components", Reply::array()));
    write_tables(page, status);
    if (status.contains("delivery")) write_delivery(page, status.at("delivery"));
    write_links(page, links.at("links"));
    write_counters(page, status.at("counters"));
    return std::move(page).finish();
}

std::string metrics_of_nothing() {
    Page page;
    page.gauge("up", "1 when the daemon of this host answers.");
    page.sample(0);
    return std::move(page).finish();
}

}  // namespace hearsay::platform
