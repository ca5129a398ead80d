#include "daemon/messaging/queues/arbitration.h"

#include <algorithm>

namespace hearsay::host {

const Holders::Holder* Arbitration::find_arbiter() const {
    if (!holders_.has_self || holders_.all.size() == 1) return nullptr;
    return &*std::ranges::min_element(holders_.all, {}, [](const Holders::Holder& one) {
        return std::tuple(!one.is_alive, !one.is_able(), one.epoch, one.id);
    });
}

void Arbitration::serve(WallTime since, Instant now, Alarm& alarm) {
    const Holders::Holder* const arbiter = find_arbiter();
    const crypto::NodeId host = arbiter == nullptr ? crypto::NodeId{} : arbiter->id;
    const bool starts_over = resets_ != database_.resets() || undecided_.since_ms != since.ms;
    if (starts_over) undecided_ = {.since_ms = since.ms};
    resets_ = database_.resets();
    if (std::exchange(arbiter_, host) != host || starts_over) {
        arbiter_since_ = now;
        is_arbiter_ = false;
        awaited_.reset();
    }
    abstains_ = !holders_.has_self || (abstains_ && !replicator_.has_compared());
    if (abstains_) return database_.set_twin_role(TwinRole::abstaining);
    if (arbiter == nullptr) return database_.set_twin_role(TwinRole::alone);

    if (!arbiter->is_self)
        await_arbiter(now, alarm);
    else if (!is_arbiter_)
        is_arbiter_ = has_taken_over(now, alarm);
    if (is_arbiter_) undecided_.last_batch = database_.status().last_undecided;
    // A host that has just started chooses by age, which only choose_next() looks at.
    database_.set_twin_role(is_arbiter_ && since.ms == 0 ? TwinRole::arbiter : TwinRole::follower);
    choose_next();
}

bool Arbitration::has_taken_over(Instant now, Alarm& alarm) const {
    if (!holders_.are_known) return false;
    if (!holders_.has_living_other()) return true;
    const bool lacks_jobs = replicator_.is_filling() || replicator_.lacks_batches();
    const Instant until =
        arbiter_since_ + (lacks_jobs ? Replicator::kCompareWaitMax : kTakeoverWait);
    if (now < until) alarm.set(until);
    return now >= until;
}

void Arbitration::await_arbiter(Instant now, Alarm& alarm) {
    if (awaited_ && awaited_->first <= now && !replicator_.is_filling())
        undecided_.last_batch = std::exchange(awaited_, std::nullopt)->second;
    const std::uint64_t last = database_.status().last_undecided;
    if (!awaited_ && last > undecided_.last_batch) awaited_ = {now + kPatience, last};
    if (awaited_ && now < awaited_->first) alarm.set(awaited_->first);
}

void Arbitration::look_for_undecided() {
    if (!awaits_choice()) return;
    database_.query([after = undecided_.last_batch](
                        JobStore& store) { return store.has_undecided_after(after); },
                    [this, last = database_.status().last_undecided](std::optional<bool> has_any) {
                        if (!has_any.value_or(true)) decided_to_ = last;
                    });
}

void Arbitration::choose_next() {
    if (undecided_.is_empty() || std::exchange(is_choosing_, true)) return;
    const auto on_chosen = [this, asked = undecided_,
                            resets = resets_](std::optional<JobStore::Chosen> chosen) {
        is_choosing_ = false;
        if (!chosen || resets != resets_ || asked.since_ms != undecided_.since_ms) return;
        undecided_.from = chosen->next;
        // Other holders may have dropped these jobs for older twins.
        if (chosen->first_batch) replicator_.offer_again(*chosen->first_batch);
    };
    database_.query([jobs = undecided_](JobStore& store) { return store.choose(jobs); }, on_chosen);
}

}  // namespace hearsay::host
