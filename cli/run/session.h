#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/shared/visit.h"

namespace hearsay::client {

// One call of `hearsay run`, with its options read and checked.
struct RunRequest {
    std::vector<std::string> command;  // empty: it is about the earlier run `id`
    std::string id;
    bool stops = false;
    std::vector<std::string> to;
    hearsay_run_plan plan{};
    bool is_live = false;
    bool is_json = false;
    bool sends_input = false;
    std::optional<std::vector<std::string>> needs = {};  // files; none: not stated
};

// Starts or looks up the run, shows how it goes, and throws Stop unless the exit code is 0.
void attend_run(const Globals& globals, const RunRequest& request);

}  // namespace hearsay::client
