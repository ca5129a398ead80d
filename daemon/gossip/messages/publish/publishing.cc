#include "daemon/gossip/messages/publish/publishing.h"

#include <algorithm>
#include <cmath>

namespace hearsay::gossip {
namespace {

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

// What was said a second ago counts half.
double faded(double bytes, Duration since) { return bytes * std::exp2(-seconds(since)); }

// Answers, and sealed messages with keys of their own, can share no batch, so waiting gains them
// nothing. A lone question could, but its asker usually sends the next one only when it has the
// answer.
bool leaves_alone(const Letter& letter, const PublishQueue& queue, Mixing& mixing, Instant now) {
    // A host of 0.6.0 relays a batch of sealed messages with one key, but counts it as malformed
    // and, as a hub, sends it to all its leaves. So none may be alive.
    if (letter.is_sealed && !(letter.has_shared_key() && mixing.is_common(kFeatureSharedKeys, now)))
        return true;
    return letter.kind == Letter::Kind::answer || letter.is_about_routes() ||
           (letter.kind == Letter::Kind::question && queue.is_empty());
}

}  // namespace

// ---- the pace -----------------------------------------------------------------------------------

PublishPace::Other& PublishPace::other_of(const crypto::NodeId& publisher, Instant now) {
    const auto found = std::find_if(others_.begin(), others_.end(),
                                    [&](const Other& other) { return other.id == publisher; });
    if (found != others_.end()) return *found;
    const Other fresh{.id = publisher, .least_since = now, .speaks_since = now, .heard_at = now};
    if (others_.size() < kPublishersMax) return others_.emplace_back(fresh);
    return *std::min_element(others_.begin(), others_.end(), [](const auto& a, const auto& b) {
        return a.heard_at < b.heard_at;
    }) = fresh;
}

bool PublishPace::is_quiet(const Other& other, Instant now) const {
    return kQuieter * other.bytes < faded(own_bytes_, now - published_at_);
}

bool PublishPace::is_streaming(Instant now) const {
    return !rate_ && faded(own_bytes_, now - published_at_) >= kStreaming;
}

bool PublishPace::has_quiet(Instant since, Instant now) const {
    if (others_.empty()) return false;
    double most = faded(own_bytes_, now - published_at_);
    if (large_at_ >= now - kHeardFor) most = wire::kPayloadSizeMax;
    double least = kBeginner;
    for (const Other& other : others_) {
        if (now - other.heard_at < kHeardFor) most = std::max(most, other.bytes);
        if (other.heard_at >= since) least = std::min(least, other.bytes);
    }
    return least < kBeginner && kQuieter * least < most;
}

void PublishPace::note_heard(const crypto::NodeId& publisher, std::uint64_t created_ms,
                             std::size_t bytes, Now now) {
    Other& other = other_of(publisher, now.monotonic);
    other.bytes = faded(other.bytes, now.monotonic - other.heard_at) + static_cast<double>(bytes);
    if (now.monotonic - other.heard_at >= kHeardFor) other.speaks_since = now.monotonic;
    other.heard_at = now.monotonic;
    const auto age = static_cast<std::int64_t>(now.wall.ms - created_ms);
    if (now.monotonic - other.least_since >= kLeastFor) {
        other.least_before_ms = std::exchange(other.least_ms, INT64_MAX);
        other.least_since = now.monotonic;
    }
    other.least_ms = std::min(other.least_ms, age);
    heard_at_ = now.monotonic;
    if (!is_quiet(other, now.monotonic)) return;
    quiet_heard_at_ = now.monotonic;
    if (!rate_ && now.monotonic - other.speaks_since >= kKnownAfter) {
        const double lately = faded(own_bytes_, now.monotonic - published_at_) * std::log(2);
        rate_ = std::max(kRateMin, kFirstShare * lately);
    }
    const std::int64_t least = std::min(other.least_ms, other.least_before_ms);
    const Duration late = std::chrono::milliseconds(age - least);
    if (late < kNotOursAfter) {
        late_ += kWeight * (seconds(late) - late_);
        has_heard_ = true;
    }
    end_step_if_due(now.monotonic);
}

void PublishPace::end_step_if_due(Instant now) {
    if (now - step_since_ < kStep) return;
    const double taken = step_bytes_ / seconds(now - step_since_);
    if (has_heard_ && late_ > seconds(kLateAfter)) {
        has_slowed_ = true;
        const double share = std::max(kShareMin, seconds(kLateAfter) / late_);
        rate_ = std::max(kRateMin, share * std::min(taken, rate_.value_or(taken)));
    } else if (rate_) {
        const double first_growth = heard_at_ <= step_since_ ? kSilentGrowth : kFirstGrowth;
        *rate_ *= has_slowed_ ? kGrowth : first_growth;
    }
    has_heard_ = false;
    step_since_ = now;
    step_bytes_ = 0;
}

void PublishPace::note_published(std::size_t bytes, Instant now, bool is_large) {
    if (is_large) {
        large_at_ = now;
        return;
    }
    const auto amount = static_cast<double>(bytes);
    own_bytes_ = faded(own_bytes_, now - published_at_);
    if (own_bytes_ < kBeginner && now - heard_at_ < kHeardFor) {
        rate_ = kRateMin;
        quiet_heard_at_ = now;  // until we know
        step_since_ = now;
    }
    if (now - quiet_heard_at_ >= kHeardFor) {
        rate_.reset();
        has_slowed_ = false;
        late_ = 0;
    }
    end_step_if_due(now);
    own_bytes_ += amount;
    published_at_ = now;
    step_bytes_ += amount;
    if (!rate_) return;
    const std::chrono::duration<double> pause(amount / *rate_);
    next_at_ = std::max(next_at_, now) + std::chrono::duration_cast<Duration>(pause);
}

// ---- the gate -----------------------------------------------------------------------------------

PublishGate::PublishGate(Core& core, PublishPace& pace, Backpressure& backpressure, Fetch& fetch,
                         Throttle& throttle, Mixing& mixing)
    : core_(core),
      pace_(pace),
      backpressure_(backpressure),
      fetch_(fetch),
      throttle_(throttle),
      mixing_(mixing) {
    queue_.may_widen = std::bind_front(&PublishGate::may_widen, this);
    configure();
}

// With headers and a copy for each of twelve links, such a batch is paid for within kDebtMax.
void PublishGate::configure() {
    const std::uint64_t rate = core_.config.flood.rate;
    queue_.set_batch_size(rate == 0 ? UINT64_MAX : rate / 16);
    queue_.set_store_size(core_.config.limits.store);
    queue_.early_release().configure(core_.config);
}

// A slow link, however far away, keeps this host from streaming, but its notice comes before the
// rate has faded. A quieter topic may have readers behind such a link without either sign. Queues
// store and read a job with its whole batch.
bool PublishGate::may_widen(const Draft& draft, Instant now) {
    return pace_.is_streaming(now) && throttle_.slow_hosts(now).empty() &&
           busy_.is_busy(draft.topic) && !draft.has_jobs &&
           !(has_routed() && routes->has_route(draft)) &&
           mixing_.is_common(kFeatureWideBatches, now);
}

void PublishGate::pay(Instant now) {
    const auto rate = static_cast<double>(core_.config.flood.rate);
    const auto sent = static_cast<double>(std::exchange(core_.own_bytes_sent, 0));
    const double earned = rate * seconds(now - std::exchange(paid_at_, now));
    owed_ = rate == 0 ? 0 : std::max(owed_ + sent - earned, -rate * seconds(kSavedMax));
}

Duration PublishGate::debt() const {
    const auto rate = static_cast<double>(core_.config.flood.rate);
    if (owed_ <= 0 || rate == 0) return {};
    return std::chrono::ceil<std::chrono::microseconds>(
        std::chrono::duration<double>(owed_ / rate));
}

bool PublishGate::push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
                       const PublishOptions& options, PublishTicket ticket, Now now) {
    const std::size_t size = payload.size() + options.headers.size();
    if (!queue_.has_room(size) &&
        !(slow_at_ > now.monotonic - kCrowdedFor && queue_.has_reserve(size, options.program)))
        return false;
    if (debt() > kDebtMax &&
        (payload.size() > PublishQueue::kShortMax || busy_.is_busy(topic) || passes_ == kPassesMax))
        return false;
    if (routes != nullptr) queue_.set_added_bytes(routes->added_bytes_max());
    // Sealed messages keep their order, however often the recipients change.
    if (options.needs_order || (options.letter && options.letter->is_sealed))
        queue_.pin_order(options.program);
    queue_.push(topic, payload, lifetime_ms, ticket, now,
                options.letter ? encode_letter(*options.letter) : Bytes(), options.program,
                options.letter && leaves_alone(*options.letter, queue_, mixing_, now.monotonic),
                options.headers, options.is_job ? std::optional(options.job_group) : std::nullopt,
                debt() > kDebtMax ? nullptr : options.further, !options.lifetime);
    return true;
}

std::optional<PublishGate::Hold> PublishGate::find_hold(Instant now) {
    using enum WaitingSnapshot::Reason;
    if (owed_ > 0) return Hold{rate, now + debt()};
    if (pace_.next_at() > now) return Hold{others, pace_.next_at()};
    const std::optional<Hold> of_flood = find_hold_of_flood(now);
    is_flood_held_ = of_flood.has_value();
    has_slipped_through_ &= is_flood_held_;
    if (is_flood_held_ && (!has_routed() || has_slipped_through_)) return of_flood;
    if (const auto hold = find_hold_of_programs(of_flood, now)) return hold;
    if (is_flood_held_) return std::nullopt;
    // Another batch may be the next by now.
    if (queue_.holds_programs())
        if (const auto hold = find_hold_of_flood(now)) return hold;
    backpressure_.note_published(now);
    return std::nullopt;
}

std::optional<PublishGate::Hold> PublishGate::find_hold_of_flood(Instant now) {
    using enum WaitingSnapshot::Reason;
    if (const auto host = throttle_.waits_for(now)) return Hold{link, now + kLookPause, host};
    if (queue_.is_next_large() && !fetch_.may_publish(now)) return Hold{large, now + kLookPause};
    if (!backpressure_.has_room(now, queue_.is_flooded())) return Hold{link, now + kLookPause};
    return std::nullopt;
}

// Other programs could keep two links full in turn, so that a batch for both would never leave. So
// the first batch also leaves whenever each of the slow hosts has had room once.
std::optional<PublishGate::Hold> PublishGate::find_hold_of_programs(
    const std::optional<Hold>& of_flood, Instant now) {
    if (routes != nullptr) slow_ = routes->slow_members(now);
    if (!slow_.empty() || of_flood) slow_at_ = now;
    queue_.release_programs();
    const auto has_room = [&](const auto& host) { return std::ranges::count(slow_, host) == 0; };
    const bool is_round_over = std::erase_if(awaited_, has_room) > 0 && awaited_.empty();
    if (!of_flood && (slow_.empty() || is_round_over)) return std::nullopt;
    if (awaited_.empty() && !is_round_over) awaited_ = slow_;
    std::optional<Hold> first;
    queue_.hold_programs([&](const Draft& draft) {
        if (of_flood && !routes->has_route(draft)) {
            if (!first) first = of_flood;
            return true;
        }
        const auto host = std::ranges::find_if(
            slow_, [&](const auto& one) { return !is_round_over && routes->sends_to(draft, one); });
        if (host != slow_.end() && !first)
            first = Hold{WaitingSnapshot::Reason::link, now + kLookPause, *host};
        return host != slow_.end();
    });
    const Instant due = queue_.overtake_held(core_.config.flood.batch_delay, now);
    if (due <= now) return std::nullopt;
    if (!first) return of_flood;
    first->look_at = std::min(due, first->look_at);
    first->is_for_route = !slow_.empty();
    return first;
}

std::optional<Draft> PublishGate::take(Instant now) {
    pay(now);
    const std::uint64_t verified = core_.counters[Counter::batches_verified];
    const std::uint64_t received = core_.counters[Counter::bytes_received];
    queue_.early_release().charge(verified - std::exchange(verified_, verified),
                                  received - std::exchange(received_, received), now);
    const Instant lately = now - kQuietFor;
    core_.has_quiet_publishers = passed_at_ >= lately || pace_.has_quiet(lately, now);
    hold_.reset();
    if (is_empty()) return std::nullopt;
    hold_ = find_hold(now);
    if (hold_) held_at_ = now;
    if (hold_ && hold_->slow_host && passes_ == kPassesMax && passed_at_ <= now - kPassInterval)
        --passes_;
    const bool is_crowded = held_at_ && now - *held_at_ < kCrowdedFor;
    if (is_crowded && passes_ < kPassesMax)
        if (auto batch = queue_.take_short(busy_, now)) {
            ++passes_;
            passed_at_ = now;
            if (hold_) hold_->look_at = now;  // there may be another
            return batch;
        }
    if (hold_) return std::nullopt;
    auto batch = take_in_turn(now);
    if (batch) note_turn(*batch, now);
    return batch;
}

std::optional<Draft> PublishGate::take_in_turn(Instant now) {
    const std::size_t waiting = queue_.batch_count();
    const bool separates_topics = queue_.may_separate_topics(now);
    const bool separates_routes =
        routes != nullptr && (separates_topics || queue_.may_separate_routes(now));
    const auto group_of = [&](const Draft& draft) -> std::optional<std::uint64_t> {
        if (!mixing_.is_on(now) || !mixing_.is_worthwhile(waiting)) return std::nullopt;
        const auto group = mixing_.group_of(draft);
        if (!group) return std::nullopt;
        return (*group + (separates_routes ? routes->group_of(draft) : 0)) << 3 |
               (separates_topics ? busy_.quietness(key_of_topic(draft.topic)) : 0);
    };
    auto batch = queue_.take(core_.config.flood.batch_delay, now, group_of);
    core_.count(Counter::order_given_up, queue_.take_orders_given_up());
    return batch;
}

void PublishGate::note_turn(const Draft& batch, Instant now) {
    if (!queue_.holds_programs()) passes_ = 0;
    // Large messages leave room by themselves: Fetch.
    const bool is_large = !batch.is_wide && batch.size() >= PublishQueue::room_for(batch.topic);
    pace_.note_published(batch.size(), now, is_large);
    // Batches that each have a route can be mixed to one that has none.
    if (!has_routed() || !routes->has_route(batch)) {
        throttle_.note_published(batch.size(), now);
        has_slipped_through_ = is_flood_held_;
    }
    std::string_view topic = batch.topic;
    auto next = batch.more_topics.begin();
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < batch.sizes.size(); ++i) {
        if (next != batch.more_topics.end() && next->begin == i)
            busy_.note(std::exchange(topic, (next++)->name), std::exchange(bytes, 0), now);
        bytes += wire::kMessageOverhead + batch.sizes[i];
    }
    busy_.note(topic, bytes, now);
}

void PublishGate::handle_links_flushed(Instant now) {
    if (hold_ && hold_->is_for_route && routes->slow_members(now) != slow_) hold_->look_at = now;
    if (hold_ && hold_->reason == WaitingSnapshot::Reason::link && !hold_->slow_host &&
        backpressure_.has_room(now, queue_.is_flooded()))
        hold_->look_at = now;
}

std::optional<Instant> PublishGate::next_deadline() const {
    if (hold_) return hold_->look_at;
    return queue_.next_deadline(core_.config.flood.batch_delay);
}

WaitingSnapshot PublishGate::snapshot(Instant now) const {
    WaitingSnapshot result;
    result.rate = core_.config.flood.rate;
    result.debt = std::max(Duration{}, paid_at_ + debt() - now);
    if (result.debt > kDebtMax) result.reason = WaitingSnapshot::Reason::rate;
    if (!hold_) return result;
    result.reason = hold_->reason;
    result.topics = queue_.topics(now);
    if (hold_->reason == WaitingSnapshot::Reason::link)
        result.member = hold_->slow_host.value_or(backpressure_.narrowest());
    return result;
}

}  // namespace hearsay::gossip
