#pragma once

#include <string>

#include "client/hearsay.h"

namespace hearsay::client {

// What a HEARSAY_LAGGED or HEARSAY_GAP is about, and why.
std::string missing_text(const hearsay_item& item);
// The same on standard error.
void print_missing(const hearsay_item& item);

}  // namespace hearsay::client
