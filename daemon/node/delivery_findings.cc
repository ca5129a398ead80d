#include "daemon/node/delivery_findings.h"

namespace hearsay::host {

std::string loss_text(const gossip::MissedBatches& missed) {
    const std::string what = missed.messages == 0
                                 ? "messages that may have been for other hosts"
                                 : "at least " + std::to_string(missed.messages) +
                                       (missed.messages == 1 ? " message" : " messages");
    return what + (missed.was_offline ? " expired while this host was not running"
                                      : " never reached this host");
}

}  // namespace hearsay::host
