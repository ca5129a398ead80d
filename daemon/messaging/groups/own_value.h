#pragma once

#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// A value that the daemon keeps up to date. It is set only when it has changed, and not too often.
class OwnValue {
public:
    static constexpr Duration kAgainAfterRefusal = std::chrono::seconds(1);

    // `model` has all but the text.
    OwnValue(NodePort& node, gossip::ValueOrder model, Duration pause)
        : node_(node), order_(std::move(model)), pause_(pause) {}

    const std::string& key() const { return order_.key; }
    // If it is too early or refused, it is to be called again at due().
    std::optional<Refusal> set(std::string text, Instant now);
    void unset();
    // The value has gone, as after a change of network.
    void forget() { order_.text.clear(); }
    bool is_set() const { return !order_.text.empty(); }
    // When it can be set next.
    Instant free_at() const { return free_at_; }
    std::optional<Instant> due() const { return due_; }

private:
    NodePort& node_;
    gossip::ValueOrder order_;  // with the text that stands
    Duration pause_;
    Instant free_at_ = Instant::min();
    std::optional<Instant> due_;
};

}  // namespace hearsay::host
