#include "daemon/messaging/queues/queue_order.h"

#include <algorithm>

#include "config/text/glob.h"
#include "config/text/pattern_doubt.h"
#include "daemon/messaging/groups/groups.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

// A record leaves the rest of a value to its key, its host and more holders.
constexpr std::size_t kQueueRecordSizeMax = gossip::Value::kSizeMax - 320;

// Recruits and counters come and go, and must not decide whether a pattern is taken.
bool fits_value(api::QueueRecord record) {
    record.holders.resize(std::min(record.holders.size(), HolderChoice::kWanted));
    record.stranded.clear();
    record.cancelled = record.pauses = 0;
    return api::to_json(record).size() <= kQueueRecordSizeMax;
}

ApiError too_many_topics() {
    return {"too_many_topics",
            "the patterns of a queue take about 400 bytes at most: use a wildcard"};
}

// A pattern counts from `since_ms` on, unless the queue has had its topics before.
std::optional<ApiError> change_topics(api::QueueRecord& record, const QueueOrder& order,
                                      std::uint64_t since_ms) {
    TopicPatterns valid;
    if (auto error = add_patterns(valid, order.topics)) return error;
    const api::Entries<std::uint64_t> before = record.topics;
    if (order.replaces_topics) record.topics.clear();
    for (const std::string& pattern : order.topics) {
        if (config::glob_covers(api::kOwnTopics, pattern))
            return ApiError{"bad_topic", "the topics under hearsay/ are never jobs of a queue"};
        const bool is_new =
            std::ranges::none_of(before, [&](const auto& topic) { return topic.first == pattern; });
        if (auto error = refuse_doubtful_pattern(pattern); error && is_new) return error;
        if (covers_pattern(record, pattern)) continue;
        std::uint64_t& since = record.topics.emplace_back(pattern, since_ms).second;
        for (const auto& [earlier, its_since] : before)
            if (config::glob_covers(earlier, pattern)) since = std::min(since, its_since);
    }
    std::sort(record.topics.begin(), record.topics.end());
    if (record.topics.empty()) return ApiError{"bad_topic", "a topic pattern is needed"};
    if (!order.replaces_topics && record.topics == before) return std::nullopt;

    if (order.replaces_topics || record.topics_version > 0) ++record.topics_version;
    api::Texts& former = record.former_topics;
    for (const auto& [pattern, since] : before) former.insert(former.begin(), pattern);
    std::erase_if(former, [&](const std::string& one) { return covers_pattern(record, one); });
    while (!former.empty() && !fits_value(record)) former.pop_back();
    return fits_value(record) ? std::nullopt : std::optional(too_many_topics());
}

std::optional<ApiError> name_holders(api::QueueRecord& record, const GroupName& queue,
                                     const std::vector<crypto::NodeId>& hosts,
                                     const Rosters& rosters) {
    api::Texts names;
    for (const crypto::NodeId& host : hosts) {
        const gossip::MemberSnapshot* const member = rosters.member(host);
        const std::string label = member == nullptr ? crypto::short_text(host) : member->name;
        if (member != nullptr && member->is_too_old())
            return ApiError{"bad_request", label + " runs a release before 0.6.0: upgrade it"};
        if (rosters.retired.contains(host) || !rosters.admits(host, queue))
            return ApiError{"no_role", label + " is retired, or has no role for " + queue.key()};
        if (std::ranges::count(names, holder_name(host)) == 0) names.push_back(holder_name(host));
    }
    if (record.is_named == !names.empty() && (names.empty() || names == record.holders))
        return std::nullopt;
    ++record.choice;
    record.is_named = !names.empty();
    if (!record.is_named) return std::nullopt;
    HolderChoice(queue).strand_barred(record, rosters);
    set_holders(record, std::move(names), rosters.snapshot.self);
    return std::nullopt;
}

std::optional<ApiError> change_settings(api::QueueRecord& record, const QueueOrder& order) {
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        const auto given = order.settings.find(setting.name);
        // Giving an expiry again counts as a use of the queue.
        const bool is_use = setting.version == &api::QueueRecord::expiry_version;
        if (given == order.settings.end() || (given->second == setting.get(record) && !is_use))
            continue;
        if (setting.version)
            ++(record.*setting.version);
        else if (given->second < setting.get(record))
            return ApiError{"bad_request", "the queue " + order.name + " is " + setting.name +
                                               ", which cannot be undone"};
        setting.set(record, given->second);
    }
    return std::nullopt;
}

}  // namespace

api::Texts patterns_of(const api::QueueRecord& record) {
    api::Texts patterns;
    for (const auto& [pattern, since] : record.topics) patterns.push_back(pattern);
    return patterns;
}

bool covers_pattern(const api::QueueRecord& record, const std::string& pattern) {
    return std::ranges::any_of(record.topics, [&](const auto& topic) {
        return config::glob_covers(topic.first, pattern);
    });
}

std::optional<ApiError> refuse_doubtful_pattern(const std::string& pattern) {
    const std::string doubt = config::pattern_warning(pattern);
    if (doubt.empty()) return std::nullopt;
    return ApiError{"bad_topic", doubt + ". If topics do have that character, write ? for it"};
}

std::optional<ApiError> apply_order(const QueueOrder& order, api::QueueRecord& record,
                                    const Rosters& rosters, WallTime now) {
    std::uint64_t since_ms = now.ms;
    if (!record.exists()) {
        record = api::QueueRecord::deletion_of(record.deleted);
        record.created = std::max(now.ms, record.deleted + 1);
        if (order.topics.empty())
            record.topics.emplace_back(std::string(api::kJobTopicPrefix) + order.name, now.ms);
        const Duration since = std::min(order.since.value_or(Duration{}), QueueGroups::kJobTimeMax);
        since_ms -=
            std::min(since_ms, static_cast<std::uint64_t>(since / std::chrono::milliseconds(1)));
    }
    if (auto error = change_settings(record, order)) return error;
    if (auto error = change_topics(record, order, since_ms)) return error;
    const GroupName queue{order.name, true};
    if (order.holders)
        if (auto error = name_holders(record, queue, *order.holders, rosters)) return error;
    // The settings share a value with the patterns, of which former ones are left out if need be.
    // An order that only turns settings off is never refused for that.
    if (std::ranges::none_of(order.settings, [](const auto& given) { return given.second > 0; }))
        return std::nullopt;
    api::QueueRecord shown = record;
    shown.former_topics.clear();
    return fits_value(shown) ? std::nullopt : std::optional(too_many_topics());
}

}  // namespace hearsay::host
