#include "addons/services/checker/record.h"

#include <algorithm>

#include "config/text/endpoint.h"
#include "os/socket_address.h"
#include "platform/fields.h"

namespace hearsay::services {
namespace {

constexpr std::size_t kListedMax = 3;  // with the longest name and reason, they fit a value

// Wildcards stay wildcards: behind NAT, others reach this host at an address that it does not know.
// Empty: no restriction.
Addresses addresses_to_list(const Addresses& bound, const Addresses& of_host) {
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

// Hosts of fa1f5ea know `address` and not `listens`. They get it only where no choice is lost.
std::string address_for_old_hosts(const Addresses& listed, const Addresses& of_host) {
    const Addresses served = served_addresses(of_host, listed);
    return served.size() == 1 && served != of_host ? config::address_text(served[0]) : "";
}

void add_listeners(Fields& fields, const Check& check, const Listeners& listeners) {
    if (listeners.has_udp)
        fields.json("protocols", listeners.has_tcp ? R"(["tcp","udp"])" : R"(["udp"])");
    const Addresses listed = addresses_to_list(listeners.bound, check.host_addresses());
    if (listed.empty() || !check.service().address.empty()) return;
    fields.texts("listens", address_texts(listed));
    const std::string address = address_for_old_hosts(listed, check.host_addresses());
    if (!address.empty()) fields.text("address", address);
}

}  // namespace

std::string record_of(const Check& check, const std::string& run, const std::string& before) {
    const config::Service& service = check.service();
    Fields fields = Fields().number("port", service.port);
    if (!service.address.empty()) fields.text("address", service.address);
    if (const auto& listeners = check.listeners()) {
        add_listeners(fields, check, *listeners);
    } else if (service.address.empty() && !list_at(before, "listens").empty()) {
        // Until a check passes, so that the target of Prometheus stays the same over a restart.
        fields.texts("listens", texts_at(before, "listens"));
    }
    if (!check.why_not().empty()) fields.text("why", check.why_not());
    fields.number("notice", std::chrono::ceil<Span>(service.interval + service.timeout).count());
    return fields.number("since", check.since_ms()).text("run", run).object();
}

}  // namespace hearsay::services
