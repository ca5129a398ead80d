#pragma once

#include <span>

#include "daemon/messaging/groups/group.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Finds a group's jobs in the message store of this host, and reads them again for its workers.
class JobReader {
public:
    struct Gap {
        gossip::ReplayGap reason = gossip::ReplayGap::none;
        std::uint64_t missed = 0;
    };

    JobReader(NodePort& node, JobTable& jobs) : node_(node), jobs_(jobs) {}

    // Reads from the group's beginning again, as it has more patterns or began earlier.
    void rewind(WallTime began, Now now);
    // What arrives until then may be old, since this host has just started or found its network.
    void note_catching_up(Instant until, Now now);
    bool has_more() const { return is_full() ? has_more_ahead() : node_.has_more(place_); }
    // True also while it waits for batches that the neighbours bring back after a restart.
    bool has_unread() const;
    // The saved group says whether it had read what the store has now, until the next rewind().
    void note_restored() { read_before_ = node_.begin_replay({}).number; }
    // Whether batches have come back since the last rewind(), to places that it may have passed.
    bool has_late_batches() const { return has_late_batches(place_); }
    // Reads jobs and broadcasts again if so. The store then waits for the batches that follow.
    void reread_late_batches(WallTime began, Now now);
    // Reads on, as far as one turn may take. Returns what was missing on the way.
    Gap read(const std::vector<std::string>& patterns, Now now);
    // From now on read_broadcasts() covers all that has been delivered so far.
    void begin_broadcasts();
    // Hands over the messages on this topic that were published for all hosts, each once. After a
    // restart that takes several calls, as they come back from the neighbours.
    void read_broadcasts(std::string_view topic, const std::function<void(ByteView)>& take);
    bool awaits_broadcasts() const;
    bool has_more_broadcasts() const { return awaits_broadcasts() && node_.has_more(broadcasts_); }

    // Null: the message has left the store. The result is valid until the next call.
    const gossip::Delivery* find(const Job& job);
    // To be called before find() whenever anything else may have used the node.
    void forget_found() { found_ = {}; }

private:
    using Accepts = std::function<bool(const JobMessage&)>;

    bool is_full() const { return jobs_.readable_count() >= JobTable::kReadableMax; }
    bool has_late_batches(const gossip::ReplayPlace& place) const;
    bool has_more_ahead() const;
    void choose_queues_ahead();
    std::size_t add_jobs(std::span<const gossip::Delivery> messages, gossip::ReplayPlace& place,
                         const std::vector<std::string>& patterns, const Accepts& accepts, Now now);

    NodePort& node_;
    JobTable& jobs_;
    gossip::ReplayPlace place_;
    // While the table is full of jobs that nobody takes, a second reader goes on for the queues
    // that are running empty. The first reads the same messages later, and reports the gaps.
    gossip::ReplayPlace ahead_;
    std::set<std::string> ahead_for_;
    gossip::ReplayPlace broadcasts_;
    gossip::ReplayPlace broadcasts_end_;
    std::uint64_t gaps_from_ = 0;  // gaps before this place are not news
    std::uint64_t read_before_ = 0;  // of the last run of the daemon
    WallTime began_;
    std::uint64_t caught_up_from_ = 0;  // before this place, the time of arrival means nothing
    std::span<const gossip::Delivery> found_;  // the batch that find() has read last
};

}  // namespace hearsay::host
