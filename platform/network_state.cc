#include "platform/network_state.h"

#include <algorithm>

#include "api/sync.h"
#include "client/replies.h"
#include "config/text/acl.h"
#include "config/text/typed.h"

namespace hearsay::platform {
namespace {

// A host that has arrived makes its links and spreads its values in a fraction of this. The sync
// state does not cover that: it is about what a neighbour had when its link opened.
constexpr Span kArrivalTime = 2s;

}  // namespace

NetworkState NetworkState::ask(client::Client& client, const std::vector<std::string>& keys) {
    NetworkState state;
    const auto reply = client::ask_for<api::Values>(client, R"("keys":)" + json_list_of(keys));
    for (const api::Value& value : reply.values) state.take_value(value);
    state.take_completeness(reply.is_complete);
    if (state.values_.empty()) return state;
    state.ask_members(client);
    state.ask_rules(client);
    return state;
}

void NetworkState::ask_members(client::Client& client) {
    take_members(client::ask_for<api::Members>(client));
}

void NetworkState::ask_rules(client::Client& client) {
    take_rules(client::ask_for<api::Rules>(client));
}

void NetworkState::take_members(const api::Members& reply) {
    hosts_.clear();
    self_.clear();
    has_link_ = false;
    const Moment now = moment_now();
    for (const api::Member& member : reply.members) {
        // A state of a later version is neither known to be alive nor known to be gone.
        const HostState state =
            member.state == HostState::unknown ? HostState::suspect : member.state;
        hosts_[member.id] = {member.short_id, member.name,      member.label,
                             state,           member.addresses, member.epoch};
        hosts_[member.id].since = now - std::chrono::duration_cast<Span>(member.age);
        hosts_[member.id].is_draining = member.is_draining;
        if (member.is_self) self_ = member.id;
        if (member.is_linked) has_link_ = true;
    }
}

void NetworkState::take_rules(const api::Rules& reply) {
    roles_of_host_.clear();
    roles_for_pattern_.clear();
    outsiders_.clear();
    banned_.clear();
    name_owners_.clear();
    distrust_ = reply.untrusted;
    allows_wildcard_ = reply.allows_wildcard;
    for (const api::ListedHost& listed : reply.hosts) {
        const bool is_in = listed.standing == api::Standing::in;
        roles_of_host_[listed.id] = is_in ? listed.roles : std::vector<std::string>();
        if (!is_in) outsiders_.insert(listed.id);
        if (listed.standing == api::Standing::out) banned_.insert(listed.id);
        if (listed.is_confirmed) name_owners_[listed.listed_name].insert(listed.id);
    }
    for (const api::TopicRule& rule : reply.topics) roles_for_pattern_[rule.topic] = rule.roles;
}

void NetworkState::take_value(const api::Value& value) {
    SaidByHost& said = values_[value.key];
    if (value.text)
        said[value.host] = {*value.text, value.since, value.is_held};
    else
        said.erase(value.host);
    if (said.empty()) values_.erase(value.key);
}

const Host& NetworkState::host(const std::string& id) const {
    static const Host unknown;
    const auto found = hosts_.find(id);
    return found == hosts_.end() ? unknown : found->second;
}

bool NetworkState::has_other(HostState state) const {
    return std::ranges::any_of(hosts_, [&](const auto& each) {
        return each.first != self_ && each.second.state == state;
    });
}

bool NetworkState::has_just_arrived(Moment now) const {
    return now - host(self_).since < (has_link_ ? kArrivalTime : Span(api::kAssumedSyncTime));
}

bool NetworkState::is_catching_up(Moment now) const {
    const Span patience =
        remembers_nobody_ && !has_link_ ? api::kAssumedSyncTime : api::kSyncPatience;
    return !is_complete_ && now - host(self_).since < patience;
}

bool NetworkState::may_lack_values_of(const Host& other, Moment now) const {
    if (other.short_key != host(self_).short_key && !is_complete_) return true;
    return other.state == HostState::alive && now - other.since < kArrivalTime;
}

const std::vector<std::string>* NetworkState::roles_of(const std::string& id) const {
    const auto found = roles_of_host_.find(id);
    return found == roles_of_host_.end() ? nullptr : &found->second;
}

bool NetworkState::is_role(const std::string& word) const {
    return std::ranges::any_of(roles_of_host_, [&](const auto& each) {
        return std::ranges::count(each.second, word) > 0;
    });
}

bool NetworkState::is_ambiguous(const std::string& word) const {
    return is_role(word) && std::ranges::any_of(hosts_, [&](const auto& each) {
               return config::small_letters(each.second.name) == word;
           });
}

config::HostFacts NetworkState::facts_of(const std::string& id) const {
    config::HostFacts facts{id, host(id).name, host(id).label, {}};
    if (const auto* const roles = roles_of(id)) facts.roles = *roles;
    return facts;
}

bool NetworkState::selects(const config::SelectorPolicy& policy, std::string_view word,
                           const config::HostFacts& host) const {
    const bool is_long = word.size() >= config::kGrantKeyPrefixMin;
    if (!distrust_.empty() && !(allows_wildcard_ && word == "*"))
        return is_long && host.key.starts_with(word);
    if (!config::selects(policy, word, host)) return false;
    if (config::selects(policy, word, {host.key, {}, {}, host.roles})) return true;
    // Only its name matches. A host chooses that itself, and must not pass for a key or a role.
    const auto owners = name_owners_.find(word);
    const bool is_anothers =
        owners != name_owners_.end() && !owners->second.contains(std::string(host.key));
    return !is_anothers && !(is_long && begins_known_key(word)) &&
           !(policy.accepts_bare_role && is_role(std::string(word)));
}

bool NetworkState::begins_known_key(std::string_view word) const {
    const auto begins_one_of = [&](const auto& by_key) {
        const auto next = by_key.lower_bound(std::string(word));
        return next != by_key.end() && next->first.starts_with(word);
    };
    return begins_one_of(hosts_) || begins_one_of(roles_of_host_);
}

const SaidByHost& NetworkState::about(const std::string& key) const {
    static const SaidByHost nothing;
    const auto found = values_.find(key);
    return found == values_.end() ? nothing : found->second;
}

std::string NetworkState::said_by(const std::string& id, const std::string& key) const {
    const SaidByHost& said = about(key);
    const auto found = said.find(id);
    return found == said.end() ? "" : found->second.text;
}

bool NetworkState::allows(const std::string& id, const std::string& key) const {
    const auto own = roles_of_host_.find(id);
    const std::vector<std::string> none;
    return config::acls_allow(roles_for_pattern_, own == roles_of_host_.end() ? none : own->second,
                              key);
}

}  // namespace hearsay::platform
