#pragma once

#include "daemon/api/programs/socket_program.h"
#include "daemon/messaging/durable/subscriber.h"

namespace hearsay::host {

struct SubscribeRequest : TypedRequest {
    List given_topics = list("topics");  // only the worker of a queue needs none
    Texts topics = given_topics.value_or(Texts());
    bool batch = flag("batch");
    bool runs = flag("runs");
    Choice ordered = choice("ordered");
    Time since = time("since");
    Text since_id = text("since");
    Time began = time("began");
    Text name = text("name");
    Time keep = time("keep");
    Text group = text("group");
    Text queue = text("queue");
    Number limit = number("limit");
    Time timeout = time("timeout");
    Number attempts = number("attempts");
    Text starts = text("starts");
    bool recall = flag("recall");
    List resume = list("resume");
    bool blocking = flag("blocking");
    Time grace = time("grace");
    Time cut_off_wait = time("cut_off_wait");
    Text cut_off_word = text("cut_off_wait");

    bool has_lease_keys() const { return resume || grace || cut_off_wait || cut_off_word; }
};
struct UnsubscribeRequest : TypedRequest {
    List topics = list("topics");
    Text name = text("name");
    Number owner = number("owner");
};
struct JobsRequest : TypedRequest {
    Text message = text("message");
    List messages = list("messages");
};
struct ConfirmRequest : TypedRequest {
    JobsRequest ids{*this};
    Text name = text("name");
    bool alone = flag("alone");
    Number gap = number("gap");
};

// Sets the batching that a `subscribe` asks for, and returns its reply with all warnings.
std::string subscribed_reply(const SubscribeRequest& request, const NodePort& node, Output& output,
                             const std::vector<std::string>& resumed = {},
                             std::optional<Duration> reached = {});
// Sends that reply once the subscription is on disk, with a warning if that has failed.
OnSaved reply_when_subscribed(std::string reply, Output& output);

// The operations by which one connection or channel subscribes to messages.
class SubscriberConnection {
public:
    SubscriberConnection(Feed& feed, SocketProgram& program)
        : feed_(feed),
          node_(feed.node()),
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
    using Reply = std::function<void(const std::optional<ApiError>&)>;
    Reply defer_reply(const TypedRequest& request);
    void remove_name(const UnsubscribeRequest& request);
    std::optional<ApiError> find_owner(const UnsubscribeRequest& request, uid_t& owner);
    void confirm_gaps(const ConfirmRequest& request);

    Feed& feed_;
    const NodePort& node_;
    SocketProgram& program_;
    Subscriber subscriber_;
    std::vector<std::string> uncovered_;
    std::optional<std::vector<std::string>> uncovered_by_;  // the filter; none: new patterns
};

}  // namespace hearsay::host
