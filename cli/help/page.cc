#include "cli/help/page.h"

#include <algorithm>
#include <set>
#include <sstream>

#include "cli/help/examples.h"
#include "cli/help/grammar.h"
#include "cli/shared/arguments.h"
#include "cli/shared/text.h"

namespace hearsay::client {
namespace {

// A longer term gets a line of its own, so that it does not push all descriptions to the right.
constexpr std::size_t kTermWidthMax = 26;

struct HelpRow {
    std::string term;
    std::string description;
};
struct HelpSection {
    std::string title;
    std::vector<HelpRow> rows;
};

// "a, b or c"
std::string enumerated(const std::vector<std::string>& words, const std::string& conjunction) {
    std::string text;
    for (std::size_t i = 0; i < words.size(); ++i)
        text += (i == 0 ? "" : i + 1 == words.size() ? " " + conjunction + " " : ", ") + words[i];
    return text;
}

// In the order of the page, whereas the set has the order of addresses.
std::vector<std::string> names_among(const CLI::App& command, const std::set<CLI::Option*>& some) {
    std::vector<std::string> names;
    for (const CLI::Option* const option : command.get_options())
        if (std::ranges::count(some, option) > 0) names.push_back(option->get_name());
    return names;
}

std::string term_of(const CLI::App& command, const CLI::Option& option) {
    const ValueSyntax value = value_syntax(option);
    if (option.get_positional()) {
        if (&option == command_option(command)) return option.get_type_name();
        return value.name + (option.get_expected_max() > 1 ? "..." : "");
    }
    std::string term;
    for (const std::string& name : option.get_snames()) term += "-" + name + ", ";
    for (const std::string& name : option.get_lnames()) term += "--" + name + ", ";
    term.resize(term.size() - 2);
    if (value.name.empty()) return term;
    return value.is_optional ? term + "[=" + value.name + "]" : term + " " + value.name;
}

std::string description_of(const CLI::App& command, const CLI::Option& option) {
    const ValueSyntax value = value_syntax(option);
    std::string text = option.get_description();
    if (!value.choices.empty())
        text += ". " + value.name + " is " + enumerated(value.choices, "or");
    if (!value.range.empty()) text += ". " + value.name + " is " + value.range;
    if (const auto needed = names_among(command, option.get_needs()); !needed.empty())
        text += ". Only with " + enumerated(needed, "and");
    if (const auto excluded = names_among(command, option.get_excludes()); !excluded.empty())
        text += ". Not with " + enumerated(excluded, "or");
    return text;
}

std::string usage_of(const CLI::App& command) {
    const std::string path = command_path(command);
    std::string usage = "Usage: hearsay " + path + (path.empty() ? "" : " ") + "[OPTIONS]";
    std::string required_options;
    for (const CLI::Option* const option : command.get_options()) {
        const std::string term = term_of(command, *option);
        if (option->get_positional())
            usage += option->get_required() ? " " + term : " [" + term + "]";
        else if (option->get_required())
            required_options += " " + term;
    }
    if (listed_commands(command).empty()) return usage + required_options;
    return usage + (command.get_require_subcommand_min() > 0 ? " SUBCOMMAND" : " [SUBCOMMAND]");
}

std::vector<HelpSection> sections_of(const CLI::App& command) {
    std::vector<HelpSection> sections{{"Arguments", {}}, {"Options", {}}};
    for (const CLI::Option* const option : command.get_options())
        sections[option->get_positional() ? 0 : 1].rows.push_back(
            {term_of(command, *option), description_of(command, *option)});
    for (const CLI::App* const below : listed_commands(command)) {
        const std::string title =
            command.get_parent() == nullptr ? below->get_group() : "Subcommands";
        auto section = std::ranges::find(sections, title, &HelpSection::title);
        if (section == sections.end()) section = sections.insert(section, {title, {}});
        section->rows.push_back({below->get_name(), below->get_description()});
    }
    std::erase_if(sections, [](const HelpSection& section) { return section.rows.empty(); });
    return sections;
}

std::string sections_text(const std::vector<HelpSection>& sections, std::size_t columns) {
    std::size_t term_width = 0;
    for (const HelpSection& section : sections)
        for (const HelpRow& row : section.rows)
            if (row.term.size() <= kTermWidthMax)
                term_width = std::max(term_width, row.term.size());
    const std::size_t indent = term_width + 4;
    std::string text;
    for (const HelpSection& section : sections) {
        text += "\n" + section.title + ":\n";
        for (const HelpRow& row : section.rows) {
            text += "  " + row.term;
            text += row.term.size() > term_width ? "\n" + std::string(indent, ' ')
                                                 : std::string(indent - 2 - row.term.size(), ' ');
            text += wrapped(row.description, indent, columns) + "\n";
        }
    }
    return text;
}

}  // namespace

std::string help_page(const CLI::App& command, std::size_t columns) {
    std::string page = wrapped(command.get_description(), 0, columns) + "\n\n" + usage_of(command) +
                       "\n" + sections_text(sections_of(command), columns);
    std::istringstream examples{std::string(examples_of(command_path(command)))};
    if (examples.peek() != EOF) page += "\nExamples:\n";
    for (std::string line; std::getline(examples, line);) page += "  " + line + "\n";
    std::istringstream footer(command.get_footer());
    if (footer.peek() != EOF) page += "\n";
    for (std::string line; std::getline(footer, line);) page += wrapped(line, 0, columns) + "\n";
    return page;
}

}  // namespace hearsay::client
