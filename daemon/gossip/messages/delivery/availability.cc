#include "daemon/gossip/messages/delivery/availability.h"

namespace hearsay::gossip {

Availability::Answers& Availability::answers_about(const StreamKey& key) {
    if (!answers_.contains(key))
        std::erase_if(answers_, [&](const auto& entry) {
            return !streams_.progress().with_holes().contains(entry.first);
        });
    return answers_[key];
}

void Availability::note_expired(const StreamKey& key, std::uint64_t last) {
    if (last > 0 || answers_.contains(key)) answers_about(key).expired_to = last;
}

void Availability::note(const StreamKey& key, wire::NumberRange page, const RangeSet& offered,
                        bool have_all_answered, Instant now) {
    Answers& answers = answers_about(key);
    answers.at = now;
    answers.offered.remove(page);
    answers.absent.remove(page);
    if (have_all_answered && answers.absent.range_count() < kRangesMax) answers.absent.add(page);
    for (const auto& [first, last] : offered) {
        const wire::NumberRange range{std::max(first, page.first), std::min(last, page.last)};
        answers.absent.remove(range);
        if (answers.offered.range_count() < kRangesMax) answers.offered.add(range);
    }
}

std::optional<std::uint64_t> Availability::first_pending(const StreamKey& key,
                                                         wire::NumberRange numbers) const {
    const Progress::Entry* const progress = streams_.progress().find(key);
    const Stream* const stream = streams_.find(key);
    const auto answers = answers_.find(key);
    numbers.last = std::min(numbers.last, Progress::kNumberMax);
    while (numbers.first <= numbers.last) {
        const std::uint64_t seq = numbers.first;
        std::uint64_t closed_to = 0;
        if (progress != nullptr && progress->accounted.contains(seq)) {
            closed_to = progress->accounted.first_present(numbers)->last;
        } else if (progress != nullptr && seq <= progress->excused_to &&
                   answers != answers_.end() && answers->second.absent.contains(seq)) {
            closed_to = answers->second.absent.first_present({seq, progress->excused_to})->last;
        } else if (answers != answers_.end() && seq <= answers->second.expired_to) {
            closed_to = answers->second.expired_to;
        } else if (stream != nullptr && stream->settled.is_settled(seq)) {
            const auto missing = stream->settled.next_missing(seq);
            closed_to = missing ? missing->first - 1 : stream->settled.top();
        } else {
            return seq;
        }
        numbers.first = std::min(closed_to, numbers.last) + 1;
    }
    return std::nullopt;
}

Instant Availability::offered_at(const StreamKey& key, wire::NumberRange numbers) const {
    const auto answers = answers_.find(key);
    if (answers == answers_.end()) return Instant::min();
    while (const auto offered = answers->second.offered.first_present(numbers)) {
        if (first_pending(key, *offered)) return answers->second.at;
        numbers.first = offered->last + 1;
    }
    return Instant::min();
}

}  // namespace hearsay::gossip
