#pragma once

#include <map>
#include <memory>

#include "daemon/job_store/sqlite_job_store.h"

namespace hearsay::host {

// The databases in a host's state directory, as jobs/NETWORK/NAME.db. Every call waits for the
// disk.
class JobFiles {
public:
    // New jobs are refused below this, so that there is still room to finish the old ones.
    static constexpr std::uint64_t kFreeBytesMin = std::uint64_t{32} << 20;

    explicit JobFiles(const std::string& state_folder) : folder_(state_folder + "/jobs") {}

    // A damaged database is renamed, and the next work begins a new one.
    QueueDisk::Outcome run(const QueueFile& file, const QueueDisk::Work& work);

private:
    // Null: there is none, and none is to be made.
    SqliteJobStore* open(const QueueFile& file, const std::string& path);
    void create(const std::string& path) const;

    std::string folder_;
    std::map<std::string, std::unique_ptr<SqliteJobStore>> open_;  // by path
};

}  // namespace hearsay::host
