#include "daemon/api/subscriptions/subscriber.h"

#include "daemon/node/delivery_findings.h"

namespace hearsay::host {

std::string subscribed_reply(const ApiRequest& request, const Feed& feed, Output& output) {
    output.set_batching(request.batch, request.runs);
    std::string line;
    ApiReply reply(line, request.id, true);
    const auto outside = uncovered_patterns(feed.node().config().flood, *request.topics);
    if (!outside.empty()) write_texts(reply.json(), "uncovered", outside);
    write_warnings(reply.json(), output.caller().warn_of_missed(ApiRight::read, *request.topics));
    reply.end();
    return line;
}

void Subscriber::subscribe(const ApiRequest& request) {
    TopicPatterns wanted = topics_;
    auto error = request.topics->empty() ? ApiError{"bad_topic", "a topic pattern is needed"}
                                         : add_patterns(wanted, *request.topics);
    if (!error) error = follower_.begin(request);
    if (error) return output_.reply_error(request, *error);
    topics_ = std::move(wanted);
    note_patterns_changed();
    follower_.reply_when_placed(subscribed_reply(request, feed_, output_));
}

const std::vector<std::string>& Subscriber::uncovered() {
    const config::Flood& flood = feed_.node().config().flood;
    if (uncovered_by_ != flood.topics) {
        uncovered_by_ = flood.topics;
        uncovered_ = uncovered_patterns(flood, topics_.texts());
    }
    return uncovered_;
}

void Subscriber::unsubscribe(const ApiRequest& request) {
    if (!request.topics) topics_.clear();
    for (const std::string& pattern : request.topics.value_or(std::vector<std::string>()))
        topics_.remove(pattern);
    if (topics_.empty()) follower_.stop();
    note_patterns_changed();
    output_.reply_result(request);
}

void Subscriber::switch_events(const ApiRequest& request) {
    has_events_ = request.on;
    output_.reply_result(request);
}

void Subscriber::note_patterns_changed() {
    uncovered_by_.reset();
    follower_.remember_patterns();
    feed_.note_patterns_changed();
}

void Subscriber::stop() {
    if (!topics_.empty()) feed_.note_patterns_changed();
    topics_.clear();
    follower_.stop();
    has_events_ = false;
}

void Subscriber::deliver(const gossip::Delivery& delivery) {
    if (follower_.is_on()) return;
    // A run is of one topic, which has been admitted.
    if (output_.continues_run(delivery))
        output_.offer_message(delivery, nullptr);
    else if (topics_.match(delivery.topic) && feed_.admits(delivery, output_))
        output_.offer_message(delivery, &feed_.written(delivery));
}

void Subscriber::tell(std::string_view line) {
    if (has_events_) output_.add_event(line);
}

void Subscriber::tell_loss(std::uint64_t messages) {
    // A reader of the store finds the gap there.
    if (!follower_.is_on() && !topics_.empty()) output_.add_loss(messages);
}

}  // namespace hearsay::host
