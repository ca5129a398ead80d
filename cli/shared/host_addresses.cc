#include "cli/shared/host_addresses.h"

#include <netdb.h>

#include <algorithm>
#include <map>
#include <optional>

#include "api/members.h"
#include "cli/shared/sending.h"
#include "config/text/endpoint.h"
#include "config/text/typed.h"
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

    // nullopt: no member has the name, so the host is unknown, or has been offline for long.
    std::optional<std::string> word_for(const HostEntry& entry) const {
        const Members named = called(entry.word);
        Members there = named;
        std::erase_if(there, [&](const api::Member* member) {
            return config::small_letters(member->name) != config::small_letters(entry.address);
        });
        if (there.empty()) there = at(entry, named);
        if (named.empty()) return std::nullopt;
        if (there.size() == named.size()) return entry.word;
        const auto living = std::ranges::find_if(
            there, [](const api::Member* member) { return !is_gone(member->state); });
        const api::Member& chosen = living == there.end() ? *there.front() : **living;
        return chosen.name + "#" + chosen.short_id;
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

    // Those of `named` that have the entry's address. Throws if the entry means another machine.
    Members at(const HostEntry& entry, const Members& named) const {
        const std::vector<Endpoint> endpoints = endpoints_at(entry.address);
        const auto is_there = [&](const api::Member& member) {
            return is_at_one_of(member, endpoints) ||
                   (member.is_self && is_this_host(entry, endpoints));
        };
        Members there = named;
        std::erase_if(there, [&](const api::Member* member) { return !is_there(*member); });
        if (!there.empty()) return there;
        std::string text = "has " + printable(entry.word) + " at " + printable(entry.address);
        const auto other = std::ranges::find_if(members_, is_there);
        if (other != members_.end())
            text += ", which is the member " + label_of(*other);
        else if (endpoints.empty())
            text += ", which cannot be resolved";
        else if (named.empty())
            return {};
        if (!named.empty())
            text += "; the member " + label_of(*named.front()) + " is at " +
                    some_of(named.front()->addresses);
        throw LineMistake{entry.line, text + ". " + kMatchByName};
    }

    std::vector<api::Member> members_;
    std::multimap<std::string, const api::Member*> by_name_;
};

}  // namespace

std::vector<std::string> verified_words(const Globals& globals,
                                        const std::vector<HostEntry>& entries) {
    std::optional<MemberAddresses> members;
    std::vector<std::string> words;
    const HostEntry* unverified = nullptr;
    bool is_any_verified = false;
    for (const HostEntry& entry : entries) {
        words.push_back(entry.word);
        if (entry.address.empty()) continue;
        if (!members) members.emplace(globals);
        const auto word = members->word_for(entry);
        words.back() = word.value_or(entry.word);
        is_any_verified |= word.has_value();
        if (!word) unverified = &entry;
    }
    // Addresses are forgotten after a day offline. Such a host is still meant if the other lines
    // show that the inventory is one of this network.
    if (unverified != nullptr && !is_any_verified)
        throw LineMistake{unverified->line, "has " + printable(unverified->word) + " at " +
                                                printable(unverified->address) +
                                                ", and no member has that name or address. " +
                                                kMatchByName};
    return words;
}

}  // namespace hearsay::client
