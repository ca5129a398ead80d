#include "daemon/api/subscriptions/feed.h"

#include <utility>

#include "api/names.h"

namespace hearsay::host {

bool Feed::admits(const gossip::Delivery& delivery, Output& output) {
    if (!output.caller().may(ApiRight::read, delivery.topic)) return false;
    if (delivery.letter == nullptr || !delivery.letter->is_sealed) return true;
    if (output.caller().may(ApiRight::read_sealed, delivery.topic)) {
        if (delivery.topic == api::kRunTopic) sealed_.note(delivery.id);
        return true;
    }
    output.add_sealed_gap();
    return false;
}

const ApiMessage& Feed::written(const gossip::Delivery& delivery) {
    if (std::exchange(is_written_, true)) return message_;
    const MemberNames::Names& publisher = names_.of(delivery.publisher);
    if (publisher.name.empty())
        write_message(delivery, delivery.publisher_name, delivery.publisher_name, message_);
    else
        write_message(delivery, publisher.name, publisher.label, message_);
    return message_;
}

}  // namespace hearsay::host
