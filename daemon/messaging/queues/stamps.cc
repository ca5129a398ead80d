#include "daemon/messaging/queues/stamps.h"

#include <algorithm>

namespace hearsay::host {

std::optional<JobStamps::Floor> JobStamps::floor_for(std::uint64_t moment,
                                                     const std::function<void()>& on_ready,
                                                     Instant now) {
    wanted_ = std::max(wanted_, moment);
    wanted_at_ = now;
    // This host's own database has the jobs that it has not handed over, also from an earlier run.
    if (answered_ > moment || has_given_up_)
        return Floor{std::max(highest_, database_.status().highest_stamp), answered_ > moment};
    waiting_.emplace(moment, on_ready);
    return std::nullopt;
}

// A host of another term may have been replaced without knowing it.
void JobStamps::handle_answer(const crypto::NodeId& sender, const StampAnswer& answer) {
    if (answer.serial <= answered_ || answer.serial > asked_ || answer.term != holders_.term ||
        std::ranges::count(holders_.all, sender, &Holders::Holder::id) == 0 ||
        !database_.is_known())
        return;
    highest_ = std::max(highest_, std::min(answer.highest, JobLine::kStampMax));
    answered_ = answer.serial;
    unanswered_since_.reset();
    has_given_up_ = false;
}

void JobStamps::serve(Instant now, Alarm& alarm) {
    for (const auto& [host, serial] : std::exchange(questions_, {}))
        if (replicator_.is_complete())
            send_(host, StampAnswer{serial, holders_.term, database_.status().highest_stamp});
    if (has_given_up_ && now >= wanted_at_ + kWaitMax) {
        wanted_ = 0;
        has_given_up_ = false;
        unanswered_since_.reset();
    }
    if (wanted_ > answered_ && replicator_.is_complete()) {
        asked_ = next_moment_();
        const auto self = std::ranges::find_if(holders_.all, &Holders::Holder::is_self);
        handle_answer(self->id, {asked_, holders_.term});
    }
    if (wanted_ > answered_) {
        if (now >= ask_at_ || (wanted_ > asked_ && !has_given_up_)) {
            asked_ = next_moment_();
            ask_at_ = now + kAskAgainAfter;
            for (const Holders::Holder& holder : holders_.all)
                if (holder.is_other()) send_(holder.id, StampQuestion{asked_});
        }
        alarm.set(ask_at_);
        unanswered_since_ = unanswered_since_.value_or(now);
        has_given_up_ = now >= *unanswered_since_ + kWaitMax;
    }
    while (!waiting_.empty() && (has_given_up_ || waiting_.begin()->first < answered_))
        waiting_.extract(waiting_.begin()).mapped()();
}

void JobStamps::wake_all() {
    for (const auto& [moment, on_ready] : std::exchange(waiting_, {})) on_ready();
}

}  // namespace hearsay::host
