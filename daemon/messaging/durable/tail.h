#pragma once

#include "daemon/messaging/durable/topic_index.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

class Follower;

// One cursor at the end of the store for all readers that have caught up. With a cursor of its own
// each of them would look at every message; here a message costs only those that it concerns.
class Tail {
public:
    Tail(NodePort& node, bool in_order) : node_(node), in_order_(in_order) {}

    // Hands on what has been delivered since the last call. Not while the node delivers.
    void read();
    // Whether a reader at this position can go on with the shared cursor.
    bool admits(const gossip::Position& position);
    // Each adds and removes itself.
    TopicIndex<Follower>& readers() { return readers_; }

private:
    void hand_out(gossip::DeliveryRun run, const gossip::ReplayStep& step);

    NodePort& node_;
    bool in_order_;
    gossip::Cursor cursor_;  // valid while there are readers
    TopicIndex<Follower> readers_;
    std::vector<std::pair<Follower*, std::size_t>> takers_;  // reused: each with its next message
};

}  // namespace hearsay::host
