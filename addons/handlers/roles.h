#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "addons/handlers/clock.h"
#include "client/hearsay.hpp"
#include "platform/network_state.h"

namespace hearsay::handlers {

// Which roles the keeper gave to whom. Asked of the daemon when a message depends on it, so that
// one that was given or taken counts kFresh later, and nothing is asked while nothing comes.
class Roles {
public:
    static constexpr std::chrono::seconds kFresh{1};
    // Between requests for a host that was not listed. A guess: its presence is a round trip away.
    static constexpr std::chrono::milliseconds kSearchPause{100};

    explicit Roles(client::Client& client) : client_(client) {}

    // Of the host with this key; nullopt: the daemon does not say, as while it is restarted or
    // until it has met that host.
    std::optional<std::vector<std::string>> of(const std::string& key);
    // Whether a role and a host have this name. False also while the daemon does not say.
    bool is_ambiguous(const std::string& word);

private:
    void look();

    client::Client& client_;
    platform::NetworkState network_;
    bool has_no_rules_ = false;
    Clock::time_point next_look_{};
    Clock::time_point next_search_{};
};

}  // namespace hearsay::handlers
