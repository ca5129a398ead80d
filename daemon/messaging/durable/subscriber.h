#pragma once

#include "daemon/messaging/durable/follower.h"

namespace hearsay::host {

// The subscriptions of one program. Its Follower reads the messages from the store.
class Subscriber {
public:
    // A connection is looked after in each turn. Channels are too many for that.
    Subscriber(Feed& feed, Program& program, bool is_channel = false);
    ~Subscriber();
    Subscriber(const Subscriber&) = delete;
    Subscriber& operator=(const Subscriber&) = delete;

    std::optional<ApiError> subscribe(const std::vector<std::string>& patterns,
                                      const FollowOptions& options);
    // Without patterns: from all.
    void unsubscribe(const std::optional<std::vector<std::string>>& patterns);
    // Ends all of them. A name keeps its patterns.
    void stop();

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
    void note_patterns_changed();
    void update_polling();

    Feed& feed_;
    Program& program_;
    std::uint64_t number_;
    std::list<Subscriber*>::iterator place_;  // in Feed::subscribers()
    TopicPatterns topics_;
    Follower follower_;
    bool is_channel_;
};

}  // namespace hearsay::host
