// What the completions of bash, zsh and fish ask for. Silent whatever happens: an error message
// in the middle of typing helps nobody.
#include <cstdio>
#include <set>

#include "api/kept.h"
#include "api/links.h"
#include "api/members.h"
#include "api/queues.h"
#include "api/rules.h"
#include "api/topics.h"
#include "api/values.h"
#include "cli/help/grammar.h"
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

void print_word(const std::string& text) {
    if (is_word(text)) std::printf("%s\n", text.c_str());
}

// For --to: tags, each once, and hosts.
void print_recipients(const api::Members& reply) {
    std::set<std::string> words;
    for (const api::Member& member : reply.members) {
        words.insert(label_of(member));
        for (const auto& [key, value] : member.tags) words.insert((key + "=").append(value));
    }
    for (const std::string& word : words) print_word(word);
}

void complete(const Globals& globals, const CompleteOptions& options) {
    try {
        Visit visit(globals);
        visit.client().set_timeout(kCompleteTimeoutMs);
        if (options.what == "topics")
            for (const auto& topic : visit.ask<api::Topics>().topics) print_word(topic.name);
        if (options.what == "members")
            for (const auto& host : visit.ask<api::Members>().members) print_word(label_of(host));
        if (options.what == "recipients") print_recipients(visit.ask<api::Members>());
        if (options.what == "keys")
            for (const auto& value : visit.ask<api::Values>().values) print_word(value.key);
        if (options.what == "kept")
            for (const auto& kept : visit.ask<api::Kept>({{"brief", true}}).messages)
                print_word(kept.id);
        if (options.what == "queues")
            for (const auto& queue : visit.ask<api::Queues>().queues) print_word(queue.name);
        if (options.what == "neighbours")
            for (const auto& link : visit.ask<api::Links>().links) print_word(label_of(link));
        if (options.what == "hosts")
            for (const auto& host : visit.ask<api::Rules>().hosts) print_word(host.name);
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
    CLI::App& verb = *app.add_subcommand("complete", "Print names for shell completion");
    verb.group("");  // hidden
    verb.add_option("WHAT", options->what)->required();
    on_run(verb, options, [&app, &globals](const CompleteOptions& chosen) {
        chosen.what == "grammar" ? print_json_line(grammar_of(app)) : complete(globals, chosen);
    });
}

}  // namespace hearsay::client
