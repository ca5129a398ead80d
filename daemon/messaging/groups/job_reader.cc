#include "daemon/messaging/groups/job_reader.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "daemon/messaging/durable/beginning.h"

namespace hearsay::host {
namespace {

// Batches and messages of one turn, which then takes about a millisecond.
constexpr std::size_t kReadPerTurn = 2048;
constexpr Duration kWholeStore = std::chrono::milliseconds(gossip::KeptMessage::kLifetimeMsMax);
// A queue with so many jobs needs no more from the second reader: twice the largest `limit`.
constexpr std::size_t kAheadMax = 16'384;
// It starts before the queue is empty, because jobs that its workers have let time out stay in it.
constexpr std::size_t kAheadMin = kAheadMax / 2;

gossip::ReplayFilter filter_of_jobs(const std::vector<std::string>& patterns,
                                    const HiddenTopics& hidden) {
    const auto any_pattern = [&](auto fits) {
        return [&patterns, &hidden, fits](std::string_view topic) {
            return !topic.starts_with(api::kGroupPrefix) &&
                   std::ranges::any_of(patterns, [&](const auto& one) {
                       return fits(one, topic) && !hidden.hides(one, topic);
                   });
        };
    };
    return {any_pattern(glob_matches), any_pattern(globs_overlap)};
}

}  // namespace

// What counts is when a message arrived here, which no publisher's clock can falsify. But all that
// a daemon has arrived after its start, so for an older group the time of publishing has to do.
void JobReader::rewind(const std::vector<std::string>& patterns, WallTime began, Now now) {
    read_before_ = {};
    skipped_by_date_ = 0;
    // A group that begins now is not older, even if the clock has been set back.
    const bool begins_now = began_ != began && now.wall.ms + 1 - began.ms <= 2;
    if (began_ != began) has_begun_here_ = begins_now;
    began_ = began;
    const bool is_older = began < node_.identity().started_wall && !begins_now;
    if (is_older) note_catching_up(now.monotonic, now);
    Duration age = std::chrono::milliseconds(now.wall.ms - std::min(began, now.wall).ms);
    // If the clock has been set back since the daemon started, either time may be the right one.
    // The cut keeps out what the greater age would wrongly take in.
    if (const auto& self = node_.identity(); cut_.older && !is_older && !begins_now)
        age = std::max(age, now.monotonic - self.started -
                                std::chrono::milliseconds(began.ms - self.started_wall.ms));
    // Another host's cut also tells what is newer than the group within the millisecond that was
    // rounded up.
    if (cut_.older && !has_begun_here_) age += std::chrono::milliseconds(1);
    began_at_ = now.monotonic - age;
    cursor_.rewind(node_.begin_replay({.since = is_older ? kWholeStore : age}));
    const auto is_read_elsewhere = [&](const auto& one) { return read_elsewhere_.contains(one); };
    if (began >= read_elsewhere_since_ && std::ranges::all_of(patterns, is_read_elsewhere))
        cursor_.reach.asked_at = Instant::min();
    is_clock_in_doubt_ |= is_older || began.ms > now.wall.ms + 1;
    node_.look_back(patterns, {.since = std::min<Duration>(age, kWholeStore)});
    ahead_for_.clear();
}

void JobReader::note_catching_up(Instant until, Now now) {
    gossip::ReplayStart start;
    if (until < now.monotonic) start.since = now.monotonic - until;
    caught_up_from_ = node_.begin_replay(start).position();
}

bool JobReader::has_unread() const { return std::max(cursor_.position(), read_before_) < end(); }

bool JobReader::has_more_ahead() const {
    if (jobs_.is_full(true)) return false;
    return std::ranges::any_of(jobs_.queues(), [&](const auto& entry) {
        const auto& [key, queue] = entry;
        return ahead_for_.contains(key) ? queue.ready.size() < kAheadMax && is_readable(ahead_)
                                        : queue.ready.size() < kAheadMin;
    });
}

// The second reader has passed the jobs of other queues, so it starts again for each new one.
void JobReader::choose_queues_ahead() {
    std::erase_if(ahead_for_, [&](const std::string& key) {
        const auto queue = jobs_.queues().find(key);
        return queue == jobs_.queues().end() || queue->second.ready.size() >= kAheadMax;
    });
    for (const auto& [key, queue] : jobs_.queues())
        if (queue.ready.size() < kAheadMin && ahead_for_.insert(key).second) ahead_ = cursor_;
}

gossip::Gap JobReader::read(const std::vector<std::string>& patterns, Now now) {
    gossip::ReplayFilter filter = filter_of_jobs(patterns, hidden_);
    filter.has_finished_message = [&](const JobId& id) { return jobs_.is_finished(id); };
    // Another group may hold a batch of whose finished jobs this one knows nothing any more.
    filter.takes_expired = [&](const crypto::Uid& batch) { return overtime_.holds(batch); };
    const Accepts is_awaited = [&](const JobMessage& message) {
        return std::ranges::any_of(
            ahead_for_, [&](const auto& key) { return jobs_.queues().at(key).accepts(message); });
    };
    std::optional<gossip::Snapshot> hosts;
    // A durable message has no number in a stream, so its place has to say whether it may be old.
    const auto is_old_history = [&](const gossip::ReplayStep& step) {
        const gossip::Delivery& job = step.messages.front();
        if (cut_.older && cut_.older->covers(job)) return true;
        const bool may_be_old =
            job.kept_number == 0 ? step.predates_join : step.batch < caught_up_from_;
        if (!may_be_old || job.created >= began_) return false;
        if (!hosts) hosts = node_.snapshot();
        const auto is_this_run = [&](const gossip::MemberSnapshot& host) {
            return host.is_self && host.id == job.publisher && host.epoch == job.epoch;
        };
        if (std::ranges::any_of(hosts->members, is_this_run)) return false;
        const std::chrono::milliseconds earlier_by(began_.ms - job.created.ms);
        // A durable message outlasts even a crash, so this one was not here when the group began.
        const bool is_new_here = job.kept_number != 0 && restored_at_ && step.batch >= restored_at_;
        // An epoch never goes back, so a date before it shows a clock that has. But an epoch far in
        // the future is itself from a wrong clock.
        const Duration skew_max = node_.config().flood.clock_skew_max;
        const std::uint64_t epoch_ms = wire::run_of(job.epoch);
        const bool is_misdated =
            job.created.ms < epoch_ms && epoch_ms <= now.wall.ms + whole_ms(skew_max);
        const Duration lag = is_new_here ? skew_max : clock_lag_of(job.publisher, *hosts);
        // The neighbour that told the heads may have been cut off too, so no cut outweighs a date
        // that is further back than any accepted clock.
        const bool is_above_cut = cut_.newer && !cut_.newer->covers(job);
        return earlier_by > (is_misdated || is_above_cut ? std::max(lag, skew_max) : lag);
    };
    gossip::Gap gap;
    for (std::size_t looks = kReadPerTurn; looks > 0 && !gap && has_more();) {
        const bool is_ahead = is_full();
        if (is_ahead) choose_queues_ahead();
        gossip::ReplayStep step = node_.replay(is_ahead ? ahead_ : cursor_, filter, looks);
        // Only history that is also older than the group stays marked.
        step.predates_join = !step.messages.empty() && is_old_history(step);
        if (!is_ahead) gap = step.gap;
        if (!is_ahead && step.predates_join) count_skipped(step);
        add_jobs(step, is_ahead ? is_awaited : nullptr, now);
        looks -= std::min(looks, step.messages.size() + 1);
    }
    return gap;
}

void JobReader::count_skipped(const gossip::ReplayStep& step) {
    const std::uint64_t skew_ms = whole_ms(node_.config().flood.clock_skew_max);
    for (const gossip::Delivery& one : step.messages)
        if (one.created.ms + skew_ms >= began_.ms && !(cut_.older && cut_.older->covers(one)) &&
            !jobs_.is_finished(one.id) && !jobs_.open().contains(one.id))
            ++skipped_by_date_;
}

void JobReader::add_jobs(const gossip::ReplayStep& step, const Accepts& accepts, Now now) {
    for (const gossip::Delivery& one : step.messages) {
        const bool is_new_by_its_date = is_clock_in_doubt_ && one.created >= began_;
        const bool is_early =
            (one.spared_at < began_at_ && !is_new_by_its_date) || step.predates_join;
        if (is_early && jobs_.find(one.id) == nullptr) continue;
        JobMessage message{std::string(one.topic), one.created.ms, step.batch,
                           one.letter != nullptr && !one.letter->to.empty(),
                           one.letter != nullptr && one.letter->is_sealed};
        const std::uint64_t dated_end_ms = one.created.ms + one.lifetime_ms;
        const std::uint64_t ends_ms =
            std::max(dated_end_ms, now.wall.ms + JobTable::kLifetimeMsMin);
        message.is_overdue =
            dated_end_ms + JobTable::kExpiryMarginMs <= now.wall.ms && !overtime_.holds(one.id.uid);
        message.has_default_lifetime = one.has_default_lifetime;
        if (!accepts || accepts(message)) jobs_.add(one.id, std::move(message), ends_ms, now);
    }
}

std::uint64_t JobReader::count_left_behind(const std::vector<std::string>& patterns) const {
    gossip::Cursor cursor = node_.begin_replay({.since = kWholeStore, .ends_now = true});
    const gossip::ReplayFilter filter = filter_of_jobs(patterns, hidden_);
    std::uint64_t count = 0;
    // It is for a warning, which is not worth more than a few turns.
    for (std::size_t looks = 32 * kReadPerTurn; looks > 0 && is_readable(cursor);)
        for (const gossip::Delivery& one : node_.replay(cursor, filter, looks).messages)
            if (one.created < began_ && !jobs_.is_finished(one.id) &&
                !jobs_.open().contains(one.id))
                ++count;
    return count;
}

void JobReader::begin_broadcasts() {
    broadcasts_ = node_.begin_replay({.since = kWholeStore, .takes_late = true, .ends_now = true});
}

bool JobReader::awaits_broadcasts() const {
    return broadcasts_ && node_.state_of(*broadcasts_) != gossip::ReplayState::end;
}

void JobReader::read_broadcasts(std::string_view topic,
                                const std::function<void(const gossip::Delivery&)>& take) {
    const gossip::ReplayFilter filter{
        [&](std::string_view one) { return one == topic; },
        [&](std::string_view pattern) { return glob_matches(pattern, topic); }};
    while (has_more_broadcasts()) {
        std::size_t looks = kReadPerTurn;
        for (const gossip::Delivery& one : node_.replay(*broadcasts_, filter, looks).messages)
            if (one.letter == nullptr || one.letter->to.empty()) take(one);
    }
}

std::optional<const gossip::Delivery*> JobReader::find(const Job& job) {
    if (found_.empty() || found_.front().id.uid != job.id.uid) {
        const auto messages = node_.replay_batch(job.message.place);
        found_ = messages.value_or(std::span<const gossip::Delivery>());
        if (!messages) return std::nullopt;
    }
    const auto found = std::ranges::lower_bound(found_, job.id, {}, &gossip::Delivery::id);
    return found != found_.end() && found->id == job.id ? &*found : nullptr;
}

}  // namespace hearsay::host
