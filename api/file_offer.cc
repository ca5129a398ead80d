#include "api/file_offer.h"

#include <cstdlib>
#include <ctime>
#include <utility>

#include "api/json/reader.h"

namespace hearsay::api {

bool has_offer_ended(const KeptMessage& offer, std::uint64_t at_unix_ms) {
    const std::int64_t lifetime_ms = number_at(decoded(offer.payload_base64), "lifetime_ms");
    std::tm parts{};
    const char* const fraction = strptime(offer.created.c_str(), "%Y-%m-%dT%H:%M:%S.", &parts);
    if (lifetime_ms == 0 || fraction == nullptr) return false;
    const std::int64_t created_ms = timegm(&parts) * 1000 + std::strtol(fraction, nullptr, 10);
    return std::cmp_less_equal(created_ms + lifetime_ms, at_unix_ms);
}

}  // namespace hearsay::api
