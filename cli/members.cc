#include <algorithm>
#include <cstdio>
#include <map>

#include "api/links.h"
#include "cli/shared/arguments.h"
#include "cli/shared/incomplete.h"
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

// Selected hosts that have been offline for too long to be members are only remembered.
struct MemberList {
    std::vector<api::Member> members;
    std::vector<api::SelectedHost> remembered = {};
    bool is_complete = false;
};

Color color_of(api::MemberState state) {
    if (state == api::MemberState::alive) return Color::green;
    if (state == api::MemberState::suspect) return Color::yellow;
    return state == api::MemberState::failed ? Color::red : Color::dim;
}

std::string state_text(const api::Member& member) {
    return std::string(name_of(member.state)) +
           (member.is_draining && !api::is_gone(member.state) ? ",draining" : "");
}

std::string tags_text(const api::Entries<std::string>& tags) {
    std::string text;
    for (const auto& [key, value] : tags)
        text += (text.empty() ? "" : ",") + printable(key) + "=" + printable(value);
    return text;
}

std::string members_text(const MemberList& listing, const Painter& paint) {
    const bool has_leaves = std::ranges::any_of(listing.members, [](const api::Member& member) {
        return member.is_leaf && !member.is_auto_leaf;
    });
    // Scripts count columns, so there is one more only where somebody has configured a leaf.
    const auto with_mode = [&](const char* mode, std::vector<std::string> cells) {
        if (has_leaves) cells.insert(cells.end() - 1, mode);
        return cells;
    };
    Table table(
        with_mode("MODE", {"NAME", "ADDRESS", "STATE", "AGE", "RTT", "CLOCK", "VERSION", "TAGS"}));
    for (std::size_t column = 3; column <= 5; ++column) table.right_align(column);
    for (const api::Member& member : listing.members)
        table.row(with_mode(member.is_leaf ? "leaf" : "full",
                            {label_of(member), member.addresses.empty() ? "-" : member.addresses[0],
                             state_text(member), age_text(member.age),
                             member.is_self ? "self" : optional_rtt(member.rtt),
                             optional_offset(member.clock_offset), printable(member.version),
                             tags_text(member.tags)}),
                  color_of(member.state), 2);
    for (const api::SelectedHost& host : listing.remembered)
        table.row(with_mode("-", {printable(host.label), "-", name_of(host.state), "-", "-", "-",
                                  "-", tags_text(host.tags)}),
                  color_of(host.state), 2);
    return table.text(paint);
}

// Empty if there is none.
std::string auto_leaves_text(const MemberList& listing) {
    std::string names;
    for (const api::Member& member : listing.members)
        if (member.is_auto_leaf && member.state == api::MemberState::alive)
            names += (names.empty() ? "" : ", ") + label_of(member);
    return names.empty()
               ? ""
               : "Too slow for all messages, so receiving only subscribed topics: " + names + "\n";
}

// `is_watched`: a host may yet come that matches a word, so such a word is only a warning.
MemberList selected_members(Visit& visit, const std::vector<std::string>& words,
                            bool is_watched = false) {
    auto reply = visit.ask<api::Members>();
    MemberList all{std::move(reply.members), {}, reply.is_complete};
    if (words.empty()) return all;
    const api::Selection selection = select_hosts(visit, words);
    if (!is_watched) refuse_mistake(selection.mistake);
    if (!selection.mistake.empty()) warn_once(selection.mistake);
    std::map<std::string_view, const api::Member*> members;
    for (const api::Member& member : all.members) members[member.id] = &member;
    MemberList selected{{}, {}, all.is_complete};
    for (const api::SelectedHost& host : selection.hosts) {
        if (const auto member = members.find(host.id); member != members.end())
            selected.members.push_back(*member->second);
        else
            selected.remembered.push_back(host);
    }
    return selected;
}

void print_members_json(Visit& visit, const std::vector<std::string>& words) {
    if (words.empty()) return print_json(visit.ask(api::Members::kOperation));
    const MemberList listing = selected_members(visit, words);
    print_json(with_completeness(
        {{"members", sources_of(listing.members)}, {"remembered", sources_of(listing.remembered)}},
        listing.is_complete));
}

std::string candidates_text(const std::vector<api::Candidate>& candidates) {
    std::string text;
    for (const api::Candidate& candidate : candidates)
        text += "  " + candidate.address + "  learnt from " + candidate.learnt_from + ", " +
                std::to_string(candidate.failures) + " failures, next try in " +
                age_text(candidate.next_try) + "\n";
    return text.empty() ? text : "\nAddresses to try when more links are needed:\n" + text;
}

std::string neighbours_text(const api::Links& reply, const Painter& paint) {
    const bool knows_paths = std::ranges::any_of(
        reply.links, [](const api::Link& link) { return !link.interface.empty(); });
    Table table({"NAME", "ADDRESS", "CODEC", "DATAGRAM", "RTT", "CLOCK", "AGE", "IDLE", "SENT",
                 "RECEIVED", "LOST", "QUEUED", "IN FLIGHT", "STATE", knows_paths ? "VIA" : ""});
    for (std::size_t column = 3; column <= 12; ++column) table.right_align(column);
    for (const api::Link& link : reply.links)
        table.row({label_of(link), link.address, printable(link.codec),
                   std::to_string(link.datagram_size), optional_rtt(link.rtt),
                   optional_offset(link.clock_offset), age_text(link.age), age_text(link.idle),
                   size_text(link.bytes_sent), size_text(link.bytes_received),
                   total_text(link.packets_lost), total_text(link.chunks_queued),
                   total_text(link.packets_in_flight), link.is_slow ? "slow" : "up",
                   printable(link.interface)},
                  link.is_slow ? Color::yellow : Color::green, 13);
    return (table.empty() ? "No links.\n" : table.text(paint)) + candidates_text(reply.candidates);
}

// Prints on every event, and each second, as ages change.
void watch_members(const Globals& globals, const std::vector<std::string>& words) {
    Visit visit(globals);
    Screen screen;
    visit.use([](Client& client) { client.events(); });
    while (true) {
        const MemberList listing = selected_members(visit, words, true);
        screen.show(members_text(listing, globals.paint) + auto_leaves_text(listing));
        if (std::ferror(stdout) != 0) throw Stop{kExitRefused, kCannotWrite};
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
    members
        .add_flag("--watch", options->is_watch,
                  "Keep running, and update the list of members as it changes")
        ->excludes(json);
    add_to_option(members, options->to);
    add_reconnect_flag(members, options->reconnects)->needs("--watch");
    on_run(members, options, [&globals](const MembersOptions& chosen) {
        if (chosen.is_watch)
            keep_showing([&] { watch_members(globals, chosen.to); }, chosen.reconnects);
        Visit visit(globals);
        if (chosen.is_json) return print_members_json(visit, chosen.to);
        const MemberList listing = selected_members(visit, chosen.to);
        std::fputs(members_text(listing, globals.paint).c_str(), stdout);
        std::fflush(stdout);
        std::fputs(auto_leaves_text(listing).c_str(), stderr);
        tell_if_incomplete(listing.is_complete);
    });

    auto link_options = std::make_shared<MembersOptions>();
    CLI::App& links = *app.add_subcommand("links", "List the direct neighbours of this host");
    add_json_flag(links, link_options->is_json);
    on_run(links, link_options, [&globals](const MembersOptions& chosen) {
        Visit visit(globals);
        if (chosen.is_json) return print_json(visit.ask(api::Links::kOperation));
        std::fputs(neighbours_text(visit.ask<api::Links>(), globals.paint).c_str(), stdout);
    });
}

}  // namespace hearsay::client
