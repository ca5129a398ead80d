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

    // Where the warnings about lost jobs go instead, as the log limits the rate of the others.
    void report_losses_to(std::function<void(std::string_view)> report);
    // Stops the node in two steps. First its responders get no new requests and finish the open
    // ones, while all else works as usual, since they may need it. Then it takes no more
    // connections and input, and waits for the replies to its programs' calls and until other
    // holders have the jobs of its queues. Subscribers get what comes until the end.
    void stop_node();

    // Writes what can be written at once, closes every connection, removes the socket.
    void stop();

private:
    struct Parts;
    std::unique_ptr<Parts> parts_;
};

}  // namespace hearsay::host
