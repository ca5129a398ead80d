#pragma once

#include "api/groups.h"
#include "api/queue_settings.h"

// The replies of the operations on durable queues (docs/use/QUEUES.md).
namespace hearsay::api {

// A host that stores the jobs of a queue.
// Begins the `problem` of a holder that serves although it may lack earlier jobs. Other hosts tell
// such a problem from that of a disk by these words.
inline constexpr const char* kOrderProblem = "the order of keyed jobs is not assured: ";

struct QueueHolder {
    std::string id;     // only its beginning if the host is not known here
    std::string label;  // likewise
    // "ok", "filling" (it lacks jobs that others have), "offline", or "failing" with a `problem`.
    std::string state;
    std::string problem = {};  // also beside another state, as after a damaged database
    // An "ok" holder has acknowledged every job that is older than this. 0: it has them all.
    Duration lag{};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("state", self.state);
        field.sparse("problem", self.problem);
        field.sparse("lag", self.lag);
    }
};

// Jobs that are kept for a worker whose host is away, for more than another minute.
struct StalledJobs {
    std::uint64_t jobs = 0;
    // These describe the job that has longest to wait.
    std::string id;
    std::string host;  // its label; empty if that is not known
    Duration waits{};  // at most, in whole minutes so that the holder's value seldom changes

    bool operator==(const StalledJobs&) const = default;

    static void fields(auto& field, auto& self) {
        field.required("jobs", self.jobs);
        field.required("id", self.id);
        field.sparse("host", self.host);
        field.required("waits", self.waits);
    }
};

// Keys whose jobs wait behind one that has failed for good, until it is retried or cancelled.
struct BlockedKeys {
    std::uint64_t keys = 0;
    // One of these keys, and its failed job.
    std::string key;
    std::string id;

    bool operator==(const BlockedKeys&) const = default;

    static void fields(auto& field, auto& self) {
        field.required("keys", self.keys);
        field.required("key", self.key);
        field.required("id", self.id);
    }
};

// What one host has on its disk. Jobs that workers are doing count as waiting.
struct QueueCounts {
    std::uint64_t waiting = 0;
    std::uint64_t delayed = 0;  // by their publisher, or until their next attempt
    std::uint64_t failed = 0;
    std::uint64_t bytes = 0;
    std::uint64_t done = 0;  // confirmed or cancelled since this database was made
    // Since when the first of the waiting jobs has been due, in Unix milliseconds; 0: none waits.
    std::uint64_t oldest_ms = 0;
    // The most frequent last errors of the newest failed and delayed jobs, with their numbers.
    Entries<std::uint64_t> causes = {};
    // Of the newest delayed jobs: those that have failed, and how many attempts they have had.
    std::uint64_t retrying = 0;
    std::uint64_t failed_attempts = 0;
    std::optional<StalledJobs> stalled = {};  // they count as waiting and as running
    std::optional<BlockedKeys> blocked = {};

    std::uint64_t jobs() const { return waiting + delayed + failed; }
    bool operator==(const QueueCounts&) const = default;

    static void fields(auto& field, auto& self) {
        field.required("waiting", self.waiting);
        field.required("delayed", self.delayed);
        field.required("failed", self.failed);
        field.required("bytes", self.bytes);
        field.required("done", self.done);
        field.required("oldest_ms", self.oldest_ms);
        field.required("causes", self.causes);
        field.sparse("retrying", self.retrying);
        field.sparse("failed_attempts", self.failed_attempts);
        field.sparse("stalled", self.stalled);
        field.sparse("blocked", self.blocked);
    }
};

struct Queue : QueueSettings {
    std::string name;
    Texts topics;
    bool is_full = false;  // publishers are refused
    std::uint64_t workers = 0;
    std::vector<GroupHost> hosts;  // the living ones that have workers
    std::vector<QueueHolder> holders;
    bool has_named_holders = false;  // an operator has chosen them, so they are never replaced
    // As a holder has last told them: see QueueReport for their age. Null: no holder is alive.
    std::optional<QueueCounts> counts;
    std::optional<Duration> oldest_age;
    // Jobs on this host's disk that no other holder is known to have.
    std::uint64_t only_here = 0;
    std::string problem = {};  // of this host's database, whether or not it is a holder
    // Workers of this host that fail every job while others succeed.
    std::uint64_t broken_here = 0;
    std::uint64_t running = 0;    // these are among the waiting or delayed jobs of `counts`
    std::uint64_t cancelled = 0;  // and these among the done ones
    // The living holders that have all jobs, and how many there should be.
    std::uint64_t copies = 0;
    std::uint64_t copies_wanted = 0;
    bool is_paused = false;
    bool is_copy_slow = false;  // a publisher here waits for it; only Status::waiting tells that
    // Why the workers of this host leave the backlog alone for now.
    std::string withheld_here = {};
    // Jobs that were done on any host since this daemon started. Unlike `counts`, it never falls.
    std::uint64_t done_total = 0;
    // The jobs that this host's retries, cancellations and purges have changed, while any goes on.
    std::optional<std::uint64_t> changed_so_far = {};
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("name", self.name);
        field.required("topics", self.topics);
        for (const QueueSetting& setting : kQueueSettings) setting_field(field, self, setting);
        field.required("full", self.is_full);
        field.required("workers", self.workers);
        field.required("hosts", self.hosts);
        field.required("holders", self.holders);
        field.required("named_holders", self.has_named_holders);
        field.required("counts", self.counts);
        field.required("oldest_age", self.oldest_age);
        field.required("only_here", self.only_here);
        field.sparse("problem", self.problem);
        field.sparse("broken_here", self.broken_here);
        field.required("running", self.running);
        field.required("cancelled", self.cancelled);
        field.required("copies", self.copies);
        field.required("copies_wanted", self.copies_wanted);
        field.sparse("paused", self.is_paused);
        field.sparse("withheld_here", self.withheld_here);
        field.sparse("changed_so_far", self.changed_so_far);
        field.required("done_total", self.done_total);
        field.source(self.json);
    }
};

struct Queues {
    static constexpr const char* kOperation = "queues";

    std::vector<Queue> queues;             // by name
    bool is_retired = false;               // this host: see `queue.retire`
    bool is_complete = false;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("queues", self.queues);
        field.required("complete", self.is_complete);
        field.required("retired", self.is_retired);
        field.source(self.json);
    }
};

// Who is running a job.
struct QueueLease {
    std::string host;  // its label
    std::string worker;
    std::uint64_t since_ms = 0;

    static void fields(auto& field, auto& self) {
        field.required("host", self.host);
        field.required("worker", self.worker);
        field.required("since_ms", self.since_ms);
    }
};

struct QueueJob {
    std::string id;  // of its message
    std::string topic;
    std::string publisher;  // its label
    std::uint64_t created_ms = 0;
    std::string state;  // "waiting", "delayed" or "failed"
    std::uint64_t attempts = 0;
    std::uint64_t due_ms = 0;  // of a delayed one
    std::string host = {};     // the label of the host on which it last failed
    std::string error = {};
    // Only if one job was asked for. The payload is null if this user or host may not read it.
    Entries<std::string> headers = {};
    Base64 payload_base64 = {};
    std::optional<QueueLease> lease = {};
    std::string job_key = {};  // like `error`, only for users who may read its topic
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("topic", self.topic);
        field.required("publisher", self.publisher);
        field.required("created_ms", self.created_ms);
        field.required("state", self.state);
        field.required("attempts", self.attempts);
        field.sparse("due_ms", self.due_ms);
        field.sparse("host", self.host);
        field.sparse("error", self.error);
        field.sparse("headers", self.headers);
        field.sparse("payload_base64", self.payload_base64);
        field.sparse("lease", self.lease);
        field.sparse("job_key", self.job_key);
        field.source(self.json);
    }
};

struct QueueJobs {
    static constexpr const char* kOperation = "queue.jobs";

    std::vector<QueueJob> jobs;  // in the order in which one holder has stored them
    std::string next = {};       // for "after"; empty: there are no more
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("jobs", self.jobs);
        field.sparse("next", self.next);
        field.source(self.json);
    }
};

struct QueueKey {
    std::string key;
    std::uint64_t jobs = 0;
    bool is_blocked = false;  // by a job that has failed for good
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("key", self.key);
        field.required("jobs", self.jobs);
        field.sparse("blocked", self.is_blocked);
        field.source(self.json);
    }
};

struct QueueKeys {
    static constexpr const char* kOperation = "queue.keys";

    std::vector<QueueKey> keys;  // those with the most jobs and the blocked ones, by their jobs

    static void fields(auto& field, auto& self) { field.required("keys", self.keys); }
};

}  // namespace hearsay::api
