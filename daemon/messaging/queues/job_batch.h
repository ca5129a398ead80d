#pragma once

#include "daemon/gossip/told/portable_batch.h"
#include "daemon/messaging/queues/job_store.h"

namespace hearsay::host {

// Each run of a publisher has three: for messages, for addressed ones and for durable ones.
std::uint64_t job_stream_of(const crypto::NodeId& publisher, std::uint64_t epoch, bool is_kept);

// The batch as a database takes it, with those of its messages that are jobs, in the state that
// their headers ask for. nullopt: none is.
std::optional<JobBatch> jobs_in(const gossip::OpenedBatch& batch,
                                const std::function<bool(const gossip::Delivery&)>& is_job);

}  // namespace hearsay::host
