#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "config/settings/config.h"

namespace hearsay::host {

class Loop;
class NodeCommands;

// The local API of API.md on its Unix socket: accepts, reads, writes, closes. What requests
// mean is conversation.h's and hub.h's. Everything on the loop's thread.
//
// Memory: all that connections hold, in the process and in their sockets, is charged to their
// users. See MemoryBudget.
class Control {
public:
    using Warn = std::function<void(std::string_view sentence)>;

    // Takes the node's callbacks. Throws StartupError when the socket cannot be made. `warn` gets
    // what an operator should know though the daemon runs, `audit` the lines of the audit trail.
    Control(Loop& loop, NodeCommands& node, const config::Config& config, Warn warn,
            Warn audit = nullptr, const std::string& config_file = {});
    ~Control();
    Control(const Control&) = delete;
    Control& operator=(const Control&) = delete;

    std::size_t client_count() const;

    // The daemon says goodbye: it takes no more connections, and with stop_node() no more requests.
    // Subscribers still get what comes, as it counts as delivered.
    void take_no_more();
    // Where the warnings about lost jobs go instead, as the log limits the rate of the others.
    void report_losses_to(std::function<void(std::string_view)> report);
    // Stops the node, as soon as the open requests for one reply have ended and other holders have
    // the jobs of this host's queues.
    void stop_node();

    // Writes what can be written at once, closes every connection, removes the socket.
    void stop();

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace hearsay::host
