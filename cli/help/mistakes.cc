#include "cli/help/mistakes.h"

#include <glob.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <span>

#include "cli/help/grammar.h"
#include "cli/help/hints.h"
#include "cli/shared/arguments.h"
#include "cli/shared/command_line.h"
#include "cli/shared/selection.h"
#include "config/text/duration.h"
#include "config/text/pattern_doubt.h"

namespace hearsay::client {
namespace {

constexpr std::string_view kNameCharacters =
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";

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
    std::size_t separator = words.size();    // the place of "--"

    bool has(std::string_view option) const {
        return std::ranges::count(options, option, &TypedOption::name) > 0;
    }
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
            if (words[i] == "--" && std::exchange(has_options, false)) {
                line.separator = i;
                continue;
            }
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

[[noreturn]] void refuse_slip(const std::string& text) {
    throw CLI::ValidationError(printable(text));
}

// Refuses a positional argument that can also be meant as it stands.
[[noreturn]] void refuse_operand(const std::string& text) {
    refuse_slip(text + ". If it is meant as typed, put it last, behind --");
}

// Whether each word that no option takes silently becomes a further pattern.
bool takes_patterns(const CLI::App& verb) {
    return std::ranges::any_of(verb.get_options(), [](const CLI::Option* option) {
        return option->get_positional() && option->get_expected_max() > 1 &&
               is_among("TOPIC KEY", option->get_name(true));
    });
}

// `subscribe --exec` takes one word, so `--exec bash worker` would run each payload as a script.
// A topic that begins with a dash can stand nowhere else.
void check_exec(const TypedLine& line, const TypedOption& exec) {
    const std::span behind(std::ranges::lower_bound(line.operands, exec.end), line.operands.end());
    const auto has_dash = [&](std::size_t place) { return line.words[place].starts_with('-'); };
    if (std::ranges::all_of(behind, has_dash)) return;
    std::string command = exec.value.value_or("");
    for (const std::size_t place : behind) command += " " + shell_word(line.words[place]);
    const bool lacks_topic = behind.size() == line.operands.size() && !line.has("--queue");
    std::string quoted = "hearsay";
    for (std::size_t i = 0; i < line.words.size(); ++i)
        if (i == exec.begin)
            quoted += (lacks_topic ? " TOPIC --exec " : " --exec ") + shell_word(command);
        else if (i < exec.begin ||
                 (i >= exec.end && i != line.separator && std::ranges::count(behind, i) == 0))
            quoted += " " + shell_word(line.words[i]);
    refuse_slip(
        "--exec takes one word, so " + line.words[behind.front()] +
        " would be a topic. Put topics before --exec, and the command in quotes: " + quoted);
}

// `--delay 5 min` is five seconds, and `--since 2026-03-01 09:00` is midnight.
void check_unit(const TypedOption& typed, std::span<const std::string> behind) {
    const std::string kind = value_syntax(*typed.option).name;
    const std::string& next = behind.front();
    std::string whole = typed.value.value_or("") + " " + next;
    const bool takes_duration = kind.find("DURATION") != kind.npos;
    const bool takes_time = kind.ends_with("TIME");
    const bool is_clock =
        next.find(':') != next.npos && next.find_first_not_of("0123456789:") == next.npos;
    const bool is_meant_whole = (kind == "SIZE" && config::parse_size(whole)) ||
                                (kind == "RATE" && config::parse_job_rate(whole)) ||
                                (takes_duration && config::parse_duration(whole)) ||
                                (takes_time && (next == "ago" || is_clock));
    const std::string cause = next + " is no part of " + typed.name + ", which takes one word; ";
    if (takes_duration && is_among("week weeks month months year years", next))
        refuse_operand(cause + "write it in days, as " + typed.name + " 30d");
    if (!is_meant_whole) return;
    if (takes_time && behind.size() > 1 && behind[1] == "ago") whole += " ago";
    refuse_operand(cause + "write " + typed.name + " " + shell_word(whole));
}

// Spares the daemon a question about each payload.
bool may_be_selector(const std::string& word) {
    constexpr std::size_t kSelectorSizeMax = 255;
    return word.size() <= kSelectorSizeMax &&
           word.find_first_not_of(std::string(kNameCharacters) + ".=@#,") == word.npos;
}

// An option that takes one value at a time, with a second value behind it.
void check_second_value(const Globals& globals, const CLI::App& verb, const TypedOption& typed,
                        const std::string& next) {
    const std::string kind = value_syntax(*typed.option).name;
    const std::string value = typed.value.value_or("");
    if (kind == "NAME=VALUE" && value.ends_with(':'))
        refuse_slip(typed.name + " " + value + " has no value; write " + typed.name +
                    " NAME=VALUE as one word");
    const std::size_t name_end = next.find_first_not_of(kNameCharacters);
    const bool is_setting = name_end != 0 && name_end != next.npos && next[name_end] == '=';
    // Only the name is repeated, since the value may be a secret.
    if (kind == "NAME=VALUE" && is_setting)
        refuse_operand(next.substr(0, name_end) + "=... is no value of " + typed.name + "; write " +
                       typed.name + " before each one");
    // `run` has a check of its own, since its program may be called like a host.
    const bool may_be_recipient = is_among("--to --to-file", typed.name) && next != value &&
                                  is_among("publish enqueue ask clients", verb.get_name());
    if (may_be_recipient && may_be_selector(next) && names_a_host(globals, next))
        refuse_operand(next + " is not selected by " + typed.name + "; write " + typed.name + " " +
                       shell_word(value) + " --to " + shell_word(next));
    if (kind == "HOST" && names_a_host(globals, next))
        refuse_slip(next + " is no value of " + typed.name + "; write " + typed.name + " " +
                    shell_word(value + "," + next) + ", or put " + next + " before " + typed.name);
}

void check_value(const TypedOption& typed, const CLI::App& verb) {
    const std::string value = typed.value.value_or("");
    // An unset variable leaves the next option in the place of the value.
    if (typed.end - typed.begin == 2 && value.starts_with("--") && has_option(verb, value))
        refuse_slip(typed.name + " needs a value, and " + value + " is an option");
    // CLI11 reads 010 as eight.
    const std::size_t first_digit = value.find_first_not_of('0');
    if (value_syntax(*typed.option).name == "N" && first_digit > 0 && first_digit < value.size() &&
        value.find_first_not_of("0123456789") == value.npos)
        refuse_slip(value + " would be read as an octal number; write " + typed.name + " " +
                    value.substr(first_digit));
}

void check_option(const Globals& globals, const TypedLine& line, const TypedOption& typed,
                  const CLI::App& verb) {
    check_value(typed, verb);
    if (typed.name == "--exec") return check_exec(line, typed);
    const auto behind = line.operands_from(typed.end);
    if (behind.empty() || typed.option->get_allow_extra_args()) return;
    const std::string& next = behind.front();
    if (typed.value) {
        check_unit(typed, behind);
        check_second_value(globals, verb, typed, next);
        // Whatever else goes on a number, as in `--max-jobs 5 million`, would become a pattern.
        if (takes_patterns(verb) && line.operands.front() < typed.begin &&
            typed.value->find_first_of("0123456789") == 0 && next.find_first_of("*?") == next.npos)
            refuse_operand(next + " would be a pattern, and no part of " + typed.name +
                           "; write the value of " + typed.name + " as one word");
    } else if (takes_patterns(verb) && is_among("true false yes no", next)) {
        refuse_operand(next + " is no value of " + typed.name + ", which takes none; leave it out");
    } else if (typed.name == "--follow" && line.operands.size() > 1) {
        refuse_slip(next + " would be a topic; to name a durable subscription, write --follow=" +
                    next + ", and otherwise put the topics before --follow");
    }
}

// The pattern that the shell has replaced by `file` and its neighbours among `operands`. Empty if
// there is none. `is_lasting`: a queue, a group or an ACL would miss the other topics for good, so
// one path is reason enough.
std::string expanded_pattern(const std::string& file, const std::vector<std::string>& operands,
                             bool is_lasting) {
    std::error_code ignored;
    if (!std::filesystem::exists(file, ignored)) return "";
    std::string pattern = file.substr(0, file.rfind('/') + 1) + "*";
    glob_t found{};
    const bool has_found = glob(pattern.c_str(), 0, nullptr, &found) == 0;
    const std::span files(found.gl_pathv, has_found ? found.gl_pathc : 0);
    const bool is_whole = files.size() > 1 && std::ranges::all_of(files, [&](const char* one) {
                              return std::ranges::count(operands, one) > 0;
                          });
    globfree(&found);
    if (is_whole || (is_lasting && pattern != "*")) return pattern;
    const std::size_t dot = file.find('.');
    return is_lasting && dot != file.npos ? file.substr(0, dot) + ".*" : "";
}

void check_operands(const TypedLine& line, const CLI::App& verb) {
    std::vector<std::string> operands;
    for (const std::size_t place : line.operands)
        if (place < line.separator) operands.push_back(line.words[place]);
    if (operands.empty()) return;
    if (verb.get_name() == "publish" && operands.front().ends_with('*'))
        refuse_operand("* is no wildcard in publish; name one topic in the place of " +
                       operands.front());
    const bool is_acl = command_path(verb) == "network allow";
    if (is_acl) operands.resize(1);  // the others are roles
    if (!is_acl && !takes_patterns(verb)) return;
    const bool has_queue_name = command_path(verb).starts_with("queue ");
    for (const std::string& operand : std::span(operands).subspan(has_queue_name ? 1 : 0)) {
        // A worker's script is often named after its topic.
        const bool is_script = std::ranges::any_of(line.options, [&](const TypedOption& typed) {
            return typed.name == "--exec" && typed.value.value_or("").ends_with(operand);
        });
        const bool is_worker = line.has("--queue") || line.has("--group");
        const bool is_lasting = has_queue_name || is_acl || (is_worker && !is_script);
        if (const auto pattern = expanded_pattern(operand, operands, is_lasting); !pattern.empty())
            refuse_operand(operand + " is a file, as if the shell had expanded a pattern; write " +
                           shell_word(pattern));
        // The daemon judges the patterns of queues, groups and ACLs, which may have them already.
        if (const std::string doubt = config::pattern_warning(operand);
            !doubt.empty() && !has_queue_name && !is_acl && !is_worker)
            refuse_slip(std::string(doubt).append(". Write ? for such a character itself"));
        // Word processors and chats turn -- into a long dash.
        if (const std::string name = option_name_in(operand);
            !operand.starts_with('-') && name.starts_with("--") && has_option(verb, name))
            refuse_slip(
                (operand + " is no option; write ").append(name + " with two plain hyphens"));
    }
}

// Many commands have a --json or --help of their own, and neither changes what hearsay does.
void check_command(const TypedLine& line, const CLI::App& verb) {
    if (line.command.empty() || line.command.front() == "--") return;
    const std::string option = command_option(verb)->get_name();
    const auto word = std::ranges::find_if(line.command, [&](const std::string& one) {
        return is_own_option(verb, one) && !is_among("--json --help", one);
    });
    if (word != line.command.end())
        refuse_slip("everything after " + option + " is the command: put " + option_name_in(*word) +
                    " before it. If the option is for the command, write " + option + " -- " +
                    shell_word(line.command.front()) + " ...");
}

}  // namespace

void check_for_mistakes(const Globals& globals, const CLI::App& verb) {
    const TypedLine line = split_line(globals.words, verb);
    for (const TypedOption& typed : line.options) check_option(globals, line, typed, verb);
    check_operands(line, verb);
    check_command(line, verb);
}

}  // namespace hearsay::client
