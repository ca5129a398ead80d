#pragma once

#include <set>

#include "addons/duties/duty.h"
#include "platform/daemon_watcher.h"

namespace hearsay::duties {

// This program among all that would do a duty. It says that it stands, and it is its turn when it
// has been the first for kSettle, nobody holds, and all hosts were heard after that. Of two that
// come at once, each has then seen the other.
//
// A host has one value for a duty. A second program on it stands when the first has gone.
class Contender {
public:
    // For each that comes before this one and does nothing, as when it was stopped by Ctrl-Z.
    // Then this one says that it goes first, so that one that was merely slow stands back.
    static constexpr Span kPatience = 8s;

    Contender(const Duty& duty, DaemonWatcher& lookout);

    // After each advance() of the lookout.
    void advance();
    // Until advance() has to be called.
    int wait_ms() const;

    const Standing& own() const { return own_; }
    // With this one, once the daemon has taken its word.
    const std::vector<Standing>& all() const { return all_; }
    bool is_its_turn();
    // Why it may not do the duty, whoever else does; empty: it may.
    std::string obstacle() const;
    // Whether that obstacle is an outage which has left this host in a minority. It ends by itself.
    bool waits_for_majority() const;
    // Whether this host is draining, and enough others stand that are not.
    bool gives_way() const;
    // What the daemon or the keeper's rules refuse it; empty: nothing.
    std::string refusal() const;
    // Those of Duty::preferred that name no member.
    std::vector<std::string> unknown_hosts() const;

    // While it is set, this host has no preference, and lets others go first.
    void back_off(bool is_backing_off) { is_backing_off_ = is_backing_off; }
    void take();
    void stand_anew();

private:
    std::int64_t preference() const;
    bool lets_others_go_first() const;
    bool has_just_lost_several() const;
    void raise_term();
    void warn_of_ambiguous_words();

    const Duty& duty_;
    DaemonWatcher& lookout_;
    Standing own_;
    std::vector<Standing> all_;
    std::int64_t highest_term_ = 0;
    std::string last_holder_;
    std::set<std::string> candidates_;      // the members that it has seen standing
    std::optional<Moment> standing_since_;  // without a break, in a steady picture
    std::optional<Moment> turn_at_;
    Moment began_ = moment_now();
    std::optional<Moment> reaches_more_since_;  // than its term says
    std::ptrdiff_t place_ = 0;
    bool is_backing_off_ = false;
    bool has_checked_words_ = false;
    bool is_heir_ = false;  // has long been known as the next behind a holder
};

}  // namespace hearsay::duties
