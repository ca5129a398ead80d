#include "cli/help/mistakes.h"

#include <glob.h>

#include <algorithm>
#include <filesystem>
#include <numeric>
#include <optional>
#include <span>

#include "cli/help/grammar.h"
#include "cli/help/hints.h"
#include "cli/shared/arguments.h"
#include "cli/shared/command_line.h"
#include "cli/shared/selection.h"
#include "config/text/duration.h"

namespace hearsay::client {
namespace {

// Without arguments, each of these runs its standard input.
constexpr std::string_view kInterpreters =
    "python pypy node nodejs deno bun ruby perl php lua tclsh Rscript sh bash dash ash ksh zsh "
    "fish";
constexpr std::string_view kScriptSuffixes =
    ".py .pyc .pyz .js .mjs .cjs .ts .rb .pl .php .phar .lua .tcl .R .r .sh .bash .ksh .zsh .fish";

constexpr std::string_view kNameCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";

struct TypedOption {
    const CLI::Option* option;
    std::string name;
    std::optional<std::string> value;
    std::size_t begin;  // among the words of the line
    std::size_t end;
};

// A command line, split as the parser splits it.
struct TypedLine {
    const std::vector<std::string>& words;
    std::vector<TypedOption> options{};
    std::vector<std::size_t> operands{};     // the places of the positional arguments
    std::span<const std::string> command{};  // the words behind an option that takes all the rest

    // The positional arguments that stand from `begin` to the next option.
    std::span<const std::string> operands_from(std::size_t begin) const {
        std::size_t end = begin;
        while (std::ranges::binary_search(operands, end)) ++end;
        return std::span(words).subspan(begin, end - begin);
    }
};

TypedLine split_line(const std::vector<std::string>& words, const CLI::App& verb) {
    TypedLine line{words};
    int names_left = 0;  // of the command itself, as "queue" and "create"
    for (const CLI::App* level = &verb; level->get_parent() != nullptr; level = level->get_parent())
        ++names_left;
    bool has_options = true;
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string name = words[i].substr(0, words[i].find('='));
        const CLI::Option* option = nullptr;
        for (const CLI::App* level = &verb; level != nullptr; level = level->get_parent())
            if (option == nullptr && has_options && name.size() > 2 && name.starts_with("--"))
                option = level->get_option_no_throw(name);
        if (option == nullptr) {
            if (words[i] == "--" && std::exchange(has_options, false)) continue;
            if (names_left-- > 0) continue;
            line.operands.push_back(i);
            has_options = has_options && verb.get_name() != "run";
        } else if (option == command_option(verb)) {
            line.command = std::span(words).subspan(i + 1);
            break;
        } else if (name != words[i]) {
            line.options.push_back({option, name, words[i].substr(name.size() + 1), i, i + 1});
        } else if (option->get_items_expected_max() > 0 && i + 1 < words.size()) {
            line.options.push_back({option, name, words[i + 1], i, i + 2});
            ++i;
        } else {
            line.options.push_back({option, name, std::nullopt, i, i + 1});
        }
    }
    return line;
}

bool is_existing_file(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::is_regular_file(path, ignored);
}

// Whether each word that no option takes silently becomes a further pattern.
bool takes_patterns(const CLI::App& verb) {
    return std::ranges::any_of(verb.get_options(), [](const CLI::Option* option) {
        return option->get_positional() && option->get_expected_max() > 1 &&
               is_among("TOPIC KEY", option->get_name(true));
    });
}

// Also with a directory or a version, as in /usr/bin/python3.11.
bool is_bare_interpreter(const std::string& command) {
    const std::string name = command.substr(command.rfind('/') + 1);
    return command.find(' ') == command.npos &&
           is_among(kInterpreters, name.substr(0, name.find_last_not_of("0123456789.") + 1));
}

bool is_env(const std::string& word) { return word == "env" || word.ends_with("/env"); }

// An interpreter with at most options, as in `python3 -u` or `/usr/bin/env node`.
bool lacks_script(const std::string& command) {
    const std::vector<std::string> words = CLI::detail::split(command, ' ');
    auto word = words.begin();
    if (word != words.end() && is_env(*word)) ++word;
    return word != words.end() && is_bare_interpreter(*word) &&
           std::all_of(word + 1, words.end(),
                       [](const std::string& option) { return option.starts_with('-'); });
}

bool has_script_suffix(const std::string& word) {
    return is_among(kScriptSuffixes, std::filesystem::path(word).extension());
}

// How many of the words behind `command` are plainly part of it. A suffix alone does not make a
// script, since logs.php is also a topic.
std::size_t words_up_to_script(std::string command, std::span<const std::string> behind) {
    for (std::size_t i = 0; i < behind.size(); ++i) {
        const bool has_suffix = has_script_suffix(behind[i]);
        const bool exists = is_existing_file(behind[i]);
        if (lacks_script(command) ? has_suffix || exists : has_suffix && exists) return i + 1;
        command += " " + behind[i];
    }
    return 0;
}

// The whole line, with the words at `places` moved into the value of `exec`.
std::string with_arguments_in_exec(const TypedLine& line, const TypedOption& exec,
                                   const std::vector<std::size_t>& places) {
    std::string command = exec.value.value_or("");
    for (const std::size_t place : places) command += " " + shell_word(line.words[place]);
    std::string text = "hearsay";
    for (std::size_t i = 0; i < line.words.size(); ++i)
        if (i == exec.begin)
            text += " --exec " + shell_word(command);
        else if ((i < exec.begin || i >= exec.end) && std::ranges::count(places, i) == 0)
            text += " " + shell_word(line.words[i]);
    return text;
}

// `answer --exec` takes the rest of the line, whereas `subscribe --exec` takes one word.
void check_exec(const TypedLine& line, const TypedOption& exec) {
    const auto next = std::ranges::lower_bound(line.operands, exec.end);
    if (next == line.operands.end()) return;
    const std::string& topic = line.words[*next];
    const std::string command = exec.value.value_or("");
    const bool has_topics_before = next != line.operands.begin();
    const bool has_queue = std::ranges::count(line.options, "--queue", &TypedOption::name) > 0;
    const auto run = line.operands_from(*next);
    const std::size_t plain = words_up_to_script(command, run);
    // Without other topics or a queue, the remaining words are the subscriber's only topics.
    std::vector<std::size_t> places(
        has_topics_before || has_queue ? run.size() : std::max<std::size_t>(plain, 1));
    std::iota(places.begin(), places.end(), *next);
    const std::string advice =
        ". Put the command in quotes: " + with_arguments_in_exec(line, exec, places);
    if (is_bare_interpreter(command) && has_script_suffix(topic) && is_existing_file(topic))
        throw CLI::ValidationError(
            "--exec", printable("takes one word, so " + topic + " would be a topic, and " +
                                command + " would run each payload as a program" + advice));
    // A program is often named after its topic.
    const bool is_other_file =
        is_existing_file(topic) && std::filesystem::path(command).filename() != topic;
    const bool lacks_program = is_env(command) && is_bare_interpreter(topic);
    const bool is_misplaced = has_topics_before || (has_queue && is_other_file);
    if (plain > 0 || lacks_program || (*next == exec.end && is_misplaced))
        warn_once(topic + " is a topic, and no argument of " + command + advice);
}

// `--delay 5 min` is five seconds, and `--since 2026-03-01 09:00` is midnight.
void check_unit(const TypedOption& typed, std::span<const std::string> behind) {
    const std::string kind = value_syntax(*typed.option).name;
    const std::string& next = behind.front();
    std::string whole = typed.value.value_or("") + " " + next;
    const bool takes_time = kind.ends_with("TIME");
    const bool is_clock =
        next.find(':') != next.npos && next.find_first_not_of("0123456789:") == next.npos;
    const bool is_meant_whole = kind == "SIZE" ? config::parse_size(whole).has_value()
                                               : kind.find("DURATION") != kind.npos &&
                                                     (config::parse_duration(whole).has_value() ||
                                                      (takes_time && (next == "ago" || is_clock)));
    if (!is_meant_whole) return;
    if (takes_time && behind.size() > 1 && behind[1] == "ago") whole += " ago";
    warn_once(next + " is no part of " + typed.name + ", which takes one word; write " +
              typed.name + " " + shell_word(whole));
}

// An option that takes one value at a time, with a second value behind it.
void check_second_value(const Globals& globals, const CLI::App& verb, const TypedOption& typed,
                        const std::string& next) {
    const std::string kind = value_syntax(*typed.option).name;
    const std::string value = typed.value.value_or("");
    if (kind == "NAME=VALUE" && value.ends_with(':'))
        return warn_once("the header " + value +
                         " is empty; write --header NAME=VALUE as one word");
    const std::size_t name_end =
        next.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");
    const bool is_setting = name_end != 0 && name_end != next.npos && next[name_end] == '=';
    // Only the name is repeated, since the value may be a secret.
    if (kind == "NAME=VALUE" && is_setting)
        warn_once(next.substr(0, name_end) + "=... is no value of " + typed.name + "; write " +
                  typed.name + " before each one, or -- before what follows them");
    // `run` refuses such a word, and a payload behind an exception has a warning of its own.
    const bool may_be_recipient =
        typed.name == "--to" && is_among("publish ask clients", verb.get_name()) && next != value;
    if (may_be_recipient && name_end == next.npos && names_a_host(globals, next))
        warn_once(next + " is not selected by --to; write --to before each host, or -- before " +
                  next);
    if (kind == "HOST" && names_a_host(globals, next))
        warn_once(next + " is no value of " + typed.name + "; write " + typed.name + " " +
                  shell_word(value + "," + next));
}

void check_option(const Globals& globals, const TypedLine& line, const TypedOption& typed,
                  const CLI::App& verb) {
    // An unset variable leaves the next option in the place of the value.
    if (typed.end - typed.begin == 2 && line.words[typed.begin + 1].starts_with("--") &&
        has_option(verb, line.words[typed.begin + 1]))
        warn_once(line.words[typed.begin + 1] + " is the value of " + typed.name +
                  ", and no option; is a value missing?");
    if (typed.name == "--exec") return check_exec(line, typed);
    const auto behind = line.operands_from(typed.end);
    if (behind.empty() || typed.option->get_allow_extra_args()) return;
    const std::string& next = behind.front();
    if (typed.value) {
        check_unit(typed, behind);
        check_second_value(globals, verb, typed, next);
    } else if (takes_patterns(verb) && is_among("true false yes no", next)) {
        warn_once(next + " is no value of " + typed.name + ", which takes none; leave it out");
    } else if (typed.name == "--follow" && line.operands.size() > 1 &&
               next.find_first_of("/*?") == next.npos) {
        warn_once(next + " is a topic; to name a durable subscription, write --follow=" + next +
                  ", and otherwise put the topics before --follow");
    }
}

// The pattern that the shell has replaced by these names of files. Empty if there is none.
std::string expanded_pattern(const std::vector<std::string>& operands) {
    for (const std::string& operand : operands) {
        std::error_code ignored;
        if (!std::filesystem::exists(operand, ignored)) continue;
        std::string pattern = operand.substr(0, operand.rfind('/') + 1) + "*";
        glob_t found{};
        const bool has_found = glob(pattern.c_str(), 0, nullptr, &found) == 0;
        const std::span files(found.gl_pathv, has_found ? found.gl_pathc : 0);
        // One file is as likely the script that is named after its topic.
        const bool is_whole = files.size() > 1 && std::ranges::all_of(files, [&](const char* file) {
                                  return std::ranges::count(operands, file) > 0;
                              });
        globfree(&found);
        if (is_whole) return pattern;
    }
    return "";
}

void check_operands(const TypedLine& line, const CLI::App& verb) {
    std::vector<std::string> operands;
    for (const std::size_t place : line.operands) operands.push_back(line.words[place]);
    if (verb.get_name() == "publish" && !operands.empty() && operands.front().ends_with('*'))
        warn_once("* is no wildcard in publish: the message goes to the one topic " +
                  operands.front());
    if (!takes_patterns(verb)) return;
    if (const std::string pattern = expanded_pattern(operands); !pattern.empty())
        warn_once("the shell has replaced " + pattern + " by the names of files; write " +
                  shell_word(pattern));
    // Word processors and chats turn -- into a long dash.
    for (const std::string& operand : operands)
        if (const std::string name = option_name_in(operand);
            !operand.starts_with('-') && name.starts_with("--") && has_option(verb, name))
            warn_once((operand + " is no option; write ").append(name + " with two plain hyphens"));
}

// Many commands have a --json or --help of their own.
void check_command(const TypedLine& line, const CLI::App& verb) {
    for (const std::string& word : line.command)
        if (word.starts_with("--") && !is_among("-- --json --help", word) && has_option(verb, word))
            warn_once(option_name_in(word) +
                      " is passed to the command; options of hearsay go before " +
                      command_option(verb)->get_name());
}

}  // namespace

void check_for_mistakes(const Globals& globals, const CLI::App& verb) {
    const TypedLine line = split_line(globals.words, verb);
    for (const TypedOption& typed : line.options) check_option(globals, line, typed, verb);
    check_operands(line, verb);
    check_command(line, verb);
}

}  // namespace hearsay::client
