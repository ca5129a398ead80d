#pragma once

#include <string>
#include <string_view>

#include "api/run.h"

// Why a run is in its state: the `cause` of RUN-PROTOCOL.md, and the same for people.
namespace hearsay::handlers {

// It follows the name of the host in a line. Empty for a cause that is not known.
std::string text_of_cause(std::string_view cause);

api::RunReport report_with_cause(api::RunState status, std::string cause);

}  // namespace hearsay::handlers
