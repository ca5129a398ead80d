#include "daemon/messaging/durable/subscriber.h"

namespace hearsay::host {

Subscriber::Subscriber(Feed& feed, Program& program, bool shares_tail)
    : feed_(feed),
      program_(program),
      shares_tail_(shares_tail),
      number_(feed.take_number()),
      place_(feed.subscribers().insert(feed.subscribers().end(), this)),
      follower_(feed, program, topics_) {}

Subscriber::~Subscriber() {
    stop();
    feed_.subscribers().erase(place_);
}

std::optional<ApiError> Subscriber::subscribe(const std::vector<std::string>& patterns,
                                              const FollowOptions& options) {
    TopicPatterns wanted = topics_;
    auto error = patterns.empty() ? ApiError{"bad_topic", "a topic pattern is needed"}
                                  : add_patterns(wanted, patterns);
    if (!error) error = follower_.begin(options);
    if (error) return error;
    for (const std::string& pattern : patterns)
        wanted.set_beginning(pattern, follower_.beginning_of(pattern, options));
    if (shares_tail_ && topics_.empty() && follower_.is_on() && !options.name) {
        follower_.stop();  // it has checked the options
        tail_reader_.emplace(feed_.tail(options.start.in_order), program_, topics_, number_,
                             options.start);
    }
    topics_ = std::move(wanted);
    note_patterns_changed();
    return std::nullopt;
}

void Subscriber::unsubscribe(const std::optional<std::vector<std::string>>& patterns) {
    if (!patterns) topics_.clear();
    for (const std::string& pattern : patterns.value_or(std::vector<std::string>()))
        topics_.remove(pattern);
    if (topics_.empty()) follower_.stop();
    if (topics_.empty()) tail_reader_.reset();
    note_patterns_changed();
}

void Subscriber::note_patterns_changed() {
    offered_.reset();
    follower_.remember_patterns();
    if (tail_reader_) tail_reader_->note_patterns_changed();
    const std::vector<std::string> patterns = topics_.texts();
    if (!reads_store()) feed_.live().set(number_, *this, patterns);
    feed_.note_patterns(patterns);
    update_polling();
}

// A tail reader without room is left alone: its program calls follow() when there is some.
void Subscriber::update_polling() {
    if (follower_.is_on() || (tail_reader_ && tail_reader_->is_behind() && program_.has_room()))
        feed_.polled().emplace(number_, this);
    else
        feed_.polled().erase(number_);
}

bool Subscriber::is_replaying() const {
    return tail_reader_ ? tail_reader_->is_replaying() : follower_.is_replaying();
}

bool Subscriber::can_follow() const {
    return tail_reader_ ? tail_reader_->can_follow() : follower_.can_follow();
}

void Subscriber::follow(std::size_t looks) {
    if (!tail_reader_) return follower_.follow();
    tail_reader_->follow(looks, missed_);
    update_polling();
}

void Subscriber::stop() {
    if (!topics_.empty()) unsubscribe(std::nullopt);
}

void Subscriber::deliver(const gossip::Delivery& delivery) {
    const bool continues = offered_ && !delivery.changes_topic &&
                           delivery.id.index == offered_->index + 1 &&
                           delivery.id.uid == offered_->uid;
    if (!continues &&
        !(topics_.match(delivery.topic, delivery.spared_at) && program_.admits(delivery)))
        return;
    offered_ = delivery.id;
    program_.offer_message(delivery);
}

void Subscriber::tell_loss(std::uint64_t messages) {
    // A reader of the store finds the gap there.
    if (!reads_store() && !topics_.empty()) program_.add_loss(messages);
}

}  // namespace hearsay::host
