#include "daemon/gossip/messages/repair/auto_leaf.h"

#include "config/text/glob.h"
#include "daemon/gossip/messages/flow/queue_watch.h"
#include "daemon/gossip/messages/flow/throttle.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kHubsMin = 2;
constexpr Duration kHublessMax = 3s;  // a lost hub is replaced within 2 s
constexpr Duration kProofLife = 3s;
constexpr Duration kNewReaderTime = 20s;  // slowness within it is put down to that reader
// So that two hosts that are each other's only detour do not keep switching together.
constexpr Duration kSwitchJitter = 10s;
// Neighbours may still get through this host what it relayed before it became a leaf.
constexpr Duration kRelayedTime = 1s;

std::size_t hubs_for(std::size_t places) {
    return (places + DeliverySnapshot::kLeavesPerHub - 1) / DeliverySnapshot::kLeavesPerHub;
}

}  // namespace

void AutoLeaf::set_readers(std::set<std::string> patterns) { readers_ = std::move(patterns); }

void AutoLeaf::add_readers(std::span<const std::string> patterns, Instant now) {
    if (!core_.is_auto_leaf) return;
    if (!readers_) readers_.emplace(parts_.filters.topics().begin(), parts_.filters.topics().end());
    readers_->insert(patterns.begin(), patterns.end());
    follow_readers(now);
}

void AutoLeaf::follow_readers(Instant now) {
    if (!readers_) return;
    const std::vector<std::string> before = parts_.filters.topics();
    const bool widens = parts_.filters.set_topics(
        config::covering_patterns(*std::exchange(readers_, std::nullopt), config::kLeafTopicsMax,
                                  config::kLeafTopicBytesMax),
        now);
    if (widens && core_.is_auto_leaf) new_reader_until_ = now + kNewReaderTime;
    if (core_.is_auto_leaf && !widens && before != parts_.filters.topics()) repair_.forget_offers();
}

void AutoLeaf::handle_too_slow(Instant now) {
    if (core_.config.flood.leaf || !core_.config.flood.auto_leaf) return;
    if (is_trying_) return abort_try(now);
    // Several neighbours may tell of the same second.
    if (slow_seconds_ > 0 && now - slow_at_ < 900ms) return;
    slow_at_ = now;
    if (auto& weights = parts_.filters.weights)  // so that the last seconds decide
        *weights = {weights->all / 2, weights->unwanted / 2};
    if (slow_seconds_++ > 0) return;
    patience_ = kSlowSeconds + static_cast<unsigned>(core_.random.below(2));
    follow_readers(now);
    if (core_.is_auto_leaf) return;
    detours_.restart(now);
    parts_.filters.weights = LeafFilters::Weights{};
}

void AutoLeaf::abort_try(Instant now) {
    if (!std::exchange(is_trying_, false)) return;
    parts_.filters.set_trying(false);
    repair_.forget_offers();
    try_pause_ = std::min(2 * try_pause_, kTryPauseMax);
    try_at_ = now + try_pause_;
}

// A hub sends a leaf no Have, so one that arrives is from before.
void AutoLeaf::handle_have(const Link& from, const wire::Have& have, Instant now) {
    if (!is_watching() || core_.is_auto_leaf) return;
    for (const wire::StreamRanges& told : have.streams) {
        if (told.ranges.empty()) continue;
        note_if_ahead(from, {told.publisher, told.epoch}, told.ranges.back().last, now);
    }
}

void AutoLeaf::note_if_ahead(const Link& from, const StreamKey& key, std::uint64_t number,
                             Instant now) {
    const Stream* const stream = parts_.streams.find(key);
    if (core_.is_auto_leaf || stream == nullptr || !stream->settled.is_settled(number))
        detours_.note_ahead(from, key, number, now);
}

// A leaf without a hub may list what it has fetched from here.
void AutoLeaf::handle_listing(const Link& from, const Listing& listing, Instant now) {
    if (core_.is_auto_leaf && !from.is_leaf() && listing.inquiry == 0)
        detours_.note_ahead(from, listing.stream, listing.last(), now);
    if (core_.is_auto_leaf || !is_watching() || listing.inquiry != Detours::kInquiryId) return;
    // One run for the whole inquiry says that it has nothing, or that it does not know.
    if (listing.runs.size() == 1) return;
    for (const auto& [state, range] : listing.runs)
        if (state != Listing::State::absent) note_if_ahead(from, listing.stream, range.last, now);
}

void AutoLeaf::forget_slowness() {
    slow_seconds_ = 0;
    parts_.filters.weights.reset();
}

std::string_view AutoLeaf::handle_timeout(Instant now) {
    if (!is_watching()) return "";
    follow_readers(now);
    if (now < tick_at_) return "";
    tick_at_ = now + kTick;
    if (now - slow_at_ >= Throttle::kCalmAfter) forget_slowness();
    detours_.judge(now);
    std::string_view why;
    if (core_.is_auto_leaf)
        why = reason_to_return(now);
    else if (should_become_leaf(now))
        why = "this host is now a leaf: it slowed publishers with messages that nobody reads here";
    else if (slow_seconds_ + 1 >= patience_ && is_slow_bystander(now))
        detours_.inquire(parts_.streams);
    if (!why.empty()) change_mode(now);
    return why;
}

std::optional<Instant> AutoLeaf::next_deadline() const {
    return is_watching() ? std::optional(tick_at_) : std::nullopt;
}

AutoLeaf::Census AutoLeaf::count_members() const {
    Census census{.leaves = 1};
    for (const auto& [id, member] : parts_.membership.all()) {
        if (member.is_gone() || parts_.keeping.is_out(id)) continue;
        if (member.has_flag(wire::kFlagLeaf))
            ++census.leaves;
        else if (member.spoken != nullptr)
            ++census.hubs;
        if (member.has_feature(kFeatureIsAutoLeaf) && id < core_.self_id) ++census.lower_leaves;
    }
    return census;
}

// Precondition: slow_seconds_ > 0.
bool AutoLeaf::is_slow_bystander(Instant now) const {
    if (!core_.config.flood.auto_leaf || now < leaf_allowed_at_ ||
        now - slow_at_ > 2 * QueueWatch::kPeriod)
        return false;
    const auto [all, unwanted] = *parts_.filters.weights;
    return unwanted > 0 && unwanted >= all / 4;
}

bool AutoLeaf::should_become_leaf(Instant now) const {
    if (slow_seconds_ < patience_ || !is_slow_bystander(now) ||
        now - detours_.proven_at() > kProofLife)
        return false;
    const Census census = count_members();
    return census.hubs >= std::max(kHubsMin, hubs_for(kHubsMin * census.leaves));
}

std::string_view AutoLeaf::reason_to_return(Instant now) {
    if (!core_.config.flood.auto_leaf)
        return "this host is a full host again: flood.auto_leaf is off";
    // It stays a leaf down to one hub for each. Then those with the lowest keys return.
    const Census census = count_members();
    if (parts_.filters.primary_hub() != 0) hub_at_ = now;
    if (now - hub_at_ >= kHublessMax || census.hubs + census.lower_leaves < hubs_for(census.leaves))
        return "this host is a full host again: there are too few hubs";
    if (const auto since = detours_.doubted_since(); since && now - *since >= kDoubtTime)
        return "this host is a full host again: others may need it as a relay";
    if (now < new_reader_until_ && slow_seconds_ >= patience_)
        return "this host is a full host again: its programs read more than its link carries";
    if (is_trying_ && now - try_at_ >= kTryTime)
        return "this host is a full host again: its link carries all messages";
    if (!is_trying_ && now >= try_at_ && slow_seconds_ == 0) {
        is_trying_ = true;
        try_at_ = now;
        parts_.filters.set_trying(true);
        core_.count(Counter::leaf_tries);
    }
    return "";
}

void AutoLeaf::change_mode(Instant now) {
    core_.is_auto_leaf = !core_.is_auto_leaf;
    core_.was_auto_leaf = true;
    core_.count(core_.is_auto_leaf ? Counter::became_leaf : Counter::became_full);
    if (core_.is_auto_leaf) {
        const bool is_relapse = changed_at_ && now - *changed_at_ < kForgetAfter;
        try_pause_ = is_relapse ? std::min(2 * try_pause_, kTryPauseMax) : kTryPauseFirst;
        try_at_ = now + try_pause_;
        leaf_allowed_at_ = now + kSwitchPause + core_.random.between(0s, kSwitchJitter);
        repair_.forget_offers();
    }
    changed_at_ = hub_at_ = now;
    is_trying_ = false;
    new_reader_until_ = {};
    forget_slowness();
    detours_.restart(now + kRelayedTime);
    parts_.filters.handle_mode_changed(now);
    parts_.tree.clear();
}

std::optional<DeliverySnapshot::AutoLeaf> AutoLeaf::snapshot(Instant now) const {
    if (!core_.is_auto_leaf) return std::nullopt;
    return DeliverySnapshot::AutoLeaf{now - *changed_at_, std::max(try_at_ - now, Duration{}),
                                      parts_.filters.topics()};
}

}  // namespace hearsay::gossip
