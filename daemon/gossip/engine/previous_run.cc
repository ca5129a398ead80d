#include "daemon/gossip/engine/previous_run.h"

#include "daemon/gossip/engine/saved_deliveries.h"
#include "daemon/gossip/engine/saved_progress.h"

namespace hearsay::gossip {
namespace {

// Calls `visit` with all of the range but what is awaited, which is ascending.
template <typename Visit>
void for_others(wire::NumberRange range, std::span<const std::uint64_t> awaited,
                const Visit& visit) {
    for (auto seq = std::ranges::lower_bound(awaited, range.first);
         seq != awaited.end() && *seq <= range.last; ++seq) {
        if (*seq > range.first) visit({range.first, *seq - 1});
        if (*seq == range.last) return;
        range.first = *seq + 1;
    }
    visit(range);
}

// Whether there was anybody who may still have what was delivered.
bool has_others(const PastDeliveries& past, const SavedState& state, const crypto::NodeId& self) {
    return !state.members.empty() ||
           std::any_of(past.arrived.begin(), past.arrived.end(), [&](const auto& batch) {
               return batch.seq != 0 && batch.stream.publisher != self;
           });
}

// Numbers behind a hole may only have been skipped, as letters for others are. Order goes on
// waiting for such a hole if it is owed, or if a batch of that publisher is held.
void reopen_waits(const PastDeliveries& past, const SavedState& state, Streams& streams) {
    std::set<crypto::NodeId> waiting;
    for (const PastDeliveries::Held& held : past.held) waiting.insert(held.stream.publisher);
    std::map<StreamKey, std::uint64_t> passed;
    for (const std::uint32_t place :
         std::span(past.ordered).first(past.ordered.size() - past.held.size())) {
        const PastDeliveries::Batch& batch = past.arrived[place];
        passed[batch.stream] = std::max(passed[batch.stream], batch.seq);
    }
    for (const SavedState::SettledStream& settled : state.streams) {
        Stream* const stream = streams.find(settled.key);
        if (stream == nullptr) continue;
        std::uint64_t last = std::max(settled.floor, passed[settled.key]);
        if (!waiting.contains(settled.key.publisher)) {
            const Progress::Entry* const progress = streams.progress().find(settled.key);
            if (progress == nullptr || !progress->is_owed(settled.highest())) continue;
            last = std::max(last, progress->excused_to);
        }
        stream->passed = std::min(stream->passed, last);
    }
}

}  // namespace

void PreviousRun::restore(ByteView saved, const Engine::SavedDeliveries& deliveries,
                          ByteView questions, std::uint64_t last_epoch, bool is_first_start,
                          Now now) {
    if (last_epoch > 0) saved_epoch_ = last_epoch;
    const auto state = decode_state(saved);
    auto past = state ? decode_deliveries(deliveries.names, saved) : std::nullopt;
    if (past) decode_delivered_topics(deliveries.topics, deliveries.names, *past);
    if (past) restore_unsent(streams_.progress(), past->unsent, now);
    deliverer_.history().restore_kept(past.value_or(PastDeliveries{}), now);
    if (past)
        deliverer_.history().restore(*past, has_others(*past, *state, core_.self_id), now);
    else if (!is_first_start)
        deliverer_.history().note_restart(now.monotonic);
    if (state && core_.config.discovery.remember)
        for (const Whereabouts& member : state->members) overlay_.restore(member, now.monotonic);
    if (!state || !state->has_streams) {
        const auto crashed_epoch = std::exchange(saved_epoch_, std::nullopt);
        if (is_first_start) return;
        streams_.progress().note_crash(now.monotonic);
        expect_repeats(now);
        if (crashed_epoch && deliverer_.restore_questions(questions, *crashed_epoch, now.monotonic))
            deliverer_.questions().note_crash();
        return;
    }
    // The clock may have been put right since the stop, and may still be.
    const bool may_have_stepped =
        state->is_clock_unchecked && now.wall.ms > state->repeats_until_ms;
    deliverer_.expect_repeats(may_have_stepped ? latest_date_ms(now) : state->repeats_until_ms);
    if (state->is_clock_unchecked) deliverer_.follow_clock_from(now);
    begin_questions(*state, questions, now);
    if (past) saved_epoch_ = past->epoch;
    restore_streams(*state, now.monotonic);
    if (past) reopen_waits(*past, *state, streams_);
    account_restored(now.monotonic);
}

// After a clean stop. A crash of this run loses the saved streams, so the record of questions
// begins with them. They lack what was delivered before an earlier crash, and they may be from a
// backup: see watch_for_rollback().
void PreviousRun::begin_questions(const SavedState& state, ByteView saved, Now now) {
    DeliveredQuestions& questions = deliverer_.questions();
    bool is_restored = false;
    if (state.repeats_until_ms != 0) {
        const std::uint64_t latest_ms = latest_date_ms(now);
        // No question lives for a day, and the bound keeps a wild clock from overflowing the time.
        constexpr std::uint64_t kDayMs = 86'400'000;
        const std::chrono::milliseconds since_crash(
            std::min(latest_ms - std::min(latest_ms, state.repeats_until_ms), kDayMs));
        const Instant restart = now.monotonic - since_crash;
        questions.note_incomplete_before(restart);
        is_restored = saved_epoch_ && deliverer_.restore_questions(saved, *saved_epoch_, restart);
    }
    if (!is_restored) questions.note_unconfirmed_before(now.monotonic);
    for (const SavedState::SettledStream& settled : state.streams)
        if ((settled.key.epoch & wire::kLetterEpoch) != 0)
            questions.note(settled.key, settled.highest(), now.monotonic);
}

// A publisher's clock may be ahead of ours by as much as is accepted.
std::uint64_t PreviousRun::latest_date_ms(Now now) const {
    const auto skew = core_.config.flood.clock_skew_max / std::chrono::milliseconds(1);
    return now.wall.ms + static_cast<std::uint64_t>(skew);
}

void PreviousRun::expect_repeats(Now now) {
    deliverer_.expect_repeats(latest_date_ms(now), now);
    deliverer_.history().note_restart(now.monotonic);
}

// A neighbour remembers a run of this node between the one that saved the state and this one: an
// older copy of the state was restored, and does not know what that run has delivered.
void PreviousRun::watch_for_rollback(std::uint64_t known_epoch, Now now) {
    if (known_epoch == saved_epoch_) deliverer_.questions().confirm();
    if (!saved_epoch_ || known_epoch <= *saved_epoch_ || known_epoch >= first_epoch_) return;
    saved_epoch_.reset();
    expect_repeats(now);
    deliverer_.expect_kept_repeats(now.wall);
}

// A leaf's filter may have changed meanwhile. Letters that were for others stay so.
void PreviousRun::account_restored(Instant now) {
    streams_.reopen(now);
    if (!core_.is_leaf()) return;
    auto awaited = deliverer_.history().awaited();
    Progress& progress = streams_.progress();
    for (const StreamKey& key : std::set(progress.with_holes()))
        if ((key.epoch & wire::kLetterEpoch) != 0)
            for_others({1, progress.find(key)->excused_to}, awaited[key],
                       [&](const wire::NumberRange& range) { progress.account(key, range); });
}

void PreviousRun::restore_streams(const SavedState& state, Instant now) {
    const auto awaited = deliverer_.history().awaited();
    for (const SavedState::SettledStream& settled : state.streams) {
        Stream& stream = streams_.get(settled.key, now);
        const auto found = awaited.find(settled.key);
        const std::span<const std::uint64_t> wanted =
            found == awaited.end() ? std::span<const std::uint64_t>() : found->second;
        const auto settle = [&](const wire::NumberRange& range) { streams_.settle(stream, range); };
        if (settled.floor > 0) for_others({1, settled.floor}, wanted, settle);
        for (const wire::NumberRange& range : settled.ranges) for_others(range, wanted, settle);
        if (!deliverer_.history().order().holds(settled.key)) stream.passed = settled.highest();
    }
}

}  // namespace hearsay::gossip
