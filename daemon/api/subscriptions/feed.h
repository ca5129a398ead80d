#pragma once

#include "daemon/api/answers/member_names.h"
#include "daemon/api/runs/sealed_orders.h"
#include "daemon/api/subscriptions/confirmations.h"
#include "daemon/api/subscriptions/readers.h"

namespace hearsay::host {

// What subscribers and followers share: where messages come from, and the one written line of each.
class Feed {
public:
    Feed(NodeMessages& node, MemberNames& names, SealedOrders& sealed, const ApiClock& now)
        : node_(node), names_(names), sealed_(sealed), now_(now) {}

    NodeMessages& node() const { return node_; }
    Now now() const { return now_(); }
    NamedReaders& readers() { return readers_; }
    Confirmations& confirmations() { return confirmations_; }

    // Whether the payload may be shown. A sealed one that may not leaves a gap.
    bool admits(const gossip::Delivery& delivery, Output& output);
    // The delivery as it is written, once for all who want it, until begin_delivery().
    const ApiMessage& written(const gossip::Delivery& delivery);
    void begin_delivery() { is_written_ = false; }

    // Somebody may read other topics now.
    void note_patterns_changed() { have_patterns_changed_ = true; }
    bool take_patterns_changed() { return std::exchange(have_patterns_changed_, false); }

    // Connections that read from the store share what one turn may take.
    void add_follower() { ++follower_count_; }
    void remove_follower() { --follower_count_; }
    std::size_t follower_count() const { return follower_count_; }

private:
    NodeMessages& node_;
    MemberNames& names_;
    SealedOrders& sealed_;
    const ApiClock& now_;
    NamedReaders readers_;
    Confirmations confirmations_;
    ApiMessage message_;  // reused
    bool is_written_ = false;
    bool have_patterns_changed_ = true;
    std::size_t follower_count_ = 0;
};

}  // namespace hearsay::host
