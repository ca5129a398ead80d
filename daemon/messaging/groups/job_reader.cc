#include "daemon/messaging/groups/job_reader.h"

#include <algorithm>
#include <utility>

#include "api/names.h"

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

// Only the host that has begun the group knows when that was by its uptime. Any other reads all
// that it has, so that the cuts find the jobs whatever its clock says.
void JobReader::rewind(const std::vector<std::string>& patterns, Now now) {
    read_before_ = {};
    skipped_by_date_ = 0;
    const Instant from =
        std::min({start_.began, older_from_.value_or(now.monotonic), now.monotonic});
    const Duration age = std::min(now.monotonic - from, kWholeStore);
    cursor_.rewind(node_.begin_replay({.since = older_from_ ? kWholeStore : age}));
    const auto is_read_elsewhere = [&](const auto& one) { return read_elsewhere_.contains(one); };
    if (start_.date >= read_elsewhere_since_ && std::ranges::all_of(patterns, is_read_elsewhere))
        cursor_.reach.asked_at = Instant::min();
    node_.look_back(patterns, {.since = age});
    ahead_for_.clear();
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
    filter.start = &start_;
    const Accepts is_awaited = [&](const JobMessage& message) {
        return std::ranges::any_of(
            ahead_for_, [&](const auto& key) { return jobs_.queues().at(key).accepts(message); });
    };
    gossip::Gap gap;
    for (std::size_t looks = kReadPerTurn; looks > 0 && !gap && has_more();) {
        const bool is_ahead = is_full();
        if (is_ahead) choose_queues_ahead();
        const gossip::ReplayStep step = node_.replay(is_ahead ? ahead_ : cursor_, filter, looks);
        if (!is_ahead) gap = step.gap;
        if (!is_ahead && step.is_history_by_date) skipped_by_date_ += count_unknown(step);
        add_jobs(step, is_ahead ? is_awaited : nullptr, now);
        looks -= std::min(looks, step.messages.size() + 1);
    }
    return gap;
}

// Counts the messages from before the group's date that no worker is known to have had.
std::uint64_t JobReader::count_unknown(const gossip::ReplayStep& step) const {
    return static_cast<std::uint64_t>(
        std::ranges::count_if(step.messages, [&](const gossip::Delivery& one) {
            return one.created < start_.best_date() && !jobs_.is_finished(one.id) &&
                   !jobs_.open().contains(one.id);
        }));
}

void JobReader::add_jobs(const gossip::ReplayStep& step, const Accepts& accepts, Now now) {
    for (const gossip::Delivery& one : step.messages) {
        if (step.is_history && jobs_.find(one.id) == nullptr) continue;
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
        count += count_unknown(node_.replay(cursor, filter, looks));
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
