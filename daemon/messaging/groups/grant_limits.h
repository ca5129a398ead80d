#pragma once

#include <map>
#include <optional>
#include <set>

#include "api/job_rate.h"
#include "base/time.h"
#include "daemon/messaging/groups/update.h"

namespace hearsay::host {

// Decides how many jobs of a durable queue its coordinator may grant, and to which member first.
// The rate is kept by the generic cell rate algorithm (ITU-T I.371), whose only state is the time
// of the last grant. Every member keeps that time, so that any of them can take over.
class GrantLimits {
public:
    // Grants may run this far ahead of their rate, or late timers would lower a high rate.
    static constexpr Duration kBurst = std::chrono::milliseconds(10);

    // Zero removes a limit.
    void set(std::uint64_t max_running, api::JobRate max_rate);
    bool has_limit() const { return max_running_ > 0 || interval_ > Duration{}; }

    // How many jobs may be granted now, while `running` jobs are held or parked.
    std::uint64_t room(std::uint64_t running, Instant now) const;
    // When the rate allows the next grant; nullopt: it does so now.
    std::optional<Instant> next_grant(Instant now) const;

    // This host has granted these jobs. The member has had its turn, unless `count` is 0.
    void note_grants(MemberId member, std::uint64_t count, Instant now);
    // Another host, or an earlier run of this daemon, has granted a job at that time.
    void note_earlier_grant(Instant at) { granted_at_ = std::max(granted_at_.value_or(at), at); }
    // nullopt: the rate puts no limit on the next grant.
    std::optional<Duration> since_last_grant(Instant now) const;

    struct Turn {
        std::uint64_t last = 0;   // members are served from the lowest on
        std::uint64_t count = 0;  // of the member's turns, by which its own claims rotate
    };
    // Without a limit it is the same for all members.
    Turn turn_of(MemberId member) const;
    void forget_turns() { turns_.clear(); }

private:
    std::uint64_t max_running_ = 0;
    Duration interval_{};                // between two grants
    std::optional<Instant> granted_at_;  // as the rate has scheduled it, so up to kBurst earlier
    std::map<MemberId, Turn> turns_;     // of the members of the view
    std::uint64_t last_turn_ = 0;
};

}  // namespace hearsay::host
