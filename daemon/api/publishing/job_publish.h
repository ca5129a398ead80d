#pragma once

#include "daemon/api/lines/typed_request.h"
#include "daemon/api/output/reply.h"
#include "daemon/gossip/types/headers.h"
#include "daemon/messaging/queues/queues.h"

namespace hearsay::host {

struct JobOptions : TypedRequest {
    Time delay = time("delay");
    Text job_id = text("job_id");
    Text job_key = text("job_key");
    Number copies = number("copies");
    Text to_queue = text("to_queue");
    // If the daemon has chosen the job's topic: those that it may have chosen for an earlier job.
    api::Texts former_topics = {};
};

// Returns why a job on `topic` would not be stored in the queue `job.to_queue` and in no other. An
// empty `topic` is first replaced by one that leads to that queue alone.
std::optional<ApiError> address_job(DurableQueues& queues, JobOptions& job, std::string& topic);

// What is different about a publish request on the topic of a durable queue.
struct JobPublish {
    bool is_job = false;
    std::uint64_t copies_wanted = 1;
    bool needs_other_host = false;     // this host is ephemeral, so its disk may go at any time
    std::optional<std::string> queue;  // that has to store it
    Bytes headers;                     // those of the request, and those that its options stand for
    Bytes open_headers;                // the latter alone: see Letter::job_headers
    // If it has a key: all its headers. The last is the stamp, which each payload gets anew.
    gossip::Headers keyed_headers;
    bool is_unordered = false;

    crypto::Uid last_batch;
    std::size_t unstored = 0;  // batches that wait for the disks
    StoredJobs stored{{}, UINT64_MAX};

    // A `lifetime` becomes that of the flood, and that of the job a header.
    std::optional<ApiError> begin(const JobOptions& options, bool has_queue,
                                  std::optional<Duration>& lifetime,
                                  std::vector<std::string>& warnings);
    bool has_key() const { return !keyed_headers.empty(); }
    std::optional<ApiError> set_stamp(JobStamp stamp);
    // Returns why the jobs of that batch do not count as accepted.
    std::optional<ApiError> note_stored(const StoredJobs& batch);
    // `first`: the id of its first payload, which is the only one if it has a "job_id".
    void write(JsonWriter& json, const std::optional<JobId>& first,
               std::vector<std::string>& warnings) const;

private:
    std::optional<ApiError> encode(gossip::Headers all);
};

}  // namespace hearsay::host
