#include "daemon/messaging/hosts/known_hosts.h"

#include <algorithm>

#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "config/text/host_selector.h"
#include "config/text/typed.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/hosts/members.h"

namespace hearsay::host {
namespace {

using KnownHost = KnownHosts::Host;
using HostUse = KnownHosts::Use;

bool is_called_by_key(const KnownHost& host, std::string_view word) {
    return host.has_key_prefix(word.substr(word.rfind('#') + 1));
}

std::string name_stem(std::string_view name) {
    return config::small_letters(name.substr(0, name.find_first_of(".#")));
}

bool is_called_by_name(const KnownHost& host, std::string_view word) {
    return word.find('#') == word.npos && name_stem(word) == name_stem(host.member.name);
}

bool is_proved(const KnownHost& host) {
    return !host.listed_name.empty() && host.listed_name == host.member.name;
}

bool is_renamed(const KnownHost& host) { return !host.listed_name.empty() && !is_proved(host); }

bool is_for_sending(HostUse use) {
    return use == HostUse::live || use == HostUse::brief || use == HostUse::kept;
}

bool is_within_reach(const KnownHost& host, HostUse use, std::string_view word) {
    if (!is_for_sending(use)) return true;
    if (host.source == KnownHost::Source::member) return true;
    return host.source == KnownHost::Source::remembered &&
           ((use != HostUse::brief && !host.is_replaced) || is_called_by_key(host, word));
}

// Leaves those that pass, unless none does.
template <typename Passes>
void prefer(std::vector<const KnownHost*>& hosts, Passes passes) {
    if (std::ranges::any_of(hosts, passes)) std::erase_if(hosts, std::not_fn(passes));
}

// "KEY (offline)"
std::string described(const KnownHost& host) {
    std::string state = host.member.is_gone() ? "offline" : "online";
    if (host.standing == gossip::Standing::waiting) state = "not admitted";
    if (host.standing == gossip::Standing::out) state = "banned";
    if (is_renamed(host)) state += ", admitted as " + host.listed_name;
    return crypto::short_text(host.member.id) + " (" + state + ")";
}

std::string all_described(const std::vector<const KnownHost*>& hosts) {
    std::vector<std::string> texts;
    texts.reserve(hosts.size());
    for (const KnownHost* host : hosts) texts.push_back(described(*host));
    return some_of(texts);
}

ApiError not_admitted(const std::string& word, const KnownHost& host) {
    const char* const verb = host.standing == gossip::Standing::out ? "unban " : "accept ";
    return {"no_such_member", word + " is the host " + described(host) + "; on a keeper, `" +
                                  config::hint::sudo() + "hearsay network " + verb +
                                  crypto::short_text(host.member.id) + "` admits it"};
}

// Puts the owner of each name in the place of those that only use it. Returns one of these that may
// be the owner after a reinstall, or null.
const KnownHost* yield_to_owners(std::vector<const KnownHost*>& hosts, std::string_view word) {
    const KnownHost* online = nullptr;
    for (const KnownHost*& host : hosts) {
        if (host->name_owner == nullptr || !is_called_by_name(*host, word)) continue;
        if (!host->member.is_gone() && host->is_in() && !is_renamed(*host)) online = host;
        host = host->name_owner;
    }
    std::ranges::sort(hosts);
    hosts.erase(std::unique(hosts.begin(), hosts.end()), hosts.end());
    return online;
}

ApiError several_called(const std::string& word, const std::vector<const KnownHost*>& hosts) {
    const std::string network = config::hint::sudo() + "hearsay network ";
    return {"ambiguous_member", word + " is the name of " + all_described(hosts) +
                                    "; give the key of one. After a reinstall, on a keeper: `" +
                                    network + "ban OLD_KEY` and `" + network + "accept NEW_KEY`"};
}

}  // namespace

ApiError name_is_anothers(const std::string& word, const KnownHost& owner, const KnownHost& other) {
    return {"ambiguous_member",
            word + " is the confirmed name of " + described(owner) + ", and not of " +
                described(other) +
                "; give a key, or confirm it for that host on a keeper: " + config::hint::sudo() +
                "hearsay network accept " + crypto::short_text(other.member.id)};
}

bool KnownHosts::Host::has_key_prefix(std::string_view word) const {
    return crypto::to_text(member.id).starts_with(config::small_letters(word));
}

KnownHosts::KnownHosts(const NodePort& target) : keeping_(target.keeping()) {
    gossip::Snapshot named = target.snapshot();
    for (const gossip::MemberSnapshot& member : named.members) add(member, Host::Source::member);
    const std::vector<RememberedHost> roll = target.remembered_hosts();
    for (const RememberedHost& remembered : roll) {
        if (remembered.is_secondhand) continue;
        Host& host = add(remembered.member, Host::Source::remembered);
        host.is_replaced = remembered.is_replaced && host.member.is_gone();
        host.last_day = remembered.last_day;
        host.has_lost_name = host.is_replaced && remembered.is_inherited;
    }
    for (const gossip::KeepingSnapshot::Host& listed : keeping_.hosts) {
        gossip::MemberSnapshot gone;
        gone.id = listed.id;
        gone.name = listed.name;
        gone.state = gossip::MemberState::failed;
        Host& host = add(gone, Host::Source::listed);
        host.standing = listed.standing;
        host.listed_name = listed.listed_name;
        if (listed.is_confirmed) host.confirmed_name = listed.listed_name;
        host.roles = listed.roles;
        host.is_decided = listed.by != gossip::DecidedBy::nobody;
    }
    for (const RememberedHost& remembered : roll) {
        if (!remembered.is_secondhand || remembered.is_replaced) continue;
        Host& host = add(remembered.member, Host::Source::listed);
        if (host.source != Host::Source::listed) continue;
        host.is_secondhand = true;
        host.last_day = remembered.last_day;
        host.member = remembered.member;
        if (!host.listed_name.empty()) host.member.name = host.listed_name;
    }
    label_hosts(std::move(named));
    find_name_owners();
}

void KnownHosts::find_name_owners() {
    std::map<std::string, const Host*> owners;
    for (const Host& host : hosts_)
        if (!host.confirmed_name.empty() && !host.has_lost_name)
            owners[config::small_letters(host.confirmed_name)] = &host;
    for (Host& host : hosts_) {
        const std::string name = config::small_letters(host.member.name);
        const auto owner = owners.find(name);
        if (owner != owners.end() && config::small_letters(host.confirmed_name) != name)
            host.name_owner = owner->second;
    }
}

// A member has the label that `members` shows. Another host yields its name to a member.
void KnownHosts::label_hosts(gossip::Snapshot members) {
    auto labels = labels_of(members);
    const std::size_t member_count = members.members.size();
    for (Host& host : hosts_) {
        host.label = host.source == Host::Source::member ? labels[host.member.id] : "";
        if (host.label.empty()) host.label = host.member.name;
        if (host.source == Host::Source::remembered) members.members.push_back(host.member);
    }
    if (members.members.size() == member_count) return;
    labels = labels_of(members);
    for (Host& host : hosts_)
        if (host.source == Host::Source::remembered) host.label = labels[host.member.id];
}

KnownHosts::Host& KnownHosts::add(const gossip::MemberSnapshot& member, Host::Source source) {
    const auto [found, is_new] = index_.try_emplace(member.id, hosts_.size());
    if (is_new) hosts_.push_back({member, source});
    Host& host = hosts_[found->second];
    if (host.member.name.empty()) {  // only its goodbye is known
        host.member.name = member.name;
        if (source != Host::Source::listed) host.member.tags = member.tags;
    }
    return host;
}

const KnownHosts::Host* KnownHosts::with_key(const crypto::NodeId& id) const {
    const auto found = index_.find(id);
    return found == index_.end() ? nullptr : &hosts_[found->second];
}

bool KnownHosts::is_role(std::string_view word) const {
    if (!roles_) {
        auto& roles = roles_.emplace();
        const auto add_roles_of = [&](const auto& entries) {
            for (const auto& entry : entries) roles.insert(entry.roles.begin(), entry.roles.end());
        };
        add_roles_of(keeping_.hosts);
        add_roles_of(keeping_.rules);
        add_roles_of(keeping_.invitations);
    }
    return roles_->contains(word);
}

// At least those that members_called() can find for the word, in the order of all().
KnownHosts::Hosts KnownHosts::candidates(const std::string& word) const {
    Hosts found;
    if (config::parse_endpoint(word, std::uint16_t{0})) {
        for (const Host& host : hosts_) found.push_back(&host);
        return found;
    }
    if (by_text_.empty())
        for (const Host& host : hosts_) {
            by_text_.emplace(crypto::to_text(host.member.id), &host);
            by_text_.emplace(name_stem(host.member.name), &host);
        }
    const std::string stem = name_stem(word);
    const bool may_begin_key = stem.size() >= config::selectors::kMember.key_prefix_min;
    for (auto entry = by_text_.lower_bound(stem);
         entry != by_text_.end() &&
         (may_begin_key ? entry->first.starts_with(stem) : entry->first == stem);
         ++entry)
        found.push_back(entry->second);
    std::ranges::sort(found);
    found.erase(std::unique(found.begin(), found.end()), found.end());
    return found;
}

KnownHosts::Hosts KnownHosts::matching(const std::string& word) const {
    if (const auto id = crypto::node_id_from_text(word); id && index_.contains(*id))
        return {with_key(*id)};
    // So much of a key means its host, also if that has been renamed since.
    const std::string key = word.substr(word.rfind('#') + 1);
    if (key != word && key.size() >= config::kGrantKeyPrefixMin) {
        Hosts found = candidates(key);
        std::erase_if(found, [&](const Host* host) { return !host->has_key_prefix(key); });
        return found;
    }
    std::vector<const gossip::MemberSnapshot*> members;
    for (const Host* host : candidates(word)) members.push_back(&host->member);
    Hosts found;
    for (const gossip::MemberSnapshot* member : members_called(members, word))
        found.push_back(with_key(member->id));
    return found;
}

KnownHosts::Hosts KnownHosts::namesakes_of(const Host& host) const {
    Hosts found = candidates(host.member.name);
    std::erase_if(found, [&](const Host* other) {
        return other == &host || other->member.name != host.member.name || other->is_replaced ||
               other->standing == gossip::Standing::out ||
               (other->source == Host::Source::listed && other->listed_name.empty());
    });
    return found;
}

KnownHosts::Found KnownHosts::find(const std::string& word, Use use,
                                   std::vector<std::string>& warnings,
                                   std::string_view role) const {
    Hosts rivals = matching(word);
    std::erase_if(rivals, [&](const Host* host) {
        return host->is_secondhand && host->listed_name.empty() && !is_called_by_key(*host, word);
    });
    if (rivals.empty()) return {};
    Hosts found = rivals;
    const bool minds_owners = is_for_sending(use) || use == Use::grant;
    const Host* const namesake = minds_owners ? yield_to_owners(found, word) : nullptr;
    if (use == Use::revoke)
        prefer(found, [&](const Host* host) { return std::ranges::count(host->roles, role) > 0; });
    if (use == Use::ban) {  // the impostor may be the one that is meant
        prefer(found, [](const Host* host) { return host->standing != gossip::Standing::out; });
    } else {
        prefer(found, [&](const Host* host) { return host->is_in() != (use == Use::accept); });
        if (std::ranges::any_of(found, [](const Host* host) { return is_proved(*host); }))
            std::erase_if(found, [](const Host* host) { return is_renamed(*host); });
    }
    prefer(found, [&](const Host* host) { return is_within_reach(*host, use, word); });
    prefer(found, [](const Host* host) { return !host->member.is_gone(); });
    prefer(found, [](const Host* host) { return !host->is_replaced; });
    if (is_for_sending(use))
        prefer(found, [](const Host* host) { return host->source == Host::Source::member; });

    const Host& host = *found.front();
    // A role or a kept message may await the admission of a host, if its key says which.
    const bool needs_admission =
        use == Use::live || use == Use::brief ||
        ((use == Use::kept || use == Use::grant) && !is_called_by_key(host, word));
    if (!host.is_in() && needs_admission) return {nullptr, not_admitted(word, host)};
    const bool may_be_reinstalled = namesake != nullptr && host.member.is_gone();
    // A message that is not kept would reach neither of them.
    if (may_be_reinstalled &&
        (use == Use::grant || use == Use::brief || !is_within_reach(host, use, word)))
        return {nullptr, name_is_anothers(word, host, *namesake)};
    if (!is_within_reach(host, use, word))
        return {nullptr, ApiError{"no_such_member",
                                  word + " is the host " + described(host) +
                                      ", which is not among the members; see `hearsay members`"}};
    if (found.size() > 1) return {nullptr, ambiguous_member(found.size())};
    // "web1" has meant web1.example.com until that went offline.
    if (minds_owners && host.confirmed_name.empty() && word == host.member.name)
        for (const Host& other : hosts_)
            if (other.member.is_gone() && !other.has_lost_name &&
                name_stem(other.confirmed_name) == config::small_letters(word))
                return {nullptr, name_is_anothers(word, other, host)};

    // A banned host is settled, and one that only a keeper's daemon has seen once is not worth a
    // warning for ever.
    std::erase_if(rivals, [&](const Host* other) {
        return other == &host || other->standing == gossip::Standing::out ||
               (other->source == Host::Source::listed && !other->is_decided &&
                other->roles.empty());
    });
    if (!rivals.empty())
        warnings.push_back(word + " means the host " + described(host) + " here, and not " +
                           all_described(rivals) + "; give a key to choose");
    return {&host};
}

KnownHosts::Found KnownHosts::find_proved(const std::string& word) const {
    const Hosts called = matching(word);
    Hosts found;
    for (const Host* host : called)
        if (word.size() >= config::kGrantKeyPrefixMin && word.find('#') == word.npos &&
            is_called_by_key(*host, word))
            found.push_back(host);
    const bool is_by_name = found.empty();
    if (is_by_name)
        for (const Host& host : hosts_)
            if (host.is_in() && host.provable_name() == word) found.push_back(&host);
    if (found.size() == 1 && !found.front()->is_in())
        return {nullptr, not_admitted(word, *found.front())};
    // After a reinstall nobody could ever open what is sealed for the signed key.
    if (is_by_name && found.size() == 1 && found.front()->member.is_gone())
        for (const Host* host : called)
            if (host->member.name == word && host->is_in() && !host->member.is_gone() &&
                !is_renamed(*host))
                found.push_back(host);
    if (found.size() == 1) return {found.front()};
    if (!found.empty()) return {nullptr, several_called(word, found)};
    if (called.empty()) return {};
    return {
        nullptr,
        ApiError{
            "bad_recipient",
            "any host can call itself " + word + ", which now is " + all_described(called) +
                ". Give that key if `hearsay key show` prints it there, or confirm the name on a "
                "keeper: " +
                config::hint::sudo() + "hearsay network accept " +
                crypto::short_text(called.front()->member.id)}};
}

}  // namespace hearsay::host
