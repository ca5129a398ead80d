#pragma once

#include "daemon/api/answers/operations.h"

// The operations behind `hearsay console`: see ConsoleLinks.
namespace hearsay::host {

void answer_console_link(const ApiCall& to);

struct ConsoleViewRequest : TypedRequest {
    Text key = text("key");
};
// From now on the connection sees workers' errors as the user of that link does, or not at all.
void answer_console_view(ApiChannel& from, const ConsoleViewRequest& request);

}  // namespace hearsay::host
