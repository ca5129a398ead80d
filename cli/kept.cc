// Messages that every host keeps for those that are off: kept, withdraw.
#include <cstdio>

#include "cli/shared/arguments.h"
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

Json kept_of(Visit& visit, const KeptOptions& options) {
    return Json::parse(visit.use([&](Client& client) { return client.kept(options.topics); }));
}

std::string waiting_words(const Json& kept, std::size_t shown) {
    if (kept["held_back"].get<bool>()) return "(held back by a rule for its topic)";
    auto names = kept["waiting"].get<std::vector<std::string>>();
    names.resize(std::min(names.size(), shown));
    const std::size_t more = kept["waiting_count"].get<std::size_t>() - names.size();
    const auto too_old = kept["too_old"].get<std::vector<std::string>>();
    return (names.empty() ? "nobody" : all_of(names)) +
           (more == 0 ? "" : " and " + std::to_string(more) + " more") +
           (too_old.empty() ? "" : "; too old: " + some_of(too_old));
}

void list_kept(const Globals& globals, const KeptOptions& options) {
    Visit visit(globals);
    const Json all = kept_of(visit, options);
    if (options.is_json) return print_json({{"kept", all}});
    Table table({"ID", "TOPIC", "SIZE", "FROM", "UNTIL", "WAITS FOR"});
    table.right_align(2);
    for (const Json& kept : all)
        table.row({kept["id"].get<std::string>().substr(0, kKeptIdShown),
                   printable(kept["topic"].get<std::string>()) +
                       (kept.value("sealed", false) ? " (sealed)" : ""),
                   bytes_text(kept["bytes"].get<double>()), label_of(kept),
                   clock_text(kept["until"].get<std::string>(), "%Y-%m-%d %H:%M"),
                   waiting_words(kept, all.size() == 1 ? SIZE_MAX : kWaitingShown)});
    if (table.empty())
        std::fprintf(stderr,
                     "No %smessage is kept; `hearsay publish TOPIC TEXT --lifetime 7d` is.\n",
                     options.topics.empty() ? "" : "such ");
    else
        std::fputs(table.text(globals.paint).c_str(), stdout);
}

std::vector<std::string> own_kept_ids(Visit& visit, const KeptOptions& options) {
    const Json self = visit.ask("key")["node"];
    std::vector<std::string> ids;
    for (const Json& kept : kept_of(visit, options))
        if (kept["publisher"] == self) ids.push_back(kept["id"].get<std::string>());
    if (ids.empty())
        throw Stop{kExitRefused, "no kept message of this host has the topic " +
                                     all_of(options.topics) + "; see `hearsay kept`"};
    return ids;
}

// One that is refused keeps no other from being withdrawn.
void withdraw(const Globals& globals, const KeptOptions& options) {
    if (options.ids.empty() && options.topics.empty())
        throw Stop{kExitUsage, "give the ID that `hearsay kept` shows, or --topic TOPIC"};
    Visit visit(globals);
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
    listing.add_option("TOPIC", options->topics, "Only these; * stands for any run of characters")
        ->transform(typed_text);
    add_json_flag(listing, options->is_json);
    on_run(listing, options, [&globals](const KeptOptions& chosen) { list_kept(globals, chosen); });

    CLI::App& ending = *app.add_subcommand("withdraw", "Cancel a kept message before it expires");
    CLI::Option* const ids = ending.add_option("ID", options->ids, "As `hearsay kept` shows it");
    ending.add_option("--topic", options->topics, "All that this host has published there")
        ->type_name("TOPIC")
        ->transform(typed_text)
        ->excludes(ids);
    add_json_flag(ending, options->is_json);
    on_run(ending, options, [&globals](const KeptOptions& chosen) { withdraw(globals, chosen); });
}

}  // namespace hearsay::client
