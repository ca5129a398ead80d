#pragma once

#include <cstdint>

#include "addons/services/view/addresses.h"
#include "platform/network_state.h"

// Who offers which service. docs/reference/API.md has the values that say it.
namespace hearsay::services {

using namespace platform;

// The `why` of a record until the first check of a new process has ended.
inline constexpr const char* kNotChecked = "not checked yet";

struct Offer {
    std::string service;
    std::string host_id;
    Host host;
    std::vector<Endpoint> addresses;  // at most one of IPv4 and one of IPv6, with the port
    std::uint16_t port = 0;
    std::string since;    // when its check last changed its mind
    std::string why_not;  // empty: the name leads there
    bool is_allowed = true;
    bool has_tcp = true;
    bool has_udp = false;
    // It is out only because a program there has stopped or just started: nothing says that it
    // fails.
    bool is_unknown = false;
    Span first_check_max{};  // how long that may take; zero unless it is under way
};

// By service, then by the host's label.
std::vector<Offer> offers_in(const NetworkState& picture);

// {"services": [...], "problems": [...]}, as `hearsay services --json` prints it.
std::string services_json(const NetworkState& picture);

}  // namespace hearsay::services
