#include "cli/help/hints.h"

#include <algorithm>
#include <array>
#include <vector>

#include "cli/help/grammar.h"
#include "cli/shared/serf_names.h"
#include "cli/shared/text.h"
#include "config/text/duration.h"
#include "config/text/suggest.h"
#include "config/text/typed.h"

namespace hearsay::client {
namespace {

// Words that comparable tools use below the command `level`, and what they are called here.
struct CommandSynonyms {
    std::string_view level;
    std::string_view theirs;
    const char* ours;
};
constexpr CommandSynonyms kCommandSynonyms[] = {
    {"", "pub send emit produce", R"("publish")"},
    {"", "sub listen consume tail", R"("subscribe")"},
    {"", "req request call", R"("ask --one" or "ask")"},
    {"", "reply respond serve", R"("answer")"},
    {"", "work worker blpop brpop", R"("subscribe --queue NAME --exec COMMAND")"},
    {"", "lpush rpush xadd", R"("enqueue QUEUE PAYLOAD")"},
    {"", "stream consumer", R"("queue" or "subscribe --follow=NAME")"},
    {"", "del", R"("unset")"},
    {"", "job jobs", R"("queue show NAME")"},
    {"", "exec", R"("run")"},
    {"", "kv", R"("set", "get" or "unset")"},
    {"", "lock", R"("hold" or "once")"},
    {"", "nodes hosts peers", R"("members")"},
    {"", "cordon", R"("drain")"},
    {"", "uncordon undrain", R"("drain --undo")"},
    {"", "init", R"("setup")"},
    {"", "sysprep", R"("prepare-image")"},
    {"", "revoke", R"("network ban" or "network role --remove")"},
    {"network", "revoke", R"("network ban" or "network role --remove")"},
    {"network", "info status", R"("network show")"},
    {"network", "ls list members", R"("members" or "network rules")"},
    {"queue", "ls", R"("queue list")"},
    {"queue", "info status stats describe inspect get jobs peek failed", R"("queue show")"},
    {"queue", "add", R"("queue create" or "enqueue QUEUE PAYLOAD")"},
    {"queue", "new declare", R"("queue create")"},
    {"queue", "edit update", R"("queue set")"},
    {"queue", "rm del remove", R"("queue delete" or "queue cancel")"},
    {"queue", "clear flush empty", R"("queue purge")"},
    {"queue", "requeue redrive replay", R"("queue retry")"},
    {"queue", "pub publish push put send enqueue", R"("enqueue QUEUE PAYLOAD")"},
    {"queue", "sub subscribe work worker consume", R"("subscribe --queue NAME --exec COMMAND")"},
    {"tags", "add", R"("tags set")"},
    {"tags", "rm del delete unset", R"("tags remove")"},
    {"tags", "ls list show get", R"("tags")"},
    {"config", "get list dump", R"("config show")"},
    {"config", "test validate", R"("config check")"}};

// Likewise for options. One is suggested only by a command that has it.
constexpr std::pair<std::string_view, const char*> kOptionSynonyms[] = {
    {"retries max-retries max-attempts tries", "--attempts"},
    {"concurrency parallel jobs workers", "--exec-jobs"},
    {"command cmd", "--exec"},
    {"durable", "--follow"},
    {"countdown eta", "--delay"},
    {"ex expire", "--for"},
    {"force confirm", "--yes"},
    {"host hosts", "--to"},
    {"status", "--state"},
    {"output format", "--json"}};

std::string guess(const std::string& quoted) { return " (did you mean " + quoted + "?)"; }

// For a command that stands below another: "ban" is "network ban".
std::string hint_from_below(const CLI::App& app, const std::string& word) {
    std::string names;
    for (const CLI::App* const verb : listed_commands(app))
        if (verb_named(*verb, word) != nullptr)
            names += (names.empty() ? "\"" : " or \"") + verb->get_name() + " " + word + "\"";
    return names.empty() ? "" : guess(names);
}

// The options of a command and those of the commands above it, without their dashes.
std::vector<std::string_view> option_names(const CLI::App& command) {
    std::vector<std::string_view> names;
    for (const CLI::App* level = &command; level != nullptr; level = level->get_parent())
        for (const CLI::Option* const option : level->get_options())
            names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
    return names;
}

// For the name of an argument that is typed as an option, as in --topic.
std::string hint_from_arguments(const CLI::App& command, const std::string& name) {
    for (const CLI::Option* const option : command.get_options()) {
        if (!option->get_positional()) continue;
        const std::string argument = option->get_name(true);
        if (config::small_letters(argument) == name || (name == "queue" && argument == "NAME"))
            return ("; give " + argument + " without --").append(name);
    }
    return "";
}

// For a word that is a choice of some option, or the unit of a duration that was given.
std::string hint_from_values(const CLI::App& command, const std::string& word) {
    for (const CLI::Option* const option : command.get_options()) {
        const ValueSyntax value = value_syntax(*option);
        if (option->get_positional()) continue;
        if (std::ranges::count(value.choices, word) > 0)
            return guess("\"" + option->get_name() + " " + word + "\"");
        if (value.name != "DURATION" || option->count() == 0) continue;
        if (const std::string whole = option->results().back() + word;
            config::parse_duration(whole))
            return guess("\"" + option->get_name() + " " + whole + "\"");
    }
    return "";
}

// For an option of a neighbouring command, such as --since for `queue set`.
std::string hint_from_siblings(const CLI::App& command, const std::string& option) {
    const CLI::App* const parent = command.get_parent();
    if (parent == nullptr || parent->get_parent() == nullptr) return "";
    for (const CLI::App* const sibling : listed_commands(*parent))
        if (sibling->get_option_no_throw(option) != nullptr)
            return "; " + option + " is an option of `hearsay " + command_path(*sibling) + "`";
    return "";
}

bool was_given(const CLI::App& command, const char* name) {
    const CLI::Option* const option = command.get_option_no_throw(name);
    return option != nullptr && option->count() > 0;
}

// For left-over words that were meant as part of a value.
std::string hint_for_split_value(const CLI::App& command, bool has_dash) {
    const std::string path = command_path(command);
    if (!has_dash && was_given(command, "--once") &&
        command.get_option("--once")->as<std::string>() == "true")
        return "; a name is written --once=NAME, and a command with arguments goes in quotes";
    if (was_given(command, "--exec") && path != "answer")
        return "; put the command and its arguments in quotes: --exec 'PROGRAM ARGUMENT...'";
    if (path == "once" || path == "hold")
        return has_dash ? "; put -- before the command"
                        : "; give each option one word as its value";
    if (path == "members" && !has_dash) return "; to select hosts, write --to before each one";
    if (path == "queues" || path == "queue list") return "; for one queue: hearsay queue show NAME";
    if (!is_among("publish ask set get unset", command.get_name())) return "";
    return has_dash ? "; put an argument that starts with a dash last, after --"
                    : "; put quotes around text that has spaces";
}

}  // namespace

bool is_among(std::string_view spaced_words, const std::string& word) {
    return word.find(' ') == word.npos &&
           (" " + std::string(spaced_words) + " ").find(" " + word + " ") != std::string::npos;
}

const CLI::App* verb_named(const CLI::App& level, const std::string& word) {
    const auto found =
        level.get_subcommands([&](const CLI::App* verb) { return verb->get_name() == word; });
    return found.empty() ? nullptr : found.front();
}

std::string hint_for_command(const CLI::App& level, const std::string& word) {
    const std::string path = command_path(level);
    for (const CommandSynonyms& synonyms : kCommandSynonyms)
        if (synonyms.level == path && is_among(synonyms.theirs, word)) return guess(synonyms.ours);
    const std::string serf = path.empty() ? in_place_of_serf(word) : "";
    if (path.empty() && serf.empty())
        if (std::string below = hint_from_below(level, word); !below.empty()) return below;
    std::vector<std::string_view> names;
    for (const CLI::App* const verb : listed_commands(level)) names.emplace_back(verb->get_name());
    return config::did_you_mean(word, names) + serf;
}

std::string hint_for_option(const CLI::App& command, const std::string& word) {
    const std::string typed = word.substr(0, word.find('='));
    const std::string name = typed.substr(std::min(typed.find_first_not_of('-'), typed.size()));
    if (name.size() < 2) return "";
    for (const auto& [theirs, ours] : kOptionSynonyms)
        if (is_among(theirs, name) && command.get_option_no_throw(ours) != nullptr)
            return guess("\"" + std::string(ours) + "\"");
    if (std::string hint = hint_from_arguments(command, name); !hint.empty()) return hint;
    if (std::string hint = hint_from_values(command, name); !hint.empty()) return hint;
    if (const auto near = config::closest(name, option_names(command)))
        return guess("\"--" + std::string(*near) + "\"");
    return hint_from_siblings(command, "--" + name);
}

std::string extras_text(const CLI::App& app, const CLI::App& command) {
    std::string text = "not expected:";
    std::string hint;
    bool has_dash = false;
    for (std::string extra : app.remaining(true)) {
        if (extra.ends_with('\0')) extra.pop_back();
        text += " " + printable(extra);
        if (!extra.starts_with('-')) {
            if (hint.empty()) hint = hint_from_values(command, extra);
            continue;
        }
        has_dash = true;
        if (is_whom_of_serf(extra) && command.get_option_no_throw("--to") != nullptr)
            hint = "; to select hosts, use --to NAME, or --to KEY=VALUE for a tag";
        if (hint.empty()) hint = hint_for_option(command, extra);
    }
    return text + (hint.empty() ? hint_for_split_value(command, has_dash) : hint);
}

}  // namespace hearsay::client
