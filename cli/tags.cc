#include <cstdio>
#include <map>
#include <sstream>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

struct TagsOptions {
    std::vector<std::string> words;
    bool is_json = false;
    bool persists = false;
};

void print_tags(const Json& reply, const TagsOptions& options) {
    if (options.is_json) return print_json(reply);
    for (const auto& [key, value] : reply["tags"].items())
        std::printf("%s=%s\n", printable(key).c_str(), printable(value.get<std::string>()).c_str());
    // By key, whatever the order.
    auto lasting = reply["configured"].get<std::map<std::string, std::string>>();
    const Json persistent = reply.value("persistent", Json::object());
    for (const auto& [key, value] : persistent.items()) lasting[key] = value.get<std::string>();
    if (reply["tags"].get<decltype(lasting)>() == lasting) return;
    std::fprintf(
        stderr,
        "This change lasts until the daemon stops, or reloads a configuration with other tags.\n"
        "To keep them, use `hearsay tags set --persist`, or write them in its configuration: "
        "node.tags\n");
}

// "role=db,zone=b" is two tags to whoever types it, and one to the daemon.
std::vector<std::string> checked(const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        std::string apart;
        std::istringstream parts(word);
        for (std::string part; std::getline(parts, part, ',');) {
            const auto sign = part.find('=');
            if (sign == part.npos || sign == 0 || part.find('=', sign + 1) != part.npos)
                apart = "?";
            if (apart != "?") apart += " " + part;
        }
        if (apart != "?" && word.find(',') != std::string::npos)
            throw Stop{kExitUsage,
                       "give each tag as a separate argument: hearsay tags set" + printable(apart)};
    }
    return words;
}

void change(CLI::App& tags, Globals& globals, const char* name, const char* op, const char* word,
            const char* word_help, const char* what) {
    auto options = std::make_shared<TagsOptions>();
    CLI::App& verb = *tags.add_subcommand(name, what);
    verb.add_option(word, options->words, word_help)->required();
    verb.add_flag("--persist", options->persists,
                  "Keep the change of tags across restarts of the daemon");
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals, op](const TagsOptions& chosen) {
        Json request{{"tags", checked(chosen.words)}};
        if (chosen.persists) request["persist"] = true;
        print_tags(Visit(globals).ask(op, request), chosen);
    });
}

}  // namespace

void add_tags(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<TagsOptions>();
    CLI::App& tags = *app.add_subcommand("tags", "Show, set and remove the tags of this host");
    tags.require_subcommand(0, 1);
    add_json_flag(tags, options->is_json);
    on_run(tags, options, [&globals, &tags](const TagsOptions& chosen) {
        if (!tags.get_subcommands().empty()) return;  // that one has run
        print_tags(Visit(globals).ask("tags"), chosen);
    });
    // Not KEY=VALUE: later releases of CLI11 refuse a name with that sign, and end the program.
    change(tags, globals, "set", "tags.set", "TAG", "Tags to set, each as KEY=VALUE",
           "Set tags until the next restart, or permanently with --persist");
    change(tags, globals, "remove", "tags.remove", "KEY", "Keys of the tags to remove",
           "Remove tags; those in the configuration return after a restart");
}

}  // namespace hearsay::client
