#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/members.h"
#include "api/rules.h"
#include "api/values.h"
#include "client/hearsay.hpp"
#include "config/text/host_selector.h"
#include "platform/clock.h"

namespace hearsay::platform {

using HostState = api::MemberState;

struct Host {
    std::string short_key;
    std::string name;
    std::string label;
    HostState state = HostState::alive;
    std::vector<std::string> addresses;
    std::uint64_t epoch = 0;  // grows with each start of its daemon
    Moment since = {};        // of its state; for this host, when it started or joined
    bool is_draining = false;

    bool is_gone() const { return api::is_gone(state); }
};

// What one host says about a key.
struct Said {
    std::string text;
    std::string since;
    bool is_held = false;  // it ends with the program that has set it
};
using SaidByHost = std::map<std::string, Said>;

// What the daemon of this host knows of hosts, values and rules, read from its replies. Every
// service decodes them here. Hosts are named by their ids.
class NetworkState {
public:
    // As it is now, with the values whose keys match. Throws client::Error.
    static NetworkState ask(client::Client& client, const std::vector<std::string>& keys);

    // Both throw client::Error.
    void ask_members(client::Client& client);
    void ask_rules(client::Client& client);

    void take_members(const api::Members& reply);
    void take_rules(const api::Rules& reply);
    void take_value(const api::Value& value);
    void take_completeness(bool of_values) { is_complete_ = of_values; }
    // The number of hosts that `select` lists, which includes this one and those that are offline.
    void take_expected(std::size_t count) { remembers_nobody_ = count <= 1; }

    // Empty: this host is in no network.
    const std::string& self() const { return self_; }
    // A value may be told before its host is: that one is alive, and has no name yet.
    const Host& host(const std::string& id) const;
    const std::map<std::string, Host>& hosts() const { return hosts_; }
    bool has_link() const { return has_link_; }
    bool has_other(HostState state) const;
    // The daemon has caught up, so a host or value that is not here does not exist.
    bool is_complete() const { return is_complete_; }
    // It is not complete, and api::kSyncPatience is not over. A host that has never met another may
    // be the only one, and waits only for a beacon.
    bool is_catching_up(Moment now) const;
    // The daemon is still making its first links, and its programs are still connecting.
    bool has_just_arrived(Moment now) const;
    // It is not complete, or that host has just arrived, and its values may follow.
    bool may_lack_values_of(const Host& other, Moment now) const;

    // Null: unknown, as for a host that the daemon has yet to meet. An outsider has no roles.
    const std::vector<std::string>* roles_of(const std::string& id) const;
    // It is banned, or waits to be admitted.
    bool is_outsider(const std::string& id) const { return outsiders_.contains(id); }
    bool is_banned(const std::string& id) const { return banned_.contains(id); }
    bool has_rules() const { return !roles_of_host_.empty(); }
    bool is_role(const std::string& word) const;
    // It is both a role that a host has and the name of a host.
    bool is_ambiguous(const std::string& word) const;
    // Valid until this state changes or `id` ends.
    config::HostFacts facts_of(const std::string& id) const;

    // Why grants do not apply to this network, with the fix; empty: they do. See pin_network().
    const std::string& distrust() const { return distrust_; }
    // config::selects() for a word that grants a right. While the network is not trusted, only
    // keys count, and "*" if the daemon allows it. A word that begins a known key is never a name:
    // a host chooses its own. A confirmed name selects only its key.
    bool selects(const config::SelectorPolicy& policy, std::string_view word,
                 const config::HostFacts& host) const;

    const std::map<std::string, SaidByHost>& values() const { return values_; }
    const SaidByHost& about(const std::string& key) const;
    // Empty: it says nothing.
    std::string said_by(const std::string& id, const std::string& key) const;
    // By the keeper's rules. The daemon judges a value when it comes; a rule may be younger.
    bool allows(const std::string& id, const std::string& key) const;

private:
    using RolesBy = std::map<std::string, std::vector<std::string>>;

    bool begins_known_key(std::string_view word) const;

    std::string self_;
    std::string distrust_;
    bool allows_wildcard_ = false;
    bool has_link_ = false;
    bool remembers_nobody_ = false;
    bool is_complete_ = false;
    std::map<std::string, Host> hosts_;
    std::map<std::string, SaidByHost> values_;
    RolesBy roles_of_host_;
    std::set<std::string> outsiders_;
    std::set<std::string> banned_;
    std::map<std::string, std::set<std::string>, std::less<>> name_owners_;
    RolesBy roles_for_pattern_;
};

}  // namespace hearsay::platform
