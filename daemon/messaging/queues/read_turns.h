#pragma once

#include "daemon/messaging/groups/group.h"
#include "daemon/messaging/port/node_port.h"
#include "daemon/messaging/queues/database.h"
#include "daemon/messaging/queues/protocol.h"

namespace hearsay::host {

// Decides which of the reads that wait at a holder are answered, if the queue's view is a star.
//
// Every idle host waits for the next job, and sending it to all of them would cost as much as a
// flood. So a new job goes to the least busy host. While nobody has been granted the job, the
// number of hosts that have it doubles with each Group::kHeadStart.
class ReadTurns {
public:
    using Name = std::pair<crypto::NodeId, std::uint64_t>;  // a host and its reader
    struct Waiting {
        JobRead read;
        std::uint64_t looked_to = 0;
        Instant until;
        bool is_reading = false;
        bool has_turn = false;
    };

    ReadTurns(const NodePort& node, const QueueDatabase& database)
        : node_(node), database_(database) {}

    // Null: this host is no member, so every read has its turn.
    const Group* group = nullptr;

    // Sets `has_turn`. `session`: places of another session mean nothing.
    void deal(std::map<Name, Waiting>& reads, std::uint64_t session, Instant now, Alarm& alarm);
    // The page is about to answer that read. Its host hears only later what other members do, so
    // it is told which of the jobs are held, and spared the finished ones.
    void revise(JobPage& page, const crypto::NodeId& host, const JobRead& read);

private:
    // The new jobs of one page that nobody has been granted.
    struct Offer {
        std::vector<JobId> jobs;
        std::uint64_t end = 0;  // of that page
        std::optional<Instant> since{};
        std::size_t readers = 1;
    };
    // The reads with the same patterns.
    struct Audience {
        std::uint64_t offered_to = 0;  // some reader has had the jobs up to this place
        std::uint64_t open_to = 0;     // up to this place every reader gets them
        std::vector<Offer> offers{};
    };
    using Reads = std::vector<std::pair<const Name, Waiting>*>;

    bool is_star() const { return group != nullptr && group->view().is_star(); }
    void deal(Audience& audience, const Reads& reads, Instant now, Alarm& alarm) const;
    std::size_t give_turns(Reads reads, std::uint64_t place, std::size_t count) const;
    bool is_taken(const JobId& id) const;

    const NodePort& node_;
    const QueueDatabase& database_;
    std::map<std::vector<std::string>, Audience> audiences_;
    std::uint64_t session_ = 0;
    std::uint64_t returns_ = 0;  // see JobTable::returns()
};

}  // namespace hearsay::host
