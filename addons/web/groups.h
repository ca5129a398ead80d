#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "client/hearsay.hpp"
#include "platform/clock.h"
#include "platform/json.h"

namespace hearsay::web {

// Queue groups. The daemon counts failed and expired jobs but does not say when they were lost, so
// `loss_age` is the time since this program first saw the present count. It is never too long.
class GroupList {
public:
    // Throws client::Error.
    Json json(client::Client& daemon);

private:
    struct Losses {
        std::uint64_t count = 0;
        platform::Moment noticed;
    };

    std::map<std::string, Losses> losses_;  // by group
};

}  // namespace hearsay::web
