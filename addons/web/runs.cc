#include "addons/web/runs.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/replies.h"
#include "config/text/timestamp.h"
#include "os/clock.h"

namespace hearsay::web {
namespace {

// Of each state of a run. 50 runs on 1,000 hosts would be a megabyte in every answer.
constexpr std::size_t kRunNamesMax = 20;
constexpr std::uint64_t kRecentSeconds = 3600;  // kRecent in page/listings.js

std::uint64_t seconds_since(const std::string& time) {
    const std::uint64_t now_ms = os::unix_ms();
    const std::uint64_t then_ms = config::parse_timestamp(time).value_or(now_ms);
    return (now_ms - std::min(now_ms, then_ms)) / 1000;
}

// A run of any age may have failed just now, and only the list of its hosts says when.
std::vector<api::Run> ask_unsuccessful(client::Client& daemon) {
    std::vector<api::Run> runs = client::ask_for<api::Runs>(daemon).runs;
    std::erase_if(runs, [](const api::Run& run) {
        return std::ranges::all_of(run.states, [](const auto& each) { return each.first == "ok"; });
    });
    return runs;
}

}  // namespace

RunList::Hosts RunList::take_hosts(client::Client& daemon, const api::Run& run) {
    const auto old = known_.find(run.id);
    if (old != known_.end() && !run.is_active && old->second.states == run.states)
        return std::move(known_.extract(old).mapped());
    Hosts hosts{run.states, Json::object(), run.created};
    for (api::Run& one : client::ask_for<api::Runs>(daemon, R"("run":)" + json_of(run.id)).runs) {
        hosts.states = one.states;
        for (const api::RunHost& host : one.hosts.value_or(std::vector<api::RunHost>())) {
            // For a host that has let a queued run expire, `at` is when the run was queued.
            const bool has_expired = host.cause == "expired" && one.until;
            hosts.changed = std::max(hosts.changed, has_expired ? *one.until : host.at);
            Json& names = hosts.names_by_state[host.state];
            if (names.size() == kRunNamesMax) continue;
            names.push_back({{"label", host.label.empty() ? host.id.substr(0, 8) : host.label},
                             {"exit", host.exit_code ? Json(*host.exit_code) : Json()}});
        }
    }
    return hosts;
}

Json RunList::json(client::Client& daemon) {
    auto reply = client::ask_for<api::Runs>(daemon, R"("brief":true)");
    const std::size_t newest = reply.runs.size();
    if (reply.count > newest) {
        const auto& all = unsuccessful_.get([&] { return ask_unsuccessful(daemon); });
        reply.runs.insert(reply.runs.end(), all.begin(), all.end());
    }
    std::map<std::string, Hosts> listed;
    Json runs = Json::array();
    for (const api::Run& run : reply.runs) {
        if (listed.contains(run.id)) continue;
        const Hosts& hosts = listed[run.id] = take_hosts(daemon, run);
        const std::uint64_t age = seconds_since(hosts.changed);
        if (listed.size() > newest && !run.is_active && age >= kRecentSeconds) continue;
        Json states = Json::object();
        for (const auto& [state, count] : hosts.states) states[state] = count;
        runs.push_back({{"id", run.id},
                        {"user", run.user},
                        {"created", run.created},
                        {"active", run.is_active},
                        {"age", age},
                        {"states", std::move(states)},
                        {"hosts", hosts.names_by_state}});
    }
    known_ = std::move(listed);
    return {{"count", reply.count}, {"runs", std::move(runs)}};
}

}  // namespace hearsay::web
