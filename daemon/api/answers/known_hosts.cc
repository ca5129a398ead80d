#include "daemon/api/answers/known_hosts.h"

#include <algorithm>

#include "config/text/hint.h"
#include "config/text/host_selector.h"
#include "config/text/typed.h"
#include "daemon/api/answers/members.h"
#include "daemon/node/findings.h"
#include "daemon/node/labels.h"

namespace hearsay::host {
namespace {

using KnownHost = KnownHosts::Host;
using HostUse = KnownHosts::Use;

bool is_called_by_key(const KnownHost& host, std::string_view word) {
    const std::size_t mark = word.rfind('#');
    const std::string key = config::small_letters(std::string(word.substr(mark + 1)));
    return crypto::to_text(host.member.id).starts_with(key);
}

bool is_proved(const KnownHost& host) {
    return !host.listed_name.empty() && host.listed_name == host.member.name;
}

bool is_renamed(const KnownHost& host) { return !host.listed_name.empty() && !is_proved(host); }

bool is_within_reach(const KnownHost& host, HostUse use) {
    if (use == HostUse::live) return host.source == KnownHost::Source::member;
    return use != HostUse::kept || host.source <= KnownHost::Source::remembered;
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

ApiError several_called(const std::string& word, const std::vector<const KnownHost*>& hosts) {
    const std::string network = config::hint::sudo() + "hearsay network ";
    return {"ambiguous_member", word + " is the name of " + all_described(hosts) +
                                    "; give the key of one. After a reinstall, on a keeper: `" +
                                    network + "ban OLD_KEY` and `" + network + "accept NEW_KEY`"};
}

}  // namespace

KnownHosts::KnownHosts(const NodeCommands& target) : keeping_(target.keeping()) {
    gossip::Snapshot named = target.snapshot();
    auto labels = labels_of(named);
    for (const gossip::MemberSnapshot& member : named.members) add(member, Host::Source::member);
    for (const RememberedHost& host : target.remembered_hosts())
        add(host.member, host.is_replaced ? Host::Source::replaced : Host::Source::remembered);
    for (const gossip::KeepingSnapshot::Host& listed : keeping_.hosts) {
        gossip::MemberSnapshot gone;
        gone.id = listed.id;
        gone.name = listed.name;
        gone.state = gossip::MemberState::failed;
        Host& host = add(gone, Host::Source::listed);
        host.standing = listed.standing;
        host.listed_name = listed.listed_name;
        host.roles = listed.roles;
        host.is_decided = listed.by != gossip::DecidedBy::nobody;
    }
    for (Host& host : hosts_) {
        host.label = labels[host.member.id];
        if (host.source != Host::Source::member) host.label = host.member.name;
    }
}

KnownHosts::Host& KnownHosts::add(const gossip::MemberSnapshot& member, Host::Source source) {
    const auto [found, is_new] = index_.try_emplace(member.id, hosts_.size());
    if (is_new) hosts_.push_back({member, source});
    Host& host = hosts_[found->second];
    if (host.member.name.empty()) {  // only its goodbye is known
        host.member.name = member.name;
        if (source != Host::Source::listed) host.member.opens_sealed = member.opens_sealed;
    }
    return host;
}

bool KnownHosts::is_role(std::string_view word) const {
    const auto has_it = [&](const auto& entry) {
        return std::ranges::find(entry.roles, word) != entry.roles.end();
    };
    return std::ranges::any_of(keeping_.hosts, has_it) ||
           std::ranges::any_of(keeping_.rules, has_it) ||
           std::ranges::any_of(keeping_.invitations, has_it);
}

KnownHosts::Hosts KnownHosts::matching(const std::string& word) const {
    if (const auto id = crypto::node_id_from_text(word); id && index_.contains(*id))
        return {&hosts_[index_.at(*id)]};
    std::vector<const gossip::MemberSnapshot*> members;
    members.reserve(hosts_.size());
    for (const Host& host : hosts_) members.push_back(&host.member);
    Hosts found;
    for (const gossip::MemberSnapshot* member : members_called(members, word))
        found.push_back(&hosts_[index_.at(member->id)]);
    return found;
}

KnownHosts::Found KnownHosts::find(const std::string& word, Use use,
                                   std::vector<std::string>& warnings,
                                   std::string_view role) const {
    Hosts rivals = matching(word);
    if (rivals.empty()) return {};
    Hosts found = rivals;
    if (use == Use::revoke)
        prefer(found, [&](const Host* host) { return std::ranges::count(host->roles, role) > 0; });
    if (use == Use::ban) {  // the impostor may be the one that is meant
        prefer(found, [](const Host* host) { return host->standing != gossip::Standing::out; });
    } else {
        prefer(found, [&](const Host* host) { return host->is_in() != (use == Use::accept); });
        if (std::ranges::any_of(found, [](const Host* host) { return is_proved(*host); }))
            std::erase_if(found, [](const Host* host) { return is_renamed(*host); });
    }
    prefer(found, [&](const Host* host) { return is_within_reach(*host, use); });
    prefer(found, [](const Host* host) { return !host->member.is_gone(); });
    if (use == Use::live || use == Use::kept)
        prefer(found, [](const Host* host) { return host->source == Host::Source::member; });
    prefer(found, [](const Host* host) { return host->source != Host::Source::replaced; });

    const Host& host = *found.front();
    // A role or a kept message may await the admission of a host, if its key says which.
    const bool needs_admission = use == Use::live || ((use == Use::kept || use == Use::grant) &&
                                                      !is_called_by_key(host, word));
    if (!host.is_in() && needs_admission) return {nullptr, not_admitted(word, host)};
    if (!is_within_reach(host, use))
        return {nullptr, ApiError{"no_such_member",
                                  word + " is the host " + described(host) +
                                      ", which is not among the members; see `hearsay members`"}};
    if (found.size() > 1) return {nullptr, ambiguous_member(found.size())};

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
            if (host.is_in() && (host.member.is_self ? host.member.name : host.listed_name) == word)
                found.push_back(&host);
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
                ". Give that key if `hearsay key show` prints it there, or have a keeper sign the "
                "name: " +
                config::hint::sudo() + "hearsay network accept " +
                crypto::short_text(called.front()->member.id)}};
}

}  // namespace hearsay::host
