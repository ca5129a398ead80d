#include "daemon/gossip/statements/values/value_table.h"

#include <algorithm>

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "crypto/labels.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr crypto::Label kValueLabel = crypto::label("hearsay/v1/value");
constexpr std::uint8_t kFlagSet = 1;
constexpr std::uint8_t kFlagHeld = 2;
// Beside key and text, about: the nodes of its maps and a place in a list.
constexpr std::size_t kOverhead = 400;

void write_body(const Value& value, ByteWriter& writer) {
    writer.u64(value.version);
    writer.u64(value.since_ms);
    writer.u64(value.until_ms);
    writer.u8(
        static_cast<std::uint8_t>((value.is_set ? kFlagSet : 0) | (value.is_held ? kFlagHeld : 0)));
    writer.u8(static_cast<std::uint8_t>(value.key.size()));
    writer.bytes(bytes_of(value.key));
    writer.bytes(bytes_of(value.text));
}

std::uint64_t hash_of(ByteView bytes) {
    const crypto::Hash hash = crypto::blake2b({bytes});
    return ByteReader(hash.view()).u64();
}

std::size_t bytes_of_value(const Value& value) {
    return kOverhead + value.key.size() + value.text.size();
}

}  // namespace

std::uint64_t place_hash_of(const Value& value) {
    Bytes place;
    ByteWriter(place).bytes(value.host.view());
    ByteWriter(place).bytes(bytes_of(value.key));
    return hash_of(place);
}

SignedValue SignedValue::make(Value value, const crypto::Signer& signer,
                              const crypto::NetworkId& network) {
    SignedValue made{std::move(value), {}};
    made.signature = signer.sign(made.signed_bytes(network));
    return made;
}

Bytes SignedValue::signed_bytes(const crypto::NetworkId& network) const {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(kValueLabel.view());
    writer.bytes(network.view());
    writer.bytes(says.host.view());
    write_body(says, writer);
    return bytes;
}

Bytes SignedValue::encode() const {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(says.host.view());
    writer.bytes(signature.view());
    write_body(says, writer);
    return bytes;
}

std::optional<SignedValue> SignedValue::parse(ByteView bytes) {
    ByteReader reader(bytes);
    SignedValue value;
    value.says.host = reader.fixed<crypto::NodeId>();
    value.signature = reader.fixed<crypto::Signature>();
    value.says.version = reader.u64();
    value.says.since_ms = reader.u64();
    value.says.until_ms = reader.u64();
    const std::uint8_t flags = reader.u8();
    value.says.is_set = (flags & kFlagSet) != 0;
    value.says.is_held = (flags & kFlagHeld) != 0;
    const std::size_t key_size = reader.u8();
    value.says.key = text_of(reader.bytes(key_size));
    value.says.text = text_of(reader.rest());
    const std::size_t size = value.says.key.size() + value.says.text.size();
    const bool is_known = (flags & ~(kFlagSet | kFlagHeld)) == 0;
    if (!reader.ok() || !is_known || size > Value::kSizeMax ||
        !wire::is_valid_topic(value.says.key))
        return std::nullopt;
    return value;
}

const SignedValue* ValueTable::find(const crypto::NodeId& host, const std::string& key) const {
    const auto found = held_.find(Place{host, key});
    return found == held_.end() ? nullptr : &found->second.value;
}

void ValueTable::put(SignedValue value) {
    const Place place{value.says.host, value.says.key};
    if (const auto known = held_.find(place); known != held_.end()) erase(known);
    Held& held = held_[place];
    held.place_hash = place_hash_of(value.says);
    held.hash = hash_of(value.encode());
    held.value = std::move(value);
    sums_.add(held.value, held.place_hash, held.hash);
    bytes_ += bytes_of_value(held.value.says);
    ++counts_[place.first];
    by_key_[{held.value.says.key, place.first}] = &held.value.says;
}

ValueTable::Table::iterator ValueTable::erase(Table::iterator held) {
    const Held& gone = held->second;
    sums_.remove(gone.value, gone.place_hash, gone.hash);
    bytes_ -= bytes_of_value(gone.value.says);
    by_key_.erase({gone.value.says.key, gone.value.says.host});
    const auto count = counts_.find(held->first.first);
    if (--count->second == 0) counts_.erase(count);
    return held_.erase(held);
}

void ValueTable::erase_if(const std::function<bool(const Value&)>& is_gone) {
    for (auto held = held_.begin(); held != held_.end();)
        held = is_gone(held->second.value.says) ? erase(held) : std::next(held);
}

const Value* ValueTable::last_of_fullest(const crypto::NodeId& own) const {
    const auto fullest = std::ranges::max_element(
        counts_, {}, [&](const auto& host) { return host.first == own ? 0 : host.second; });
    if (fullest == counts_.end() || fullest->first == own) return nullptr;
    const auto next = std::next(fullest);
    const auto end = next == counts_.end() ? held_.end() : held_.lower_bound({next->first, {}});
    return &std::prev(end)->second.value.says;
}

std::size_t ValueTable::count_of(const crypto::NodeId& host) const {
    const auto found = counts_.find(host);
    return found == counts_.end() ? 0 : found->second;
}

std::vector<const SignedValue*> ValueTable::all() const {
    std::vector<const SignedValue*> result;
    result.reserve(held_.size());
    for (const auto& [place, held] : held_) result.push_back(&held.value);
    return result;
}

std::vector<const SignedValue*> ValueTable::of(const crypto::NodeId& host) const {
    std::vector<const SignedValue*> result;
    for (auto held = held_.lower_bound(Place{host, {}});
         held != held_.end() && held->first.first == host; ++held)
        result.push_back(&held->second.value);
    return result;
}

std::vector<const Value*> ValueTable::with_key(const std::string& key) const {
    std::vector<const Value*> result;
    for (auto next = by_key_.lower_bound({key, {}});
         next != by_key_.end() && next->first.first == key; ++next)
        result.push_back(next->second);
    return result;
}

}  // namespace hearsay::gossip
