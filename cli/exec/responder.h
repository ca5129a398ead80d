#pragma once

#include "cli/exec/exec_pool.h"
#include "cli/shared/visit.h"

// `answer`: the command as a responder.
namespace hearsay::client {

// Runs the command for each question on these topics, and answers with what it prints; with what it
// says of its errors, too, if it fails. What it prints beyond 1 MiB is not read.
//
// Ends only by a Stop. After SIGTERM or SIGINT it takes no more questions, and finishes those that
// it has for up to `drain_timeout`, or until a second signal.
[[noreturn]] void answer_each(Visit& visit, const std::vector<std::string>& topics,
                              ExecOptions options, std::chrono::milliseconds drain_timeout);

}  // namespace hearsay::client
