#include "daemon/messaging/durable/order_watch.h"

namespace hearsay::host {

bool OrderWatch::note_sent(const gossip::Delivery& message, const gossip::ReplayStep& step) {
    if (message.kept_number != 0) return false;
    if (latest_.size() >= kPublishersMax && !latest_.contains(message.publisher))
        return static_cast<bool>(step.overtaken_at);
    gossip::Signing& latest = latest_[message.publisher];
    if (step.overtaken_at && (step.overtaken_at < resumed_at_ || step.is_signed_before(latest)))
        return true;
    latest = {message.epoch, message.seq, message.created.ms};
    return false;
}

}  // namespace hearsay::host
