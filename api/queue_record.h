#pragma once

#include "api/queues.h"

// What the daemons say about a durable queue in their values (docs/PROTOCOL.md, "Durable queues").
namespace hearsay::api {

// Every host keeps it on disk. Two copies merge in any order: daemon/messaging/queues/record.h.
struct QueueRecord {
    // Both are Unix milliseconds, but serve only as an order. `deleted` is the `created` of the
    // last queue of this name that was deleted.
    std::uint64_t created = 0;
    std::uint64_t deleted = 0;
    Entries<std::uint64_t> topics = {};  // each pattern, and since when its messages are jobs

    std::uint64_t limits_version = 0;
    std::uint64_t max_jobs = 10'000'000;
    std::uint64_t max_bytes = std::uint64_t{10} << 30;

    std::uint64_t choice = 0;  // rises when an operator names the holders, or stops doing so
    std::uint64_t term = 0;    // rises with every change of the holders
    bool is_named = false;
    Texts holders = {};  // how their keys begin
    // Holders that were all replaced at once, so that their jobs are out of reach.
    Texts stranded = {};

    bool exists() const { return created > deleted; }
    bool operator==(const QueueRecord&) const = default;

    static void fields(auto& field, auto& self) {
        field.required("created", self.created);
        field.sparse("deleted", self.deleted);
        field.sparse("topics", self.topics);
        field.sparse("limits", self.limits_version);
        field.required("max_jobs", self.max_jobs);
        field.required("max_bytes", self.max_bytes);
        field.sparse("choice", self.choice);
        field.sparse("term", self.term);
        field.sparse("named", self.is_named);
        field.sparse("holders", self.holders);
        field.sparse("stranded", self.stranded);
    }
};

// The value under kQueuePrefix and the name. With an `epoch`, its host is a member as in a
// GroupRecord; without, it only passes the record on.
struct QueueValue {
    QueueRecord queue;
    std::uint64_t epoch = 0;
    std::uint64_t left = 0;
    std::uint64_t workers = 0;

    static void fields(auto& field, auto& self) {
        field.required("queue", self.queue);
        field.sparse("epoch", self.epoch);
        field.sparse("left", self.left);
        field.sparse("workers", self.workers);
    }
};

// A holder's value under that key and kStateSuffix.
struct HolderState {
    QueueCounts counts;
    bool is_filling = false;
    bool is_failing = false;  // it stores nothing new
    std::string problem = {};

    static void fields(auto& field, auto& self) {
        field.required("counts", self.counts);
        field.sparse("filling", self.is_filling);
        field.sparse("failing", self.is_failing);
        field.sparse("problem", self.problem);
    }
};

}  // namespace hearsay::api
