#include "daemon/messaging/durable/absence.h"

#include "api/clients.h"
#include "daemon/messaging/durable/follower.h"

namespace hearsay::host {
namespace {

// Batches that one call looks at, for all subscriptions together: about four milliseconds.
constexpr std::size_t kAbsenceLooksMax = 32'768;

Duration time_since(WallTime time, WallTime now) {
    return std::chrono::milliseconds(now.ms - std::min(time, now).ms);
}

gossip::Cursor place_of_absent(const NamedReader& reader, const Feed& feed) {
    if (auto cursor = reader.first_unfinished()) return std::move(*cursor);
    const NamedReader::Saved& saved = reader.saved();
    return feed.node().begin_replay({.after = saved.last,
                                     .since = time_since(saved.start.best_date(), feed.now().wall),
                                     .in_order = saved.in_order,
                                     .is_resuming = true});
}

gossip::ReplayFilter filter_of_absent(const NamedReader& reader) {
    const auto reads = [&reader](std::string_view text, auto test) {
        return !is_of_workers(text) &&
               std::ranges::any_of(reader.patterns,
                                   [&](const std::string& own) { return test(own, text); });
    };
    gossip::ReplayFilter filter;
    filter.wants_topic = [reads](std::string_view topic) { return reads(topic, glob_matches); };
    filter.may_want = [reads](std::string_view pattern) { return reads(pattern, globs_overlap); };
    filter.wants_message = [&reader](const gossip::Delivery& message) {
        return !reader.has_finished(message);
    };
    filter.has_finished = [&reader](const gossip::ReplayBatch& batch) {
        return reader.has_finished(batch);
    };
    filter.has_finished_ahead = std::bind_front(&NamedReader::has_finished_ahead, &reader);
    filter.start = &reader.saved().start;
    return filter;
}

// Counts what has expired, up to the first message that still waits. Returns whether there is any
// message of either kind.
bool look_ahead(NamedReader& reader, const Feed& feed, std::size_t looks, AbsentReader& found) {
    if (!reader.absence) reader.absence = {place_of_absent(reader, feed), 0};
    auto& [cursor, expired] = *reader.absence;
    const gossip::ReplayFilter filter = filter_of_absent(reader);
    gossip::ReplayStep step;
    do {
        step = feed.node().replay(cursor, filter, looks);
        if (step.gap.reason != gossip::ReplayGap::never_came) expired += step.gap.missed;
    } while (step.messages.empty() ? static_cast<bool>(step.gap) : step.is_history);
    found.expired = expired;
    if (step.messages.empty()) return expired > 0;
    const gossip::Delivery& first = step.messages.front();
    cursor.put_back(step.position_of(first));
    found.age = time_since(first.created, feed.now().wall);
    found.is_half_expired =
        !first.has_default_lifetime && found.age > std::chrono::milliseconds(first.lifetime_ms / 2);
    return true;
}

// It may read everything, since rights are checked when a message is handed out.
class AbsentProgram final : public Program {
    uid_t user() const override { return NamedReaders::kUserOfLoss; }
    bool may(ApiRight, std::string_view) const override { return true; }
    bool is_service(std::string_view) const override { return false; }
    ProgramAccount account() const override { return {}; }
    std::size_t queued() const override { return 0; }
    bool has_room() const override { return false; }
    bool is_lagging() const override { return false; }
    void wake() override {}
    void add_message(const gossip::Delivery&) override {}
    void add_job(const gossip::Delivery&, const GroupName&, std::uint32_t) override {}
    void add_gap(gossip::ReplayGap, std::uint64_t) override {}
    void add_loss(std::uint64_t) override {}
    void add_sealed_gap() override {}
    bool hand_question(const IncomingQuestion&, Instant) override { return false; }
    void cancel_question(const gossip::MessageId&) override {}
    bool hand_answer(const HostAnswer&) override { return false; }
    void end_question(const gossip::MessageId&, const QuestionSummary&) override {}
};

}  // namespace

std::vector<AbsentReader> find_absent_readers(Feed& feed) {
    std::vector<AbsentReader> absent;
    NamedReaders& readers = feed.readers();
    readers.for_each_absent(
        feed.now().wall, [&](uid_t user, const std::string& name, NamedReader& reader) {
            // hearsay-handlers reports its own health, and keeps its place when it has no handler.
            const bool is_named_by_user = reader.saved().keep > NamedReaders::kInventedNameKeep &&
                                          name != api::kHandlersReader &&
                                          !NamedReaders::is_of_handler(name);
            AbsentReader found{user, name, reader.patterns};
            // While the host catches up, the neighbours may still bring back what looks lost.
            const bool lacks_any =
                is_named_by_user && !is_catching_up(feed.node().sync().overall()) &&
                look_ahead(reader, feed, kAbsenceLooksMax / readers.size(), found);
            found.backlog = reader.backlog.totals();
            found.expired += is_named_by_user ? found.backlog.dropped : 0;
            if (found.backlog.oldest_ms != 0)
                found.age = time_since({found.backlog.oldest_ms}, feed.now().wall);
            if (lacks_any || found.expired > 0 || found.backlog.messages > 0)
                absent.push_back(std::move(found));
        });
    return absent;
}

void spill_for_absent(Feed& feed, NamedReader& reader, bool takes_all) {
    const WallTime used = reader.saved().used;
    const bool has_looked_back = reader.has_cursor();
    const FollowOptions options{{.in_order = reader.saved().in_order}, ""};
    AbsentProgram program;
    TopicPatterns topics;
    Follower follower(feed, program, topics, 0);
    reader.begin_spill(feed.node(), feed.now());  // resuming would forget what may be confirmed yet
    follower.stand_in(reader, options);
    for (const std::string& pattern : reader.patterns) {
        topics.add(pattern);
        topics.set_beginning(pattern, follower.beginning_of(pattern, options));
    }
    // At a stop nothing can be fetched, and an ordered cursor would wait for it.
    if (!has_looked_back && !takes_all) follower.look_back(reader.patterns, options);
    follower.spill(takes_all);
    follower.stop();
    reader.saved().used = used;
}

}  // namespace hearsay::host
