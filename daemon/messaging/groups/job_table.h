#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "base/time.h"
#include "daemon/gossip/told/replay.h"
#include "daemon/messaging/groups/finished_jobs.h"

namespace hearsay::host {

// A job's message, as far as this host has it.
struct JobMessage {
    std::string topic;  // empty: only other hosts have told of it
    std::uint64_t created_ms = 0;
    gossip::Position place{};  // of its batch; none: it cannot be read here
    bool is_addressed = false;
    bool is_sealed = false;
};

struct Job {
    JobId id;
    JobState state;
    JobMessage message;
    std::uint64_t ends_ms = 0;
    std::uint64_t order = 0;  // in which this host has learnt of it
    Instant changed_at{};     // when it arrived, became due, or its state was last told
    bool is_leased = false;   // to a worker of this host

    JobRange range() const { return {id, 1, ends_ms, state}; }
};

// What one host knows of the jobs of a group: those that are open, in queues for its workers, and
// those that are finished. It merges what other hosts say, and collects what they have to be told.
class JobTable {
public:
    // With so many open jobs that can be read here, the rest wait in the store.
    static constexpr std::size_t kReadableMax = 100'000;
    // This includes jobs that were read ahead, and those whose message this host does not have.
    static constexpr std::size_t kOpenMax = 2 * kReadableMax;
    // A job is reported so long after its end, as another host may have taken it just before.
    static constexpr std::uint64_t kExpiryMarginMs = 1000;
    // A job can be held past its end. Its host then says so again and again, and the others forget
    // it if they have not heard of it for three times as long: they have missed how it ended.
    static constexpr Duration kRetellAfter = std::chrono::seconds(10);

    // The jobs that wait for workers who accept the same messages, oldest first.
    struct Queue {
        std::function<bool(const JobMessage&)> accepts;
        std::map<std::uint64_t, Job*> ready;
    };
    // Why a held job waits again. Only a failure uses up an attempt.
    enum class Return : std::uint8_t { unstarted, interrupted, failed };
    struct Lost {
        JobId id;
        std::string topic;
        bool is_sealed = false;
    };
    struct Counts {
        std::uint64_t confirmed = 0;
        std::uint64_t repeats = 0;
        std::uint64_t failed = 0;
        std::uint64_t expired = 0;
    };

    void set_self(MemberId self) { self_ = self; }
    // This host has the message. Nothing happens if the job is finished.
    void add(const JobId& id, JobMessage message, std::uint64_t ends_ms, Now now);
    // The message of a held job has left the store, or is forbidden now. Another host may still
    // have it. If none hands it out, it is reported when it expires.
    void lose_message(Job& job, bool is_forbidden);
    // Takes what another host says, as far as it is newer.
    void merge(const JobRange& jobs, Now now);
    // A decision of this host, which the others are told. A job that it finishes is destroyed.
    void decide(Job& job, JobState state, Now now);
    void hand_back(Job& job, Return why, Now now, Duration delay = {});
    // Finishes a job without a word, here and for whoever gets a snapshot.
    void cancel(const JobId& id, Now now);
    void set_leased(Job& job, bool is_leased, Now now);
    // Makes the entry if needed. Null: the job is finished, or there is no room.
    Job* find_or_make(const JobId& id, std::uint64_t ends_ms);
    Job* find(const JobId& id);
    bool is_finished(const JobId& id) const { return finished_.contains(id); }

    // Makes the queue, or fills it anew.
    void set_queue(const std::string& key, std::function<bool(const JobMessage&)> accepts);
    void remove_queue(const std::string& key) { queues_.erase(key); }
    const std::map<std::string, Queue>& queues() const { return queues_; }

    // Queues the jobs whose delay is over, and reports those that have expired.
    void handle_timeout(Now now);
    std::optional<Instant> next_deadline(Now now) const;
    // Drops the jobs for which this returns true, and returns their number.
    std::uint64_t forget_if(const std::function<bool(const Job&)>& is_forgotten);

    // All that differs from a job that nobody has touched.
    JobRanges open_states() const;
    const FinishedJobs& finished() const { return finished_; }
    std::map<JobId, Job>& open() { return open_; }
    const std::map<JobId, Job>& open() const { return open_; }
    std::size_t readable_count() const { return readable_count_; }
    const Counts& counts() const { return counts_; }
    // Rises with every change that is worth saving.
    std::uint64_t revision() const { return revision_; }

    // These wait for the owner, who empties them.
    JobRanges untold;
    std::vector<JobId> granted;  // to this host, and with no worker yet
    std::vector<Lost> failed;
    std::vector<Lost> expired;
    std::uint64_t dropped = 0;    // jobs whose message has left the store, or that found no room
    std::uint64_t forgotten = 0;  // jobs that have ended, and nobody remembers how

private:
    using Entry = std::map<JobId, Job>::iterator;

    Entry erase(Entry entry);
    void make_room(Now now);
    void set_state(Job& job, const JobState& state, Now now);
    void finish(const JobRange& jobs, bool is_own, Now now);
    void enqueue(Job& job, Now now);
    void dequeue(const Job& job);
    void sweep(Now now);

    MemberId self_ = 0;
    std::map<JobId, Job> open_;
    FinishedJobs finished_;
    std::map<std::string, Queue> queues_;
    std::set<std::pair<std::uint64_t, JobId>> delayed_;  // by due_ms
    std::size_t readable_count_ = 0;
    std::uint64_t last_order_ = 0;
    std::uint64_t first_end_ms_ = UINT64_MAX;  // no open job ends before
    Instant swept_at_{};
    Instant room_made_at_{};
    Instant forget_at_{};
    Counts counts_;
    std::uint64_t revision_ = 0;
};

}  // namespace hearsay::host
