#pragma once

#include "daemon/messaging/durable/follower.h"

namespace hearsay::host {

// The subscriptions of one program. Messages are handed to it as they are delivered, unless its
// Follower reads them from the store.
class Subscriber {
public:
    // `shares_tail`: see Follower.
    Subscriber(Feed& feed, Program& program, bool shares_tail = false);
    ~Subscriber();
    Subscriber(const Subscriber&) = delete;
    Subscriber& operator=(const Subscriber&) = delete;

    std::optional<ApiError> subscribe(const std::vector<std::string>& patterns,
                                      const FollowOptions& options);
    // Without patterns: from all.
    void unsubscribe(const std::optional<std::vector<std::string>>& patterns);
    // Ends all of them. A name keeps its patterns.
    void stop();

    // Precondition: it is among Feed::live().
    void deliver(const gossip::Delivery& delivery);
    // See Program.
    std::size_t room_in_run(gossip::DeliveryRun rest) const;
    void add_to_run(gossip::DeliveryRun rest);
    // Messages never reached this host. It is told if it reads topics that they may have had.
    void tell_loss(const gossip::MissedBatches& missed);

    // These four are as in Follower.
    bool is_replaying() { return follower_.is_replaying(); }
    bool can_follow() const { return follower_.can_follow(); }
    void follow(std::size_t looks);
    std::uint64_t missed() const { return follower_.missed(); }

    const TopicPatterns& topics() const { return topics_; }
    Follower& follower() { return follower_; }
    const Follower& follower() const { return follower_; }
    Program& program() { return program_; }

private:
    bool continues(const gossip::Delivery& delivery) const;
    void note_patterns_changed();
    void update_polling();

    Feed& feed_;
    Program& program_;
    std::uint64_t number_;
    std::list<Subscriber*>::iterator place_;  // in Feed::subscribers()
    TopicPatterns topics_;
    Follower follower_;
    // The message that was last offered. The next of its batch and topic needs no check.
    std::optional<gossip::MessageId> offered_;
};

}  // namespace hearsay::host
