#pragma once

#include <cstdint>
#include <vector>

#include "addons/web/periodic.h"
#include "api/kept.h"
#include "client/hearsay.hpp"
#include "platform/json.h"

namespace hearsay::web {

// The newest durable messages, and the older ones that cannot be delivered.
class KeptList {
public:
    // Older messages are not looked at beyond this count: the daemon stands still while it lists
    // them, and each can take 4 KiB.
    static constexpr std::uint64_t kCheckedMax = 2048;

    // Throws client::Error.
    Json json(client::Client& daemon);

private:
    Periodic<std::vector<api::KeptMessage>> undeliverable_;
};

}  // namespace hearsay::web
