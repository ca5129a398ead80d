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

// The value of the header api::kJobStampHeader. It names the publisher, so a stamp that a program
// passes on with other headers means nothing. It also names the queues to whose
// holders the publisher brings the job itself.
std::string stamp_text(std::uint64_t stamp, const crypto::NodeId& publisher,
                       const api::Texts& queues);
bool is_stamped_for(const gossip::Delivery& message, const std::string& queue);
// nullopt unless the message has a key and a stamp of its own publisher.
std::optional<JobLine> line_of(const gossip::Delivery& message);
// Stands for a key among the members of a queue. It is from JobRange::kLineMin to below kNever.
std::uint64_t line_hash(std::string_view key);

// The batch as a database takes it, with those of its messages that are jobs, in the state that
// their headers ask for. nullopt: none is.
std::optional<JobBatch> jobs_in(const gossip::OpenedBatch& batch,
                                const std::function<bool(const gossip::Delivery&)>& is_job);

// StoredJob::key of a job that was published on this topic with this `job_id`.
crypto::Uid key_of_job_id(std::string_view topic, std::string_view job_id);

// An id counts for one topic, and the topic that the daemon chooses for a job changes with the
// patterns of its queue. So this header has the keys of the id on the topics that it had before.
inline constexpr const char* kFormerIdsHeader = "hearsay-job-former-ids";
std::string former_ids_text(const api::Texts& topics, std::string_view job_id);

}  // namespace hearsay::host
