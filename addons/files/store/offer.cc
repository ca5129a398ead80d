#include "addons/files/store/offer.h"

#include <utf8proc.h>

#include <climits>

#include "addons/files/local/line.h"
#include "config/text/escape.h"
#include "config/text/timestamp.h"

namespace hearsay::files {
namespace {

std::uint64_t amount_in(const Json& payload, const char* key) {
    constexpr std::uint64_t kExactMax = std::uint64_t{1} << 53;  // in every reader of JSON
    const Json& value = payload.at(key);
    if (!value.is_number_unsigned() || value.get<std::uint64_t>() > kExactMax)
        throw Trouble(std::string(key) + " is no amount");
    return value;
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
        name == kWorkFolder || name.find('/') != std::string::npos ||
        config::printable(typed) != typed)
        throw Trouble("\"" + typed +
                      "\" cannot be the name: that is one line of up to 255 bytes without \"/\"; "
                      "give another with --as NAME");
    return name;
}

Offer Offer::read(Envelope envelope, const Json& payload) {
    if (amount_in(payload, "format") != 1) throw Trouble("it is of a later version of hearsay");
    Offer offer{std::move(envelope),           landing_name(payload.at("name")),
                amount_in(payload, "version"), std::nullopt,
                payload.value("draft", ""),    payload.value("held_for", "")};
    if (payload.value("remove", false)) return offer;
    offer.shape =
        Shape{hash_in(payload.at("root")), amount_in(payload, "size"), amount_in(payload, "stored"),
              amount_in(payload, "entries"), amount_in(payload, "listing_size")};
    if (!offer.shape->is_possible()) throw Trouble("its sizes are out of bounds");
    return offer;
}

Json Offer::payload() const {
    Json json;
    json["format"] = 1;
    json["name"] = name;
    json["version"] = version;
    if (!shape) {
        json["remove"] = true;
        return json;
    }
    json["root"] = hex_of(shape->root);
    json["size"] = shape->size;
    json["stored"] = shape->stored;
    json["entries"] = shape->entries;
    json["listing_size"] = shape->listing_size;
    json["draft"] = draft;
    json["held_for"] = held_for;
    return json;
}

bool Offer::is_newer_than(const Offer& other) const {
    return std::tie(version, envelope.id) > std::tie(other.version, other.envelope.id);
}

std::uint64_t Offer::created_ms() const {
    return config::parse_timestamp(envelope.created).value_or(0);
}

std::uint64_t Offer::until_ms() const {
    return created_ms() + static_cast<std::uint64_t>(envelope.lifetime * 1000);
}

}  // namespace hearsay::files
