#include "platform/network_state.h"

#include <algorithm>
#include <cstdlib>

#include "client/json_scan.h"
#include "config/text/glob.h"
#include "config/text/typed.h"
#include "platform/fields.h"

namespace hearsay::platform {
namespace {

// A daemon learns members and values from its first neighbour in a fraction of this.
constexpr Span kYouth = 2s;
// One that has none may have missed a beacon, of which one comes every five seconds.
constexpr Span kYouthAlone = 6s;

// A state of a later version is neither known to be alive nor known to be gone.
HostState host_state_of(const std::string& name) {
    if (name == "alive") return HostState::alive;
    if (name == "failed") return HostState::failed;
    return name == "left" ? HostState::left : HostState::suspect;
}

}  // namespace

NetworkState NetworkState::ask(client::Client& client, const std::vector<std::string>& keys) {
    NetworkState state;
    const std::string reply =
        client.request(Fields().text("op", "get").texts("keys", keys).object());
    for (const std::string_view value : list_at(reply, "values")) state.take_value(value);
    if (state.values_.empty()) return state;
    state.ask_members(client);
    state.ask_rules(client);
    return state;
}

void NetworkState::ask_members(client::Client& client) {
    take_members(client.request(R"({"op":"members"})"));
}

void NetworkState::ask_rules(client::Client& client) {
    take_rules(client.request(R"({"op":"network.rules"})"));
}

void NetworkState::take_members(std::string_view reply) {
    hosts_.clear();
    self_.clear();
    has_link_ = false;
    const Moment now = moment_now();
    for (const std::string_view member : list_at(reply, "members")) {
        const std::string id = text_at(member, "id");
        hosts_[id] = {text_at(member, "short"), text_at(member, "name"), text_at(member, "label"),
                      host_state_of(text_at(member, "state")), texts_at(member, "addresses")};
        hosts_[id].epoch = number_at(member, "epoch");
        const std::string age(client::json_member(member, "age"));
        hosts_[id].since =
            now - Span(static_cast<std::int64_t>(std::strtod(age.c_str(), nullptr) * 1000));
        if (flag_at(member, "self")) self_ = id;
        if (flag_at(member, "linked")) has_link_ = true;
    }
}

void NetworkState::take_rules(std::string_view reply) {
    roles_of_host_.clear();
    roles_for_pattern_.clear();
    outsiders_.clear();
    banned_.clear();
    distrust_ = text_at(reply, "untrusted");
    for (const std::string_view listed : list_at(reply, "hosts")) {
        const std::string id = text_at(listed, "id");
        const bool is_in = text_at(listed, "standing") == "in";
        roles_of_host_[id] = is_in ? texts_at(listed, "roles") : std::vector<std::string>();
        if (!is_in) outsiders_.insert(id);
        if (text_at(listed, "standing") == "out") banned_.insert(id);
    }
    for (const std::string_view rule : list_at(reply, "topics"))
        roles_for_pattern_[text_at(rule, "topic")] = texts_at(rule, "roles");
}

void NetworkState::take_value(std::string_view value) {
    const std::string key = text_at(value, "key");
    const std::string id = text_at(value, "host");
    SaidByHost& said = values_[key];
    if (const auto text = client::json_text(client::json_member(value, "value")))
        said[id] = {*text, text_at(value, "since"), flag_at(value, "while_connected")};
    else
        said.erase(id);
    if (said.empty()) values_.erase(key);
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

bool NetworkState::is_young(Moment now) const {
    return now - host(self_).since < (has_link_ ? kYouth : kYouthAlone);
}

bool NetworkState::may_lack_values_of(const Host& other, Moment now) const {
    return is_young(now) || (other.state == HostState::alive && now - other.since < kYouth);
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
    if (!distrust_.empty()) return is_long && host.key.starts_with(word);
    if (!config::selects(policy, word, host)) return false;
    return !is_long || !begins_known_key(word) ||
           config::selects(policy, word, {host.key, {}, {}, host.roles});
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
    for (const auto& [pattern, needed] : roles_for_pattern_) {
        if (needed.empty() || !config::glob_matches(pattern, key)) continue;
        if (own == roles_of_host_.end()) return false;
        if (std::ranges::find_first_of(needed, own->second) == needed.end()) return false;
    }
    return true;
}

}  // namespace hearsay::platform
