#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

// The command line of the daemon and of every service.
namespace hearsay::os {

struct Option {
    const char* name;  // without the dashes
    // Returns what is wrong with the value; empty: it is accepted.
    std::function<std::string(const std::string& value)> accept;
    bool has_value = true;
};

// `target` must outlive the option.
Option text_option(const char* name, std::optional<std::string>& target);
Option flag_option(const char* name, bool& target);

struct CommandLine {
    const char* program;
    const char* usage;
    std::vector<Option> options;  // beside -h, --help and --version
};

// Accepts `--name VALUE` and `--name=VALUE`. Returns an exit code if the program is done: 0 after
// --help or --version, EX_USAGE after a mistake, which it has explained.
std::optional<int> parse_arguments(const CommandLine& line, int count, char** words);

}  // namespace hearsay::os
