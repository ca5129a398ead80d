#include "daemon/gossip/statements/board.h"

#include <algorithm>

#include "base/byte_io.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint64_t in_ms(Duration duration) {
    return static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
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
        table_.put(*value);
        say(std::move(value->says), now);
    }
    save_at_.reset();
}

Bytes Board::save() const {
    Bytes saved;
    ByteWriter writer(saved);
    writer.bytes(core_.network.id.view());
    for (const SignedValue* value : table_.of(core_.self_id)) {
        if (!value->says.is_set || value->says.is_held) continue;
        const Bytes bytes = value->encode();
        writer.u16(static_cast<std::uint16_t>(bytes.size()));
        writer.bytes(bytes);
    }
    return saved;
}

std::optional<Refusal> Board::set(const ValueOrder& order, Now now) {
    if (!wire::is_valid_topic(order.key)) return refusals::kBadKey;
    if (!wire::is_utf8(order.text)) return refusals::kBadValue;
    if (order.key.size() + order.text.size() > Value::kSizeMax) return refusals::kValueTooLarge;
    if (const auto refused = keeping_.refuse_own(order.key))
        return *refused == refusals::kNotIn ? refusals::kNotIn : refusals::kNoRoleForKey;
    const SignedValue* known = table_.find(core_.self_id, order.key);
    if (known == nullptr || !known->says.is_set) {
        const auto own = table_.of(core_.self_id);
        const auto set =
            std::ranges::count_if(own, [](const SignedValue* value) { return value->says.is_set; });
        if (static_cast<std::size_t>(set) >= kOwnMax) return refusals::kTooManyValues;
        if (known == nullptr && own.size() >= kRecordsMax) return refusals::kTooManyValues;
    }
    say({core_.self_id, order.key, order.text, 0, now.wall.ms, order.until_ms, true, order.is_held},
        now);
    return std::nullopt;
}

std::optional<Refusal> Board::unset(const std::string& key, Now now) {
    const SignedValue* known = table_.find(core_.self_id, key);
    if (known == nullptr || !known->says.is_set) return refusals::kNotSet;
    say({core_.self_id, key, "", 0, now.wall.ms, 0, false, false}, now);
    return std::nullopt;
}

// Its version is above whatever is known of it.
void Board::say(Value value, Now now) {
    const SignedValue* known = table_.find(core_.self_id, value.key);
    value.version = std::max(now.wall.ms, known == nullptr ? 0 : known->says.version + 1);
    take(SignedValue::make(std::move(value), *core_.signer, core_.network.id), 0, now);
}

bool Board::is_over(const Value& value, WallTime now) const {
    return value.version + in_ms(kLifetime) <= now.ms;
}

std::vector<const Value*> Board::list(Now now) const {
    std::vector<const Value*> result;
    for (const SignedValue* value : table_.all()) {
        const Value& says = value->says;
        const bool is_current = says.until_ms == 0 || says.until_ms > now.wall.ms;
        if (says.is_set && is_current && !is_over(says, now.wall) && keeping_.is_heard(says.host))
            result.push_back(&says);
    }
    return result;
}

// Of what is said in this host's name, only what it knows stands.
void Board::answer_for_us(const Value& said, Now now) {
    const SignedValue* known = table_.find(core_.self_id, said.key);
    const bool is_known = known != nullptr && known->says.is_set;
    if (!is_known && !said.is_set) return;
    Value ours = is_known ? known->says
                          : Value{core_.self_id, said.key, "", 0, now.wall.ms, 0, false, false};
    ours.version = std::max(now.wall.ms, said.version + 1);
    take(SignedValue::make(std::move(ours), *core_.signer, core_.network.id), 0, now);
}

// Before anybody forgets it, or when its time is over.
void Board::sign_again(Now now) {
    sign_at_.reset();
    std::vector<Value> due;
    for (const SignedValue* value : table_.of(core_.self_id)) {
        const Value& says = value->says;
        if (!says.is_set) continue;
        const bool has_ended = says.until_ms != 0 && says.until_ms <= now.wall.ms;
        const std::uint64_t again = says.version + in_ms(kSignAgain);
        if (has_ended || again <= now.wall.ms) {
            due.push_back(says);
            if (has_ended) due.back() = {says.host, says.key, "", 0, now.wall.ms, 0, false, false};
            continue;
        }
        const std::uint64_t next = says.until_ms == 0 ? again : std::min(again, says.until_ms);
        sign_at_ =
            earliest(now.monotonic + std::chrono::milliseconds(next - now.wall.ms), sign_at_);
    }
    for (Value& value : due) say(std::move(value), now);
}

void Board::note_change(Now now) {
    save_at_ = save_at_.value_or(now.monotonic + kSavePause);
    sign_at_ = sign_at_ ? std::min(*sign_at_, now.monotonic) : now.monotonic;
}

void Board::tell_event(const Value& value) {
    Event event;
    event.kind = EventKind::value_changed;
    event.member = value.host;
    event.name = value.key;
    if (value.host == core_.self_id)
        news_.push_back(std::move(event));
    else
        core_.outbox.tell(std::move(event));
}

void Board::handle_timeout(Now now) {
    if (sign_at_ && *sign_at_ <= now.monotonic) sign_again(now);
    for (Event& event : std::exchange(news_, {})) core_.outbox.tell(std::move(event));
    if (save_at_ && *save_at_ <= now.monotonic) {
        save_at_.reset();
        is_save_due_ = true;
    }
    if (sweep_at_ && *sweep_at_ <= now.monotonic) {
        const std::uint64_t lifetime = in_ms(kLifetime);
        if (now.wall.ms > lifetime) table_.erase_before(now.wall.ms - lifetime);
        std::erase_if(rates_, [&](const auto& entry) {
            return entry.second.can_take(kRecordsMax, now.monotonic);
        });
        sweep_at_.reset();
        if (table_.size() > 0) sweep_at_ = now.monotonic + kSweepPause;
    }
    comparison_.handle_timeout(now.monotonic);
}

std::optional<Instant> Board::next_deadline() const {
    return earliest(earliest(comparison_.next_deadline(), save_at_), earliest(sign_at_, sweep_at_));
}

// ---- between neighbours -------------------------------------------------------------------------

void Board::handle_link_up(const Link& link, Now now) {
    comparison_.handle_link_up(link, now.monotonic);
}

bool Board::is_compared_with(const Link& link) const {
    return link.reads(wire::Extra::value) && link.service() == Link::Service::all;
}

bool Board::tell_digest(Link& link, bool /*wants_answer*/) {
    Bytes said;
    ByteWriter(said).u64(digest(link));
    return link.queue_extra(wire::Extra::value_digest, std::move(said));
}

void Board::send_differing(Link& link, std::size_t bucket, std::uint64_t parts) {
    for (const SignedValue* value : table_.sums().list(bucket, parts))
        if (!link.queue_extra(wire::Extra::value, value->encode())) return;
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

bool Board::has_room_for(const Value& value) const {
    return table_.find(value.host, value.key) != nullptr ||
           (table_.bytes() < kBytesMax && table_.count_of(value.host) < kRecordsMax);
}

// What is known, over or nobody's is refused before its signature costs anything.
void Board::handle_value(Link& from, ByteView bytes, Now now) {
    auto value = SignedValue::parse(bytes);
    if (!value) return core_.count(Counter::refused_malformed_frames);
    const Value& says = value->says;
    const SignedValue* known = table_.find(says.host, says.key);
    if (known != nullptr && known->says.version >= says.version) return;
    const auto skew = core_.config.flood.clock_skew_max / std::chrono::milliseconds(1);
    const bool is_ahead = says.version > now.wall.ms + static_cast<std::uint64_t>(skew);
    if (is_ahead || is_over(says, now.wall) || !has_room_for(says))
        return core_.count(Counter::refused_values);
    if (const auto refused = keeping_.refusal(says.host, says.key)) return core_.count(*refused);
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
    if (value.says.host == core_.self_id) return answer_for_us(value.says, now);
    const SignedValue* known = table_.find(value.says.host, value.says.key);
    if (known == nullptr || known->says.version < value.says.version)
        take(std::move(value), checked->known_by, now);
}

// New, and checked or our own.
void Board::take(SignedValue value, LinkMask known_by, Now now) {
    const SignedValue* known = table_.find(value.says.host, value.says.key);
    const bool is_news = known == nullptr || known->says.is_set != value.says.is_set ||
                         known->says.text != value.says.text ||
                         known->says.since_ms != value.says.since_ms;
    if (is_news) tell_event(value.says);
    if (value.says.host == core_.self_id) note_change(now);
    const Bytes bytes = value.encode();
    table_.put(std::move(value));
    links_.for_each([&](Link& link) {
        if (is_compared_with(link) && (known_by & link.mask()) == 0)
            link.queue_extra(wire::Extra::value, bytes);
    });
    comparison_.note_change(now.monotonic);
    sweep_at_ = sweep_at_.value_or(now.monotonic + kSweepPause);
}

}  // namespace hearsay::gossip
