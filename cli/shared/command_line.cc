#include "cli/shared/command_line.h"

#include <algorithm>
#include <array>
#include <utility>

#include "cli/shared/arguments.h"
#include "cli/shared/visit.h"
#include "config/text/typed.h"

namespace hearsay::client {
namespace {

using LineWords = std::vector<std::string>;

bool is_selection_option(const std::string& word) {
    constexpr std::array kNames{"--to", "--to-file", "--where", "--except", "--except-exactly"};
    return std::ranges::count(kNames, option_name_in(word)) > 0;
}

bool takes_next_word(const CLI::App& verb, const std::string& word) {
    if (!word.starts_with('-')) return false;
    const CLI::Option* option = verb.get_option_no_throw(word);
    if (option == nullptr) option = verb.get_parent()->get_option_no_throw(word);
    return option != nullptr && option->get_items_expected_max() > 0;
}

struct FirstOperand {
    LineWords::const_iterator at;  // or at "--", or the end
    std::string word_before;       // an option without its value, or the verb
};

// The first word behind the verb that is neither an option nor its value.
FirstOperand first_operand(const LineWords& words, const CLI::App& verb) {
    FirstOperand found{words.begin(), ""};
    auto& word = found.at;
    for (bool is_behind_verb = false; word != words.end() && *word != "--"; ++word) {
        if (!word->starts_with('-') && std::exchange(is_behind_verb, true)) break;
        found.word_before = *word;
        if (takes_next_word(verb, *word) && word + 1 != words.end()) ++word;
    }
    return found;
}

// An error does not repeat such a line.
bool is_likely_secret(const LineWords& words) {
    return std::ranges::any_of(words, [](const std::string& word) {
        return option_name_in(word) == "--env" || word == "--sealed";
    });
}

bool is_shell_operator(const std::string& word) {
    constexpr std::array kOperators{"|", "||", "&", "&&", ";", "<", ">", ">>", "2>", "2>&1", "&>"};
    return std::ranges::count(kOperators, word) > 0;
}

// The error for `echo a '|' wc`, where the command is all from `command` to the end of the line.
std::string operator_in_command(const LineWords& words, LineWords::const_iterator command) {
    if (command == words.end() || *command == "--") return "";
    const auto sign = std::find_if(command, words.end(), is_shell_operator);
    if (sign == words.end()) return "";
    std::string script;
    for (auto word = command; word != words.end(); ++word)
        script.append(script.empty() ? "" : " ")
            .append(is_shell_operator(*word) ? *word : shell_word(*word));
    return "the command is not run by a shell, so " + *sign +
           " would be passed to the program. If that is meant, write -- before the command; for a "
           "shell, write: sh -c " +
           (is_likely_secret(words) ? "'...'" : printable(shell_word(script)));
}

// `option` takes the rest of the line, but only one word if it is written as --exec=bash.
std::string slip_behind_option(const LineWords& words, const std::string& option) {
    const auto found = std::ranges::find_if(words, [&](const std::string& word) {
        return word == "--" || word.substr(0, word.find('=')) == option;
    });
    if (found == words.end() || *found == "--" || found + 1 == words.end()) return "";
    if (*found == option) return operator_in_command(words, found + 1);
    if (found[1].starts_with("--")) return "";
    const std::string program = found->substr(option.size() + 1);
    return printable(found[1] + " would be no part of the command; write " + option + " " +
                     shell_word(program) + " " + shell_word(found[1]) + " ... at the end");
}

// The error for options of hearsay behind the command of `run`, with both lines that may be meant.
std::string option_behind_command(const LineWords& words, const CLI::App& verb) {
    const auto command = first_operand(words, verb).at;
    if (command == words.end() || *command == "--") return "";
    const auto is_ours = [&](const std::string& word) { return is_own_option(verb, word); };
    const auto first = std::find_if(command, words.end(), is_ours);
    if (first == words.end()) return "";
    const std::string question =
        "is " + option_name_in(*first) + " for hearsay or for the command?";
    if (is_likely_secret(words)) return question + " Separate them: hearsay run OPTIONS -- COMMAND";
    std::string start = "hearsay";
    for (auto word = words.begin(); word != command; ++word) start += " " + shell_word(*word);
    std::string all;
    std::string ours;
    std::string theirs;
    bool is_value = false;
    for (auto word = command; word != words.end(); ++word) {
        all += " " + shell_word(*word);
        (is_value || is_ours(*word) ? ours : theirs) += " " + shell_word(*word);
        is_value = is_ours(*word) && takes_next_word(verb, *word);
    }
    return question + "\n  For hearsay:     " + printable(start + ours + " --" + theirs) +
           "\n  For the command: " + printable(start + " --" + all);
}

}  // namespace

std::string option_name_in(const std::string& word) {
    std::string name(config::trimmed(config::as_typed(word)));
    if (name.starts_with('-') && !name.starts_with("--") && !config::trimmed(word).starts_with('-'))
        name.insert(0, "-");
    return name.substr(0, name.find_first_of("= \t"));
}

// Of the options that all verbs share, only --socket changes what is done.
bool is_own_option(const CLI::App& verb, const std::string& word) {
    const std::string name = option_name_in(word);
    return name == "--socket" ||
           (name.size() > 2 && name.starts_with("--") && has_option(verb, name));
}

bool has_option(const CLI::App& verb, const std::string& word) {
    return verb.get_option_no_throw(word.substr(0, word.find('='))) != nullptr;
}

std::string slip_in_line(const std::vector<std::string>& words, const CLI::App& verb) {
    const std::string& name = verb.get_name();
    if (name == "once" || name == "hold") {
        const auto word = first_operand(words, verb).at;
        const bool is_parted = word != words.end() && *word == "--";
        return is_parted ? "NAME is missing: hearsay " + name + " NAME -- COMMAND" : "";
    }
    if (name == "run") {
        const std::string slip = option_behind_command(words, verb);
        return slip.empty() ? operator_in_command(words, first_operand(words, verb).at) : slip;
    }
    const CLI::Option* const command = command_option(verb);
    return command == nullptr ? "" : slip_behind_option(words, command->get_name());
}

void join_command_of_run(std::vector<std::string>& words, const CLI::App& verb) {
    if (verb.get_name() != "run") return;
    const auto word = first_operand(words, verb).at;
    if (word == words.end()) return;
    std::string joined;
    for (auto part = word + (*word == "--" ? 1 : 0); part != words.end(); ++part)
        joined += *part + '\0';
    words.erase(word, words.end());
    if (!joined.empty()) words.insert(words.end(), {"--", joined});
}

SelectionTail selection_tail(const std::vector<std::string>& words, const CLI::App& verb) {
    const auto [first, option] = first_operand(words, verb);
    SelectionTail tail;
    if (first == words.end() || *first == "--" || !is_selection_option(option)) return tail;
    const auto is_option = [](const std::string& word) { return word.starts_with('-'); };
    const auto end = std::find_if(first, words.end(), is_option);
    tail.option = option_name_in(option);
    tail.words.assign(first, end);
    tail.needs_no_program = end == words.end() ? std::count(words.begin(), first, "--dry-run") > 0
                                               : *end == "--" || has_option(verb, *end);
    return tail;
}

}  // namespace hearsay::client
