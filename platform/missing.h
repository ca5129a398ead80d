#pragma once

#include <string>

#include "client/hearsay.hpp"

namespace hearsay::platform {

// What a HEARSAY_LAGGED or HEARSAY_GAP is about, and why.
std::string missing_text(const hearsay_item& item);
// The same on standard error.
void print_missing(const hearsay_item& item);

// That this leaf's filter does not cover what was just subscribed to; empty: it does.
std::string uncovered_text(const client::Client& client);

}  // namespace hearsay::platform
