#pragma once

#include <span>
#include <utility>

#include "daemon/messaging/groups/group.h"
#include "daemon/messaging/groups/hidden_topics.h"
#include "daemon/messaging/groups/overtime.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Finds a group's jobs in the message store of this host, and reads them again for its workers.
class JobReader final : public JobSource {
public:
    JobReader(NodePort& node, JobTable& jobs)
        : node_(node),
          jobs_(jobs),
          cursor_(node.begin_replay({.takes_late = true})),
          overtime_(node, jobs, cursor_) {}

    // Reads from the group's beginning again, as it has more patterns or began earlier.
    void rewind(const std::vector<std::string>& patterns, Now now);
    // Another host's workers have read these patterns since then, and have been told of any loss.
    // So it is no gap here if a route's earlier messages cannot be fetched.
    void note_read_elsewhere(const std::vector<std::string>& patterns, WallTime since) {
        read_elsewhere_.insert(patterns.begin(), patterns.end());
        read_elsewhere_since_ = since;
    }
    // If the caller changes the cuts or the date, it rewinds.
    gossip::Start& start() { return start_; }
    const gossip::Start& start() const { return start_; }
    // Another host or an earlier daemon has a part in the start, which is at most that old.
    void note_older_start(Duration age, Instant now) {
        older_from_ = std::min(older_from_.value_or(now), now - age);
    }
    Overtime& overtime() { return overtime_; }
    // Returns whether that is a change, after which the caller rewinds.
    bool leave_out(const HiddenTopics& hidden) {
        return std::exchange(hidden_, hidden).entries() != hidden.entries();
    }
    bool has_more() const { return is_full() ? has_more_ahead() : is_readable(cursor_); }
    // True also while it waits for batches that the neighbours bring back after a restart.
    bool has_unread() const;
    // The same, whatever an earlier run of the daemon has read.
    bool is_behind() const { return cursor_.position() < end(); }
    // The saved group says whether it had read what the store has now, until the next rewind().
    void note_restored() { read_before_ = end(); }
    // Reads on, as far as one turn may take or up to a gap, which it returns.
    gossip::Gap read(const std::vector<std::string>& patterns, Now now);
    // Messages on these topics from before the group began that no worker is known to have done.
    std::uint64_t count_left_behind(const std::vector<std::string>& patterns) const;
    // Messages since the last rewind() that only their date has kept from being jobs, although an
    // accepted clock can be wrong by that much.
    std::uint64_t skipped_by_date() const { return skipped_by_date_; }

    // From now on read_broadcasts() covers all that has been delivered so far.
    void begin_broadcasts();
    // Hands over the messages on this topic that were published for all hosts, each once. After a
    // restart that takes several calls, as they come back from the neighbours.
    void read_broadcasts(std::string_view topic,
                         const std::function<void(const gossip::Delivery&)>& take);
    bool awaits_broadcasts() const;
    bool has_more_broadcasts() const { return broadcasts_ && is_readable(*broadcasts_); }

    std::optional<const gossip::Delivery*> find(const Job& job) override;
    // To be called before find() whenever anything else may have used the node.
    void forget_found() { found_ = {}; }

private:
    using Accepts = std::function<bool(const JobMessage&)>;

    bool is_full() const { return jobs_.is_full(); }
    bool is_readable(const gossip::Cursor& cursor) const {
        return node_.state_of(cursor) == gossip::ReplayState::readable;
    }
    gossip::Position end() const { return node_.begin_replay({}).position(); }
    bool has_more_ahead() const;
    void choose_queues_ahead();
    std::uint64_t count_unknown(const gossip::ReplayStep& step) const;
    void add_jobs(const gossip::ReplayStep& step, const Accepts& accepts, Now now);

    NodePort& node_;
    JobTable& jobs_;
    HiddenTopics hidden_;
    gossip::Start start_{.is_shared = true};
    std::optional<Instant> older_from_;  // see note_older_start()
    std::set<std::string> read_elsewhere_;
    WallTime read_elsewhere_since_;
    gossip::Cursor cursor_;
    Overtime overtime_;
    // While the table is full of jobs that nobody takes, a second reader goes on for the queues
    // that are running empty. The first reads the same messages later, and reports the gaps.
    gossip::Cursor ahead_;
    std::set<std::string> ahead_for_;
    std::optional<gossip::Cursor> broadcasts_;
    gossip::Position read_before_;  // of the last run of the daemon
    std::uint64_t skipped_by_date_ = 0;
    std::span<const gossip::Delivery> found_;  // the batch that find() has read last
};

}  // namespace hearsay::host
