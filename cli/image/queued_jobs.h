#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/image/directory.h"

// The databases of durable queues, which may have the only copy of a job.
namespace hearsay::client {

inline constexpr const char* kJobsFolder = "jobs";

// nullopt: it does not exist, or is no directory.
std::optional<Directory> folder_in(const Directory& parent, const std::string& name);

struct JobDatabases {
    std::vector<std::string> paths;  // of each jobs/NETWORK/NAME.db, and of damaged ones
    bool has_foreign_files = false;
};
JobDatabases job_databases_in(const Directory& state);

// Those of `paths` of which the daemon at `socket` says that other hosts have all jobs. If it does
// not answer, or has left their network, nobody knows that.
std::set<std::string> copied_databases(const std::vector<std::string>& paths,
                                       const std::string& socket);

}  // namespace hearsay::client
