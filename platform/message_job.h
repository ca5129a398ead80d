#pragma once

#include "client/hearsay.hpp"
#include "os/process/job_pool.h"

namespace hearsay::platform {

inline constexpr std::string_view kHeaderVariablePrefix = "HEARSAY_HEADER_";

// Of a message or a question: the payload as input, who and what in the environment.
os::Job job_for_message(const hearsay_item& item);

}  // namespace hearsay::platform
