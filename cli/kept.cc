// Messages that every host keeps for those that are off: kept, withdraw.
#include <cstdio>

#include "api/kept.h"
#include "cli/shared/arguments.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

constexpr std::size_t kKeptIdShown = 12;
constexpr std::size_t kWaitingShown = 8;  // for each of several messages

struct KeptOptions {
    std::vector<std::string> topics;
    std::vector<std::string> ids;
    bool is_json = false;
};

api::Kept kept_of(Visit& visit, const KeptOptions& options) {
    return visit.ask<api::Kept>({{"topics", options.topics}});
}

std::string waiting_words(const api::KeptMessage& kept, std::size_t shown) {
    if (kept.is_held_back) return "(blocked by a topic ACL)";
    api::Texts names = kept.waiting;
    names.resize(std::min(names.size(), shown));
    const std::uint64_t more = kept.waiting_count - names.size();
    return (names.empty() ? "nobody" : all_of(names)) +
           (more == 0 ? "" : " and " + std::to_string(more) + " more");
}

void list_kept(const Globals& globals, const KeptOptions& options) {
    Visit visit(globals);
    const api::Kept reply = kept_of(visit, options);
    const auto& all = reply.messages;
    if (options.is_json)
        return print_json(with_completeness({{"kept", sources_of(all)}}, reply.is_complete));
    tell_if_incomplete(reply.is_complete);
    Table table({"ID", "TOPIC", "SIZE", "FROM", "UNTIL", "WAITS FOR"});
    table.right_align(2);
    for (const api::KeptMessage& kept : all)
        table.row({kept.id.substr(0, kKeptIdShown),
                   printable(kept.topic) + (kept.is_sealed ? " (sealed)" : ""),
                   size_text(kept.bytes), printable(kept.label),
                   clock_text(kept.until, "%Y-%m-%d %H:%M"),
                   waiting_words(kept, all.size() == 1 ? SIZE_MAX : kWaitingShown)});
    if (table.empty())
        std::fprintf(
            stderr,
            "No %sdurable messages. To send one: hearsay publish TOPIC TEXT --lifetime 7d\n",
            options.topics.empty() ? "" : "such ");
    else
        std::fputs(table.text(globals.paint).c_str(), stdout);
}

std::vector<std::string> own_kept_ids(Visit& visit, const KeptOptions& options) {
    const std::string self = visit.ask("key")["node"];
    std::vector<std::string> ids;
    for (const api::KeptMessage& kept : kept_of(visit, options).messages)
        if (kept.publisher == self) ids.push_back(kept.id);
    if (ids.empty())
        throw Stop{kExitRefused, "no durable message of this host has the topic " +
                                     all_of(options.topics) + "; see `hearsay kept`"};
    return ids;
}

// A single id needs no such check, since the daemon's refusal of it changes nothing.
void refuse_unknown_ids(Visit& visit, const std::vector<std::string>& ids) {
    std::vector<std::string> unknown;
    std::string known;
    for (const std::string& id : ids) {
        if (visit.ask<api::Kept>({{"message", id}}).messages.size() == 1)
            known += " " + shell_word(id);
        else
            unknown.push_back(id);
    }
    if (unknown.empty()) return;
    throw Stop{kExitRefused,
               "nothing was withdrawn, because no single durable message has the id " +
                   all_of(unknown) +
                   (known.empty() ? "; see `hearsay kept`"
                                  : "; to withdraw the others: hearsay withdraw" + known)};
}

// One that is refused, as for want of a right, keeps no other from being withdrawn.
void withdraw(const Globals& globals, const KeptOptions& options) {
    if (options.ids.empty() && options.topics.empty())
        throw Stop{kExitUsage, "give the ID that `hearsay kept` shows, or --topic TOPIC"};
    Visit visit(globals);
    if (options.ids.size() > 1) refuse_unknown_ids(visit, options.ids);
    const auto ids = options.ids.empty() ? own_kept_ids(visit, options) : options.ids;
    std::vector<std::string> withdrawn;
    for (const std::string& id : ids) {
        try {
            visit.client().withdraw(id);
            withdrawn.push_back(id);
        } catch (const Error& error) {
            if (error.code() != HEARSAY_REFUSED) throw visit.stop_for(error);
            std::fprintf(stderr, "hearsay: %s: %s\n", printable(id).c_str(), error.what());
        }
    }
    if (options.is_json) print_json_line({{"schema", 1}, {"withdrawn", withdrawn}});
    if (withdrawn.size() < ids.size()) throw Stop{kExitRefused, ""};
}

}  // namespace

void add_kept(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<KeptOptions>();
    CLI::App& listing =
        *app.add_subcommand("kept", "List durable messages that wait for offline hosts");
    listing.add_option(
        "TOPIC", options->topics,
        "List only the messages on these topics; * matches any characters (quote it)");
    add_json_flag(listing, options->is_json);
    on_run(listing, options, [&globals](const KeptOptions& chosen) { list_kept(globals, chosen); });

    CLI::App& ending =
        *app.add_subcommand("withdraw", "Cancel a durable message before it expires");
    CLI::Option* const ids = ending.add_option(
        "ID", options->ids, "Ids of the durable messages to cancel, as `hearsay kept` lists them");
    ending
        .add_option("--topic", options->topics,
                    "Cancel all durable messages that this host has published on these topics")
        ->type_name("TOPIC")
        ->excludes(ids);
    add_json_flag(ending, options->is_json);
    on_run(ending, options, [&globals](const KeptOptions& chosen) { withdraw(globals, chosen); });
}

}  // namespace hearsay::client
