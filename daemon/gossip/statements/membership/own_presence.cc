#include "daemon/gossip/statements/membership/own_presence.h"

namespace hearsay::gossip {

using namespace std::chrono_literals;

OwnPresence::OwnPresence(Core& core, const Members& members, Publications& publications,
                         Instant now)
    : core_(core), members_(members), publications_(publications), refresh_at_(now), started_(now) {
    presence_.name = core.self.name;
    presence_.software = core.self.software;
    presence_.tags = core.self.tags;
    presence_.features = kFeaturesAlways | kFeatureSharedKeys;
    // A smaller store could evict a wide batch before its neighbours and readers have had it.
    constexpr std::uint64_t kWideStoreMin = 16 << 20;
    if (core.config.limits.store >= kWideStoreMin) presence_.features |= kFeatureWideBatches;
}

void OwnPresence::handle_timeout(Instant now) {
    if (refresh_at_ <= now && !put_off_refresh(now))
        publish(std::exchange(is_refresh_news_, false), now);
}

std::optional<Instant> OwnPresence::next_deadline() const {
    return has_left_ ? std::nullopt : std::optional(refresh_at_);
}

void OwnPresence::handle_own_record(std::uint64_t epoch, std::uint64_t version, Instant now,
                                    bool is_goodbye) {
    if (!is_newer(epoch, version, core_.epoch, version_)) return;
    if (epoch == core_.epoch) {
        // Only a clone that started in the same millisecond, or we ourselves before the state
        // was rolled back, can have said more than we have.
        version_ = version;
        publish(true, now);
        return;
    }
    rise_above(epoch, now, is_goodbye);
}

void OwnPresence::answer_return(Instant now) {
    if (answered_return_at_ && now - *answered_return_at_ < kAnswerReturnsAgain) return;
    const Duration pause = kAnswerReturnsPause * static_cast<int>(members_.size());
    answered_return_at_ = std::max(now, answered_return_at_.value_or(now - pause) + pause);
    const bool is_small = members_.size() < kFloodReturnsMax;
    is_refresh_news_ |= is_small;
    put_off_until_.reset();
    const Duration spread =
        is_small ? std::max<Duration>(50ms, kFloodReturnsPause * static_cast<int>(members_.size()))
                 : 2s;
    refresh_at_ = std::min(refresh_at_,
                           *answered_return_at_ + core_.random.between(0ms, spread + core_.grace));
}

// Whatever of ours they know, they have not heard of us since. Several accusers of one state get
// one answer.
void OwnPresence::refute(const Suspect& suspect, Instant now) {
    if (suspect.epoch == core_.epoch && suspect.version > version_ &&
        suspect.version - version_ <= kVersionsAheadMax)
        version_ = suspect.version;  // made up, but others may have taken note of it
    if (is_newer(suspect.epoch, suspect.version, core_.epoch, version_)) return;
    const bool is_answered =
        now < refute_again_at_ && is_newer(core_.epoch, version_, suspect.epoch, suspect.version);
    if (is_answered) return;
    refute_again_at_ = now + kRefuteAgainAfter + core_.grace;
    publish(true, now);
}

// Two that live take turns, slowly. Who has gone says nothing more, so it is answered at once: the
// others take us for gone.
void OwnPresence::rise_above(std::uint64_t epoch, Instant now, bool is_goodbye) {
    const bool is_clone =
        epoch_bumped_at_ || (first_linked_at_ && now - *first_linked_at_ > kPastIsKnownAfter);
    if (is_clone && !is_goodbye) {
        if (epoch_bumped_at_ && now - *epoch_bumped_at_ < kEpochBumpInterval) return;
        if (clone_told_until_ <= now)
            tell_of_clone(
                "another node uses this node's key, or its state was restored from a copy");
    }
    if (epoch == UINT64_MAX) return;
    epoch_bumped_at_ = now;
    core_.epoch = epoch + 1;
    publish(true, now);
}

// A record of our key that is newer than all of ours was signed by us before a restart, or, if it
// was signed since, by somebody else. It says where that one is.
void OwnPresence::watch_for_clone(const Record& record, const std::vector<Endpoint>& addresses,
                                  Instant now) {
    const bool is_ours =
        record.epoch() <= core_.epoch || record.header.created_ms <= core_.started_wall.ms;
    if (is_ours || now < clone_told_until_) return;
    clone_told_until_ = now + kEpochBumpInterval;
    Endpoint elsewhere;
    for (const Endpoint& at : addresses) {
        const auto& own = presence_.addresses;
        if (std::find(own.begin(), own.end(), at) == own.end()) elsewhere = at;
    }
    tell_of_clone("another node signs with this node's key", elsewhere);
}

void OwnPresence::note_clone(const Endpoint& at, std::uint64_t epoch) {
    if (epoch == core_.epoch) return;  // ourselves, by another of our addresses
    tell_of_clone("a node there answers with this node's key", at);
}

void OwnPresence::tell_of_clone(std::string text, const Endpoint& at) {
    Event event;
    event.kind = EventKind::duplicate_identity;
    event.member = core_.self_id;
    event.at = at;
    event.text = std::move(text);
    core_.outbox.tell(std::move(event));
}

void OwnPresence::set_tags(std::vector<config::Tag> tags, Instant now) {
    if (presence_.tags == tags) return;
    presence_.tags = std::move(tags);
    publish(true, now);
}

void OwnPresence::set_name(std::string name, Instant now) {
    if (presence_.name == name) return;
    presence_.name = std::move(name);
    publish(true, now);
    tell_updated("");
}

void OwnPresence::tell_mode(std::string why, Instant now) {
    presence_.features &= ~kFeatureIsAutoLeaf;
    if (core_.is_auto_leaf) presence_.features |= kFeatureIsAutoLeaf;
    publish(true, now);
    tell_updated(std::move(why));
}

void OwnPresence::set_clock_skewed(bool is_skewed, Instant now) {
    if (is_skewed == ((presence_.features & kFeatureHasSkewedClock) != 0)) return;
    presence_.features ^= kFeatureHasSkewedClock;
    publish(true, now);
}

void OwnPresence::tell_updated(std::string text) {
    Event event;
    event.kind = EventKind::member_updated;
    event.member = core_.self_id;
    event.name = presence_.name;
    event.text = std::move(text);
    core_.outbox.tell(std::move(event));
}

void OwnPresence::set_addresses(std::vector<Endpoint> addresses, Instant now) {
    if (presence_.addresses == addresses) return;
    presence_.addresses = std::move(addresses);
    publish(true, now);
}

// All hosts change it together, so each waits for its moment.
void OwnPresence::set_secrets_mark(std::uint8_t mark, Instant now) {
    if (std::exchange(secrets_mark_, mark) == mark || version_ == 0) return;
    is_refresh_news_ = true;
    const Duration spread = kFloodReturnsPause * static_cast<int>(members_.size() + 1);
    refresh_at_ = std::min(refresh_at_, now + core_.random.between(0ms, spread));
}

void OwnPresence::leave() {
    has_left_ = true;
    publications_.push_back(
        {wire::Kind::leave, core_.epoch, ++version_, {}, true, wire::kLifetimeMsMax});
}

Duration OwnPresence::refresh_interval() const {
    return std::clamp<Duration>(kRefreshPerMember * static_cast<int>(members_.size()),
                                kRefreshInterval, kRefreshIntervalMax);
}

void OwnPresence::publish(bool is_news, Instant now) {
    if (has_left_) return;
    is_refresh_news_ = false;
    const Duration interval = refresh_interval();
    refresh_at_ = now + core_.random.between(interval * 9 / 10, interval * 11 / 10);
    Duration lapse = kRefreshesMissed * interval;
    if (version_ == 0) {
        lapse = std::max<Duration>(lapse, kFirstLapse);
        put_off_until_ = now + lapse / 2;
    }
    const auto lapse_ms = std::chrono::duration_cast<std::chrono::milliseconds>(lapse).count();
    publications_.push_back(
        {wire::Kind::presence, core_.epoch, ++version_, encode_presence(presence_), is_news,
         static_cast<std::uint32_t>(std::min<std::int64_t>(lapse_ms, wire::kLifetimeMsMax)),
         secrets_mark_});
}

// Once after the first presence: by up to the interval that the members known by now ask for, so
// that refreshes come evenly from then on.
bool OwnPresence::put_off_refresh(Instant now) {
    if (is_refresh_news_ || !put_off_until_) return false;
    const Instant until = std::min(now + refresh_interval(), *put_off_until_);
    put_off_until_.reset();
    if (until <= now) return false;
    refresh_at_ = now + core_.random.between(0ms, until - now);
    return refresh_at_ > now;
}

}  // namespace hearsay::gossip
