#include "daemon/messaging/durable/absence.h"

#include "api/clients.h"
#include "api/names.h"
#include "daemon/messaging/port/glob.h"

namespace hearsay::host {
namespace {

// Batches that one call looks at, for all subscriptions together: about four milliseconds.
constexpr std::size_t kAbsenceLooksMax = 32'768;
// A library that follows without a name invents one, whose place is kept for this long.
constexpr Duration kInventedNameKeep = std::chrono::minutes(1);

Duration time_since(WallTime time, WallTime now) {
    return std::chrono::milliseconds(now.ms - std::min(time, now).ms);
}

gossip::Cursor place_of_absent(const NamedReader& reader, const Feed& feed) {
    if (auto cursor = reader.first_unfinished()) return std::move(*cursor);
    const NamedReader::Saved& saved = reader.saved();
    return feed.node().begin_replay({.after = saved.last,
                                     .since = time_since(saved.began, feed.now().wall),
                                     .in_order = saved.in_order,
                                     .is_resuming = true});
}

gossip::ReplayFilter filter_of_absent(const NamedReader& reader) {
    const auto reads = [&reader](std::string_view text, auto test) {
        return !text.starts_with(api::kGroupPrefix) &&
               std::ranges::any_of(reader.patterns,
                                   [&](const std::string& own) { return test(own, text); });
    };
    gossip::ReplayFilter filter;
    filter.wants_topic = [reads](std::string_view topic) { return reads(topic, glob_matches); };
    filter.may_want = [reads](std::string_view pattern) { return reads(pattern, globs_overlap); };
    filter.wants_message = [&reader](const gossip::Delivery& message) {
        const bool is_older = message.may_repeat && message.created < reader.saved().began;
        return !is_older && !reader.has_finished(message);
    };
    filter.has_finished = [&reader](const gossip::ReplayBatch& batch) {
        return reader.has_finished(batch);
    };
    filter.has_finished_ahead = std::bind_front(&NamedReader::has_finished_ahead, &reader);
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
    } while (step.gap && step.messages.empty());
    found.expired = expired;
    if (step.messages.empty()) return expired > 0;
    const gossip::Delivery& first = step.messages.front();
    cursor.put_back(step.position_of(first));
    found.age = time_since(first.created, feed.now().wall);
    found.is_half_expired = found.age > std::chrono::milliseconds(first.lifetime_ms / 2);
    return true;
}

}  // namespace

std::vector<AbsentReader> find_absent_readers(Feed& feed) {
    std::vector<AbsentReader> absent;
    // Until then, the neighbours may still bring back what looks lost.
    if (is_catching_up(feed.node().sync().overall())) return absent;
    NamedReaders& readers = feed.readers();
    readers.for_each_absent(
        feed.now().wall, [&](uid_t user, const std::string& name, NamedReader& reader) {
            // hearsay-handlers reports its own health, and keeps its place when it has no handler.
            if (reader.saved().keep <= kInventedNameKeep || name == api::kHandlersReader) return;
            AbsentReader found{user, name, reader.patterns};
            if (look_ahead(reader, feed, kAbsenceLooksMax / readers.size(), found))
                absent.push_back(std::move(found));
        });
    return absent;
}

}  // namespace hearsay::host
