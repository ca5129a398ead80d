#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/hearsay.hpp"
#include "handlers/clock.h"

namespace hearsay::handlers {

// Which roles the keeper gave to whom. Asked of the daemon when a message depends on it, so that
// one that was given or taken counts kFresh later, and nothing is asked while nothing comes.
class Roles {
public:
    static constexpr std::chrono::seconds kFresh{1};

    explicit Roles(client::Client& client) : client_(client) {}

    // Of the host with this key; nullopt: the daemon does not say, as while it is restarted.
    std::optional<std::vector<std::string>> of(const std::string& key);

private:
    void look();

    client::Client& client_;
    std::map<std::string, std::vector<std::string>> roles_;
    bool are_known_ = false;
    Clock::time_point next_look_{};
};

}  // namespace hearsay::handlers
