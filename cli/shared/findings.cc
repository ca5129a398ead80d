#include "cli/shared/findings.h"

#include <cstdio>

#include "cli/shared/screen.h"

namespace hearsay::client {

std::vector<Finding> findings_in(const api::Health& health) {
    std::vector<Finding> findings;
    for (const api::Finding& one : health.findings)
        findings.push_back({one.code, one.text, one.commands, one.severity == "notice"});
    return findings;
}

void print_finding(const Finding& finding, const std::string& mark, int indent) {
    const std::string text =
        wrapped(printable(finding.text), static_cast<std::size_t>(indent) + 2, terminal_columns());
    std::printf("%*s%s %s\n", indent, "", mark.c_str(), text.c_str());
    for (const std::string& command : finding.commands)
        std::printf("%*s    %s\n", indent, "", printable(command).c_str());
}

}  // namespace hearsay::client
