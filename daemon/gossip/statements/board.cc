#include "daemon/gossip/statements/board.h"

#include <algorithm>

#include "base/byte_io.h"
#include "wire/signed_bytes.h"

// What this host says, and what is held of all. exchange.cc brings it to others.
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

std::optional<ValueError> Board::set(const ValueOrder& order, Now now) {
    if (!wire::is_valid_topic(order.key)) return ValueError::bad_key;
    if (!wire::is_utf8(order.text)) return ValueError::bad_text;
    if (order.key.size() + order.text.size() > Value::kSizeMax) return ValueError::too_large;
    if (const auto refused = keeping_.refuse_own(order.key))
        return *refused == PublishError::not_in ? ValueError::not_in : ValueError::no_role;
    const SignedValue* known = table_.find(core_.self_id, order.key);
    if (known == nullptr || !known->says.is_set) {
        const auto own = table_.of(core_.self_id);
        const auto set =
            std::ranges::count_if(own, [](const SignedValue* value) { return value->says.is_set; });
        if (static_cast<std::size_t>(set) >= kOwnMax) return ValueError::too_many;
        if (known == nullptr && own.size() >= kRecordsMax) return ValueError::too_many;
    }
    say({core_.self_id, order.key, order.text, 0, now.wall.ms, order.until_ms, true, order.is_held},
        now);
    return std::nullopt;
}

std::optional<ValueError> Board::unset(const std::string& key, Now now) {
    const SignedValue* known = table_.find(core_.self_id, key);
    if (known == nullptr || !known->says.is_set) return ValueError::not_set;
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

}  // namespace hearsay::gossip
