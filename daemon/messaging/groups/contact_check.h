#pragma once

#include "daemon/messaging/groups/view.h"

namespace hearsay::host {

// Tells a coordinator whether it is still in touch with the other members. It takes seconds to
// notice an outage, in which the workers of a minority could repeat or fail the whole backlog.
//
// Any updates from enough members prove the contact for a moment, like a leader's lease. A busy
// coordinator asks for echoes before that proof runs out, so it never waits for them.
class ContactCheck {
public:
    // A cut-off coordinator goes on granting for this long, plus a round trip.
    static constexpr Duration kValidFor = std::chrono::milliseconds(20);
    static constexpr Duration kRoundTripMax = std::chrono::milliseconds(250);
    static constexpr Duration kAskAgainAfter = std::chrono::seconds(1);
    // Members that live and do not answer, as with wrong clocks, are then not waited for.
    static constexpr Duration kSilenceMax = std::chrono::seconds(15);
    // A job that is younger needs no check: it has just come from another host, or is this host's.
    static constexpr Duration kNewFor = std::chrono::milliseconds(100);
    // So many other members prove a half in a view of up to six. Asking half of a large view
    // would cost too much.
    static constexpr std::size_t kNeededMax = 2;

    struct Verdict {
        bool is_in_touch = true;
        std::vector<MemberId> to_ask{};  // for an echo
        std::optional<Instant> ask_again_at{};
    };

    void note_update(MemberId sender, Instant now);
    // To be called when the coordinator is about to grant jobs from the backlog.
    Verdict check(const GroupView& view, Instant now);

private:
    std::size_t needed_ = 1;
    std::map<MemberId, Instant> heard_;  // since the last proof; fewer than `needed_`
    Instant valid_until_ = Instant::min();
    Instant ask_at_ = Instant::min();
    std::optional<Instant> unanswered_since_;
};

}  // namespace hearsay::host
