#include "os/arguments.h"

#include <getopt.h>
#include <sysexits.h>

#include <cstdio>

#include "config/text/escape.h"
#include "config/version.h"

namespace hearsay::os {
namespace {

// Values for getopt_long() that are no letters.
constexpr int kVersionOption = 256;
constexpr int kFirstOption = 257;

std::vector<option> getopt_table(const std::vector<Option>& options) {
    std::vector<option> table{{"help", no_argument, nullptr, 'h'},
                              {"version", no_argument, nullptr, kVersionOption}};
    int value = kFirstOption;
    for (const Option& each : options)
        table.push_back(
            {each.name, each.has_value ? required_argument : no_argument, nullptr, value++});
    table.emplace_back();
    return table;
}

int usage_error(const CommandLine& line, const std::string& text) {
    std::fprintf(stderr, "%s: %s\n%s", line.program, config::printable(text).c_str(), line.usage);
    return EX_USAGE;
}

}  // namespace

Option text_option(const char* name, std::optional<std::string>& target) {
    return {name, [&target](const std::string& value) {
                target = value;
                return std::string();
            }};
}

Option flag_option(const char* name, bool& target) {
    const auto accept = [&target](const std::string&) {
        target = true;
        return std::string();
    };
    return {name, accept, false};
}

std::optional<int> parse_arguments(const CommandLine& line, int count, char** words) {
    const std::vector<option> table = getopt_table(line.options);
    optind = 0;  // starts over
    for (int at = 1; at < count; at = optind) {
        const std::string word = words[at];
        const int found = getopt_long(count, words, "+:h", table.data(), nullptr);
        if (found == -1 && optind == count) break;  // a last "--"
        if (found == -1 || found == '?') return usage_error(line, "unknown argument " + word);
        if (found == ':') return usage_error(line, word + ": a value is missing");
        if (found == 'h') std::fputs(line.usage, stdout);
        if (found == kVersionOption) std::printf("%s %s\n", line.program, config::kVersion);
        if (found < kFirstOption) return 0;
        const Option& chosen = line.options[static_cast<std::size_t>(found - kFirstOption)];
        const std::string problem = chosen.accept(chosen.has_value ? optarg : "");
        if (!problem.empty())
            return usage_error(line, std::string("--") + chosen.name + ": " + problem);
    }
    return std::nullopt;
}

}  // namespace hearsay::os
