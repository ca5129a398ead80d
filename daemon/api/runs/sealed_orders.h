#pragma once

#include <deque>
#include <string>

#include "daemon/gossip/types/outputs.h"

namespace hearsay::host {

// A hearsay-handlers that knows no sealing outlives an upgrade while it runs something, and would
// report on a sealed run in plain text. So the latest orders that were handed out are remembered,
// and the daemon seals the reports on them.
class SealedOrders {
public:
    void note(const gossip::MessageId& id);
    bool must_seal(std::string_view topic) const;

private:
    std::deque<std::string> sealed_reports_;  // their topics, the oldest first
};

}  // namespace hearsay::host
