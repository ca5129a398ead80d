#pragma once

#include <string>
#include <vector>

#include "api/groups.h"
#include "api/queues.h"

// A worker that mistypes the name of its queue or group makes a second one on the same topics, and
// each job is then done twice. These functions word the warning for a worker that is about to make
// the queue or group `name`. They return an empty text if there is no reason for one.
namespace hearsay::host {

// Names any other queue on these topics: whoever wants two creates them with `queue create`.
std::string warn_of_duplicate_queue(const std::string& name, const api::Texts& topics,
                                    const std::vector<api::Queue>& queues);

// Names only a group with a similar name, since workers are the only way to make a group.
std::string warn_of_duplicate_group(const std::string& name, const api::Texts& topics,
                                    const std::vector<api::Group>& groups);

}  // namespace hearsay::host
