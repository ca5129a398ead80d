#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "addons/handlers/clock.h"

namespace hearsay::handlers {

// Whether this host is going down, so that a command that starts now would be cut off.
class SystemState {
public:
    // After a run has asked for a reboot that does not come. logind waits for programs that delay a
    // shutdown: 30 seconds with unattended-upgrades. Queued work has time, a person has less.
    static constexpr std::chrono::seconds kRebootPatience{60};
    static constexpr std::chrono::minutes kQueuedRebootPatience{10};
    // Before a scheduled shutdown. systemd refuses logins for the last five minutes.
    static constexpr std::chrono::seconds kScheduleMargin{15};
    static constexpr std::chrono::minutes kQueuedScheduleMargin{5};

    // `root` is put before the paths of the system: empty but in tests.
    SystemState(std::string root, const std::string& state);

    // The kernel's boot id, and when process 1 began: a container reboots without its kernel.
    const std::string& boot() const { return boot_; }

    // These two may ask systemd, which takes some milliseconds, once a second.
    bool is_going_down(Clock::time_point now);
    // True also for some minutes before, and from when a command has scheduled it.
    bool holds_queue(Clock::time_point now);
    // The shutdown has begun, by a fresh answer.
    bool is_stopping_now();

    // Of a shutdown that has begun or is scheduled: it is known to be no reboot.
    bool is_powering_off() const;

    // Unix time of the scheduled shutdown in microseconds; 0: there is none.
    std::uint64_t schedule() const;
    // One of our commands has made the present schedule.
    bool has_own_schedule() const { return own_schedule_ != 0 && own_schedule_ == schedule(); }
    // A command has ended. `schedule_before`: as when it started. What it has asked for is
    // remembered for the rest of this boot, also by the next process.
    void note_end(bool asked_for_reboot, std::uint64_t schedule_before, Clock::time_point now);

private:
    bool is_stopping(Clock::time_point now);
    bool is_within(Clock::duration patience, Clock::duration margin, Clock::time_point now) const;

    std::string root_;
    std::string file_;
    std::string boot_;
    std::optional<Clock::time_point> reboot_asked_at_;
    std::uint64_t own_schedule_ = 0;  // that one of our commands has made
    bool is_stopping_ = false;
    Clock::time_point known_until_;
};

}  // namespace hearsay::handlers
