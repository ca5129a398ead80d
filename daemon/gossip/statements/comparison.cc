#include "daemon/gossip/statements/comparison.h"

#include "base/byte_io.h"

namespace hearsay::gossip {
namespace {

// Of a round that is answered with many parts the next waits longer: 43 kB a second for a link.
// With five times that, a slow host of seven neighbours compares and never gets to what it lacks.
constexpr Duration kPausePerPart = std::chrono::milliseconds(12);
// Behind a queue the digests of changing statements always differ, and answers at a fixed rate
// would keep it full. With 2 kB under way on each of eight links, it is 130 ms at 1 Mbit/s.
constexpr int kPartsPerRoundTrip = 4;

Bytes with_sums(Bytes frame, const Sums& sums) {
    for (const std::uint64_t sum : sums) ByteWriter(frame).u64(sum);
    return frame;
}

// A bit for each.
std::uint64_t differing_sums(ByteView theirs, const Sums& ours) {
    ByteReader reader(theirs);
    std::uint64_t differing = 0;
    for (std::size_t i = 0; i < kSumCount; ++i)
        if (reader.u64() != ours[i]) differing |= std::uint64_t{1} << i;
    return differing;
}

}  // namespace

void Comparison::handle_link_up(const Link& link, Instant now) {
    Talk& talk = talks_[link.slot()] = {};
    if (!terms_.tells_of_nothing) talk.theirs = talk.told = 0;
    if (statements_.is_compared_with(link) && !agrees_with(link)) tell_at_ = now;
}

void Comparison::note_change(Instant now) {
    const Instant due = now + terms_.tell_again;
    if (links_.size() > 0) tell_at_ = earliest(due, tell_at_);
    links_.for_each([&](const Link& link) {
        Talk& talk = talks_[link.slot()];
        talk.rounds = 0;
        talk.tell_at = std::min(talk.tell_at, due);
    });
}

void Comparison::handle_timeout(Instant now) {
    if (!tell_at_ || *tell_at_ > now) return;
    tell_at_.reset();
    links_.for_each([&](Link& link) { tell_if_due(link, now); });
}

void Comparison::tell_if_due(Link& link, Instant now) {
    constexpr unsigned kDoublingsMax = 16;
    Talk& talk = talks_[link.slot()];
    if (!statements_.is_compared_with(link) || (agrees_with(link) && talk.told == talk.theirs))
        return;
    if (talk.tell_at <= now) {
        tell(link);
        talk.rounds = std::min(talk.rounds + 1, kQuickRounds + kDoublingsMax);
        const unsigned doublings = talk.rounds - std::min(talk.rounds, kQuickRounds);
        talk.tell_at = now + std::min(terms_.tell_again * (1 << doublings), terms_.tell_again_max);
    }
    tell_at_ = earliest(talk.tell_at, tell_at_);
}

void Comparison::tell(Link& link) {
    if (statements_.tell_digest(link, !agrees_with(link)))
        talks_[link.slot()].told = statements_.digest();
}

bool Comparison::may_answer(Instant& not_before, Instant now) const {
    if (not_before > now) return false;
    not_before = now + terms_.answer_pause;
    return true;
}

// A difference that outlasts an answer is mostly what one side holds and the other refuses.
bool Comparison::may_ask_about(std::uint64_t difference, const Link& link, Instant now) {
    if (!terms_.remembers_differences) return true;
    if (core_.sync.values != SyncStage::current) return true;  // catching up has a deadline
    auto& known = talks_[link.slot()].differences;
    if (known.size() >= kDifferencesMax && !known.contains(difference))
        known.erase(
            std::ranges::min_element(known, {}, [](const auto& one) { return one.second.ask_at; }));
    auto& [ask_at, pause] = known[difference];
    if (now < ask_at) return false;
    pause = std::clamp(4 * pause, terms_.tell_again, terms_.tell_again_max);
    ask_at = now + pause;
    return true;
}

bool Comparison::handle_digest(Link& from, std::uint64_t theirs, std::optional<bool> wants_answer,
                               Instant now) {
    Talk& talk = talks_[from.slot()];
    const bool has_changed = std::exchange(talk.theirs, theirs) != theirs;
    // Behind a queue a frame is sent several times. If those copies counted as repeats, each would
    // cause more than one in return, until digests fill the link. A real repeat comes later.
    if (!has_changed && !wants_answer && now < talk.copies_until) return false;
    talk.copies_until = now + terms_.tell_again * 3 / 4;
    if (has_changed) {
        talk.rounds = talk.repeats = 0;
        const bool is_awaited = wants_answer == true && talk.answer_digest_at <= now;
        talk.tell_at = std::min(talk.tell_at, is_awaited ? now : now + terms_.tell_again);
    }
    // Who repeats itself has not heard ours. If every repeat had its answer, that would be one too.
    const bool is_asked = wants_answer.value_or(!has_changed && ++talk.repeats % 2 == 0);
    if (agrees_with(from)) talk.differences.clear();
    if (agrees_with(from) && is_asked) tell(from);
    tell_if_due(from, now);
    if (!agrees_with(from) && may_answer(talk.answer_digest_at, now))
        from.queue_extra(terms_.buckets, with_sums({}, statements_.bucket_sums()));
    return has_changed;
}

void Comparison::handle_buckets(Link& from, ByteView bytes, Instant now) {
    if (bytes.size() != sizeof(Sums)) return core_.count(Counter::refused_malformed_frames);
    Instant& answer_at = talks_[from.slot()].answer_buckets_at;
    if (!may_answer(answer_at, now)) return;
    const Sums ours = statements_.bucket_sums();
    const std::uint64_t differing = differing_sums(bytes, ours);
    if (!terms_.parts) return statements_.send_differing(from, 0, differing);
    // Beginning anywhere, so that no bucket waits for all before it.
    const std::size_t first = core_.random.below(kSumCount);
    const Duration round_trip = from.round_trip().value_or(Duration::zero());
    const Duration pause = std::max(kPausePerPart, round_trip / kPartsPerRoundTrip);
    std::size_t told = 0;
    for (std::size_t i = 0; i < kSumCount && told < terms_.buckets_together; ++i) {
        const auto bucket = static_cast<std::uint8_t>((first + i) % kSumCount);
        const std::uint64_t theirs = ByteReader(bytes.subspan(bucket * sizeof theirs)).u64();
        if ((differing >> bucket & 1) == 0 || theirs == 0) continue;
        // A second neighbour with the same statements would send the same answer.
        Asked& asked = asked_[bucket];
        if (asked.their_sum == theirs && asked.slot != from.slot() && now < asked.until) continue;
        if (!may_ask_about(theirs - ours[bucket], from, now)) continue;
        asked = {theirs, from.slot(), now + 2 * round_trip};
        from.queue_extra(*terms_.parts, with_sums({bucket}, statements_.part_sums(bucket)));
        ++told;
        answer_at += pause;
    }
}

void Comparison::handle_parts(Link& from, ByteView bytes) {
    if (bytes.size() != 1 + sizeof(Sums) || bytes[0] >= kSumCount)
        return core_.count(Counter::refused_malformed_frames);
    const std::size_t bucket = bytes[0];
    statements_.send_differing(from, bucket,
                               differing_sums(bytes.subspan(1), statements_.part_sums(bucket)));
}

}  // namespace hearsay::gossip
