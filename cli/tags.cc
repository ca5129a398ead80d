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
    if (reply["tags"] == reply["configured"]) return;
    std::fprintf(stderr,
                 "Changed at run time: until the daemon ends, or reloads a configuration with "
                 "other tags.\nTo keep them, write them in its configuration: node.tags\n");
}

// "role=db,zone=b" is two tags to whoever types it, and one to the daemon.
std::vector<std::string> checked(const std::vector<std::string>& words) {
    std::vector<std::string> tags;
    for (const std::string& word : words) {
        tags.push_back(typed_text(word));
        std::string apart;
        std::istringstream parts(tags.back());
        for (std::string part; std::getline(parts, part, ',');) {
            const auto sign = part.find('=');
            if (sign == part.npos || sign == 0 || part.find('=', sign + 1) != part.npos)
                apart = "?";
            if (apart != "?") apart += " " + part;
        }
        if (apart != "?" && tags.back().find(',') != std::string::npos)
            throw Stop{kExitUsage,
                       "tags are words of their own: hearsay tags set" + printable(apart)};
    }
    return tags;
}

void change(CLI::App& tags, Globals& globals, const char* name, const char* op, const char* word,
            const char* what) {
    auto options = std::make_shared<TagsOptions>();
    CLI::App& verb = *tags.add_subcommand(name, what);
    verb.add_option(word, options->words, "Any number of them")->required();
    add_json_flag(verb, options->is_json);
    on_run(verb, options, [&globals, op](const TagsOptions& chosen) {
        const std::vector<std::string> words = checked(chosen.words);
        print_tags(Visit(globals).ask(op, {{"tags", words}}), chosen);
    });
}

}  // namespace

void add_tags(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<TagsOptions>();
    CLI::App& tags = *app.add_subcommand("tags", "The tags of this host; set and remove them");
    tags.require_subcommand(0, 1);
    add_json_flag(tags, options->is_json);
    on_run(tags, options, [&globals, &tags](const TagsOptions& chosen) {
        if (!tags.get_subcommands().empty()) return;  // that one has run
        print_tags(Visit(globals).ask("tags"), chosen);
    });
    // Not KEY=VALUE: later releases of CLI11 refuse a name with that sign, and end the program.
    change(tags, globals, "set", "tags.set", "TAG",
           "Set tags until a restart, or a reload that changes them");
    change(tags, globals, "remove", "tags.remove", "KEY",
           "Remove tags until a restart, or a reload that changes them");
}

}  // namespace hearsay::client
