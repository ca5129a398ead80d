#pragma once

#include <cstdint>

#include "api/kept.h"

namespace hearsay::api {

// A short file offer ends before the kept message that carries it. False without its payload.
bool has_offer_ended(const KeptMessage& offer, std::uint64_t at_unix_ms);

}  // namespace hearsay::api
