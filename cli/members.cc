#include <algorithm>
#include <cstdio>
#include <map>

#include "cli/shared/arguments.h"
#include "cli/shared/screen.h"
#include "cli/shared/selection.h"
#include "cli/shared/visit.h"
#include "cli/shared/waiting.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

struct MembersOptions {
    bool is_json = false;
    bool is_watch = false;
    bool reconnects = false;
    std::vector<std::string> to;
};

Color color_of(const std::string& state) {
    if (state == "alive") return Color::green;
    if (state == "suspect") return Color::yellow;
    return state == "failed" ? Color::red : Color::dim;
}

std::string printable_of(const Json& object, const char* key) {
    return printable(object[key].get<std::string>());
}

std::string tags_text(const Json& tags) {
    std::string text;
    for (const auto& [key, value] : tags.items())
        text +=
            (text.empty() ? "" : ",") + printable(key) + "=" + printable(value.get<std::string>());
    return text;
}

std::string members_text(const Json& reply, const Painter& paint) {
    const auto is_leaf = [](const Json& member) { return member.value("leaf", false); };
    const bool has_leaves = std::any_of(reply["members"].begin(), reply["members"].end(), is_leaf);
    // Scripts count columns, so there is one more only where it says something.
    const auto with_mode = [&](const char* mode, std::vector<std::string> cells) {
        if (has_leaves) cells.insert(cells.end() - 1, mode);
        return cells;
    };
    Table table(
        with_mode("MODE", {"NAME", "ADDRESS", "STATE", "AGE", "RTT", "CLOCK", "VERSION", "TAGS"}));
    for (std::size_t column = 3; column <= 5; ++column) table.right_align(column);
    for (const Json& member : reply["members"]) {
        const Json& addresses = member["addresses"];
        const std::string state = member["state"].get<std::string>();
        table.row(
            with_mode(is_leaf(member) ? "leaf" : "full",
                      {label_of(member), addresses.empty() ? "-" : addresses[0].get<std::string>(),
                       state, age_text(member["age"].get<double>()),
                       member["self"].get<bool>() ? "self" : optional_rtt(member["rtt"]),
                       optional_offset(member["clock_offset"]), printable_of(member, "version"),
                       tags_text(member["tags"])}),
            color_of(state), 2);
    }
    for (const Json& host : reply.value("remembered", Json::array())) {
        const std::string state = host["state"].get<std::string>();
        table.row(with_mode("-", {label_of(host), "-", state, "-", "-", "-", "-",
                                  tags_text(host["tags"])}),
                  color_of(state), 2);
    }
    return table.text(paint);
}

// Selected hosts that have been offline for too long to be members come as "remembered".
Json selected_members(Visit& visit, const std::vector<std::string>& words) {
    Json reply = visit.ask("members");
    if (words.empty()) return reply;
    const Json selection = select_hosts(visit, words);
    std::map<std::string, Json> members;
    for (const Json& member : reply["members"]) members[member["id"].get<std::string>()] = member;
    reply["members"] = reply["remembered"] = Json::array();
    for (const Json& host : selection["hosts"]) {
        const auto member = members.find(host["id"].get<std::string>());
        if (member != members.end())
            reply["members"].push_back(member->second);
        else
            reply["remembered"].push_back(host);
    }
    if (selection["hosts"].empty())
        for (const Json& word : selection["unmatched"])
            if (words.size() == 1) warn_once("no host matches " + word.get<std::string>());
    return reply;
}

std::string candidates_text(const Json& candidates) {
    std::string text;
    for (const Json& candidate : candidates)
        text += "  " + candidate["address"].get<std::string>() + "  learnt from " +
                candidate["learnt_from"].get<std::string>() + ", " +
                std::to_string(candidate["failures"].get<int>()) + " failures, next try in " +
                age_text(candidate["next_try"].get<double>()) + "\n";
    return text.empty() ? text : "\nAddresses tried when links are wanted:\n" + text;
}

std::string neighbours_text(const Json& reply, const Painter& paint) {
    Table table({"NAME", "ADDRESS", "CODEC", "DATAGRAM", "RTT", "CLOCK", "AGE", "IDLE", "SENT",
                 "RECEIVED", "LOST", "QUEUED", "IN FLIGHT", "STATE"});
    for (std::size_t column = 3; column <= 12; ++column) table.right_align(column);
    for (const Json& link : reply["links"]) {
        const auto count = [&](const char* key) { return count_text(link[key].get<double>()); };
        const bool is_slow = link["slow"].get<bool>();
        table.row({label_of(link), link["address"].get<std::string>(), printable_of(link, "codec"),
                   std::to_string(link.value("datagram_size", 1200U)), optional_rtt(link["rtt"]),
                   optional_offset(link["clock_offset"]), age_text(link["age"].get<double>()),
                   age_text(link["idle"].get<double>()),
                   bytes_text(link["bytes_sent"].get<double>()),
                   bytes_text(link["bytes_received"].get<double>()), count("packets_lost"),
                   count("chunks_queued"), count("packets_in_flight"), is_slow ? "slow" : "up"},
                  is_slow ? Color::yellow : Color::green, 13);
    }
    return (table.empty() ? "No links.\n" : table.text(paint)) +
           candidates_text(reply["candidates"]);
}

// Prints on every event, and each second, as ages change.
void watch_members(const Globals& globals, const std::vector<std::string>& words) {
    Visit visit(globals);
    Screen screen;
    visit.use([](Client& client) { client.events(); });
    while (true) {
        screen.show(members_text(selected_members(visit, words), globals.paint));
        if (std::ferror(stdout) != 0) throw Stop{kExitRefused, "cannot write to standard output"};
        visit.use([](Client& client) {
            client.next(1000);
            while (client.next(0)) continue;
        });
    }
}

}  // namespace

void add_members(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<MembersOptions>();
    CLI::App& members = *app.add_subcommand("members", "List the hosts in the network");
    CLI::Option* const json = add_json_flag(members, options->is_json);
    members.add_flag("--watch", options->is_watch, "Keep showing them")->excludes(json);
    add_to_option(members, options->to);
    add_reconnect_flag(members, options->reconnects)->needs("--watch");
    on_run(members, options, [&globals](const MembersOptions& chosen) {
        if (chosen.is_watch)
            keep_showing([&] { watch_members(globals, chosen.to); }, chosen.reconnects);
        Visit visit(globals);
        const Json reply = selected_members(visit, chosen.to);
        if (chosen.is_json) return print_json(reply);
        std::fputs(members_text(reply, globals.paint).c_str(), stdout);
    });

    auto link_options = std::make_shared<MembersOptions>();
    CLI::App& links = *app.add_subcommand("links", "The neighbours this host talks to directly");
    add_json_flag(links, link_options->is_json);
    on_run(links, link_options, [&globals](const MembersOptions& chosen) {
        const Json reply = Visit(globals).ask("links");
        if (chosen.is_json) return print_json(reply);
        std::fputs(neighbours_text(reply, globals.paint).c_str(), stdout);
    });
}

}  // namespace hearsay::client
