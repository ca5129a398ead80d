#pragma once

#include <string>
#include <string_view>

#include "client/headers.h"
#include "client/hearsay.h"

// gRPC's status codes for the ways in which a request can fail. All libraries agree on them.
namespace hearsay::client {

// For a call that has ended with `code`; `refusal` is the daemon's code after HEARSAY_REFUSED.
hearsay_status status_of_failure(hearsay_code code, std::string_view refusal);
// For the line of an answer. Removes the header that carries the status from `headers`.
hearsay_status take_status(std::string_view answer, HeaderList& headers);
// Returns the JSON object `headers` with that header.
std::string with_status(std::string_view headers, hearsay_status status);

}  // namespace hearsay::client
