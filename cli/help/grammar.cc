#include "cli/help/grammar.h"

#include <sstream>

namespace hearsay::client {
namespace {

// A larger bound only keeps a number within its type, and would teach nothing.
constexpr std::size_t kShownBoundDigitsMax = 4;

// The text between `open` and the next `close`, or nothing.
std::string text_between(const std::string& text, std::string_view open, char close) {
    const std::size_t found = text.find(open);
    if (found == text.npos) return "";
    const std::size_t begin = found + open.size();
    return text.substr(begin, text.find(close, begin) - begin);
}

Json grammar_of_option(const CLI::Option& option) {
    const ValueSyntax value = value_syntax(option);
    Json names = Json::array();
    for (const std::string& name : option.get_lnames()) names.push_back("--" + name);
    return {{"names", names},
            {"help", option.get_description()},
            {"value", value.is_optional ? "" : value.name},
            {"choices", value.choices},
            {"repeats", option.get_expected_max() > 1}};
}

}  // namespace

std::string command_path(const CLI::App& command) {
    if (command.get_parent() == nullptr) return "";
    const std::string above = command_path(*command.get_parent());
    return above.empty() ? command.get_name() : above + " " + command.get_name();
}

std::vector<const CLI::App*> listed_commands(const CLI::App& command) {
    return command.get_subcommands([](const CLI::App* one) { return !one->get_group().empty(); });
}

// CLI11 tells of its validators only in the type name: "N:INT in [1 - 256]", "WHEN:{auto,never}".
ValueSyntax value_syntax(const CLI::Option& option) {
    const std::string type = option.get_type_name();
    ValueSyntax value;
    std::size_t end = type.find(':');
    if (end != type.npos && end > 0 && type[end - 1] == '[') end = type.find(':', end + 1);
    value.name = option.get_positional() ? option.get_name(true) : type.substr(0, end);
    value.is_optional = option.get_items_expected_max() == 0 && !value.name.empty();
    std::istringstream choices(text_between(type, ":{", '}'));
    for (std::string choice; std::getline(choices, choice, ',');) value.choices.push_back(choice);
    const std::string most = text_between(type, " - ", ']');
    if (!most.empty() && most.size() <= kShownBoundDigitsMax)
        value.range = text_between(type, " in [", ' ') + " to " + most;
    return value;
}

Json grammar_of(const CLI::App& command) {
    Json own{{"path", command_path(command)},
             {"help", command.get_description()},
             {"options", Json::array()},
             {"arguments", Json::array()}};
    for (const CLI::Option* const option : command.get_options())
        own[option->get_positional() ? "arguments" : "options"].push_back(
            grammar_of_option(*option));
    Json all = Json::array({own});
    for (const CLI::App* const below : listed_commands(command))
        for (const Json& one : grammar_of(*below)) all.push_back(one);
    return all;
}

}  // namespace hearsay::client
