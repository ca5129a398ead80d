#include "daemon/messaging/groups/contact_check.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {

void ContactCheck::note_update(MemberId sender, Instant now) {
    const Instant from = std::min(unanswered_since_.value_or(now), now - kValidFor);
    std::erase_if(heard_, [&](const auto& one) { return one.second < from; });
    heard_[sender] = now;
    if (heard_.size() < needed_) return;
    heard_.clear();
    const Duration round_trip = now - std::exchange(unanswered_since_, std::nullopt).value_or(now);
    valid_until_ = std::max(valid_until_, now + kValidFor + std::min(round_trip, kRoundTripMax));
    ask_at_ = now + kValidFor / 2;
}

ContactCheck::Verdict ContactCheck::check(const GroupView& view, Instant now) {
    const std::size_t for_half =
        std::clamp<std::size_t>((view.members().size() - 1) / 2, 1, kNeededMax);
    std::vector<MemberId> witnesses = view.witnesses(2 * for_half);
    if (witnesses.empty()) return {};
    needed_ = std::min(for_half, witnesses.size());
    Verdict verdict;
    if (now >= ask_at_) {
        verdict.to_ask = std::move(witnesses);
        ask_at_ = now + kAskAgainAfter;
        unanswered_since_ = unanswered_since_.value_or(now);
    }
    verdict.is_in_touch =
        now < valid_until_ || now >= unanswered_since_.value_or(now) + kSilenceMax;
    if (!verdict.is_in_touch) verdict.ask_again_at = ask_at_;
    return verdict;
}

}  // namespace hearsay::host
