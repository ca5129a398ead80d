#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>

#include "api/links.h"
#include "api/status.h"
#include "api/topics.h"
#include "cli/shared/arguments.h"
#include "cli/shared/quit_key.h"
#include "cli/shared/refusals.h"
#include "cli/shared/screen.h"
#include "cli/shared/upkeep.h"
#include "cli/shared/visit.h"
#include "cli/shared/waiting.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kRowsOnTerminal = 10;  // of each table: the busiest

struct TopOptions {
    std::uint64_t count = 0;  // 0: for ever on a terminal, else one
    std::string interval = "1s";
    bool is_json = false;
    bool reconnects = false;
};

// The requests on one topic since the daemon's start.
struct RequestCounts {
    std::uint64_t asked = 0;     // by this host's programs
    std::uint64_t received = 0;  // for them
    std::uint64_t asked_failed = 0;
    std::uint64_t received_failed = 0;
};
using Requests = std::map<std::string, RequestCounts>;

Requests requests_in(const api::Status& status) {
    Requests requests;
    const auto add = [](const api::WorkTotals& totals, std::uint64_t& all, std::uint64_t& failed) {
        const std::uint64_t failures = totals.failed + totals.dropped + totals.absent;
        all += totals.done + totals.declined + failures;
        failed += failures;
    };
    for (const api::CalledService& service : status.calls)
        for (const api::WorkTotals& totals : service.callers)
            add(totals, requests[service.topic].asked, requests[service.topic].asked_failed);
    for (const api::WorkTotals& totals : status.work)
        if (totals.kind == "request")
            add(totals, requests[totals.subject].received,
                requests[totals.subject].received_failed);
    return requests;
}

// Everything the view is made of, asked at one moment.
struct Sample {
    api::Status status;
    std::vector<api::Link> links;
    std::vector<api::Topic> topics;
    Clock::time_point at;
};

Sample take(Visit& visit) {
    return {visit.ask<api::Status>(), visit.ask<api::Links>().links,
            visit.ask<api::Topics>().topics, Clock::now()};
}

// How fast numbers rose from one sample to the next. What was not there before, or has begun anew,
// rose from zero.
class Rates {
public:
    Rates(const Sample& before, const Sample& now)
        : seconds_(std::max(std::chrono::duration<double>(now.at - before.at).count(), 1e-3)) {
        for (const api::Link& link : before.links) links_[link.id] = link;
        for (const api::Topic& topic : before.topics) topics_[topic.name] = topic;
        counters_ = before.status.counters;
        requests_ = requests_in(before.status);
    }
    double of_link(const api::Link& link, std::uint64_t api::Link::*figure) const {
        const auto before = links_.find(link.id);
        return rate(before == links_.end() ? 0 : before->second.*figure, link.*figure);
    }
    double of_topic(const api::Topic& topic, std::uint64_t api::Topic::*figure) const {
        const auto before = topics_.find(topic.name);
        return rate(before == topics_.end() ? 0 : before->second.*figure, topic.*figure);
    }
    double of_requests(const Requests::value_type& now,
                       std::uint64_t RequestCounts::*figure) const {
        const auto before = requests_.find(now.first);
        return rate(before == requests_.end() ? 0 : before->second.*figure, now.second.*figure);
    }
    double of_counter(const std::string& name, std::uint64_t now) const {
        return rate(api::count_of(counters_, name), now);
    }
    double seconds() const { return seconds_; }

private:
    double rate(std::uint64_t before, std::uint64_t now) const {
        return static_cast<double>(before > now ? now : now - before) / seconds_;
    }

    double seconds_;
    std::map<std::string, api::Link> links_;
    std::map<std::string, api::Topic> topics_;
    api::Entries<std::uint64_t> counters_;
    Requests requests_;
};

// Sorted by rate, the busiest first.
struct Row {
    double rate = 0;
    std::vector<std::string> cells;
};

void add_rows(Table& table, std::vector<Row> rows, std::size_t most) {
    std::stable_sort(rows.begin(), rows.end(),
                     [](const Row& a, const Row& b) { return a.rate > b.rate; });
    const std::size_t left_out = rows.size() - std::min(rows.size(), most);
    rows.resize(rows.size() - left_out);
    for (Row& row : rows) table.row(std::move(row.cells));
    if (left_out > 0) table.row({"and " + std::to_string(left_out) + " more"});
}

std::string per_second(double rate) { return count_text(rate) + "/s"; }
std::string bytes_per_second(double rate) { return bytes_text(rate) + "/s"; }

std::string head_text(const Sample& now, const Rates& rates, const Painter& paint) {
    const auto rate = [&](const char* name) {
        return rates.of_counter(name, api::count_of(now.status.counters, name));
    };
    const std::optional<api::Network>& network = now.status.network;
    return paint(Color::bold, printable(now.status.daemon.name)) + ", " +
           (network ? "network " + printable(network->name) : "no network") + ", " +
           std::to_string(now.status.members.alive) + " alive, " +
           std::to_string(now.links.size()) + (now.links.size() == 1 ? " link\n" : " links\n") +
           "in  " + per_second(rate("datagrams_received")) + " datagrams, " +
           bytes_per_second(rate("bytes_received")) + "   out  " +
           per_second(rate("datagrams_sent")) + " datagrams, " +
           bytes_per_second(rate("bytes_sent")) + "   messages  " +
           per_second(rate("messages_delivered")) + " delivered, " +
           per_second(rate("messages_published")) + " published\n" +
           (counts_upkeep(now.status)
                ? "These messages include the upkeep of queues. The table counts each job once.\n"
                : "");
}

std::string topics_text(const Sample& now, const Rates& rates, const Painter& paint,
                        std::size_t most) {
    Table table({"TOPIC", "MESSAGES", "PAYLOAD", "TOTAL", "LAST"});
    for (std::size_t column = 1; column <= 4; ++column) table.right_align(column);
    std::vector<Row> rows;
    rows.reserve(now.topics.size());
    for (const api::Topic& topic : now.topics) {
        const double rate = rates.of_topic(topic, &api::Topic::messages);
        rows.push_back({rate,
                        {printable(topic.name), per_second(rate),
                         bytes_per_second(rates.of_topic(topic, &api::Topic::bytes)),
                         total_text(topic.messages), age_text(topic.age)}});
    }
    if (rows.empty()) return "\nNo messages yet.\n";
    add_rows(table, std::move(rows), most);
    return "\n" + table.text(paint);
}

// Requests go straight to their host, so this one sees only its own.
std::string requests_text(const Sample& now, const Rates& rates, const Painter& paint,
                          std::size_t most) {
    Table table({"REQUESTS", "ASKED", "FAILED", "RECEIVED", "FAILED", "TOTAL"});
    for (std::size_t column = 1; column <= 5; ++column) table.right_align(column);
    std::vector<Row> rows;
    for (const auto& one : requests_in(now.status)) {
        const auto rate = [&](auto figure) { return rates.of_requests(one, figure); };
        rows.push_back({rate(&RequestCounts::asked) + rate(&RequestCounts::received),
                        {one.first.empty() ? "(others)" : printable(one.first),
                         per_second(rate(&RequestCounts::asked)),
                         per_second(rate(&RequestCounts::asked_failed)),
                         per_second(rate(&RequestCounts::received)),
                         per_second(rate(&RequestCounts::received_failed)),
                         total_text(std::max(one.second.asked, one.second.received))}});
    }
    if (rows.empty())
        return "\nNo requests on this host. `hearsay clients` shows those of all hosts.\n";
    add_rows(table, std::move(rows), most);
    return "\n" + table.text(paint);
}

std::string links_text(const Sample& now, const Rates& rates, const Painter& paint,
                       std::size_t most) {
    Table table({"LINK", "IN", "OUT", "PACKETS IN", "PACKETS OUT", "LOST", "QUEUED", "RTT"});
    for (std::size_t column = 1; column <= 7; ++column) table.right_align(column);
    std::vector<Row> rows;
    for (const api::Link& link : now.links) {
        const auto rate = [&](auto figure) { return rates.of_link(link, figure); };
        rows.push_back({rate(&api::Link::bytes_received) + rate(&api::Link::bytes_sent),
                        {label_of(link), bytes_per_second(rate(&api::Link::bytes_received)),
                         bytes_per_second(rate(&api::Link::bytes_sent)),
                         per_second(rate(&api::Link::packets_received)),
                         per_second(rate(&api::Link::packets_sent)),
                         per_second(rate(&api::Link::packets_lost)), total_text(link.chunks_queued),
                         optional_rtt(link.rtt)}});
    }
    if (rows.empty()) return "\nNo links.\n";
    add_rows(table, std::move(rows), most);
    return "\n" + table.text(paint);
}

std::string refusals_text(const Sample& now, const Rates& rates, const Painter& paint,
                          std::size_t most) {
    Table table({"REFUSED", "TOTAL", "WHAT"});
    table.right_align(0);
    table.right_align(1);
    std::vector<Row> rows;
    for (const auto& [name, count] : now.status.counters) {
        if (!is_refusal(name) || count == 0) continue;
        const double rate = rates.of_counter(name, count);
        rows.push_back({rate, {per_second(rate), total_text(count), refusal_words(name)}});
    }
    if (rows.empty()) return "\nNothing was refused.\n";
    add_rows(table, std::move(rows), most);
    return "\n" + table.text(paint);
}

Json rates_json(const Sample& now, const Rates& rates) {
    Json topics = Json::array();
    for (const api::Topic& topic : now.topics)
        topics.push_back({{"topic", topic.name},
                          {"messages", rates.of_topic(topic, &api::Topic::messages)},
                          {"bytes", rates.of_topic(topic, &api::Topic::bytes)}});
    Json requests = Json::array();
    for (const auto& one : requests_in(now.status))
        requests.push_back(
            {{"topic", one.first},
             {"asked", rates.of_requests(one, &RequestCounts::asked)},
             {"asked_failed", rates.of_requests(one, &RequestCounts::asked_failed)},
             {"received", rates.of_requests(one, &RequestCounts::received)},
             {"received_failed", rates.of_requests(one, &RequestCounts::received_failed)}});
    Json links = Json::array();
    for (const api::Link& link : now.links)
        links.push_back({{"id", link.id},
                         {"label", label_of(link)},
                         {"rtt", seconds_json(link.rtt)},
                         {"bytes_received", rates.of_link(link, &api::Link::bytes_received)},
                         {"bytes_sent", rates.of_link(link, &api::Link::bytes_sent)},
                         {"packets_received", rates.of_link(link, &api::Link::packets_received)},
                         {"packets_sent", rates.of_link(link, &api::Link::packets_sent)},
                         {"packets_lost", rates.of_link(link, &api::Link::packets_lost)}});
    Json counters = Json::object();
    Json refused = Json::object();
    for (const auto& [name, count] : now.status.counters)
        (is_refusal(name) ? refused : counters)[name] = rates.of_counter(name, count);
    return {{"schema", 1},         {"over", rates.seconds()}, {"topics", topics},
            {"links", links},      {"refused", refused},      {"counters", counters},
            {"requests", requests}};
}

void top(const Globals& globals, const TopOptions& options, QuitKey& quit, std::uint64_t& shown) {
    const Milliseconds interval = duration_argument("--interval", options.interval);
    const bool is_terminal = isatty(STDOUT_FILENO) == 1;
    const std::uint64_t count = options.count == 0 && !is_terminal ? 1 : options.count;
    const std::size_t most = is_terminal ? kRowsOnTerminal : SIZE_MAX;
    Visit visit(globals);
    Screen screen;
    Sample before = take(visit);
    for (; count == 0 || shown < count; ++shown) {
        quit.wait(interval);
        Sample now = take(visit);
        const Rates rates(before, now);
        if (options.is_json)
            print_json_line(rates_json(now, rates));
        else
            screen.show(head_text(now, rates, globals.paint) +
                        topics_text(now, rates, globals.paint, most) +
                        requests_text(now, rates, globals.paint, most) +
                        links_text(now, rates, globals.paint, most) +
                        refusals_text(now, rates, globals.paint, most) +
                        (quit.is_active() && count == 0 ? "\nPress q to quit.\n" : ""));
        if (std::fflush(stdout) != 0) throw Stop{kExitRefused, kCannotWrite};
        before = std::move(now);
    }
}

}  // namespace

void add_top(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<TopOptions>();
    CLI::App& verb = *app.add_subcommand("top", "Show live throughput by topic and link; q quits");
    verb.add_option("--count", options->count,
                    "Exit after N updates (default: no limit on a terminal, otherwise 1)")
        ->type_name("N");
    add_duration(verb, "--interval", options->interval,
                 "Measure and update the rates at this interval (default: 1s)");
    add_reconnect_flag(verb, options->reconnects);
    add_json_flag(verb, options->is_json)->description("Print one JSON object per line");
    on_run(verb, options, [&globals](const TopOptions& chosen) {
        std::uint64_t shown = 0;
        QuitKey quit(!chosen.is_json);
        keep_showing([&] { top(globals, chosen, quit, shown); }, chosen.reconnects, &quit);
    });
}

}  // namespace hearsay::client
