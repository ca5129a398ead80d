#pragma once

#include <optional>
#include <string>

#include "client/run/plan.h"

namespace hearsay::client::runs {

// What a host publishes about one of its services.
struct ServiceHealth {
    std::string problem;  // empty: healthy
    std::string change;   // differs once a check has changed its result, or the checker restarted
    Span notice{0};       // the longest that a failure takes to show
};

// Decides when a host is in service again after its command. `reboot` exits before anything has
// stopped, so an exit alone never releases the next host of a rolling run.
//
// It has no clock or connection of its own: the caller probes the host and passes on what it saw.
class Recovery {
public:
    // Of the host, just before it was told to start.
    struct Before {
        std::string boot;  // empty: the host cannot read its boot id
        std::uint64_t epoch = 0;
    };

    // Whether this result of a command calls for a Recovery. `others_wait`: for their turn.
    static bool is_needed(const Plan& plan, const RunReport& result, bool others_wait);

    Recovery(const Plan& plan, RunReport result, Before before, Clock::time_point ended_at);

    // The answer to a probe. `epoch` is that of the host's daemon.
    void hear(const RunReport& answer, std::uint64_t epoch, Clock::time_point now);
    void miss();
    void see(const ServiceHealth& health, Clock::time_point now);

    // "running", "rebooting" or "checking" while it goes on, then "ok" or "failed".
    RunReport report(Clock::time_point now) const;
    // Nothing is wrong with the host, and only some seconds have to pass to be sure of that.
    bool is_settling() const;
    const std::string& service() const { return service_; }
    // For a wait that is stopped.
    RunReport abandoned() const;

private:
    bool is_back() const;
    std::string obstacle() const;

    RunReport result_;
    Before before_;
    std::string service_;
    bool must_reboot_;
    bool needs_boot_id_;
    bool may_stay_off_;  // no option waits for its return
    bool stays_off_;     // it powers off, so it is done once it goes down
    Span settle_;
    Span timeout_;
    Clock::time_point ended_at_;  // of the command

    bool has_rebooted_ = false;   // by its boot id
    bool has_restarted_ = false;  // its daemon
    bool went_down_ = false;
    bool is_shutting_down_ = false;
    std::optional<Clock::time_point> up_since_;
    Span up_for_{0};

    std::optional<std::string> first_change_;
    std::string problem_ = "has not been checked";
    bool is_healthy_ = false;
};

}  // namespace hearsay::client::runs
