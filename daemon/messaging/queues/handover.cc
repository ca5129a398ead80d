#include "daemon/messaging/queues/handover.h"

#include <algorithm>

namespace hearsay::host {

void Handover::stop(Instant now) {
    own_.is_stopping = true;
    term_at_stop_ = record_.term;
    deadline_ = now + kStopWaitMax;
    forget_target();
    replicator_.stop();
    is_over_ = !database_.exists();
}

void Handover::forget_target() {
    ++round_;
    target_.reset();
    own_.is_copied = is_reading_ = false;
}

bool Handover::serve(bool is_idle) {
    if (std::exchange(resets_, database_.resets()) != database_.resets()) forget_target();
    if (std::exchange(own_.emptied, replicator_.emptied()) != replicator_.emptied()) return true;
    if ((!own_.is_stopping && !is_stranded_) || own_.is_copied || !database_.exists()) return false;
    if (!target_ && !is_reading_ && (is_idle || !own_.is_stopping)) {
        is_reading_ = true;
        // The status follows all work that waits for the disk now.
        database_.run([](JobStore&) {},
                      [this, round = round_](bool is_saved) {
                          if (round != round_) return;
                          is_reading_ = false;
                          if (is_saved && !database_.is_salvaging()) target_ = database_.status();
                      });
    }
    own_.is_copied = target_ && ((!holders_.has_self && target_->counts.jobs() == 0) ||
                                 replicator_.has_copied(*target_));
    const bool has_news =
        std::exchange(own_.stopping, replicator_.stopping()) != replicator_.stopping();
    return has_news || own_.is_copied;
}

std::optional<Instant> Handover::follow(const Roster& roster, const crypto::NodeId& self,
                                        Instant now) {
    is_stranded_ = is_stranded(record_, self);
    if (!own_.is_stopping) {
        if (!is_stranded_) forget_target();
        return std::nullopt;
    }
    // A change of the holders must not end with this host.
    const bool is_record_safe =
        record_.term == term_at_stop_ ||
        std::ranges::any_of(roster.records, [&](const Roster::Record& told) {
            return told.is_alive && told.host != self && told.queue.term == record_.term;
        });
    const bool has_heir = std::ranges::any_of(
        holders_.all, [&](const Holders::Holder& one) { return own_.may_rely_on(one); });
    is_over_ |= (own_.is_copied && is_record_safe) || !has_heir || database_.has_failed() ||
                now >= deadline_;
    return is_over_ ? std::nullopt : std::optional(deadline_);
}

}  // namespace hearsay::host
