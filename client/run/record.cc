#include "client/run/record.h"

#include <algorithm>
#include <ctime>

#include "api/json/writer.h"
#include "api/runs.h"
#include "client/handle.h"
#include "client/replies.h"

namespace hearsay::client::runs {
namespace {

constexpr std::size_t kHostsInRequest = 256;
constexpr std::size_t kStoredSizeMax = 1024;  // of a command or a selection, by the daemon
constexpr std::size_t kWhySizeMax = 256;
constexpr std::size_t kCauseSizeMax = 24;

// A command may have any bytes, and a request only UTF-8.
std::string storable(std::string_view text, std::size_t size_max) {
    std::size_t size = std::min(text.size(), size_max);
    while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
    std::string kept(text.substr(0, size));
    if (!is_utf8(kept))
        std::ranges::replace_if(
            kept, [](char byte) { return (byte & 0x80) != 0; }, '?');
    return kept;
}

// A little more than the daemon stores, so that it knows when they were cut.
std::string storable_list(const std::vector<std::string>& words) {
    std::vector<std::string> kept;
    std::size_t size = 0;
    for (const std::string& word : words) {
        if (size > kStoredSizeMax) break;
        size += kept.emplace_back(storable(word, kStoredSizeMax + 4)).size() + 1;
    }
    return json_list_of(kept);
}

std::string state_members(const Host& host, bool is_staged) {
    const RunReport& report = host.report;
    // The daemon must not take such a host for one that the queued order will reach.
    const bool is_rolled = is_staged && !host.is_queued && !host.is_over();
    std::string members = R"("state":)" + json_of(name_of(report.status));
    if (report.exit_code >= 0) members += R"(,"exit":)" + std::to_string(report.exit_code);
    if (!report.why.empty()) members += R"(,"why":)" + json_of(storable(report.why, kWhySizeMax));
    // Another host wrote the cause, and the daemon refuses a request with any other word.
    const bool is_word =
        report.cause.size() <= kCauseSizeMax &&
        report.cause.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string::npos;
    if (is_rolled || is_word)
        members += R"(,"cause":)" + json_of(is_rolled ? "rolling" : report.cause);
    return members;
}

std::string condition_members(const api::RunConditions& conditions) {
    return R"("wait_reboot":)" + std::string(conditions.reboot ? "true" : "false") +
           R"(,"wait_healthy":)" + json_of(conditions.service) + R"(,"wait_timeout":)" +
           std::to_string(conditions.timeout_s);
}

// How long ago a time of the daemon was, which has this host's clock.
Span age_of(const std::string& time) {
    std::tm parts{};
    if (strptime(time.c_str(), "%Y-%m-%dT%H:%M:%S", &parts) == nullptr) return Span(0);
    // The fraction is not read, so the end of that second counts.
    return std::chrono::seconds(std::max<std::time_t>(0, std::time(nullptr) - timegm(&parts) - 1));
}

Host recorded_host(const api::RunHost& entry) {
    Host host{entry.id, entry.label};
    const std::uint64_t code = entry.exit_code.value_or(UINT64_MAX);
    host.recorded = {api::from_word<RunState>(entry.state), entry.why.value_or(""),
                     code <= 255 ? static_cast<int>(code) : -1};
    host.recorded->cause = entry.cause;
    host.recorded_at = Clock::now() - age_of(entry.at);
    host.reported = RunReport::read(api::decoded(entry.report_base64));
    return host;
}

}  // namespace

std::optional<Recorded> Recorded::read(Client& daemon, const std::string& id) try {
    const auto reply = ask_for<api::Runs>(daemon, R"("payloads":true,"run":)" + json_of(id));
    if (reply.runs.empty()) return std::nullopt;
    const api::Run& found = reply.runs[0];
    Recorded run{
        found.id, found.to, found.is_active, {}, found.conditions.value_or(api::RunConditions{})};
    for (const api::RunHost& entry : found.hosts.value_or(std::vector<api::RunHost>()))
        run.hosts.emplace(entry.id, recorded_host(entry));
    return run;
} catch (const Error& error) {
    if (error.name() != "no_such_run") throw;
    return std::nullopt;
}

void RecordWriter::drive(const Plan& plan) {
    id_ = plan.order.id;
    is_staged_ = plan.is_staged();
    const std::vector<std::string>& words = plan.order.words;
    opening_ = R"("to":)" + storable_list(plan.to) + R"(,"command":)" +
               (plan.secrecy == Secrecy::sealed ? storable_list({words[0]}) + R"(,"sealed":true)"
                                                : storable_list(words) + R"(,"sealed":false)");
    if (plan.needs && plan.later_ms != 0) {
        std::vector<std::string> offers;
        for (const api::RunFile& file : plan.order.files) offers.push_back(file.id);
        opening_ += R"(,"needs":)" + storable_list(offers);
    }
    if (plan.conditions().is_set()) opening_ += "," + condition_members(plan.conditions());
}

bool RecordWriter::write(const Hosts& hosts, bool waits_for_disk) try {
    if (id_.empty()) return true;
    const auto is_driving = [&] {
        return opening_.empty() || driving_connection_ == daemon_.get()->opened_at;
    };
    if (unwritten_.empty() && is_driving()) return true;
    if (!daemon_.is_connected())
        throw Error(HEARSAY_CLOSED, "this host's hearsayd is not running", "");
    if (!is_driving()) {
        send(opening_ + R"(,"wait":false)");
        driving_connection_ = daemon_.get()->opened_at;
        for (const auto& [id, host] : hosts) note(host);  // it may have crashed before writing
    }
    std::map<std::string, std::vector<const Host*>> by_state;
    for (const std::string& id : unwritten_)
        by_state[state_members(hosts.at(id), is_staged_)].push_back(&hosts.at(id));
    std::size_t left = unwritten_.size();
    for (const auto& [state, group] : by_state)
        for (std::size_t first = 0; first < group.size(); first += kHostsInRequest) {
            std::vector<std::string> keys;
            std::vector<std::string> labels;
            for (std::size_t i = first; i < std::min(group.size(), first + kHostsInRequest); ++i) {
                keys.push_back(group[i]->id);
                labels.push_back(group[i]->label);
            }
            left -= keys.size();
            send(state + R"(,"hosts":)" + json_list_of(keys) + R"(,"labels":)" +
                 json_list_of(labels) + (waits_for_disk && left == 0 ? "" : R"(,"wait":false)"));
        }
    unwritten_.clear();
    return true;
} catch (const Error& error) {
    if (error.name() != "cannot_write_state") throw;
    unwritten_.clear();  // only the last request waits for the disk
    return false;
}

void RecordWriter::release() {
    if (!opening_.empty() && daemon_.is_connected()) send(R"("on":false)");
    opening_.clear();
}

void RecordWriter::send(const std::string& members) {
    daemon_.request(R"({"op":"run.record","run":)" + json_of(id_) + "," + members + "}");
}

}  // namespace hearsay::client::runs
