#include "cli/shared/host_addresses.h"

#include <netdb.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>

#include "api/members.h"
#include "cli/shared/sending.h"
#include "config/text/endpoint.h"
#include "config/text/typed.h"
#include "os/process/job_pool.h"
#include "os/socket_address.h"

namespace hearsay::client {
namespace {

using Members = std::vector<const api::Member*>;

constexpr const char* kMatchByName =
    "If the name is right, set hearsay_match=name for the host or in [all:vars]";

std::vector<Endpoint> endpoints_at(const std::string& address) {
    if (const auto endpoint = config::parse_endpoint(address, std::uint16_t{0})) return {*endpoint};
    addrinfo* list = nullptr;
    if (!config::parse_host_port(address) ||
        getaddrinfo(address.c_str(), nullptr, nullptr, &list) != 0)
        return {};
    std::vector<Endpoint> endpoints;
    for (const addrinfo* each = list; each != nullptr; each = each->ai_next)
        endpoints.push_back(os::endpoint_of(each->ai_addr));
    freeaddrinfo(list);
    return endpoints;
}

bool is_at_one_of(const api::Member& member, const std::vector<Endpoint>& endpoints) {
    return std::ranges::any_of(member.addresses, [&](const std::string& text) {
        const auto own = config::parse_endpoint(text);
        return own && std::ranges::count(endpoints, own->address, &Endpoint::address) > 0;
    });
}

// Debian resolves a host's own name to 127.0.1.1, where no daemon listens. A loopback address that
// is written out may be a tunnel to another machine, unless Ansible is told not to connect.
bool is_this_host(const HostEntry& entry, const std::vector<Endpoint>& endpoints) {
    const bool is_written_out =
        entry.address == "localhost" || config::parse_endpoint(entry.address, std::uint16_t{0});
    return (entry.is_local || !is_written_out) &&
           std::ranges::any_of(endpoints, &Endpoint::is_loopback);
}

// The host that ssh connects to for this word, which may be an alias. Empty: it does not say.
std::string ssh_host_of(const std::string& word) {
    constexpr std::string_view kKey = "\nhostname ";
    if (config::parse_endpoint(word, std::uint16_t{0})) return "";
    const std::string settings =
        os::output_of({"ssh", "-G", "--", word}, std::chrono::seconds(5), 64 << 10).value_or("");
    const std::size_t at = settings.find(kKey);
    if (at == settings.npos) return "";
    const std::size_t begin = at + kKey.size();
    return settings.substr(begin, settings.find('\n', begin) - begin);
}

std::string without_domain(const std::string& name) {
    return config::small_letters(name.substr(0, name.find('.')));
}

// The members with addresses, by their name without its domain.
class MemberAddresses {
public:
    explicit MemberAddresses(const Globals& globals)
        : members_(Visit(globals).ask<api::Members>().members) {
        for (const api::Member& member : members_)
            if (!member.addresses.empty()) by_name_.emplace(without_domain(member.name), &member);
    }

    // nullopt: the name is not known to mean the machine of the entry.
    std::optional<std::string> word_for(const HostEntry& entry) const {
        const Members named = called(entry.word);
        if (named.empty()) return std::nullopt;
        Members there = at(entry.address, named);
        if (there.empty() && is_this_host(entry, endpoints_at(entry.address)))
            std::ranges::copy_if(named, std::back_inserter(there), &api::Member::is_self);
        for (const std::string& address : entry.private_addresses)
            if (there.empty()) there = at(address, named);
        if (there.empty()) there = at(ssh_host_of(entry.address), named);
        if (there.empty()) return std::nullopt;
        if (there.size() == named.size()) return entry.word;
        const auto living = std::ranges::find_if(
            there, [](const api::Member* member) { return !is_gone(member->state); });
        const api::Member& chosen = living == there.end() ? *there.front() : **living;
        return chosen.name + "#" + chosen.short_id;
    }

    // Of an entry without a word_for(). nullopt: no member has its name or address, so the host is
    // unknown, or has been offline for long.
    std::optional<AddressDoubt> doubt_about(const HostEntry& entry) const {
        const Members named = called(entry.word);
        const std::vector<Endpoint> endpoints = endpoints_at(entry.address);
        const auto other = std::ranges::find_if(members_, [&](const api::Member& member) {
            return is_at_one_of(member, endpoints) ||
                   (member.is_self && is_this_host(entry, endpoints));
        });
        std::string text;
        if (other != members_.end())
            text = ", which is the member " + label_of(*other);
        else if (named.empty())
            return std::nullopt;
        else if (endpoints.empty())
            text = ", which cannot be resolved";
        if (!named.empty())
            text += "; the member " + label_of(*named.front()) + " is at " +
                    some_of(named.front()->addresses);
        return AddressDoubt{entry.word, text, other != members_.end()};
    }

private:
    Members called(const std::string& name) const {
        Members found;
        const auto [first, last] = by_name_.equal_range(without_domain(name));
        for (auto each = first; each != last; ++each) {
            // As the daemon reads a name: two that both have a domain must have the same one.
            const std::string& own = each->second->name;
            if (own.find('.') == own.npos || name.find('.') == name.npos ||
                config::small_letters(own) == config::small_letters(name))
                found.push_back(each->second);
        }
        return found;
    }

    // Those of `named` that have this address, or this very name.
    static Members at(const std::string& address, const Members& named) {
        Members there;
        std::ranges::copy_if(named, std::back_inserter(there), [&](const api::Member* member) {
            return config::small_letters(member->name) == config::small_letters(address);
        });
        if (!there.empty()) return there;
        const std::vector<Endpoint> endpoints = endpoints_at(address);
        std::ranges::copy_if(named, std::back_inserter(there), [&](const api::Member* member) {
            return is_at_one_of(*member, endpoints);
        });
        return there;
    }

    std::vector<api::Member> members_;
    std::multimap<std::string, const api::Member*> by_name_;
};

}  // namespace

VerifiedWords verified_words(const Globals& globals, const std::vector<HostEntry>& entries,
                             const std::string& path) {
    std::optional<MemberAddresses> members;
    VerifiedWords verified;
    const auto add_doubt = [&](const HostEntry& entry, AddressDoubt doubt) {
        doubt.text =
            LineMistake{entry.line, "has " + printable(entry.word) + " at " +
                                        printable(entry.address) + doubt.text + ". " + kMatchByName}
                .text_in(path);
        verified.doubts.push_back(std::move(doubt));
    };
    std::vector<const HostEntry*> unknown;
    bool is_any_verified = false;
    for (const HostEntry& entry : entries) {
        verified.words.push_back(entry.word);
        if (entry.address.empty()) continue;
        if (!members) members.emplace(globals);
        if (const auto word = members->word_for(entry)) {
            verified.words.back() = *word;
            is_any_verified = true;
        } else if (auto doubt = members->doubt_about(entry)) {
            add_doubt(entry, std::move(*doubt));
        } else {
            unknown.push_back(&entry);
        }
    }
    // Addresses are forgotten after a day offline. Such a host is still meant if the other lines
    // show that the inventory is one of this network.
    if (is_any_verified) return verified;
    for (const HostEntry* entry : unknown)
        add_doubt(*entry, {entry->word, ", and no member has that name or address"});
    return verified;
}

}  // namespace hearsay::client
