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

std::uint64_t seconds_since(const std::string& time) {
    const std::uint64_t now_ms = os::unix_ms();
    const std::uint64_t then_ms = config::parse_timestamp(time).value_or(now_ms);
    return (now_ms - std::min(now_ms, then_ms)) / 1000;
}

}  // namespace

RunList::Hosts RunList::hosts_of(client::Client& daemon, const api::Run& run) const {
    const auto old = known_.find(run.id);
    if (old != known_.end() && !run.is_active && old->second.states == run.states)
        return old->second;
    Hosts hosts{run.states, Json::object(), run.created};
    for (api::Run& one : client::ask_for<api::Runs>(daemon, R"("run":)" + json_of(run.id)).runs) {
        hosts.states = one.states;
        for (const api::RunHost& host : one.hosts.value_or(std::vector<api::RunHost>())) {
            hosts.changed = std::max(hosts.changed, host.at);
            Json& names = hosts.names_by_state[host.state];
            if (names.size() == kRunNamesMax) continue;
            names.push_back({{"label", host.label.empty() ? host.id.substr(0, 8) : host.label},
                             {"exit", host.exit_code ? Json(*host.exit_code) : Json()}});
        }
    }
    return hosts;
}

Json RunList::json(client::Client& daemon) {
    const auto reply = client::ask_for<api::Runs>(daemon, R"("brief":true)");
    std::map<std::string, Hosts> listed;
    Json runs = Json::array();
    for (const api::Run& run : reply.runs) {
        const Hosts& hosts = listed[run.id] = hosts_of(daemon, run);
        Json states = Json::object();
        for (const auto& [state, count] : hosts.states) states[state] = count;
        runs.push_back({{"id", run.id},
                        {"user", run.user},
                        {"created", run.created},
                        {"active", run.is_active},
                        {"age", seconds_since(hosts.changed)},
                        {"states", std::move(states)},
                        {"hosts", hosts.names_by_state}});
    }
    known_ = std::move(listed);
    return {{"count", reply.count}, {"runs", std::move(runs)}};
}

}  // namespace hearsay::web
