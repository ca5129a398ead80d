#pragma once

#include <string>
#include <vector>

#include "api/groups.h"

namespace hearsay::host {

// A worker that mistypes the name of its group makes a second one on the same topics, and each job
// is then done twice. Returns the warning for a worker that is about to make the group `name`, or
// an empty text. Only a similar name counts, since workers are the only way to make a group.
std::string warn_of_duplicate_group(const std::string& name, const api::Texts& topics,
                                    const std::vector<api::Group>& groups);

}  // namespace hearsay::host
