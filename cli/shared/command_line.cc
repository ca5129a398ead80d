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

// With an unset variable in `--as $NAME --to=web1`, the library would take the selection for the
// name, and all hosts would be meant.
std::string swallowed_option(const LineWords& words, const CLI::App& verb) {
    const auto end =
        verb.get_name() == "run" ? first_operand(words, verb).at : std::ranges::find(words, "--");
    for (auto word = words.begin(); word != end && word + 1 != end; ++word) {
        if (!takes_next_word(verb, *word)) continue;
        const std::string& option = *word;
        ++word;
        if (word->starts_with("--") && has_option(verb, *word))
            return option + " needs a value, and " + printable(*word) + " is an option";
    }
    return "";
}

// mysqldump has --where=CONDITION. Behind a command for named hosts it is left to
// refuse_hosts_in_command(), which asks whether it means anything here.
bool may_be_own_where(const LineWords& words, LineWords::const_iterator command,
                      const std::string& word) {
    return word.starts_with("--where=") &&
           std::any_of(words.begin(), command,
                       [](const std::string& before) { return before.starts_with("--to"); });
}

std::string option_behind_command(const LineWords& words, const CLI::App& verb) {
    const auto command = first_operand(words, verb).at;
    if (command == words.end() || *command == "--") return "";
    // Scripts have passed any other option on to their command, as in `run rsync --dry-run`.
    constexpr std::array kRefused{"--later", "--at-once", "--timeout", "--results",
                                  "--stop",  "--json",    "--help",    "--sealed"};
    for (auto word = command; word != words.end(); ++word) {
        if (may_be_own_where(words, command, *word)) continue;
        if (is_selection_option(*word) ||
            std::ranges::count(kRefused, word->substr(0, word->find('='))) > 0)
            return doubt_about_option(*word);
        if (word->starts_with("--") && has_option(verb, *word))
            warn_once(printable(*word) +
                      " is passed to the command; options of hearsay go before the command");
    }
    return "";
}

}  // namespace

std::string option_name_in(const std::string& word) {
    std::string name(config::trimmed(config::as_typed(word)));
    if (name.starts_with('-') && !name.starts_with("--") && !config::trimmed(word).starts_with('-'))
        name.insert(0, "-");
    return name.substr(0, name.find_first_of("= \t"));
}

std::string doubt_about_option(const std::string& word) {
    return "is " + printable(word) +
           " for hearsay or for the command? Separate them: hearsay run OPTIONS -- COMMAND";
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
    if (!has_option(verb, "--to")) return "";
    std::string slip = swallowed_option(words, verb);
    return slip.empty() && name == "run" ? option_behind_command(words, verb) : slip;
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
    if (first == words.end() || *first == "--") return tail;
    for (auto word = first; word != words.end(); ++word)
        if (may_be_own_where(words, first, *word)) tail.conditions.push_back(*word);
    if (!is_selection_option(option)) return tail;
    const auto is_option = [](const std::string& word) { return word.starts_with('-'); };
    const auto end = std::find_if(first, words.end(), is_option);
    tail.option = option_name_in(option);
    tail.words.assign(first, end);
    tail.needs_no_program = end == words.end() ? std::count(words.begin(), first, "--dry-run") > 0
                                               : *end == "--" || has_option(verb, *end);
    return tail;
}

bool follows_exception(const std::vector<std::string>& words, const std::string& operand) {
    for (std::size_t i = 0; i < words.size() && words[i] != "--"; ++i) {
        if (!words[i].starts_with("--except")) continue;
        const std::size_t next = i + (words[i].find('=') == std::string::npos ? 2 : 1);
        if (next < words.size() && words[next] == operand) return true;
    }
    return false;
}

}  // namespace hearsay::client
