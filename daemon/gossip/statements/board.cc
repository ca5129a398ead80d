#include "daemon/gossip/statements/board.h"

#include <algorithm>

#include "base/byte_io.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint64_t in_ms(Duration duration) {
    return static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
}

constexpr std::size_t kSumsSize = ValueTable::kBuckets * sizeof(std::uint64_t);
// In one answer; the rest in the next round, when fewer differ.
constexpr std::size_t kBucketsTogether = 16;

ValueTable::Sums read_sums(ByteReader& reader) {
    ValueTable::Sums sums{};
    for (std::uint64_t& sum : sums) sum = reader.u64();
    return sums;
}

void write_sums(ByteWriter& writer, const ValueTable::Sums& sums) {
    for (const std::uint64_t sum : sums) writer.u64(sum);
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
    if (!tell_at_ || *tell_at_ > now.monotonic) return;
    tell_at_.reset();
    links_.for_each([&](Link& link) { tell(link, now); });
}

std::optional<Instant> Board::next_deadline() const {
    return earliest(earliest(tell_at_, save_at_), earliest(sign_at_, sweep_at_));
}

// ---- between neighbours -------------------------------------------------------------------------
// Values on their way between neighbours.

void Board::handle_link_up(const Link& link, Now now) {
    talks_[link.slot()] = {};
    if (table_.size() > 0) tell_at_ = now.monotonic;
}

// Until both have said the same.
void Board::tell(Link& link, Now now) {
    Talk& talk = talks_[link.slot()];
    const std::uint64_t ours = table_.digest();
    if (!link.reads(wire::Extra::value) || link.service() != Link::Service::all) return;
    if (talk.theirs == ours && talk.told == ours) return;
    if (talk.tell_at <= now.monotonic) {
        Bytes said;
        ByteWriter(said).u64(ours);
        if (link.queue_extra(wire::Extra::value_digest, std::move(said))) talk.told = ours;
        talk.tell_at = now.monotonic + talk.pause;
        talk.pause = std::min(2 * talk.pause, kTellAgainMax);
    }
    tell_at_ = earliest(talk.tell_at, tell_at_);
}

void Board::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now) {
    if (from.service() != Link::Service::all) return;
    if (extra == wire::Extra::value) handle_value(from, bytes, now);
    if (extra == wire::Extra::value_buckets) handle_buckets(from, bytes);
    if (extra == wire::Extra::value_parts) handle_parts(from, bytes);
    if (extra != wire::Extra::value_digest) return;
    handle_digest(from, bytes);
    tell_at_ = now.monotonic;
}

void Board::handle_digest(Link& from, ByteView bytes) {
    if (bytes.size() != sizeof(std::uint64_t))
        return core_.count(Counter::refused_malformed_frames);
    Talk& talk = talks_[from.slot()];
    const std::uint64_t theirs = ByteReader(bytes).u64();
    if (talk.theirs != theirs) talk.pause = kTellAgain;
    talk.theirs = theirs;
    if (theirs == table_.digest()) return;
    Bytes sums;
    ByteWriter writer(sums);
    write_sums(writer, table_.bucket_sums());
    from.queue_extra(wire::Extra::value_buckets, std::move(sums));
}

// Beginning anywhere, so that no bucket waits for all before it.
void Board::handle_buckets(Link& from, ByteView bytes) {
    if (bytes.size() != kSumsSize) return core_.count(Counter::refused_malformed_frames);
    ByteReader reader(bytes);
    const ValueTable::Sums theirs = read_sums(reader);
    const ValueTable::Sums ours = table_.bucket_sums();
    const std::size_t first = core_.random.below(ValueTable::kBuckets);
    std::size_t told = 0;
    for (std::size_t i = 0; i < ValueTable::kBuckets && told < kBucketsTogether; ++i) {
        const std::size_t bucket = (first + i) % ValueTable::kBuckets;
        if (theirs[bucket] == ours[bucket]) continue;
        Bytes sums;
        ByteWriter writer(sums);
        writer.u8(static_cast<std::uint8_t>(bucket));
        write_sums(writer, table_.part_sums(bucket));
        from.queue_extra(wire::Extra::value_parts, std::move(sums));
        ++told;
    }
}

void Board::handle_parts(Link& from, ByteView bytes) {
    ByteReader reader(bytes);
    const std::size_t bucket = reader.u8();
    if (bytes.size() != kSumsSize + 1 || bucket >= ValueTable::kBuckets)
        return core_.count(Counter::refused_malformed_frames);
    const ValueTable::Sums theirs = read_sums(reader);
    const ValueTable::Sums ours = table_.part_sums(bucket);
    std::uint64_t differing = 0;
    for (std::size_t i = 0; i < ValueTable::kBuckets; ++i)
        if (theirs[i] != ours[i]) differing |= std::uint64_t{1} << i;
    for (const SignedValue* value : table_.list(bucket, differing))
        if (!from.queue_extra(wire::Extra::value, value->encode())) return;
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
    if (const auto checked = check_of_.find(version); checked != check_of_.end()) {
        checked_.at(checked->second).known_by |= from.mask();
        return;
    }
    if (checked_.size() >= kCheckedMax) return;  // the digest says later that it is missing
    TokenBucket& rate = rates_.try_emplace(says.host, kRate, kRecordsMax).first->second;
    if (!rate.take(1, now.monotonic)) return core_.count(Counter::refused_publisher_rate);
    const std::uint64_t key = ++last_key_;
    if (!desk_.ask(VerifyDesk::Purpose::value, key, says.host,
                   value->signed_bytes(core_.network.id), value->signature, now.monotonic))
        return;
    check_of_.emplace(version, key);
    checked_.emplace(key, Checked{std::move(*value), from.mask()});
}

void Board::forget_check(std::uint64_t key) {
    const auto checked = checked_.extract(key);
    if (!checked.empty()) check_of_.erase(version_of(checked.mapped().value.says));
}

void Board::handle_verdict(std::uint64_t key, bool is_valid, Now now) {
    auto checked = checked_.extract(key);
    if (checked.empty()) return;
    SignedValue& value = checked.mapped().value;
    check_of_.erase(version_of(value.says));
    if (!is_valid) return core_.count(Counter::refused_values);
    if (value.says.host == core_.self_id) return answer_for_us(value.says, now);
    const SignedValue* known = table_.find(value.says.host, value.says.key);
    if (known == nullptr || known->says.version < value.says.version)
        take(std::move(value), checked.mapped().known_by, now);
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
        const bool wants = link.reads(wire::Extra::value) && link.service() == Link::Service::all;
        if (wants && (known_by & link.mask()) == 0) link.queue_extra(wire::Extra::value, bytes);
        talks_[link.slot()].pause = kTellAgain;
    });
    // After it has spread: a digest on its way would differ everywhere.
    tell_at_ = tell_at_.value_or(now.monotonic + kTellAgain);
    sweep_at_ = sweep_at_.value_or(now.monotonic + kSweepPause);
}

}  // namespace hearsay::gossip
