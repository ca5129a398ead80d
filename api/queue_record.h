#pragma once

#include <span>

#include "api/queues.h"

// What the daemons say about a durable queue in their values (PROTOCOL.md, "Durable queues").
namespace hearsay::api {

// Every host keeps it on disk. Two copies merge in any order: daemon/messaging/queues/record.h.
struct QueueRecord : QueueSettings, QueueSettingVersions {
    // Both are Unix milliseconds, but serve only as an order. `deleted` is the `created` of the
    // last queue of this name that was deleted.
    std::uint64_t created = 0;
    std::uint64_t deleted = 0;
    Entries<std::uint64_t> topics = {};  // each pattern, and since when its messages are jobs

    std::uint64_t choice = 0;  // rises when an operator names the holders, or stops doing so
    std::uint64_t term = 0;    // rises with every change of the holders
    bool is_named = false;
    Texts holders = {};  // how their keys begin
    // Hosts with jobs that the other holders lack: holders that were all replaced or barred at
    // once, or the last living one until it has filled another.
    Texts stranded = {};

    // A stored record may lack the rest, so in each part the default loses every merge.
    std::uint64_t topics_version = 0;  // 0: they were never set, so a merge unites them
    // Patterns that were removed. A publisher may have accepted jobs before it heard of that.
    Texts former_topics = {};
    std::uint64_t expired = 0;  // equal to `deleted` if no operator has asked for that deletion
    std::uint64_t pauses = 0;   // counts pauses and resumptions
    std::uint64_t cancelled = 0;

    // Returns the record of a queue that has been deleted.
    static QueueRecord deletion_of(std::uint64_t created) {
        QueueRecord record;
        record.created = record.deleted = created;
        return record;
    }

    bool exists() const { return created > deleted; }
    bool is_paused() const { return pauses % 2 == 1; }
    bool operator==(const QueueRecord&) const = default;

    static void fields(auto& field, auto& self) {
        // The settings stand in three places, so that a record has the same text in every release.
        const auto settings = [&](std::size_t first, std::size_t count) {
            for (const QueueSetting& setting : std::span(kQueueSettings).subspan(first, count)) {
                if (setting.version_key) field.sparse(setting.version_key, self.*setting.version);
                setting_field(field, self, setting);
            }
        };
        field.required("created", self.created);
        field.sparse("deleted", self.deleted);
        field.sparse("topics", self.topics);
        settings(0, 2);
        field.sparse("choice", self.choice);
        field.sparse("term", self.term);
        field.sparse("named", self.is_named);
        field.sparse("holders", self.holders);
        field.sparse("stranded", self.stranded);
        field.sparse("set", self.topics_version);
        field.sparse("former", self.former_topics);
        settings(2, 2);
        field.sparse("expired", self.expired);
        field.sparse("pauses", self.pauses);
        field.sparse("cancelled", self.cancelled);
        settings(4, std::dynamic_extent);
    }
};

// The value under kQueuePrefix and the name. With an `epoch`, its host is a member as in a
// GroupRecord; without, it only passes the record on.
struct QueueValue {
    QueueRecord queue;
    std::uint64_t epoch = 0;
    std::uint64_t left = 0;
    std::uint64_t workers = 0;
    std::uint64_t recallable = 0;  // the workers that have asked for recalls
    bool takes_star = false;       // see GroupRecord

    static void fields(auto& field, auto& self) {
        field.required("queue", self.queue);
        field.sparse("epoch", self.epoch);
        field.sparse("left", self.left);
        field.sparse("workers", self.workers);
        field.sparse("recalls", self.recallable);
        field.sparse("star", self.takes_star);
    }
};

// Behind the key of a queue: the value in which a host names the banned hosts whose jobs may run.
inline constexpr std::string_view kReleasedSuffix = "/released";

// A holder's value under the key of its queue and kStateSuffix.
struct HolderState {
    QueueCounts counts;
    bool is_filling = false;
    bool is_failing = false;  // it stores nothing new
    std::string problem = {};
    bool is_stalled = false;  // it is failing, as a transaction does not end
    bool is_broken = false;   // it is failing, and cannot be read either
    std::uint64_t running = 0;
    std::uint64_t refused_size = 0;                // of the last job that the queue had no room for
    std::optional<std::uint64_t> open_bytes = {};  // without the done jobs in its batches
    // The living holders that lack batches of this one, and for how many whole seconds, up to 5.
    Entries<std::uint64_t> lags = {};

    static void fields(auto& field, auto& self) {
        field.required("counts", self.counts);
        field.sparse("filling", self.is_filling);
        field.sparse("failing", self.is_failing);
        field.sparse("problem", self.problem);
        field.sparse("stalled", self.is_stalled);
        field.sparse("broken", self.is_broken);
        field.sparse("running", self.running);
        field.sparse("refused", self.refused_size);
        field.sparse("open_bytes", self.open_bytes);
        field.sparse("lags", self.lags);
    }
};

}  // namespace hearsay::api
