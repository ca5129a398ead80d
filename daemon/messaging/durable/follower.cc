#include "daemon/messaging/durable/follower.h"

#include <algorithm>

#include "api/names.h"

namespace hearsay::host {
namespace {

// Of one turn, shared by all who read: about a quarter of a millisecond each.
constexpr std::size_t kBytesPerTurn = std::size_t{256} << 10;
constexpr std::size_t kLooksPerTurn = 2048;
constexpr Duration kAllThereIs = std::chrono::milliseconds(gossip::KeptMessage::kLifetimeMsMax);

}  // namespace

std::optional<ApiError> Follower::begin(const FollowOptions& options) {
    const gossip::ReplayStart& start = options.start;
    if (!start.since && !start.after && !start.in_order && !options.name) return std::nullopt;
    ApiError problem{"bad_request", ""};
    if (start.since && *start.since < Duration::zero())
        problem.message = "\"since\" must not be negative";
    if (!topics_.empty())
        problem.message =
            "\"since\", \"ordered\" and \"name\" belong to the first subscribe of a connection";
    if (problem.message.empty() && options.name)
        named_ = feed_.readers().enter(program_.user(), *options.name, feed_.now().wall, problem);
    if (!problem.message.empty()) return problem;
    is_unsaved_ = named_ != nullptr && named_->is_new();
    replay_end_ = feed_.node().begin_replay({std::nullopt, std::nullopt, start.in_order});
    place_ = named_ == nullptr ? feed_.node().begin_replay(start) : find_place(options);
    feed_.add_follower();
    return std::nullopt;
}

void Follower::when_placed(OnSaved on_placed) {
    feed_.confirmations().urge_saving();
    feed_.confirmations().add([this, alive = std::weak_ptr(is_alive_),
                               on_placed = std::move(on_placed)](const std::string& problem) {
        if (alive.expired()) return;
        is_unsaved_ = false;
        on_placed(problem);
    });
}

// Of a reader with a name: where it was, or as the request says if it is new.
gossip::ReplayPlace Follower::find_place(const FollowOptions& options) {
    const gossip::ReplayStart& start = options.start;
    const Now now = feed_.now();
    NamedReader::Saved& saved = named_->saved();
    if (options.keep) saved.keep = std::clamp(*options.keep, Duration::zero(), NamedReaders::kKeep);
    const bool is_new = named_->is_new();
    const auto place = named_->resume(start.in_order, now.monotonic);
    if (place) return *place;
    if (is_new && feed_.readers().may_have_lost(saved.keep, now.wall)) {
        // It may have had a place, and nothing says where.
        saved.began.ms -=
            std::min<std::uint64_t>(saved.began.ms, kAllThereIs / std::chrono::milliseconds(1));
        gossip::ReplayPlace first =
            feed_.node().begin_replay({std::nullopt, kAllThereIs, start.in_order});
        first.gap = gossip::ReplayGap::restarted;
        return first;
    }
    if (is_new && start.since)
        saved.began.ms -= static_cast<std::uint64_t>(*start.since / std::chrono::milliseconds(1));
    if (is_new) {
        gossip::ReplayPlace first = feed_.node().begin_replay(start);
        if (named_->was_evicted()) first.gap = gossip::ReplayGap::dropped;
        return first;
    }
    gossip::ReplayStart again{saved.last, std::nullopt, start.in_order};
    again.since = std::chrono::milliseconds(now.wall.ms - std::min(saved.began, now.wall).ms);
    gossip::ReplayPlace found = feed_.node().begin_replay(again);
    // Its own id it cannot have made up.
    if (found.gap == gossip::ReplayGap::unknown_id) found.gap = gossip::ReplayGap::restarted;
    return found;
}

void Follower::remember_patterns() {
    if (named_ == nullptr || named_->patterns == topics_.texts()) return;
    named_->patterns = topics_.texts();
    feed_.confirmations().urge_saving();
}

void Follower::stop() {
    if (!place_) return;
    if (named_ != nullptr) named_->leave(*place_, feed_.now().wall);
    named_ = nullptr;
    place_.reset();
    feed_.remove_follower();
}

std::optional<ApiError> Follower::confirm(const std::optional<gossip::MessageId>& message,
                                          const std::optional<std::string>& name, bool alone,
                                          OnSaved on_saved) {
    NamedReader* const reader = name ? feed_.readers().find(program_.user(), *name) : named_;
    if (reader == nullptr)
        return ApiError{
            "bad_request",
            "this is not a durable subscription: send `subscribe` with a \"name\" first"};
    if (!message || !reader->confirm(*message, alone))
        return ApiError{"no_such_message",
                        "no such message is waiting for this subscriber's confirmation"};
    if (reader != named_) feed_.confirmations().urge_saving();
    // The place names a kept message by the number of its delivery, which is in that file. If
    // only that fails it is retried, and the worst that can come is a flagged repeat.
    if (reader->take_confirmed_kept())
        on_saved = [&node = feed_.node(), reply = std::move(on_saved)](const std::string& problem) {
            node.when_saved("kept", [reply, problem](const std::string&) { reply(problem); });
        };
    feed_.confirmations().add(std::move(on_saved));
    return std::nullopt;
}

// A notice that this reader has missed events comes first.
bool Follower::has_room_to_follow() const {
    const bool may_send =
        named_ == nullptr || (!is_unsaved_ && !is_named_over_ && !named_->is_full());
    return may_send && !program_.is_lagging() && program_.has_room();
}

bool Follower::is_replaying() const {
    return place_ && place_->log == replay_end_.log && place_->number < replay_end_.number;
}

bool Follower::can_follow() const {
    return place_ && has_room_to_follow() && feed_.node().has_more(*place_);
}

void Follower::follow() {
    if (!place_) return;
    const std::size_t enough = program_.queued() + kBytesPerTurn / feed_.follower_count();
    std::size_t looks = 1 + kLooksPerTurn / feed_.follower_count();
    const auto reads = [this](std::string_view topic) {
        return topics_.match(topic) && !topic.starts_with(api::kGroupPrefix) &&
               program_.may(ApiRight::read, topic);
    };
    const auto is_finished = [this](const gossip::Delivery& delivery) {
        return named_ != nullptr && named_->has_finished(delivery);
    };
    const auto wants = [&](const gossip::ReplayBatch& batch) {
        const bool is_topic_wanted = batch.topics.empty()
                                         ? reads(batch.header.topic)
                                         : std::ranges::any_of(batch.topics, reads);
        return named_ == nullptr ? is_topic_wanted : named_->wants(batch, is_topic_wanted);
    };
    while (has_room_to_follow() && program_.queued() < enough) {
        const gossip::ReplayStep step = feed_.node().replay(*place_, wants, looks);
        if (step.gap != gossip::ReplayGap::none) {
            tell_gap(step);
            continue;
        }
        if (step.messages.empty()) return;
        // The last message to send ends the batch. A mixed one may have other topics too.
        auto messages = step.messages;
        while (!messages.empty() && (!reads(messages.back().topic) || is_finished(messages.back())))
            messages = messages.first(messages.size() - 1);
        bool is_read = false;
        for (const gossip::Delivery& delivery : messages) {
            if (delivery.changes_topic || &delivery == &messages.front())
                is_read = reads(delivery.topic);
            if (is_read && !is_finished(delivery) && program_.admits(delivery)) {
                if (named_ != nullptr) {
                    place_->index = delivery.id.index;
                    named_->note_sent(delivery, *place_, &delivery == &messages.back());
                    if (&delivery == &messages.back() && messages.size() < step.messages.size())
                        named_->skip_rest_of(delivery.id.uid);
                }
                program_.add_message(delivery);
            }
            place_->index = delivery.id.index + 1;
            if (!has_room_to_follow()) return;
        }
        place_->index = step.messages.back().id.index + 1;
    }
}

void Follower::tell_gap(const gossip::ReplayStep& step) {
    if (step.gap != gossip::ReplayGap::never_came) missed_ += step.missed;
    if (named_ != nullptr) named_->note_gap(step);
    program_.add_gap(step.gap, step.missed);
}

}  // namespace hearsay::host
