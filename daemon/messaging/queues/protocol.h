#pragma once

#include <memory>
#include <variant>

#include "daemon/messaging/queues/job_store.h"

// What hosts tell each other about the databases of a queue (PROTOCOL.md, "Durable queues").
// Each struct is written as its fields() in order. Those in appended() end a message, and
// keep their defaults if a message lacks them. Handing jobs out is in
// groups/update.h. A tail() comes after those, and takes no byte unless it is there.
namespace hearsay::host {

// What a page of a keyed queue adds. Completeness explains the terms.
struct PageOrder {
    std::uint64_t echo = 0;     // the receiver's round, if it has all that the sender owes it
    bool is_refilling = false;  // the sender has yet to bring old jobs, which come in any order

    bool operator==(const PageOrder&) const = default;
    static void fields(auto& io, auto& self) { io(self.echo, self.is_refilling); }
};

// What an ack of a keyed queue adds.
struct AckOrder {
    std::uint64_t round = 0;
    bool is_complete = false;
    std::vector<crypto::NodeId> awaited{};

    static void fields(auto& io, auto& self) { io(self.round, self.is_complete, self.awaited); }
};

// The next part of what the sender has and the receiver may lack.
struct SyncPage {
    std::uint64_t serial = 0;    // 0: it only brings a new batch, which the flood does not
    std::uint64_t session = 0;   // changes when the sender may have lost what it had acknowledged
    bool wants_changes = false;  // the receiver is to send a page even if it has no news
    JobChanges changes{};
    std::vector<BatchHead> heads{};
    bool has_more_heads = false;
    std::vector<JobBatch> batches{};
    bool is_booting = false;  // the sender may itself not know what was done while it was down
    bool is_emptied = false;  // the record lists the sender as stranded, and it has no jobs left
    std::optional<PageOrder> order{};

    static void fields(auto& io, auto& self) {
        io(self.serial, self.session, self.wants_changes, self.changes, self.heads,
           self.has_more_heads, self.batches);
        io.appended(self.is_booting, self.is_emptied);
        io.tail(self.order);
    }
};

// That page is on disk.
struct SyncAck {
    std::uint64_t serial = 0;  // 0: it only tells a publisher that its batches are
    std::uint64_t session = 0;
    std::uint64_t term = 0;          // of the holders, if the sender is one; else 0
    std::vector<BatchHead> heads{};  // those of the page that it lacks, or those batches
    // All that it has of the queue.
    std::uint64_t jobs = 0;
    std::uint64_t bytes = 0;
    bool is_stopping = false;  // so a holder that stops must not rely on this one
    // Among the receiver's own jobs. One whose twin is chosen is listed twice in a row, since no
    // field can follow the optional `order`.
    std::vector<JobId> duplicates{};
    std::optional<AckOrder> order{};

    static void fields(auto& io, auto& self) {
        io(self.serial, self.session, self.term, self.heads, self.jobs, self.bytes);
        io.appended(self.is_stopping, self.duplicates);
        io.tail(self.order);
    }
};

// Asks a holder for the next due jobs on these topics. It answers once there are any.
struct JobRead {
    std::uint64_t reader = 0;
    std::uint64_t after = 0;  // a place in that holder's database
    std::vector<std::string> patterns{};
    bool takes_outlines = false;
    std::vector<JobId> fetch{};  // if any: it asks only for their batches
    std::optional<bool> wants_excerpts{};  // in the place of those batches: see JobDigests

    static void fields(auto& io, auto& self) {
        io(self.reader, self.after, self.patterns);
        io.appended(self.takes_outlines, self.fetch);
        io.tail(self.wants_excerpts);
    }
};

struct JobPage {
    std::uint64_t reader = 0;
    std::uint64_t session = 0;
    std::uint64_t after = 0;
    std::uint64_t end = 0;
    std::vector<JobBatch> batches{};
    std::vector<JobOutline> outlines{};
    std::optional<std::vector<std::uint64_t>> lines{};  // in a keyed queue: one for each outline

    static void fields(auto& io, auto& self) {
        io(self.reader, self.session, self.after, self.end, self.batches);
        io.appended(self.outlines);
        io.tail(self.lines);
    }
};

// What an operator wants of a holder.
struct JobCommand {
    // With `find`, each uid in `query.ids` is a StoredJob::key. `keys` asks for the longest lines.
    enum class Verb : std::uint8_t { list, retry, cancel, find, keys };

    std::uint64_t serial = 0;
    Verb verb{};
    JobQuery query{};
    bool is_now = false;   // of a retry: also the jobs that wait for their next attempt
    bool stops = false;    // of a cancellation: the workers of running jobs are told
    std::string job_id{};  // of `find`: this id is also looked for on all topics
    // It stays with the host that asks, which keeps in it how many jobs have been changed so far.
    std::shared_ptr<std::uint64_t> progress{};

    bool changes_jobs() const { return verb == Verb::retry || verb == Verb::cancel; }
    // Whether a holder of 0.6.0 would misread it. It is sent so that such a holder lists nothing.
    // For a list of running or retrying jobs it lists all jobs, of which the asker picks those.
    bool is_beyond_0_6() const {
        return verb == Verb::keys || !query.line.empty() ||
               (query.phase > JobPhase::failed && changes_jobs());
    }

    static void fields(auto& io, auto& self) {
        io(self.serial, self.verb, self.query);
        io.appended(self.is_now, self.stops);
    }
};

struct RunningJob {
    JobId id;
    crypto::NodeId host;
    std::string worker;
    std::uint64_t since_ms = 0;
    std::uint32_t attempts = 0;  // including this one

    static void fields(auto& io, auto& self) {
        io(self.id, self.host, self.worker, self.since_ms, self.attempts);
    }
};

// A change has got so far, and goes on.
struct CommandProgress {
    std::uint64_t serial = 0;
    std::uint64_t count = 0;

    static void fields(auto& io, auto& self) { io(self.serial, self.count); }
};

struct ResultKeys {
    std::vector<std::string> of_jobs{};  // one for each of CommandResult::jobs
    std::vector<LineLength> longest{};

    static void fields(auto& io, auto& self) { io(self.of_jobs, self.longest); }
};

struct CommandResult {
    std::uint64_t serial = 0;
    std::string problem{};    // empty: it is done
    std::uint64_t count = 0;  // of the jobs that it has changed
    std::vector<ListedJob> jobs{};
    Bytes batch{};                     // if one job was asked for
    std::vector<RunningJob> leases{};  // of `jobs`
    std::uint64_t running = 0;         // among the jobs that it has cancelled
    std::uint64_t delayed = 0;         // jobs that a retry has left to wait for their next attempt
    JobEnd end{};                      // if one job was asked for, and it is not there
    std::optional<ResultKeys> keys = ResultKeys{};  // only a holder of 0.6.0 sends none

    static void fields(auto& io, auto& self) {
        io(self.serial, self.problem, self.count, self.jobs, self.batch);
        io.appended(self.leases, self.running, self.delayed, self.end);
        io.tail(self.keys);
    }
};

// Tells the holders that a job of this size was refused, so that every host reports the full queue.
struct JobRefused {
    std::uint64_t size = 0;

    static void fields(auto& io, auto& self) { io(self.size); }
};

// Asks a holder of a keyed queue for its highest stamp. Only a complete holder answers.
struct StampQuestion {
    std::uint64_t serial = 0;

    static void fields(auto& io, auto& self) { io(self.serial); }
};

struct StampAnswer {
    std::uint64_t serial = 0;
    std::uint64_t term = 0;
    std::uint64_t highest = 0;

    static void fields(auto& io, auto& self) { io(self.serial, self.term, self.highest); }
};

struct QueueMessage {
    using Body = std::variant<SyncPage, SyncAck, JobRead, JobPage, JobCommand, CommandResult,
                              JobRefused, StampQuestion, StampAnswer, CommandProgress>;

    std::string queue;
    // Of the sender's record, which tell a queue from an earlier one of its name.
    std::uint64_t created = 0;
    std::uint64_t deleted = 0;
    Body body;
};

Bytes encode_queue_message(const QueueMessage& message);
// nullopt: it is damaged, or of a later format. Bytes after its end are ignored.
std::optional<QueueMessage> decode_queue_message(ByteView bytes);

}  // namespace hearsay::host
