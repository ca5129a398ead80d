#include "daemon/messaging/durable/order_watch.h"

namespace hearsay::host {

bool OrderWatch::note_sent(const gossip::Delivery& message, const gossip::ReplayStep& step) {
    if (message.kept_number != 0) return false;
    if (latest_.size() >= kPublishersMax && !latest_.contains(message.publisher))
        return static_cast<bool>(step.overtaken_at);
    if (step.overtaken_at && step.overtaken_at < resumed_at_) return true;
    Latest& latest = latest_[message.publisher];
    if (latest.epoch == message.epoch && latest.place.seq == message.seq) return false;
    const gossip::Placed sent{message.epoch, &step.place};
    const gossip::Placed before{latest.epoch, &latest.place};
    // Where the two batches leave their order open, the engine's sorting decides.
    if (gossip::is_signed_before(sent, before) &&
        (step.overtaken_at || !gossip::is_signed_before(before, sent)))
        return true;
    latest = {message.epoch, step.place};
    return false;
}

}  // namespace hearsay::host
