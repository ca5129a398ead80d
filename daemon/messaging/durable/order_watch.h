#pragma once

#include <map>

#include "daemon/gossip/types/replay.h"

namespace hearsay::host {

// Decides Delivery::is_out_of_order for one ordered reader. It compares every batch with the latest
// that the reader has had of its publisher, so a mistake in sorting costs a flag and hides nothing.
//
// It errs towards the flag where it does not know what the reader has had: before the place at
// which that has resumed, and beyond kPublishersMax publishers.
class OrderWatch {
public:
    static constexpr std::size_t kPublishersMax = 1024;

    explicit OrderWatch(const gossip::Position& resumed_at) : resumed_at_(resumed_at) {}

    // To be called with each message that is sent. Returns whether a later one was sent before.
    bool note_sent(const gossip::Delivery& message, const gossip::ReplayStep& step);

private:
    struct Latest {
        std::uint64_t epoch = 0;
        gossip::BatchPlace place;
    };

    gossip::Position resumed_at_;
    std::map<crypto::NodeId, Latest> latest_;
};

}  // namespace hearsay::host
