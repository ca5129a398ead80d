#include "daemon/messaging/durable/order_watch.h"

namespace hearsay::host {

bool OrderWatch::note_sent(const gossip::Delivery& message, const gossip::ReplayStep& step) {
    if (message.kept_number != 0) return false;
    if (latest_.size() >= kPublishersMax && !latest_.contains(message.publisher))
        return static_cast<bool>(step.overtaken_at);
    Latest& latest = latest_[message.publisher];
    if (step.overtaken_at) {
        const std::pair time(wire::run_of(message.epoch), message.created.ms);
        const std::pair latest_time(wire::run_of(latest.epoch), latest.created_ms);
        // Numbers of different streams say nothing about each other.
        const bool is_older = message.epoch == latest.epoch
                                  ? message.seq < latest.seq
                                  : time < latest_time || (time == latest_time && !step.is_ahead);
        if (is_older || step.overtaken_at < resumed_at_) return true;
    }
    latest = {message.epoch, message.seq, message.created.ms};
    return false;
}

}  // namespace hearsay::host
