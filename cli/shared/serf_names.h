#pragma once

#include <array>
#include <string>
#include <string_view>

#include "config/text/hint.h"

namespace hearsay::client {

// For a verb that only Serf has: what to type here, as docs/start/SERF.md tells it. Else empty.
inline std::string in_place_of_serf(std::string_view verb) {
    struct Name {
        std::string_view serf;
        std::string here;
    };
    const std::array<Name, 11> names{{
        {"agent", config::hint::start()},
        {"event", "hearsay publish"},
        {"force-leave", "hearsay forget"},
        {"info", "hearsay status"},
        {"join", config::hint::sudo() + "hearsay network join"},
        {"keygen", config::hint::sudo() + "hearsay network create"},
        {"keys", config::hint::sudo() + "hearsay network rotate"},
        {"monitor", config::hint::follow_daemon()},
        {"query", "hearsay ask"},
        {"reachability", "hearsay doctor"},
        {"rtt", "hearsay ping"},
    }};
    for (const Name& name : names)
        if (name.serf == verb) return "; the equivalent of that Serf command is: " + name.here;
    return {};
}

// Serf's options for some hosts only, in whatever way they are typed.
inline bool is_whom_of_serf(std::string_view option) {
    const std::string_view name = option.substr(0, option.find('='));
    return name == "-node" || name == "--node" || name == "-tag" || name == "--tag";
}

}  // namespace hearsay::client
