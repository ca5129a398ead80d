#include "cli/run/tally.h"

#include <algorithm>
#include <cstring>
#include <sstream>

#include "cli/run/live_output.h"
#include "cli/shared/sending.h"

namespace hearsay::client {
namespace {

// bench7 before bench12.
bool is_before_by_name(const std::string& a, const std::string& b) {
    return strverscmp(a.c_str(), b.c_str()) < 0;
}

std::vector<std::string> output_lines(const std::string& output) {
    std::vector<std::string> lines;
    std::istringstream text(output.substr(0, output.find_last_not_of("\r\n") + 1));
    for (std::string line; std::getline(text, line);) append_shown_line(lines.emplace_back(), line);
    return lines;
}

// What the line of a host on standard output leaves unsaid.
std::vector<std::string> notes_on(const RunReport& report, std::uint64_t dropped) {
    std::vector<std::string> notes;
    const std::string plain = "ended with " + std::to_string(report.exit_code);
    if (is_result(report.status) ? report.exit_code >= 0 && report.why.size() > plain.size()
                                 : !report.why.empty() && report.cause != "not_running")
        notes.push_back(printable(report.why));
    if (report.capped_timeout_s != 0)
        notes.push_back("--timeout is capped at " + std::to_string(report.capped_timeout_s) +
                        " s, the `timeout` of its [[run]] table");
    if (dropped != 0) notes.push_back(std::to_string(dropped) + " bytes of output were lost");
    return notes;
}

// A host without hearsay-handlers may give no cause.
bool lacks_grant(const RunReport& report) {
    return report.status == RunState::refused &&
           (report.cause == "not_in_from" || report.cause == "no_run_table" ||
            report.cause.empty());
}

}  // namespace

void RunTally::note(const hearsay_run_host& host, const Json& details) {
    RunReport report{api::from_word<RunState>(host.status),
                     host.why,
                     host.exit_code,
                     "",
                     {host.output, host.output_size}};
    report.cause = details.at("cause");
    if (const Json& limit = details.at("capped_timeout"); !limit.is_null())
        report.capped_timeout_s = limit;
    hosts_[host.host] = {host.label, std::move(report), details.at("dropped")};
}

template <typename Predicate>
std::vector<std::string> RunTally::labels_where(Predicate is_wanted) const {
    std::vector<std::string> labels;
    for (const auto& [id, host] : hosts_)
        if (is_wanted(host.report)) labels.push_back(host.label);
    std::ranges::sort(labels, is_before_by_name);
    return labels;
}

std::vector<std::string> RunTally::with(std::initializer_list<RunState> statuses) const {
    return labels_where(
        [&](const RunReport& report) { return std::ranges::count(statuses, report.status) > 0; });
}

std::string RunTally::progress() const {
    std::string text = std::to_string(with({RunState::ok}).size()) + " of " +
                       std::to_string(size()) + " done, " +
                       std::to_string(with({RunState::failed}).size()) + " failed, " +
                       std::to_string(with({RunState::running}).size()) + " running";
    for (const RunState status : {RunState::rebooting, RunState::checking})
        if (const std::size_t count = with({status}).size(); count > 0)
            text += ", " + std::to_string(count) + " " + name_of(status);
    return text;
}

std::string RunTally::text(const Painter& paint) const {
    std::string outputs;
    std::string failures;
    for (const auto& [labels, report] : groups()) {
        const std::string names =
            all_of(labels) +
            (labels.size() > 1 ? " (" + std::to_string(labels.size()) + " hosts)" : "");
        const std::string head =
            paint(report.status == RunState::ok ? Color::green : Color::red, names) + ": " +
            (report.exit_code < 0 ? printable(report.why)
                                  : "exit " + std::to_string(report.exit_code));
        const std::vector<std::string> lines = output_lines(report.output);
        if (report.status != RunState::ok)
            failures += head + (lines.empty() ? "" : ", \"" + lines.back() + "\"") + "\n";
        if (report.status != RunState::ok && lines.size() < 2) continue;
        outputs += head + "\n";
        for (const std::string& line : lines) outputs += "  " + line + "\n";
    }
    const auto name = [&](const char* what, const std::vector<std::string>& labels) {
        if (!labels.empty()) failures += paint(Color::yellow, what) + ": " + all_of(labels) + "\n";
    };
    const auto refused = [&](bool is_stopped) {
        return labels_where([&](const RunReport& report) {
            return report.status == RunState::refused &&
                   (report.cause == "not_running") == is_stopped;
        });
    };
    name("goes on", with({RunState::running}));
    name("ran it, not back yet", with({RunState::rebooting}));
    name("ran it, not healthy yet", with({RunState::checking}));
    name("went away, may have run it", with({RunState::lost}));
    name("not run", with({RunState::skipped, RunState::waiting}));
    name("does not allow it", refused(false));
    name("hearsay-handlers is not running", refused(true));
    name("silent", with({RunState::silent, RunState::asked}));
    name("off", with({RunState::off}));
    const auto queued = [&](bool waits_for_files) {
        return labels_where([&](const RunReport& report) {
            return report.status == RunState::later && (report.cause == "files") == waits_for_files;
        });
    };
    name("off, will run it", queued(false));
    name("waits for a file", queued(true));
    return outputs + failures;
}

std::string RunTally::notes() const {
    std::map<std::string, std::vector<std::string>> labels_by_note;
    bool is_any_stopped = false;
    for (const auto& [id, host] : hosts_) {
        for (const std::string& note : notes_on(host.report, host.dropped))
            labels_by_note[note].push_back(host.label);
        is_any_stopped |=
            host.report.status == RunState::refused && host.report.cause == "not_running";
    }
    std::string text;
    for (auto& [note, labels] : labels_by_note) {
        std::ranges::sort(labels, is_before_by_name);
        text += "hearsay: " + some_of(labels) + ": " + note + "\n";
    }
    if (is_any_stopped) text += "hearsay: start it there: sudo systemctl start hearsay-handlers\n";
    return text;
}

std::vector<std::string> RunTally::without_grant() const { return labels_where(lacks_grant); }

std::vector<RunTally::Group> RunTally::groups() const {
    std::vector<Group> all;
    for (const auto& [id, host] : hosts_) {
        const RunReport& report = host.report;
        if (!is_result(report.status)) continue;
        auto same = std::ranges::find_if(all, [&](const Group& group) {
            const RunReport& other = group.second;
            return report.status == other.status && report.exit_code == other.exit_code &&
                   (report.exit_code >= 0 || report.why == other.why) &&
                   report.output == other.output;
        });
        if (same == all.end()) same = all.insert(same, Group{{}, report});
        same->first.insert(std::ranges::upper_bound(same->first, host.label, is_before_by_name),
                           host.label);
    }
    std::ranges::sort(all, [](const Group& a, const Group& b) {
        return a.first.size() != b.first.size() ? a.first.size() > b.first.size()
                                                : is_before_by_name(a.first[0], b.first[0]);
    });
    return all;
}

}  // namespace hearsay::client
