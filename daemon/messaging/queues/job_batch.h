#pragma once

#include "daemon/gossip/types/portable_batch.h"
#include "daemon/messaging/queues/job_store.h"

namespace hearsay::host {

// A stream has the batches of one run of a publisher that begin with the same topic. Messages,
// addressed ones and durable ones are numbered apart, so each has its own. The topic is there so
// that batches on other topics seldom keep the ranges of done jobs from joining up.
inline constexpr unsigned kStreamTopicBits = 12;
std::uint64_t job_stream_of(const crypto::NodeId& publisher, std::uint64_t epoch, bool is_kept,
                            std::string_view topic);

// The batch as a database takes it, with those of its messages that are jobs, in the state that
// their headers ask for. nullopt: none is.
std::optional<JobBatch> jobs_in(const gossip::OpenedBatch& batch,
                                const std::function<bool(const gossip::Delivery&)>& is_job);

}  // namespace hearsay::host
