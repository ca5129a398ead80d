#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "config/settings/config.h"

namespace hearsay::host {

// What the file system says about one of hearsay's other programs.
struct ComponentSetup {
    bool is_configured = false;       // it should run
    std::optional<bool> has_process;  // by its unit; unknown without systemd
};

struct SetupPlaces {
    std::string config_file;  // of this daemon; empty: none
    // Where systemd's folders are. Unset for a daemon that is not the system's: the units are then
    // another daemon's.
    std::optional<std::string> system_root;

    static SetupPlaces of(const std::string& config_file);
};

// `name` is that of the unit without "hearsay-". Reads a few local directory entries.
ComponentSetup look_at_component(std::string_view name, const SetupPlaces& places,
                                 const config::Config& config);

}  // namespace hearsay::host
