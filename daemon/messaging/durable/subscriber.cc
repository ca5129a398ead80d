#include "daemon/messaging/durable/subscriber.h"

namespace hearsay::host {

Subscriber::Subscriber(Feed& feed, Program& program, bool shares_tail)
    : feed_(feed),
      program_(program),
      number_(feed.take_number()),
      place_(feed.subscribers().insert(feed.subscribers().end(), this)),
      follower_(feed, program, topics_, number_, shares_tail) {}

Subscriber::~Subscriber() {
    stop();
    feed_.subscribers().erase(place_);
}

std::optional<ApiError> Subscriber::subscribe(const std::vector<std::string>& patterns,
                                              const FollowOptions& options) {
    TopicPatterns wanted = topics_;
    auto error = patterns.empty() ? ApiError{"bad_topic", "a topic pattern is needed"}
                                  : add_patterns(wanted, patterns);
    if (!error) error = follower_.begin(patterns, options);
    if (error) return error;
    for (const std::string& pattern : patterns)
        wanted.set_beginning(pattern, follower_.beginning_of(pattern, options));
    follower_.look_back(patterns, options);
    topics_ = std::move(wanted);
    note_patterns_changed();
    return std::nullopt;
}

void Subscriber::unsubscribe(const std::optional<std::vector<std::string>>& patterns) {
    if (!patterns) topics_.clear();
    for (const std::string& pattern : patterns.value_or(std::vector<std::string>()))
        topics_.remove(pattern);
    if (topics_.empty()) follower_.stop();
    note_patterns_changed();
}

void Subscriber::note_patterns_changed() {
    offered_.reset();
    follower_.note_patterns_changed();
    const std::vector<std::string> patterns = topics_.texts();
    if (!follower_.is_on()) feed_.live().set(number_, *this, patterns);
    feed_.note_patterns(patterns);
    update_polling();
}

void Subscriber::update_polling() {
    if (follower_.needs_polling())
        feed_.polled().emplace(number_, this);
    else
        feed_.polled().erase(number_);
}

void Subscriber::follow(std::size_t looks) {
    follower_.follow(looks);
    update_polling();
}

void Subscriber::stop() {
    if (!topics_.empty()) unsubscribe(std::nullopt);
}

bool Subscriber::continues(const gossip::Delivery& delivery) const {
    return offered_ && !delivery.changes_topic && delivery.id.index == offered_->index + 1 &&
           delivery.id.uid == offered_->uid;
}

void Subscriber::deliver(const gossip::Delivery& delivery) {
    if (!continues(delivery) &&
        !(topics_.match(delivery.topic, delivery.spared_at) && program_.admits(delivery)))
        return;
    offered_ = delivery.id;
    program_.offer_message(delivery);
}

std::size_t Subscriber::room_in_run(gossip::DeliveryRun rest) const {
    return continues(rest.front()) ? program_.room_in_run(rest) : 0;
}

void Subscriber::add_to_run(gossip::DeliveryRun rest) {
    offered_ = rest.back().id;
    program_.add_to_run(rest);
}

void Subscriber::tell_loss(const gossip::MissedBatches& missed) {
    // A reader of the store finds the gap there.
    const auto is_read = [&](const std::string& pattern) { return topics_.overlap(pattern); };
    if (!follower_.is_on() && !missed.asked_at && std::ranges::any_of(missed.topics, is_read))
        program_.add_loss(missed.messages);
}

}  // namespace hearsay::host
