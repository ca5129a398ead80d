#pragma once

#include "daemon/messaging/queues/local_queue.h"

namespace hearsay::host {

// How the jobs on one topic in a batch of this host have been stored.
struct StoredJobs {
    api::Texts queues;
    std::uint64_t copies = 0;             // in the queue that has fewest
    std::string problem = {};             // if that is 0
    bool lacks_copy = false;              // a queue has one, and is meant to have more
    bool has_company = false;             // the network has other hosts
    api::Entries<JobId> duplicates = {};  // by the queue that has dropped them for their ids
    bool is_unordered = false;            // see JobCopies
    bool is_only_here = false;            // a queue lacks a copy, and has its one on this host
};

// Takes each batch that this host has signed to all queues that have jobs in it, and joins their
// answers into one for each publisher. The topics of a batch had the same queues when they were
// published, but a change of patterns may have come between.
class AcceptedBatches {
public:
    // Returns the queues that may have jobs in the batch.
    using FindQueues = std::function<std::vector<LocalQueue*>(const gossip::OpenedBatch&)>;

    explicit AcceptedBatches(const NodePort& node) : node_(node) {}

    void add(const gossip::Event& accepted);
    // Of a job in the batch that was added last. `on_stored` follows in a later turn.
    void when_stored(const JobId& job, std::function<void(const StoredJobs&)> on_stored);
    bool empty() const { return accepted_.empty(); }
    void store(const FindQueues& find_queues, Instant now);
    // This host has changed its network.
    void forget_streams() { last_seq_.clear(); }

private:
    struct Waiter {
        std::uint32_t index = 0;  // of its job
        std::function<void(const StoredJobs&)> on_stored;
    };
    struct Progress;
    struct Accepted {
        crypto::Uid uid;
        Bytes batch;
        std::uint64_t after = 0;  // see BatchHead
        std::vector<Waiter> waiters{};
    };

    void store(Accepted accepted, const FindQueues& find_queues, Instant now);

    const NodePort& node_;
    std::vector<Accepted> accepted_;
    // The last batch of each stream of this host that has had a job.
    std::map<std::uint64_t, std::uint64_t> last_seq_;
};

}  // namespace hearsay::host
