#pragma once

#include "daemon/api/subscriptions/follower.h"

namespace hearsay::host {

// Sets the batching that a `subscribe` asks for, and returns its reply with all warnings.
std::string subscribed_reply(const ApiRequest& request, const Feed& feed, Output& output);

// The subscriptions of one connection, to messages and to events. Messages are handed to it as they
// are delivered, unless its Follower reads them from the store.
class Subscriber {
public:
    Subscriber(Feed& feed, Output& output)
        : feed_(feed), output_(output), follower_(feed, output, topics_) {}

    void subscribe(const ApiRequest& request);
    void unsubscribe(const ApiRequest& request);
    void switch_events(const ApiRequest& request);
    // Ends all of them.
    void stop();

    void deliver(const gossip::Delivery& delivery);
    void tell(std::string_view line);
    // Messages never reached this host. Their topics are unknown, so every subscriber is told.
    void tell_loss(std::uint64_t messages);

    bool is_subscribed() const { return !topics_.empty() || has_events_; }
    std::vector<std::string> patterns() const { return topics_.texts(); }
    // Its patterns that this leaf's filter does not cover.
    const std::vector<std::string>& uncovered();
    Follower& follower() { return follower_; }
    const Follower& follower() const { return follower_; }
    Output& output() { return output_; }

private:
    void note_patterns_changed();

    Feed& feed_;
    Output& output_;
    TopicPatterns topics_;
    Follower follower_;
    std::vector<std::string> uncovered_;
    std::optional<std::vector<std::string>> uncovered_by_;  // the filter; none: topics_ has changed
    bool has_events_ = false;
};

}  // namespace hearsay::host
