#include "daemon/gossip/statements/values/board.h"

#include <algorithm>
#include <unordered_map>

#include "base/byte_io.h"
#include "base/utf8.h"
#include "config/text/value_keys.h"
#include "daemon/gossip/statements/clock.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

// A change reaches all hosts sooner, so an older value has come by comparison.
constexpr Duration kNewsAgeMax = std::chrono::seconds(2);

// As if the clock had shown so much more when it was set.
Value redated(Value value, std::int64_t step_ms) {
    value.since_ms += static_cast<std::uint64_t>(step_ms);
    if (value.until_ms != 0) value.until_ms += static_cast<std::uint64_t>(step_ms);
    return value;
}

Value unsetting(const Value& value, WallTime now) {
    return {value.host, value.key, "", 0, now.ms, 0, false, false};
}

}  // namespace

void Board::begin(ByteView saved, Now now) {
    ByteReader reader(saved);
    const ByteView network = reader.bytes(crypto::NetworkId::kSize);
    if (!reader.ok() || !std::ranges::equal(network, core_.network.id.view())) return;
    while (!reader.at_end() && reader.ok()) {
        const std::size_t size = reader.u16();
        auto value = SignedValue::parse(reader.bytes(size));
        if (!value || value->says.host != core_.self_id) continue;
        if (config::is_routing_key(value->says.key)) tell_event(value->says);
        if (value->says.is_set || is_marker_key(value->says.key) || !is_over(value->says, now.wall))
            table_.put(std::move(*value));
    }
    if (table_.size() == 0) return;
    sign_at_ = now.monotonic;
    sweep_at_ = now.monotonic + kSweepPause;
}

Bytes Board::save() const {
    Bytes saved;
    ByteWriter writer(saved);
    writer.bytes(core_.network.id.view());
    for (const SignedValue* value : table_.of(core_.self_id)) {
        if (value->says.is_held) continue;
        const Bytes bytes = value->encode();
        writer.u16(static_cast<std::uint16_t>(bytes.size()));
        writer.bytes(bytes);
    }
    return saved;
}

std::optional<Refusal> Board::set(const ValueOrder& order, Now now) {
    const bool is_routing = config::is_routing_key(order.key);
    if (!wire::is_valid_topic(order.key) || (is_routing && !order.is_of_daemon) ||
        is_marker_key(order.key))
        return refusals::kBadKey;
    if (!is_utf8(order.text)) return refusals::kBadValue;
    if (order.key.size() + order.text.size() > Value::kSizeMax) return refusals::kValueTooLarge;
    if (is_clock_skewed(core_, links_)) return refusals::kClockSkewedForValue;
    if (const auto refused = keeping_.refuse_own(config::acl_topic_of_key(order.key)))
        return *refused == refusals::kNotIn ? refusals::kNotIn : refusals::kNoRoleForKey;
    if (order.is_of_daemon && !is_routing) daemon_keys_.insert(order.key);
    const SignedValue* known = table_.find(core_.self_id, order.key);
    if (known == nullptr || !known->says.is_set) {
        const auto own = table_.of(core_.self_id);
        const auto set = std::ranges::count_if(own, [&](const SignedValue* value) {
            return value->says.is_set && !daemon_keys_.contains(value->says.key) &&
                   !config::is_routing_key(value->says.key);
        });
        if (static_cast<std::size_t>(set) >= kOwnMax && !order.is_of_daemon)
            return refusals::kTooManyValues;
        if (known == nullptr && own.size() >= (is_routing ? kRecordsMax / 2 : kRecordsMax))
            return refusals::kTooManyValues;
    }
    ordered_.insert(order.key);
    const std::uint64_t since_ms = supersede_others(order.key, now);
    say({core_.self_id, order.key, order.text, 0, since_ms, order.until_ms, true, order.is_held},
        now);
    return std::nullopt;
}

// Only a host that may set a key has a say in it. A date in the future would outweigh later sets.
std::optional<Supersession> Board::trusted_supersession(const Value& record, WallTime now) const {
    const auto said = supersession_by(record);
    if (!said || said->until_ms > now.ms + whole_ms(core_.config.flood.clock_skew_max) ||
        keeping_.refusal(record.host, said->key))
        return std::nullopt;
    return said;
}

// Returns the date for a new value: after all that this host has seen, whatever its clock says.
std::uint64_t Board::supersede_others(const std::string& key, Now now) {
    if (!config::has_one_value(key)) return now.wall.ms;
    std::uint64_t since_ms = now.wall.ms;
    std::uint64_t replaced_ms = 0;
    for (const std::string& each : {key, marker_key_of(key)})
        for (const Value* const record : table_.with_key(each)) {
            if (!trusted_supersession(*record, now.wall)) continue;
            const bool is_own = record->host == core_.self_id;
            if (!is_own || each != key) since_ms = std::max(since_ms, record->since_ms + 1);
            if (!is_own && can_be_superseded(*record))
                replaced_ms = std::max(replaced_ms, record->since_ms);
        }
    if (replaced_ms != 0) mark_superseded(key, replaced_ms, now);
    return since_ms;
}

// The owner of a superseded value says so itself, since the other host may leave for good.
void Board::yield_to(const Value& record, Now now) {
    const auto said = trusted_supersession(record, now.wall);
    const SignedValue* const own =
        said ? table_.find(core_.self_id, std::string(said->key)) : nullptr;
    if (own != nullptr && can_be_superseded(own->says) && own->says.since_ms <= said->until_ms)
        mark_superseded(own->says.key, own->says.since_ms, now);
}

void Board::mark_superseded(const std::string& key, std::uint64_t until_ms, Now now) {
    const std::string marker = marker_key_of(key);
    const SignedValue* const known = table_.find(core_.self_id, marker);
    const bool is_news = known == nullptr ? table_.count_of(core_.self_id) < kRecordsMax
                                          : known->says.since_ms < until_ms;
    if (!is_news || keeping_.refuse_own(marker)) return;
    const bool is_recent =
        known != nullptr && known->says.version + whole_ms(kMarkerPause) > now.wall.ms;
    std::uint64_t& unsigned_until_ms = unsigned_markers_[key];
    unsigned_until_ms = std::max(unsigned_until_ms, until_ms);
    if (!is_recent) return sign_marker(key, now);
    markers_at_ = earliest(now.monotonic + kMarkerPause, markers_at_);
    sign_at_ = earliest(*markers_at_, sign_at_);
}

void Board::sign_marker(const std::string& key, Now now) {
    const auto due = unsigned_markers_.extract(key);
    if (due.empty()) return;
    const std::uint64_t renewed_until_ms = now.wall.ms + whole_ms(kMarkerLifetime);
    say({core_.self_id, marker_key_of(due.key()), due.key(), 0, due.mapped(), renewed_until_ms,
         false, false},
        now);
}

// Markers without a value give way to new keys and routes, which need the records more.
bool Board::is_renewed(const Value& own, WallTime now) const {
    if (own.is_set || !is_marker_key(own.key)) return own.is_set;
    const SignedValue* const value = table_.find(core_.self_id, own.text);
    return (value != nullptr && value->says.is_set) ||
           (own.until_ms > now.ms && table_.count_of(core_.self_id) < kRecordsMax / 2);
}

std::optional<Refusal> Board::unset(const std::string& key, Now now) {
    const SignedValue* known = table_.find(core_.self_id, key);
    if (known == nullptr || !known->says.is_set) return refusals::kNotSet;
    // What a program held ends with it in any case.
    if (!known->says.is_held && is_clock_skewed(core_, links_))
        return refusals::kClockSkewedForValue;
    ordered_.insert(key);
    say(unsetting(known->says, now.wall), now);
    sign_marker(key, now);
    return std::nullopt;
}

// Its version is above whatever is known of it.
void Board::say(Value value, Now now) {
    const SignedValue* known = table_.find(core_.self_id, value.key);
    sign(std::move(value), std::max(now.wall.ms, known == nullptr ? 0 : known->says.version + 1),
         now);
}

void Board::sign(Value value, std::uint64_t version, Now now) {
    value.version = version;
    take(SignedValue::make(std::move(value), *core_.signer, core_.network.id), 0, now);
}

// A route has to outlast its messages, which may live for an hour after their publisher has died.
bool Board::is_over(const Value& value, WallTime now) const {
    const bool lasts = config::is_routing_key(value.key) && value.until_ms > now.ms;
    return value.version + whole_ms(lasts ? 2 * kLifetime : kLifetime) <= now.ms;
}

bool Board::is_ahead(const Value& value, WallTime now) const {
    return value.version > now.ms + whole_ms(core_.config.flood.clock_skew_max);
}

bool Board::stands(const Value& value, WallTime now) const {
    return value.host == core_.self_id || !is_over(value, now);
}

bool Board::is_listed(const Value& value, WallTime now) const {
    return value.is_set && (value.until_ms == 0 || value.until_ms > now.ms) && stands(value, now) &&
           keeping_.is_heard(value.host) && !config::is_routing_key(value.key);
}

std::vector<const Value*> Board::list(const std::string& key, Now now) const {
    std::vector<const Value*> result = table_.with_key(key);
    std::erase_if(result, [&](const Value* value) { return !is_listed(*value, now.wall); });
    return result;
}

std::vector<const Value*> Board::list(Now now) const {
    std::vector<const Value*> result;
    std::unordered_map<std::string_view, std::uint64_t> superseded_until;
    for (const SignedValue* value : table_.all()) {
        const Value& says = value->says;
        if (is_listed(says, now.wall)) result.push_back(&says);
        if (!stands(says, now.wall)) continue;
        if (const auto said = trusted_supersession(says, now.wall))
            superseded_until[said->key] = std::max(superseded_until[said->key], said->until_ms);
    }
    for (const Value* const value : result)
        value->is_superseded =
            can_be_superseded(*value) && value->since_ms <= superseded_until[value->key];
    return result;
}

// Newer than what this host knows of itself.
void Board::answer_for_us(SignedValue said, Now now) {
    const Value& says = said.says;
    const SignedValue* known = table_.find(core_.self_id, says.key);
    const std::uint64_t above = std::max(now.wall.ms, says.version + 1);
    if (known != nullptr && ordered_.contains(says.key)) return sign(known->says, above, now);
    if (says.is_held) return sign(unsetting(says, now.wall), above, now);
    if (!config::is_routing_key(says.key) &&
        (known == nullptr ? says.is_set : known->says.since_ms != says.since_ms)) {
        Event event;
        event.kind = EventKind::value_restored;
        event.member = core_.self_id;
        event.text = says.key;
        core_.outbox.tell(std::move(event));
    }
    take(std::move(said), 0, now);
}

bool Board::can_listen() const {
    bool has_neighbour = false;
    links_.for_each([&](const Link& link) { has_neighbour |= is_compared_with(link); });
    return has_neighbour && !is_clock_skewed(core_, links_);
}

// What ran out while this host was off stands again at once, with a version so old that it
// outweighs nothing.
void Board::begin_listening(Now now) {
    constexpr std::uint64_t kAgeMs = whole_ms(kLifetime - kSweepPause);
    if (has_listened_ || is_listening_ || !can_listen()) return;
    is_listening_ = true;
    for (const SignedValue* value : table_.of(core_.self_id))
        if (is_renewed(value->says, now.wall) && value->says.version + kAgeMs < now.wall.ms)
            sign(value->says, now.wall.ms - kAgeMs, now);
}

// It ends once the values of a neighbour are here, or have stopped coming, and its clock is known.
void Board::end_listening(Now now) {
    if (is_catching_up(core_.sync.values) || !links_.clock_offset_ms()) return;
    is_listening_ = false;
    has_listened_ = can_listen();
    sign_at_ = now.monotonic;
}

// Before anybody forgets it, when its time is over, or when its version is of a wrong clock.
void Board::sign_again(Now now) {
    if (markers_at_ && *markers_at_ <= now.monotonic) {
        markers_at_.reset();
        while (!unsigned_markers_.empty()) sign_marker(unsigned_markers_.begin()->first, now);
    }
    sign_at_ = markers_at_;
    const bool is_clock_right = can_listen();
    for (const SignedValue* value : table_.of(core_.self_id)) {
        const Value& says = value->says;
        if (is_clock_right && is_ahead(says, now.wall)) {
            const auto ahead_ms = static_cast<std::int64_t>(says.since_ms - now.wall.ms);
            sign(redated(says, -std::max<std::int64_t>(ahead_ms, 0)), now.wall.ms, now);
            continue;
        }
        const bool is_sure = has_listened_ || ordered_.contains(says.key);
        const std::uint64_t until_ms = says.is_set ? says.until_ms : 0;
        if (!is_renewed(says, now.wall) || (!is_sure && until_ms <= core_.started_wall.ms))
            continue;
        const std::uint64_t ends = until_ms == 0 ? UINT64_MAX : until_ms;
        const std::uint64_t due =
            is_sure ? std::min(says.version + whole_ms(kSignAgain), ends) : ends;
        if (due <= now.wall.ms) {
            say(ends <= now.wall.ms ? unsetting(says, now.wall) : says, now);
        } else {
            const std::chrono::milliseconds left(std::min(due - now.wall.ms, whole_ms(kSignAgain)));
            sign_at_ = earliest(now.monotonic + left, sign_at_);
        }
    }
}

// Until this host has listened, no neighbour has vouched for the clock that dated its orders.
void Board::handle_clock_change(std::int64_t step_ms, Now now) {
    const auto step = static_cast<std::uint64_t>(std::abs(step_ms));
    if (!has_listened_ && step > whole_ms(core_.config.flood.clock_skew_max))
        for (const SignedValue* value : table_.of(core_.self_id))
            if (ordered_.contains(value->says.key))
                sign(redated(value->says, step_ms), now.wall.ms, now);
    if (can_listen())
        table_.erase_if([&](const Value& value) {
            return value.host != core_.self_id && is_ahead(value, now.wall);
        });
    sign_at_ = now.monotonic;
    handle_decided(now);
}

// A host that has restarted refuses the routes of one that is out, and would be offered them for
// hours.
void Board::handle_decided(Now now) {
    table_.erase_if([&](const Value& value) {
        return config::is_routing_key(value.key) && value.host != core_.self_id &&
               keeping_.is_out(value.host);
    });
    comparison_.forget_differences();
    comparison_.note_change(now.monotonic);
    begin_listening(now);
}

void Board::sweep(Now now) {
    table_.erase_if([&](const Value& value) {
        return is_over(value, now.wall) &&
               (value.host != core_.self_id || !is_renewed(value, now.wall));
    });
    std::erase_if(ordered_, [&](const auto& key) { return !table_.find(core_.self_id, key); });
    std::erase_if(rates_, [&](const auto& entry) {
        return entry.second.can_take(kRecordsMax, now.monotonic);
    });
    sweep_at_.reset();
    if (table_.size() > 0) sweep_at_ = now.monotonic + kSweepPause;
}

void Board::note_change(Now now, bool is_renewal) {
    if (!is_renewal) save_at_ = save_at_.value_or(now.monotonic + kSavePause);
    sign_at_ = sign_at_ ? std::min(*sign_at_, now.monotonic) : now.monotonic;
}

void Board::tell_event(const Value& value) {
    if (config::is_routing_key(value.key))
        return void(routing_news_.emplace(value.host, value.key));
    Event event;
    event.kind = EventKind::value_changed;
    event.member = value.host;
    event.name = value.key;
    core_.outbox.tell(std::move(event));
}

void Board::handle_timeout(Now now) {
    if (is_listening_) end_listening(now);
    if (sign_at_ && *sign_at_ <= now.monotonic) sign_again(now);
    if (save_at_ && *save_at_ <= now.monotonic) {
        save_at_.reset();
        is_save_due_ = true;
    }
    if (sweep_at_ && *sweep_at_ <= now.monotonic) sweep(now);
    comparison_.handle_timeout(now.monotonic);
}

std::optional<Instant> Board::next_deadline() const {
    const auto own = earliest(sign_at_, save_at_);
    return earliest(own, earliest(comparison_.next_deadline(), sweep_at_));
}

// ---- between neighbours -------------------------------------------------------------------------

void Board::handle_link_up(const Link& link, Now now) {
    comparison_.handle_link_up(link, now.monotonic);
    begin_listening(now);
    if (table_.count_of(core_.self_id) > 0) sign_at_ = now.monotonic;
}

bool Board::is_compared_with(const Link& link) const {
    return link.is_negotiated() && link.service() == Link::Service::all;
}

bool Board::tell_digest(Link& link, bool /*wants_answer*/) {
    Bytes said;
    ByteWriter(said).u64(digest());
    return link.queue_extra(wire::Extra::value_digest, std::move(said));
}

void Board::send_differing(Link& link, std::size_t bucket, std::uint64_t parts) {
    for (const SignedValue* value : table_.sums().list(bucket, parts))
        if (!link.queue_extra(wire::Extra::value, value->encode())) return;
}

// The table also holds what has expired or been forbidden since it came, which others refuse.
std::vector<CatalogEntry> Board::offered(std::size_t bucket, Now now) const {
    std::vector<CatalogEntry> entries;
    for (const SignedValue* const value : table_.sums().list(bucket, UINT64_MAX)) {
        const Value& says = value->says;
        if (!is_over(says, now.wall) && !is_ahead(says, now.wall) &&
            !keeping_.refusal(says.host, config::acl_topic_of_key(says.key)))
            entries.push_back(CatalogEntry::of(bucket, place_hash_of(says), says.version));
    }
    return entries;
}

void Board::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now) {
    if (from.service() != Link::Service::all) return;
    if (extra == wire::Extra::value) handle_value(from, bytes, now);
    if (extra == wire::Extra::value_buckets) comparison_.handle_buckets(from, bytes, now.monotonic);
    if (extra == wire::Extra::value_parts) comparison_.handle_parts(from, bytes);
    if (extra != wire::Extra::value_digest) return;
    if (bytes.size() != sizeof(std::uint64_t))
        return core_.count(Counter::refused_malformed_frames);
    comparison_.handle_digest(from, ByteReader(bytes).u64(), std::nullopt, now.monotonic);
}

// In a full table a host gets room from the one that has most, so nobody can fill it for others.
const Value* Board::value_to_evict_for(const crypto::NodeId& host) const {
    const Value* const last = table_.last_of_fullest(core_.self_id);
    return last != nullptr && table_.count_of(last->host) > table_.count_of(host) + 1 ? last
                                                                                      : nullptr;
}

bool Board::has_room_for(const Value& value) const {
    if (table_.find(value.host, value.key) != nullptr) return true;
    return table_.count_of(value.host) < kRecordsMax &&
           (table_.bytes() < kBytesMax || value_to_evict_for(value.host) != nullptr);
}

// What is known, over or nobody's is refused before its signature costs anything.
void Board::handle_value(Link& from, ByteView bytes, Now now) {
    auto value = SignedValue::parse(bytes);
    if (!value) return core_.count(Counter::refused_malformed_frames);
    const Value& says = value->says;
    const SignedValue* known = table_.find(says.host, says.key);
    if (known != nullptr && known->says.version >= says.version) return;
    if (is_ahead(says, now.wall) || is_over(says, now.wall) || !has_room_for(says))
        return core_.count(Counter::refused_values);
    if (const auto refused = keeping_.refusal(says.host, config::acl_topic_of_key(says.key)))
        return core_.count(*refused);
    const Version version = version_of(says);
    if (checks_.join(version, from.mask()) || checks_.is_full()) return;
    TokenBucket& rate = rates_.try_emplace(says.host, kRate, kRecordsMax).first->second;
    if (!rate.take(1, now.monotonic)) return core_.count(Counter::refused_publisher_rate);
    checks_.ask({version, *value, from.mask()}, says.host, value->signed_bytes(core_.network.id),
                now.monotonic);
}

void Board::handle_verdict(std::uint64_t key, bool is_valid, Now now) {
    auto checked = checks_.take(key);
    if (!checked) return;
    SignedValue& value = checked->statement;
    if (!is_valid) return core_.count(Counter::refused_values);
    const SignedValue* known = table_.find(value.says.host, value.says.key);
    if (known != nullptr && known->says.version >= value.says.version) return;
    // While repair brings old values, a bucket may differ only because its answer found no room.
    if (value.says.version + whole_ms(kNewsAgeMax) < now.wall.ms) comparison_.forget_differences();
    if (value.says.host == core_.self_id) return answer_for_us(std::move(value), now);
    while (known == nullptr && table_.bytes() >= kBytesMax) {
        const Value* const evicted = value_to_evict_for(value.says.host);
        if (evicted == nullptr) break;
        tell_event(*evicted);
        table_.erase(*evicted);
    }
    yield_to(value.says, now);
    take(std::move(value), checked->known_by, now);
}

// What a host catches up on, a neighbour that has caught up will have. Sending it on to all of them
// would fill a slow uplink. If the neighbour lacks it after all, the Comparison finds that.
bool Board::is_old_news(const Value& value, const Link& to, Now now) const {
    return core_.sync.values != SyncStage::current && to.is_current &&
           value.version + whole_ms(now.monotonic - to.opened_at) < now.wall.ms;
}

// New, and checked or our own.
void Board::take(SignedValue value, LinkMask known_by, Now now) {
    const SignedValue* known = table_.find(value.says.host, value.says.key);
    const bool is_news = known == nullptr || known->says.is_set != value.says.is_set ||
                         known->says.text != value.says.text ||
                         known->says.since_ms != value.says.since_ms;
    if (is_news) tell_event(value.says);
    // Not worth a write to an SD card: after a crash it is as old as if the host had been off.
    const bool is_renewal = !is_news && known->says.until_ms == value.says.until_ms &&
                            known->says.is_held == value.says.is_held &&
                            known->says.version + whole_ms(kSignAgain) <= value.says.version &&
                            value.says.version == now.wall.ms;
    const bool stays_unsaved = value.says.is_held && (known == nullptr || known->says.is_held);
    if (value.says.host == core_.self_id) note_change(now, is_renewal || stays_unsaved);
    const Bytes bytes = value.encode();
    links_.for_each([&](Link& link) {
        if (is_compared_with(link) && (known_by & link.mask()) == 0 &&
            (known_by == 0 || !is_old_news(value.says, link, now)))
            link.queue_extra(wire::Extra::value, bytes);
    });
    table_.put(std::move(value));
    comparison_.note_change(now.monotonic);
    sweep_at_ = sweep_at_.value_or(now.monotonic + kSweepPause);
}

}  // namespace hearsay::gossip
