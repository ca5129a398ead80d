#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

// What the ACLs of a network mean, for the daemon and for the programs that check them again.
namespace hearsay::config {

// A queued run is answered under this prefix and its id: api::kReportPrefix.
inline constexpr std::string_view kAclReportPrefix = "hearsay/ran/";
// Followed by "ROLE/PATTERN". Such an ACL restricts a role to some topics, where any other
// restricts topics to some roles.
inline constexpr std::string_view kAclLimitPrefix = "hearsay/only/";
// Followed by a pattern. Such an ACL says which roles may answer the requests on those topics.
inline constexpr std::string_view kAclAnswerPrefix = "hearsay/responders/";
// api::kRespondersKey, which a restricted role may always set, so that other hosts know which
// requests a host answers.
inline constexpr std::string_view kAclRespondersKey = "hearsay/answers";
// What a host needs to receive a file, which is its reply to an offer that has passed the ACLs:
// api::kFilesKey, which says only where it listens, and api::kWholeFileTopic, on which it tells its
// own handlers. No ACL applies to that key, nor to that topic on the publisher's own host.
inline constexpr std::string_view kAclFilesKey = "hearsay/files";
inline constexpr std::string_view kAclWholeFileTopic = "hearsay/files/whole";

// api::kRetiredKey, by which a host only declines to store jobs.
inline constexpr std::string_view kAclRetiredKey = "hearsay/queue/!retired";
// api::kGroupPrefix and api::kQueuePrefix. A member's counts go by the ACL of its group or queue.
inline constexpr std::string_view kAclGroupPrefix = "hearsay/group/";
inline constexpr std::string_view kAclQueuePrefix = "hearsay/queue/";

// The values by which daemons route messages: gossip::RouteTable. Programs neither see nor set
// them.
inline constexpr std::string_view kAclRoutingPrefix = "hearsay/route/";
constexpr bool is_routing_key(std::string_view key) { return key.starts_with(kAclRoutingPrefix); }

// The topic by which the ACLs judge a value. None applies to the empty one.
constexpr std::string_view acl_topic_of_key(std::string_view key) {
    constexpr std::string_view kState = "/state";  // api::kStateSuffix
    if ((key.starts_with(kAclGroupPrefix) || key.starts_with(kAclQueuePrefix)) &&
        key.ends_with(kState))
        return key.substr(0, key.size() - kState.size());
    return key == kAclFilesKey || key == kAclRetiredKey || is_routing_key(key) ? "" : key;
}

struct RoleLimit {
    std::string_view role;
    std::string_view pattern;
};
std::string acl_subject(const RoleLimit& limit);
// Points into `subject`. nullopt: it is an ordinary pattern.
std::optional<RoleLimit> role_limit_in(std::string_view subject);
// The pattern of an ACL on answering, which points into `subject`. nullopt: it is another ACL.
std::optional<std::string_view> answered_pattern_in(std::string_view subject);

// What all ACLs together demand of a host that publishes on one topic, or sets one key: a role of
// each ACL that matches, and, if any of its roles is restricted, one whose limits have the topic.
// It points into the ACLs that were added.
class TopicDemands {
public:
    void add(std::string_view subject, const std::vector<std::string>& roles,
             std::string_view topic);
    bool are_met_by(std::span<const std::string> roles) const;
    // The same for topics on which the same hosts may publish.
    std::size_t hash() const;

private:
    std::vector<const std::vector<std::string>*> needed_;
    std::vector<std::string_view> restricted_;
    std::vector<std::string_view> permitted_;  // of the restricted ones
};

// `acls` has pairs of a subject and its roles.
template <typename Acls>
bool acls_allow(const Acls& acls, std::span<const std::string> roles, std::string_view topic) {
    TopicDemands demands;
    for (const auto& [subject, listed] : acls) demands.add(subject, listed, topic);
    return demands.are_met_by(roles);
}

}  // namespace hearsay::config
