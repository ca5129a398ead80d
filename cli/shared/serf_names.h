#pragma once

#include <array>
#include <string>
#include <string_view>

namespace hearsay::client {

// For a verb that only Serf has: what to type here, as docs/SERF.md tells it. Else empty.
inline std::string in_place_of_serf(std::string_view verb) {
    struct Name {
        std::string_view serf;
        std::string_view here;
    };
    constexpr std::array<Name, 11> kNames{{
        {"agent", "sudo systemctl start hearsay"},
        {"event", "hearsay publish"},
        {"force-leave", "hearsay forget"},
        {"info", "hearsay status"},
        {"join", "sudo hearsay network join"},
        {"keygen", "sudo hearsay network create"},
        {"keys", "sudo hearsay network rotate"},
        {"monitor", "sudo journalctl -fu hearsay"},
        {"query", "hearsay ask"},
        {"reachability", "hearsay doctor"},
        {"rtt", "hearsay ping"},
    }};
    for (const Name& name : kNames)
        if (name.serf == verb) return "; for Serf's, type: " + std::string(name.here);
    return {};
}

// Serf's options for some hosts only, in whatever way they are typed.
inline bool is_whom_of_serf(std::string_view option) {
    const std::string_view name = option.substr(0, option.find('='));
    return name == "-node" || name == "--node" || name == "-tag" || name == "--tag";
}

}  // namespace hearsay::client
