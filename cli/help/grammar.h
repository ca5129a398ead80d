#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

#include "platform/json.h"

// Reads the parser's tables, from which the help pages and the shells' completions are made.
namespace hearsay::client {

// The words that call a command, such as "queue show". Empty for the program itself.
std::string command_path(const CLI::App& command);

// The commands directly below `command`, without the hidden ones.
std::vector<const CLI::App*> listed_commands(const CLI::App& command);

// What an option or a positional argument takes.
struct ValueSyntax {
    std::string name;                  // such as DURATION; empty for a plain flag
    bool is_optional = false;          // the value is given only as --flag=VALUE
    std::vector<std::string> choices;  // empty: the value is not one of a fixed set
    std::string range;                 // such as "1 to 256"; empty: no bound that people meet
};
ValueSyntax value_syntax(const CLI::Option& option);

// An array with `command` and all commands below it, for packaging/generate_completions.py.
Json grammar_of(const CLI::App& command);

}  // namespace hearsay::client
