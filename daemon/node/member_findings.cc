#include <algorithm>
#include <cstdlib>

#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/node/findings.h"

namespace hearsay::host {
namespace {

using Labels = std::map<crypto::NodeId, std::string>;

// What NTP keeps on any network; more means that it does not run.
constexpr std::int64_t kOddClockMs = 1000;
// One sentence is for all that are alike, and names so many.
constexpr std::size_t kNamed = 3;

std::vector<std::string> failed_in(const gossip::Snapshot& snapshot, const Labels& labels) {
    std::vector<std::string> failed;
    for (const auto& member : snapshot.members)
        if (member.state == gossip::MemberState::failed)
            failed.push_back(labels.at(member.id).empty() ? crypto::short_text(member.id)
                                                          : labels.at(member.id));
    return failed;
}

// None when the median itself is off: then it is this host's clock that is wrong.
std::vector<std::string> odd_clocks_in(const gossip::Snapshot& snapshot, const Labels& labels) {
    const std::int64_t median = snapshot.clock_offset_ms.value_or(0);
    if (std::abs(median) >= kOddClockMs) return {};
    std::vector<std::string> odd;
    for (const auto& member : snapshot.members) {
        const std::int64_t offset = member.clock_offset_ms.value_or(median) - median;
        if (std::abs(offset) >= kOddClockMs)
            odd.push_back(labels.at(member.id) + " by " +
                          rounded(std::chrono::milliseconds(std::abs(offset))) +
                          (offset > 0 ? " ahead" : " behind"));
    }
    return odd;
}

std::string sharers_text(const SharedName& shared, const gossip::Snapshot& snapshot,
                         const Labels& labels) {
    std::vector<std::string> who;
    for (const crypto::NodeId& id : shared.members) {
        const auto member = std::find_if(snapshot.members.begin(), snapshot.members.end(),
                                         [&](const auto& each) { return each.id == id; });
        who.push_back(labels.at(id));
        if (member->is_self)
            who.back() += " (this host)";
        else if (!member->addresses.empty())
            who.back() += " at " + config::to_text(member->addresses.front());
    }
    return std::to_string(who.size()) + " members are called " + shared.name + ": " + some_of(who);
}

}  // namespace

void find_too_old_hosts(const NodeFacts& facts, std::vector<Finding>& findings) {
    Labels labels = labels_of(facts.snapshot);
    Labels too_old;
    for (const gossip::RefusedHost& host : facts.snapshot.refused_hosts) {
        std::string& label = too_old[host.id] = labels[host.id];
        if (label.empty() && facts.remembered_names.contains(host.id))
            label = facts.remembered_names.at(host.id);
        if (label.empty()) label = crypto::short_text(host.id) + " at " + config::to_text(host.at);
    }
    for (const gossip::MemberSnapshot& member : facts.snapshot.members)
        if (!member.is_gone() && member.is_too_old()) too_old[member.id] = labels[member.id];
    if (too_old.empty()) return;
    std::vector<std::string> names;
    for (const auto& [id, label] : too_old) names.push_back(label);
    std::ranges::sort(names);
    findings.push_back({"too_old",
                        Severity::error,
                        some_of(names) + (names.size() == 1 ? " runs" : " run") +
                            " a release before 0.6.0, which this host refuses. Upgrade every "
                            "host to 0.6.0 before any goes further",
                        {"hearsay version   # there"}});
}

void find_member_problems(const gossip::Snapshot& snapshot, std::vector<Finding>& findings) {
    const Labels labels = labels_of(snapshot);
    const auto note = [&](const char* code, std::string text, std::vector<std::string> commands) {
        findings.push_back({code, Severity::notice, std::move(text), std::move(commands)});
    };
    if (const auto failed = failed_in(snapshot, labels); !failed.empty())
        note("member_failed",
             some_of(failed) + (failed.size() == 1 ? " has failed" : " have failed"),
             {config::hint::status() + "   # there"});
    if (const auto odd = odd_clocks_in(snapshot, labels); !odd.empty())
        note("member_clock", "the clocks of these neighbours are wrong: " + some_of(odd),
             {"sudo timedatectl set-ntp true   # there"});
    const auto shared = find_shared_names(snapshot);
    for (std::size_t i = 0; i < std::min(shared.size(), kNamed); ++i)
        note("shared_name", sharers_text(shared[i], snapshot, labels),
             {config::hint::edit_config() + "   # node.name: a different one for each host",
              config::hint::restart_daemon() + "       # there"});
    if (shared.size() > kNamed)
        note("shared_name",
             std::to_string(shared.size() - kNamed) + " more names are shared by several members",
             {config::hint::sudo() + "hearsay members"});
}

}  // namespace hearsay::host
