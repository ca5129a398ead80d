#pragma once

#include "daemon/api/lines/request.h"

namespace hearsay::host {

// Everything that can be asked.
ApiOperations api_operations();

}  // namespace hearsay::host
