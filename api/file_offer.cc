#include "api/file_offer.h"

#include <cstdlib>
#include <ctime>
#include <tuple>
#include <utility>

#include "api/json/reader.h"

namespace hearsay::api {

FileOffer FileOffer::read(std::string id, std::string created, std::string_view payload) {
    // A copy that has made way for a newer one on its sender is held for its own id.
    const std::string held_for = text_at(payload, "held_for");
    const bool is_only_for_others = !held_for.empty() && held_for != id;
    return {.id = std::move(id),
            .created = std::move(created),
            .name = text_at(payload, "name"),
            .hash = text_at(payload, "root"),
            .version = number_at(payload, "version"),
            .is_sealed = !json_member(payload, "recipients").empty(),
            .is_removal = flag_at(payload, "remove"),
            .is_local = flag_at(payload, "local"),
            .is_only_for_others = is_only_for_others,
            .earlier = texts_at(payload, "earlier"),
            .same_earlier = number_at(payload, "same_earlier"),
            .counts_same = !json_member(payload, "same_earlier").empty()};
}

FileOffer FileOffer::read(const KeptMessage& message) {
    FileOffer offer = read(message.id, message.created, decoded(message.payload_base64));
    offer.is_sealed = message.is_sealed;
    return offer;
}

bool FileOffer::is_newer_than(const FileOffer& other) const {
    return std::tie(version, is_local, id) > std::tie(other.version, other.is_local, other.id);
}

bool has_offer_ended(const KeptMessage& offer, std::uint64_t at_unix_ms) {
    const std::int64_t lifetime_ms = number_at(decoded(offer.payload_base64), "lifetime_ms");
    std::tm parts{};
    const char* const fraction = strptime(offer.created.c_str(), "%Y-%m-%dT%H:%M:%S.", &parts);
    if (lifetime_ms == 0 || fraction == nullptr) return false;
    const std::int64_t created_ms = timegm(&parts) * 1000 + std::strtol(fraction, nullptr, 10);
    return std::cmp_less_equal(created_ms + lifetime_ms, at_unix_ms);
}

}  // namespace hearsay::api
