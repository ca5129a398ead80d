#pragma once

#include <functional>
#include <string>

#include "daemon/loop/loop.h"
#include "daemon/node/node.h"
#include "os/sd_notify.h"

namespace hearsay::host {

// The daemon as its service manager sees it: signals in, notifications out. SIGTERM and SIGINT
// leave and stop, SIGHUP reloads. The watchdog is fed from the loop, so that
// a loop that hangs is noticed.
class Service {
public:
    // `on_stop` is called once, and has to stop the node.
    Service(Loop& loop, Node& node, os::SdNotify notify, std::function<void()> on_stop);

    // To be called once everything is bound.
    void ready();

private:
    void reload();
    void stop(const char* signal);
    void tell_status();
    void see_to_unsent();

    Node& node_;
    os::SdNotify notify_;
    std::function<void()> on_stop_;
    std::string told_;
    bool is_stopping_ = false;
    Timer status_timer_;
    Timer retry_timer_;
    Timer watchdog_timer_;
    Signal terminate_;
    Signal interrupt_;
    Signal hangup_;
};

}  // namespace hearsay::host
