#pragma once

#include "daemon/api/programs/socket_program.h"
#include "daemon/messaging/durable/subscriber.h"

namespace hearsay::host {

// Sets the batching that a `subscribe` asks for, and returns its reply with all warnings.
std::string subscribed_reply(const ApiRequest& request, const NodePort& node, Output& output);
// Sends that reply once the subscription is on disk, with a warning if that has failed.
OnSaved reply_when_subscribed(std::string reply, Output& output);

// The operations by which one connection or channel subscribes to messages.
class SubscriberConnection {
public:
    SubscriberConnection(Feed& feed, SocketProgram& program)
        : node_(feed.node()),
          program_(program),
          subscriber_(feed, program, program.output().is_channel()) {}

    void subscribe(const ApiRequest& request);
    void unsubscribe(const ApiRequest& request);
    void confirm(const ApiRequest& request);
    // Ends all of its subscriptions.
    void stop() { subscriber_.stop(); }

    bool is_subscribed() const { return !subscriber_.topics().empty(); }
    std::vector<std::string> patterns() const { return subscriber_.topics().texts(); }
    // Its patterns that this leaf's filter does not cover.
    const std::vector<std::string>& uncovered();
    Subscriber& reader() { return subscriber_; }
    Follower& follower() { return subscriber_.follower(); }
    const Follower& follower() const { return subscriber_.follower(); }
    SocketProgram& program() { return program_; }
    Output& output() { return program_.output(); }

private:
    const NodePort& node_;
    SocketProgram& program_;
    Subscriber subscriber_;
    std::vector<std::string> uncovered_;
    std::optional<std::vector<std::string>> uncovered_by_;  // the filter; none: new patterns
};

}  // namespace hearsay::host
