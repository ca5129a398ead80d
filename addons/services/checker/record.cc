#include "addons/services/checker/record.h"

#include <algorithm>

#include "api/service_record.h"
#include "config/text/endpoint.h"
#include "config/text/escape.h"
#include "os/socket_address.h"

namespace hearsay::services {
namespace {

constexpr std::size_t kListedMax = 3;  // with the longest name and reason, they fit a value

// Clients prefer IPv6, and cannot reach the address of a bridge for containers. Where the LAN has
// no IPv6, that would be the only one.
Addresses without_internal_ipv6(Addresses bound, Addresses of_host) {
    const auto any = parse_addresses({"::"}, 1).front();
    const auto is_wildcard = [&](const Endpoint& at) { return at.address == any.address; };
    const bool has_lan = !std::ranges::all_of(of_host, is_on_internal_bridge);
    const auto is_internal = [](const Endpoint& at) {
        return !at.is_ipv4() && is_on_internal_bridge(at);
    };
    if (!has_lan || std::erase_if(of_host, is_internal) == 0) return bound;
    Addresses rest = bound;
    if (std::erase_if(rest, is_wildcard) == 0 && !bound.empty()) return bound;
    if (bound.empty()) rest = parse_addresses({"0.0.0.0"}, 1);
    for (const Endpoint& at : of_host)
        if (!at.is_ipv4()) rest.push_back(at);
    return rest.empty() ? bound : rest;
}

// Wildcards stay wildcards: behind NAT, others reach this host at an address that it does not know.
// Empty: no restriction.
Addresses addresses_to_list(const Addresses& sockets, const Addresses& of_host) {
    const Addresses bound = without_internal_ipv6(sockets, of_host);
    Addresses listed;
    std::ranges::copy_if(bound, std::back_inserter(listed), os::is_unspecified);
    if (listed.size() == 2) return {};
    const Addresses served = served_addresses(of_host, bound);
    for (const Addresses& some : {first_of_each_family(served), served})
        for (const Endpoint& at : some)
            if (listed.size() < kListedMax &&
                std::ranges::none_of(listed, [&](const auto& each) { return covers(each, at); }))
                listed.push_back(at);
    if (listed.empty() && !bound.empty()) listed.push_back(bound.front());
    return listed;
}

void add_listeners(api::ServiceRecord& record, const Check& check, const Listeners& listeners) {
    if (listeners.has_udp && listeners.has_tcp) record.protocols.emplace_back("tcp");
    if (listeners.has_udp) record.protocols.emplace_back("udp");
    const Addresses listed = addresses_to_list(listeners.bound, check.host_addresses());
    if (check.service().address.empty()) record.listens = address_texts(listed);
}

}  // namespace

std::string record_of(const Check& check, const std::string& run, const std::string& before) {
    const config::Service& service = check.service();
    api::ServiceRecord record;
    record.port = service.port;
    record.address = service.address;
    if (const auto& listeners = check.listeners()) {
        add_listeners(record, check, *listeners);
    } else if (service.address.empty()) {
        // Until a check passes, so that the target of Prometheus stays the same over a restart.
        record.listens = api::read_leniently<api::ServiceRecord>(before).listens;
    }
    record.why = config::harmless(check.why_not());
    const Span notice = std::chrono::ceil<Span>(service.interval + service.timeout);
    record.notice_ms = static_cast<std::uint64_t>(notice.count());
    record.since_ms = static_cast<std::uint64_t>(check.since_ms());
    record.run = run;
    return api::to_json(record);
}

}  // namespace hearsay::services
