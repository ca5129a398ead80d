#include <cstdio>
#include <sstream>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

struct TagsOptions {
    std::vector<std::string> words;
    bool is_json = false;
};

void print_tags(const Json& reply, const TagsOptions& options) {
    if (options.is_json) return print_json(reply);
    for (const auto& [key, value] : reply["tags"].items())
        std::printf("%s=%s\n", printable(key).c_str(), printable(value.get<std::string>()).c_str());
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
    verb.add_flag("--persist")
        ->description("Keep the change across restarts, which is the default");
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals, op](const TagsOptions& chosen) {
        // A daemon of 0.6.0 stores tags only with "persist".
        const Json request{{"tags", checked(chosen.words)}, {"persist", true}};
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
           "Set tags, which last until they are removed");
    change(tags, globals, "remove", "tags.remove", "KEY", "Keys of the tags to remove",
           "Remove tags that are not in the configuration");
}

}  // namespace hearsay::client
