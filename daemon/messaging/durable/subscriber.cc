#include "daemon/messaging/durable/subscriber.h"

namespace hearsay::host {

Subscriber::Subscriber(Feed& feed, Program& program, bool is_channel)
    : feed_(feed),
      program_(program),
      number_(feed.take_number()),
      place_(feed.subscribers().insert(feed.subscribers().end(), this)),
      follower_(feed, program, topics_, number_),
      is_channel_(is_channel) {}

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
    follower_.note_patterns_changed();
    feed_.note_patterns(topics_.texts());
    update_polling();
}

void Subscriber::update_polling() {
    if (is_channel_ ? follower_.needs_polling() : follower_.is_on())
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

}  // namespace hearsay::host
