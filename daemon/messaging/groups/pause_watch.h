#pragma once

#include "daemon/messaging/groups/group.h"

namespace hearsay::host {

// Notices that this process was stopped for so long that other hosts may have taken over its jobs.
// One timer serves all groups and queues of a host, so an idle one needs none of its own.
class PauseWatch {
public:
    // Once a group has had other hosts, a turn is due every kTick. One that comes after
    // kPausedAfter ends a pause.
    static constexpr Duration kTick = std::chrono::milliseconds(500);
    static constexpr Duration kPausedAfter = std::chrono::milliseconds(1500);

    // To be called before any group is served.
    void begin_turn(Now now) {
        if (is_needed_ && now.monotonic - turn_at_ > kPausedAfter) resumed_at_ = now;
        turn_at_ = now.monotonic;
    }
    // To be called before that group is served.
    void inform(Group& group) {
        is_needed_ |= group.view().lists_others();
        group.note_pause(resumed_at_);
    }
    // Whether a pause has ended with this turn.
    bool has_just_resumed() const { return resumed_at_.monotonic == turn_at_; }
    std::optional<Instant> next_deadline() const {
        return is_needed_ ? std::optional(turn_at_ + kTick) : std::nullopt;
    }

private:
    Instant turn_at_{};
    Now resumed_at_{};  // after the last pause
    bool is_needed_ = false;
};

}  // namespace hearsay::host
