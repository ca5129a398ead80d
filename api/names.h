#pragma once

#include <optional>
#include <string_view>

// The topics and keys that hearsay's own programs use (API.md). No other source spells them.
namespace hearsay::api {

inline constexpr const char* kRunTopic = "hearsay/run";
// Followed by the id of a run.
inline constexpr const char* kReportPrefix = "hearsay/ran/";
// After kReportPrefix and the id: the kept message that cancels a queued order for its recipients.
inline constexpr const char* kCancelSuffix = "/stop";
// Messages: what is shared or removed. Questions: how far a host is.
inline constexpr const char* kOffersTopic = "hearsay/files";
// From hearsay-files to its own host, for handlers: the N of its shares/N/record.
inline constexpr const char* kWholeFileTopic = "hearsay/files/whole";
// A question that every daemon answers itself, to whoever may read: whom it is linked with.
inline constexpr const char* kLinksTopic = "hearsay/links";
// Another one: its table of programs. The payload is a pattern of the topics that are of interest.
inline constexpr const char* kClientsTopic = "hearsay/clients";
// The key of the tag that a host has while it is draining.
inline constexpr const char* kDrainingTag = "hearsay.draining";
// Followed by the name of a queue group: the topic on which its hosts talk, and the key of the
// value by which each belongs to it. So one ACL on this name says who may join.
inline constexpr std::string_view kGroupPrefix = "hearsay/group/";
// The same for a durable queue.
inline constexpr std::string_view kQueuePrefix = "hearsay/queue/";
// Behind the key of a group or queue: the value in which a host tells its counts.
inline constexpr std::string_view kStateSuffix = "/state";
// The value of a host that holds no queue any more. No queue can have that name.
inline constexpr const char* kRetiredKey = "hearsay/queue/!retired";
// The headers that say more about a job. The first two are seconds after its publishing.
inline constexpr const char* kDelayHeader = "hearsay-delay";
inline constexpr const char* kExpiresHeader = "hearsay-expires";
inline constexpr const char* kJobIdHeader = "hearsay-job-id";
inline constexpr std::size_t kJobIdSizeMax = 200;
// Jobs with the same key run one at a time, in the order of their stamps.
inline constexpr const char* kJobKeyHeader = "hearsay-job-key";
inline constexpr const char* kJobStampHeader = "hearsay-job-stamp";
inline constexpr const char* kOwnTopics = "hearsay/*";
// This prefix and the name form the topic of a queue that was created without patterns. It is not
// among kOwnTopics, since holders of 0.6.0 store no job on those.
inline constexpr std::string_view kJobTopicPrefix = "hearsay-jobs/";

// Its value says where hearsay-files listens: "PORT KEY", and maybe more behind a space.
inline constexpr const char* kFilesKey = "hearsay/files";
inline constexpr const char* kCheckerKey = "services";
inline constexpr std::string_view kServicePrefix = "service/";
inline constexpr const char* kServiceKeys = "service*";  // matches both of the above
inline constexpr std::string_view kDutyPrefix = "duty/";
inline constexpr const char* kDutyKeys = "duty/*";

// Questions that start privileged work on every selected host, or follow it.
constexpr bool is_service_topic(std::string_view topic) {
    return topic == kRunTopic || topic == kOffersTopic;
}

// Questions that no program gets, as the daemon answers them.
constexpr bool is_daemon_topic(std::string_view topic) {
    return topic == kLinksTopic || topic == kClientsTopic;
}

// Topics and keys of groups and queues, which are the daemon's own.
constexpr bool is_dispatch_topic(std::string_view topic) {
    return topic.starts_with(kGroupPrefix) || topic.starts_with(kQueuePrefix);
}

// The id of the queued run that a message on this topic cancels.
constexpr std::optional<std::string_view> run_cancelled_by(std::string_view topic) {
    if (!topic.starts_with(kReportPrefix)) return std::nullopt;
    topic.remove_prefix(std::string_view(kReportPrefix).size());
    if (!topic.ends_with(kCancelSuffix)) return std::nullopt;
    return topic.substr(0, topic.size() - std::string_view(kCancelSuffix).size());
}

// Keys that a service sets again whenever they change.
constexpr bool is_service_key(std::string_view key) {
    return key == kCheckerKey || key == kFilesKey;
}

}  // namespace hearsay::api
