#include "daemon/messaging/groups/job_reader.h"

#include <algorithm>
#include <utility>

#include "api/names.h"

namespace hearsay::host {
namespace {

// Batches and messages of one turn, which then takes about a millisecond.
constexpr std::size_t kReadPerTurn = 2048;
constexpr Duration kWholeStore = std::chrono::milliseconds(gossip::KeptMessage::kLifetimeMsMax);
// The store has a message for some seconds even if its publisher's clock is far behind.
constexpr std::uint64_t kJobLifetimeMsMin = 1000;
// A queue with so many jobs needs no more from the second reader: twice the largest `limit`.
constexpr std::size_t kAheadMax = 16'384;
// It starts before the queue is empty, because jobs that its workers have let time out stay in it.
constexpr std::size_t kAheadMin = kAheadMax / 2;
// The second reader leaves so much of the table to jobs that other hosts tell of.
constexpr std::size_t kAheadReadableMax = JobTable::kReadableMax * 3 / 2;

bool is_job(const std::vector<std::string>& patterns, std::string_view topic) {
    return !topic.starts_with(api::kGroupPrefix) &&
           std::ranges::any_of(patterns, [&](const auto& one) { return glob_matches(one, topic); });
}

bool is_before(const gossip::ReplayPlace& place, const gossip::ReplayPlace& end) {
    return place.log == end.log && place.number < end.number;
}

template <typename Matches>
gossip::ReplayFilter filter_by_topic(const Matches& matches) {
    return [&matches](const gossip::ReplayBatch& batch) {
        return batch.topics.empty() ? matches(batch.header.topic)
                                    : std::ranges::any_of(batch.topics, matches);
    };
}

}  // namespace

// What counts is when a message arrived here, which no publisher's clock can falsify. But all that
// a daemon has arrived after its start, so for an older group the time of publishing has to do.
void JobReader::rewind(WallTime began, Now now) {
    // Batches are read whole, but the place stays on one until the next step.
    const std::uint64_t unread = place_.number + (place_.index > 0 ? 1 : 0);
    gaps_from_ = std::max(gaps_from_, place_.log == 0 ? node_.begin_replay({}).number : unread);
    read_before_ = 0;
    began_ = began;
    const bool is_older = began < node_.identity().started_wall;
    if (is_older) note_catching_up(now.monotonic, now);
    const std::chrono::milliseconds age(now.wall.ms - std::min(began, now.wall).ms);
    const gossip::ReplayPlace before = std::exchange(
        place_, node_.begin_replay({std::nullopt, is_older ? kWholeStore : age, false}));
    place_.gap = gossip::ReplayGap::none;
    // Unread jobs that have expired since the first beginning are still a gap.
    if (before.log == place_.log) place_.began = before.began;
    ahead_for_.clear();
}

void JobReader::reread_late_batches(WallTime began, Now now) {
    if (has_late_batches()) rewind(began, now);
    if (broadcasts_.log != 0 && has_late_batches(broadcasts_)) begin_broadcasts();
}

bool JobReader::has_late_batches(const gossip::ReplayPlace& place) const {
    return node_.begin_replay({}).late_batches > place.late_batches;
}

void JobReader::note_catching_up(Instant until, Now now) {
    gossip::ReplayStart start;
    if (until < now.monotonic) start.since = now.monotonic - until;
    caught_up_from_ = node_.begin_replay(start).number;
}

bool JobReader::has_unread() const {
    const gossip::ReplayPlace first_new{.log = place_.log,
                                        .number = std::max(place_.number, read_before_)};
    return node_.has_more(place_) || is_before(first_new, node_.begin_replay({}));
}

bool JobReader::has_more_ahead() const {
    if (jobs_.readable_count() >= kAheadReadableMax) return false;
    return std::ranges::any_of(jobs_.queues(), [&](const auto& entry) {
        const auto& [key, queue] = entry;
        return ahead_for_.contains(key) ? queue.ready.size() < kAheadMax && node_.has_more(ahead_)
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
        if (queue.ready.size() < kAheadMin && ahead_for_.insert(key).second) ahead_ = place_;
}

JobReader::Gap JobReader::read(const std::vector<std::string>& patterns, Now now) {
    const auto matches = [&](std::string_view topic) { return is_job(patterns, topic); };
    const gossip::ReplayFilter wants = filter_by_topic(matches);
    const Accepts is_awaited = [&](const JobMessage& message) {
        return std::ranges::any_of(
            ahead_for_, [&](const auto& key) { return jobs_.queues().at(key).accepts(message); });
    };
    Gap gap;
    for (std::size_t count = 0; count < kReadPerTurn && has_more(); ++count) {
        std::size_t looks = 1;
        if (is_full()) {
            choose_queues_ahead();
            const auto messages = node_.replay(ahead_, wants, looks).messages;
            count += add_jobs(messages, ahead_, patterns, is_awaited, now);
            continue;
        }
        const std::uint64_t log = place_.log;
        const bool is_news = place_.number >= gaps_from_;
        const gossip::ReplayStep step = node_.replay(place_, wants, looks);
        if (place_.log != log) gaps_from_ = 0;  // this host has joined a network
        // The place holds a gap back for its next step, but a rewind may come first.
        const gossip::ReplayGap held_back = std::exchange(place_.gap, gossip::ReplayGap::none);
        const gossip::ReplayGap reason = step.gap != gossip::ReplayGap::none ? step.gap : held_back;
        const std::uint64_t missed = step.missed + std::exchange(place_.missed, 0);
        if (is_news && reason != gossip::ReplayGap::none) gap = {reason, gap.missed + missed};
        // One step passes all batches that the store has forgotten, also those that are news.
        if (!is_news && place_.number > gaps_from_) {
            place_.number = gaps_from_;
            continue;
        }
        count += add_jobs(step.messages, place_, patterns, {}, now);
    }
    return gap;
}

// Moves `place` behind the messages that it has dealt with, and returns their number.
std::size_t JobReader::add_jobs(std::span<const gossip::Delivery> messages,
                                gossip::ReplayPlace& place,
                                const std::vector<std::string>& patterns, const Accepts& accepts,
                                Now now) {
    bool is_wanted = false;
    for (const gossip::Delivery& one : messages) {
        if (one.changes_topic || &one == &messages.front()) is_wanted = is_job(patterns, one.topic);
        const bool is_early = place.number < caught_up_from_ && one.created < began_;
        if (is_wanted && (!is_early || jobs_.find(one.id) != nullptr)) {
            JobMessage message{std::string(one.topic), one.created.ms, place.number,
                               one.letter != nullptr && !one.letter->to.empty(),
                               one.letter != nullptr && one.letter->is_sealed};
            const std::uint64_t ends_ms =
                std::max(one.created.ms + one.lifetime_ms, now.wall.ms + kJobLifetimeMsMin);
            if (!accepts || accepts(message)) jobs_.add(one.id, std::move(message), ends_ms, now);
        }
        place.index = one.id.index + 1;
    }
    return messages.size();
}

void JobReader::begin_broadcasts() {
    broadcasts_ = node_.begin_replay({std::nullopt, kWholeStore, false});
    broadcasts_end_ = node_.begin_replay({});
}

bool JobReader::awaits_broadcasts() const { return is_before(broadcasts_, broadcasts_end_); }

void JobReader::read_broadcasts(std::string_view topic, const std::function<void(ByteView)>& take) {
    const auto matches = [&](std::string_view one) { return one == topic; };
    while (has_more_broadcasts()) {
        std::size_t looks = kReadPerTurn;
        const auto messages = node_.replay(broadcasts_, filter_by_topic(matches), looks).messages;
        if (!awaits_broadcasts()) break;
        for (const gossip::Delivery& one : messages) {
            if (one.topic == topic && (one.letter == nullptr || one.letter->to.empty()))
                take(one.payload);
            broadcasts_.index = one.id.index + 1;
        }
    }
}

const gossip::Delivery* JobReader::find(const Job& job) {
    if (found_.empty() || found_.front().id.uid != job.id.uid) {
        gossip::ReplayPlace place{.log = place_.log, .number = job.message.place};
        std::size_t looks = 1;
        const auto is_its = [&](const gossip::ReplayBatch& batch) {
            return batch.uid == job.id.uid;
        };
        found_ = node_.replay(place, is_its, looks).messages;
    }
    const auto found = std::ranges::lower_bound(found_, job.id, {}, &gossip::Delivery::id);
    return found != found_.end() && found->id == job.id ? &*found : nullptr;
}

}  // namespace hearsay::host
