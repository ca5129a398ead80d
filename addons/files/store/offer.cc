#include "addons/files/store/offer.h"

#include <utf8proc.h>

#include <algorithm>
#include <climits>
#include <cstdlib>

#include "addons/files/local/line.h"
#include "config/text/escape.h"
#include "config/text/timestamp.h"

namespace hearsay::files {
namespace {

constexpr std::uint64_t kPlainFormat = 1;
// A service that knows only the first rejects the offer, and after a downgrade its record too. So
// it never stores a sealed file open, or serves it.
constexpr std::uint64_t kSealedFormat = 2;

std::uint64_t amount_in(const Json& payload, const char* key) {
    constexpr std::uint64_t kExactMax = std::uint64_t{1} << 53;  // in every reader of JSON
    const Json& value = payload.at(key);
    if (!value.is_number_unsigned() || value.get<std::uint64_t>() > kExactMax)
        throw Trouble(std::string(key) + " is not a valid size");
    return value;
}

bool is_host_key(const std::string& word) {
    constexpr std::size_t kKeySize = 52;  // 32 bytes in base 32
    return word.size() == kKeySize &&
           word.find_first_not_of("abcdefghijklmnopqrstuvwxyz234567") == std::string::npos;
}

}  // namespace

std::string line_for(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string landing_name(const std::string& typed) {
    utf8proc_uint8_t* const composed = utf8proc_NFC(bytes_of(typed).data());
    std::string name = composed == nullptr ? "" : reinterpret_cast<const char*>(composed);
    std::free(composed);
    if (name.empty() || name.size() > NAME_MAX || name == "." || name == ".." ||
        name == kWorkFolder || name.find('/') != std::string::npos || !config::is_plain_text(typed))
        throw Trouble("\"" + typed +
                      "\" is not a valid name (one line of up to 255 bytes without \"/\"); choose "
                      "another with --as NAME");
    return name;
}

Offer Offer::read(Envelope envelope, const Json& payload) {
    const std::uint64_t format = amount_in(payload, "format");
    if (format != kPlainFormat && format != kSealedFormat)
        throw Trouble("it is from a later version of hearsay");
    Offer offer{std::move(envelope),           landing_name(payload.at("name")),
                amount_in(payload, "version"), std::nullopt,
                payload.value("draft", ""),    payload.value("held_for", "")};
    if (format == kSealedFormat) offer.seal_for(payload.at("recipients"));
    if (payload.value("remove", false)) {
        offer.is_local = payload.value("local", false);
        return offer;
    }
    offer.is_forced = payload.value("force", false);
    if (payload.value("was_in_place", false)) offer.update = Update::inherited;
    if (payload.contains("in_place"))
        offer.update = payload.at("in_place").get<bool>() ? Update::in_place : Update::swap;
    if (payload.contains("same_earlier")) offer.same_earlier = amount_in(payload, "same_earlier");
    if (payload.contains("lifetime_ms")) offer.lifetime_ms = amount_in(payload, "lifetime_ms");
    if (offer.is_sealed()) offer.salt = hash_in(payload.at("salt"));
    offer.earlier = payload.value("earlier", offer.earlier);
    if (offer.earlier.size() > kEarlierMax) throw Trouble("it names too many earlier offers");
    offer.shape =
        Shape{hash_in(payload.at("root")), amount_in(payload, "size"), amount_in(payload, "stored"),
              amount_in(payload, "entries"), amount_in(payload, "listing_size")};
    if (!offer.shape->is_possible()) throw Trouble("its sizes are out of range");
    return offer;
}

Json Offer::payload() const {
    Json json;
    json["format"] = is_sealed() ? kSealedFormat : kPlainFormat;
    json["name"] = name;
    json["version"] = version;
    if (is_sealed()) json["recipients"] = recipients;
    if (!shape) {
        json["remove"] = true;
        if (is_local) json["local"] = true;
        return json;
    }
    json["root"] = hex_of(shape->root);
    json["size"] = shape->size;
    json["stored"] = shape->stored;
    json["entries"] = shape->entries;
    json["listing_size"] = shape->listing_size;
    json["draft"] = draft;
    json["held_for"] = held_for;
    if (is_sealed()) json["salt"] = hex_of(salt);
    if (!earlier.empty()) json["earlier"] = earlier;
    if (same_earlier) json["same_earlier"] = *same_earlier;
    if (is_forced) json["force"] = true;
    if (update == Update::inherited)
        json["was_in_place"] = true;
    else if (update != Update::unstated)
        json["in_place"] = update == Update::in_place;
    if (lifetime_ms != 0) json["lifetime_ms"] = lifetime_ms;
    return json;
}

void Offer::inherit_update(const Offer& older) {
    if (update == Update::unstated && older.is_in_place()) update = Update::inherited;
}

void Offer::seal_for(std::set<std::string> keys) {
    // A removal is for the sender too.
    if (keys.empty() || keys.size() > kRecipientsMax + 1 || !std::ranges::all_of(keys, is_host_key))
        throw Trouble("a sealed offer is for the keys of 1 to " + std::to_string(kRecipientsMax) +
                      " hosts");
    recipients = std::move(keys);
    arc4random_buf(salt.bytes.data(), salt.bytes.size());
}

bool Offer::is_visible_to(const std::string& host) const {
    return !is_sealed() || host == envelope.publisher || recipients.contains(host);
}

bool Offer::is_visible_with(const Offer& other) const {
    const auto sees_this = [&](const std::string& host) { return is_visible_to(host); };
    return !is_sealed() ||
           (other.is_sealed() && std::ranges::all_of(other.recipients_and_sender(), sees_this));
}

bool Offer::has_content_of(const Offer& other) const {
    const auto numbers = [](const Shape& of) {
        return std::tie(of.root, of.size, of.stored, of.entries, of.listing_size);
    };
    return shape && other.shape && numbers(*shape) == numbers(*other.shape) && name == other.name &&
           is_sealed() == other.is_sealed();
}

// A sender that could not read a sealed file must not learn that it has guessed the content.
bool Offer::repeats(const Offer& older) const {
    return !is_forced && has_content_of(older) && older.is_visible_to(envelope.publisher);
}

bool Offer::reaches_all_of(const Offer& other) const {
    if (is_sealed()) return other.is_sealed() && covers(recipients, other.recipients);
    // What is not known may be for all hosts.
    return envelope.to &&
           covers(*envelope.to,
                  other.is_sealed() ? other.recipients : other.envelope.to.value_or(Selection()));
}

std::set<std::string> Offer::recipients_and_sender() const {
    std::set<std::string> hosts = recipients;
    hosts.insert(envelope.publisher);
    return hosts;
}

Hash Offer::transfer_id() const {
    Bytes input;
    ByteWriter writer(input);
    writer.bytes(bytes_of("hearsay/v1/sealed-share"));
    writer.bytes(shape.value_or(Shape()).root.view());
    writer.bytes(salt.view());
    writer.bytes(bytes_of(envelope.id));
    return hash_of(input);
}

std::string Offer::sender_text() const {
    return envelope.label + " (key " + envelope.publisher.substr(0, kShortKeySize) + ", user " +
           (envelope.user.empty() ? "unknown" : envelope.user) + ")";
}

bool Offer::is_newer_than(const Offer& other) const {
    return std::tie(version, is_local, envelope.id) >
           std::tie(other.version, other.is_local, other.envelope.id);
}

std::uint64_t Offer::created_ms() const {
    return config::parse_timestamp(envelope.created).value_or(0);
}

std::uint64_t Offer::until_ms() const {
    return lifetime_ms == 0 ? message_until_ms()
                            : std::min(message_until_ms(), created_ms() + lifetime_ms);
}

std::uint64_t Offer::message_until_ms() const {
    return created_ms() + static_cast<std::uint64_t>(envelope.lifetime * 1000);
}

}  // namespace hearsay::files
