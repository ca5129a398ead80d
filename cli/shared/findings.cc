#include "cli/shared/findings.h"

#include <cstdio>

#include "cli/shared/screen.h"

namespace hearsay::client {

std::vector<Finding> findings_in(const Json& reply) {
    std::vector<Finding> findings;
    if (const auto told = reply.find("findings"); told != reply.end()) {
        for (const Json& one : *told)
            findings.push_back({one["code"].get<std::string>(), one["text"].get<std::string>(),
                                one["commands"].get<std::vector<std::string>>(),
                                one["severity"] == "notice"});
    } else if (const auto health = reply.find("health"); health != reply.end()) {
        // Daemons before 0.2.0 may have sentences alone.
        for (const Json& sentence : *health)
            findings.push_back({"health", sentence.get<std::string>(), {}});
    }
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
