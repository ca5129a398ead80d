// What the completions of bash, zsh and fish ask for. Silent whatever happens: an error message
// in the middle of typing helps nobody.
#include <cstdio>
#include <set>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"

namespace hearsay::client {
namespace {

constexpr int kCompleteTimeoutMs = 500;

struct CompleteOptions {
    std::string what;
};

// A name with white space or control characters cannot be completed to.
bool is_word(const std::string& text) {
    return !text.empty() && printable(text) == text && text.find(' ') == std::string::npos;
}

void print_names(const Json& list, const char* key) {
    for (const Json& entry : list) {
        const std::string name = entry[key].get<std::string>();
        if (is_word(name)) std::printf("%s\n", name.c_str());
    }
}

void print_members(const Json& list) {
    for (const Json& member : list) {
        const std::string label = label_of(member);
        if (is_word(label)) std::printf("%s\n", label.c_str());
    }
}

// For --to: tags, each once, and hosts.
void print_recipients(const Json& list) {
    std::set<std::string> words;
    for (const Json& member : list) {
        words.insert(label_of(member));
        for (const auto& [key, value] : member["tags"].items())
            words.insert(key + "=" + value.get<std::string>());
    }
    for (const std::string& word : words)
        if (is_word(word)) std::printf("%s\n", word.c_str());
}

void complete(const Globals& globals, const CompleteOptions& options) {
    try {
        Visit visit(globals);
        visit.client().set_timeout(kCompleteTimeoutMs);
        if (options.what == "topics") print_names(visit.ask("topics")["topics"], "topic");
        if (options.what == "members") print_members(visit.ask("members")["members"]);
        if (options.what == "recipients") print_recipients(visit.ask("members")["members"]);
        if (options.what == "keys") print_names(visit.ask("get")["values"], "key");
        if (options.what == "kept") print_names(visit.ask("kept", {{"brief", true}})["kept"], "id");
        if (options.what == "neighbours") print_members(visit.ask("links")["links"]);
        if (options.what == "hosts") print_names(visit.ask("network.rules")["hosts"], "name");
        if (options.what == "tags") {
            const Json tags = visit.ask("tags")["tags"];
            for (const auto& [key, value] : tags.items())
                std::printf("%s\n", printable(key).c_str());
        }
    } catch (const Stop& stop) {
        throw Stop{stop.exit_code, ""};
    }
}

}  // namespace

void add_complete(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<CompleteOptions>();
    CLI::App& verb = *app.add_subcommand("complete", "Names for the completion of shells");
    verb.group("");  // hidden
    verb.add_option("WHAT", options->what)->required();
    on_run(verb, options, [&globals](const CompleteOptions& chosen) { complete(globals, chosen); });
}

}  // namespace hearsay::client
