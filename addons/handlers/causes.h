#pragma once

#include <string>
#include <string_view>

#include "client/run_protocol.h"

// Why a run is in its state: the `cause` of docs/RUN-PROTOCOL.md, and the same for people.
namespace hearsay::handlers {

// It follows the name of the host in a line. Empty for a cause that is not known.
std::string text_of_cause(std::string_view cause);

client::RunReport report_with_cause(std::string status, std::string cause);

}  // namespace hearsay::handlers
