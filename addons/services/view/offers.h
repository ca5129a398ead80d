#pragma once

#include <cstdint>

#include "base/endpoint.h"
#include "platform/network_state.h"

// Who offers which service. docs/API.md has the values that say it.
namespace hearsay::services {

using namespace platform;

inline constexpr std::string_view kServicePrefix = "service/";
inline constexpr const char* kCheckerKey = "services";
inline constexpr const char* kServiceKeys = "service*";  // both

struct Offer {
    std::string service;
    std::string host_id;
    Host host;
    std::vector<Endpoint> addresses;  // at most one of IPv4 and one of IPv6, with the port
    std::uint16_t port = 0;
    std::string since;    // when its check last changed its mind
    std::string why_not;  // empty: the name leads there
    bool is_allowed = true;
};

// By service, then by the host's label.
std::vector<Offer> offers_in(const NetworkState& picture);

// {"services": [...], "problems": [...]}, as `hearsay services --json` prints it.
std::string services_json(const NetworkState& picture);
// For the HTTP service discovery of Prometheus; `service` empty: all. Those that are not well stay
// targets, or no alarm could ring for them.
std::string targets_json(const std::vector<Offer>& offers, std::string_view service);

}  // namespace hearsay::services
