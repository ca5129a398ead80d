#pragma once

#include "daemon/job_store/sqlite.h"
#include "daemon/messaging/queues/job_store.h"

namespace hearsay::host {

// The table `ends`: how the last jobs have left this database. It is only for people to read, so
// nothing depends on it, and it is not sent to other holders.
class JobEnds {
public:
    // About 600 KiB, which a nearly full disk can spare.
    static constexpr std::uint64_t kCountMax = 16'384;

    explicit JobEnds(Sqlite& database) : database_(database) {}

    void open();
    void add(const crypto::Uid& batch, std::uint32_t first, std::uint32_t last, JobEnd end);
    JobEnd find(const JobId& id);

private:
    static constexpr std::uint64_t kTrimInterval = 256;

    Sqlite& database_;
    std::uint64_t added_ = 0;  // since it was opened
};

}  // namespace hearsay::host
