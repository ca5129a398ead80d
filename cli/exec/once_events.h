#pragma once

#include <deque>

#include "addons/duties/bids.h"
#include "cli/exec/exec_pool.h"

namespace hearsay::client {

// `events --once`: jobs wait here until it is settled which of the hosts that saw the event runs
// its command. Events of one kind about one member are the same.
class OnceEvents {
public:
    // Hosts share the work when they have the same name; without one, the same command.
    OnceEvents(const std::string& socket, const std::string& name,
               const std::vector<std::string>& command);

    // Further events wait in the daemon meanwhile.
    bool has_room() const { return waiting_.size() < ExecPool::kWaitingMax; }
    void add(const hearsay_item& event, os::Job job);
    // Hands on those that are for this host.
    void advance(ExecPool& pool);
    // Until none waits, or the daemon has gone.
    void finish(ExecPool& pool);

    int fd() const { return bids_.lookout().fd(); }
    int wait_ms() const { return bids_.wait_ms(); }

private:
    duties::Bids bids_;
    std::deque<std::pair<std::string, os::Job>> waiting_;
};

}  // namespace hearsay::client
