#include "cli/setup/report.h"

#include <cstdio>

#include "cli/shared/visit.h"

namespace hearsay::client::setup {

void Report::add_change(const std::string& action, const std::string& target,
                        const std::string& detail) {
    changes_.push_back({{"action", action}, {"target", target}, {"detail", detail}});
    if (is_json_) return;
    std::printf("%s: %s %s%s%s\n", is_dry_run_ ? "would change" : "changed", action.c_str(),
                printable(target).c_str(), detail.empty() ? "" : ": ", printable(detail).c_str());
    std::fflush(stdout);
}

void Report::add_port(std::uint16_t port, const std::string& protocol, const std::string& purpose) {
    ports_.push_back({{"port", port}, {"protocol", protocol}, {"purpose", purpose}});
}

void Report::add_note(const std::string& text) { notes_.push_back(text); }

Json Report::to_json() const {
    return {{"changed", has_changes()}, {"dry_run", is_dry_run_}, {"changes", changes_},
            {"ports", ports_},          {"notes", notes_},        {"error", nullptr}};
}

void Report::print_success() const {
    if (is_json_) return print_json(to_json());
    if (!has_changes()) std::puts("Nothing to change.");
    std::string ports;
    for (const Json& port : ports_)
        ports += (ports.empty() ? "" : ", ") + port["port"].dump() + "/" +
                 port.value("protocol", "") + " (" + port.value("purpose", "") + ")";
    if (!ports.empty()) std::printf("Ports to open in a firewall: %s\n", ports.c_str());
    for (const Json& note : notes_) std::puts(printable(note.get<std::string>()).c_str());
}

void Report::print_failure(const std::string& error) const {
    if (!is_json_) return;
    Json json = to_json();
    json["error"] = error;
    print_json(json);
}

}  // namespace hearsay::client::setup
