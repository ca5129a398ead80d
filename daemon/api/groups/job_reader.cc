#include "daemon/api/groups/job_reader.h"

#include <algorithm>

#include "api/names.h"

namespace hearsay::host {
namespace {

// Batches and messages of one turn, which then takes about a millisecond.
constexpr std::size_t kReadPerTurn = 2048;
constexpr Duration kWholeStore = std::chrono::milliseconds(gossip::KeptMessage::kLifetimeMsMax);
// The store has a message for some seconds even if its publisher's clock is far behind.
constexpr std::uint64_t kJobLifetimeMsMin = 1000;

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
    gaps_from_ =
        std::max(gaps_from_, place_.log == 0 ? node_.begin_replay({}).number : place_.number);
    const bool is_older = began < node_.status().started_wall;
    created_from_ = is_older ? began : WallTime{};
    const std::chrono::milliseconds age(now.wall.ms - std::min(began, now.wall).ms);
    place_ = node_.begin_replay({std::nullopt, is_older ? kWholeStore : age, false});
    place_.gap = gossip::ReplayGap::none;
}

JobReader::Gap JobReader::read(const std::vector<std::string>& patterns, Now now) {
    const auto is_job = [&](std::string_view topic) {
        return !topic.starts_with(api::kGroupPrefix) &&
               std::ranges::any_of(patterns,
                                   [&](const auto& one) { return glob_matches(one, topic); });
    };
    const gossip::ReplayFilter wants = filter_by_topic(is_job);
    Gap gap;
    for (std::size_t count = 0; count < kReadPerTurn && has_more(); ++count) {
        const std::uint64_t log = place_.log;
        const bool is_news = place_.number >= gaps_from_;
        std::size_t looks = 1;
        const gossip::ReplayStep step = node_.replay(place_, wants, looks);
        if (place_.log != log) gaps_from_ = 0;  // this host has joined a network
        if (!is_news) {
            place_.gap = gossip::ReplayGap::none;
            place_.missed = 0;
        } else if (step.gap != gossip::ReplayGap::none) {
            gap = {step.gap, gap.missed + step.missed};
        }
        bool is_wanted = false;
        for (const gossip::Delivery& one : step.messages) {
            if (one.changes_topic || &one == &step.messages.front())
                is_wanted = is_job(one.topic) && one.created >= created_from_;
            place_.index = one.id.index + 1;
            ++count;
            if (!is_wanted) continue;
            const bool is_sealed = one.letter != nullptr && one.letter->is_sealed;
            const bool is_addressed = one.letter != nullptr && !one.letter->to.empty();
            jobs_.add(
                one.id,
                {std::string(one.topic), one.created.ms, place_.number, is_addressed, is_sealed},
                std::max(one.created.ms + one.lifetime_ms, now.wall.ms + kJobLifetimeMsMin), now);
        }
    }
    return gap;
}

void JobReader::read_broadcasts(std::string_view topic,
                                const std::function<void(ByteView)>& take) const {
    const auto matches = [&](std::string_view one) { return one == topic; };
    const gossip::ReplayFilter wants = filter_by_topic(matches);
    gossip::ReplayPlace place = node_.begin_replay({std::nullopt, kWholeStore, false});
    while (node_.has_more(place)) {
        std::size_t looks = kReadPerTurn;
        for (const gossip::Delivery& one : node_.replay(place, wants, looks).messages) {
            if (one.topic == topic && (one.letter == nullptr || one.letter->to.empty()))
                take(one.payload);
            place.index = one.id.index + 1;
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
