#pragma once

#include "daemon/api/programs/socket_program.h"
#include "daemon/messaging/durable/subscriber.h"

namespace hearsay::host {

struct SubscribeRequest : TypedRequest {
    Texts topics = needed_list("topics");
    bool batch = flag("batch");
    bool runs = flag("runs");
    bool ordered = flag("ordered");
    Time since = time("since");
    Text since_id = text("since");
    Text name = text("name");
    Time keep = time("keep");
    Text group = text("group");
    Text queue = text("queue");
    Number limit = number("limit");
    Time timeout = time("timeout");
    Number attempts = number("attempts");
};
struct UnsubscribeRequest : TypedRequest {
    List topics = list("topics");
};
struct JobsRequest : TypedRequest {
    Text message = text("message");
    List messages = list("messages");
};
struct ConfirmRequest : TypedRequest {
    JobsRequest ids{*this};
    Text name = text("name");
    bool alone = flag("alone");
};

// Sets the batching that a `subscribe` asks for, and returns its reply with all warnings.
std::string subscribed_reply(const SubscribeRequest& request, const NodePort& node, Output& output);
// Sends that reply once the subscription is on disk, with a warning if that has failed.
OnSaved reply_when_subscribed(std::string reply, Output& output);

// The operations by which one connection or channel subscribes to messages.
class SubscriberConnection {
public:
    SubscriberConnection(Feed& feed, SocketProgram& program)
        : node_(feed.node()),
          program_(program),
          subscriber_(feed, program, program.output().is_channel()) {}

    void subscribe(const SubscribeRequest& request);
    void unsubscribe(const UnsubscribeRequest& request);
    void confirm(const ConfirmRequest& request);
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
