#include "daemon/node/delivery_findings.h"

#include <algorithm>
#include <set>

#include "config/text/glob.h"
#include "config/text/hint.h"
#include "config/text/toml.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

using SlowHost = gossip::DeliverySnapshot::SlowHost;

// Anything shorter is a burst, or a leaf that is still dialling.
constexpr Duration kLasting = std::chrono::seconds(10);

std::string edit_command(const std::string& what) {
    return config::hint::edit_config() + "   # " + what;
}

std::string rate_text(std::uint32_t rate) { return std::to_string(rate / 1000) + " kB/s"; }

std::string label_or_key(const std::map<crypto::NodeId, std::string>& labels,
                         const crypto::NodeId& id) {
    const auto found = labels.find(id);
    return found == labels.end() || found->second.empty() ? crypto::short_text(id) : found->second;
}

std::string name_list(const gossip::Snapshot& snapshot, const auto& ids) {
    const auto labels = labels_of(snapshot);
    std::vector<std::string> names;
    names.reserve(ids.size());
    for (const crypto::NodeId& id : ids) names.push_back(label_or_key(labels, id));
    return some_of(names);
}

// Each other host once, with who says so: a report may be a lie.
std::vector<std::string> describe_slow_hosts(const gossip::Snapshot& snapshot, bool are_outrun,
                                             Duration at_least) {
    if (snapshot.delivery.slow_hosts.empty()) return {};
    const auto labels = labels_of(snapshot);
    std::set<crypto::NodeId> seen{snapshot.self};
    std::vector<std::string> hosts;
    for (const SlowHost& slow : snapshot.delivery.slow_hosts) {
        if (slow.is_outrun != are_outrun || slow.duration < at_least) continue;
        if (!seen.insert(slow.host).second) continue;
        std::string text = label_or_key(labels, slow.host) + " (" + rate_text(slow.rate);
        if (slow.reported_by != snapshot.self && slow.reported_by != slow.host)
            text += ", reported by " + label_or_key(labels, slow.reported_by);
        hosts.push_back(text + ")");
    }
    return hosts;
}

std::string slow_hosts_text(const std::vector<std::string>& hosts) {
    return "publishing is limited by the bandwidth to " + some_of(hosts);
}

std::string slow_uplink_text(const gossip::Snapshot& snapshot, Duration at_least) {
    for (const SlowHost& slow : snapshot.delivery.slow_hosts)
        if (slow.host == snapshot.self && slow.duration >= at_least)
            return "publishing is limited by this host's own uplink (" + rate_text(slow.rate) + ")";
    return "";
}

std::string receive_less_command(const config::Flood& flood) {
    return edit_command(flood.leaf ? "on a slow link: fewer flood.topics"
                                   : "on a slow link: flood.leaf and flood.topics");
}

void find_losses(const gossip::Snapshot& snapshot, const config::Flood& flood,
                 std::vector<Finding>& findings) {
    if (snapshot.delivery.losses.empty()) return;
    const auto labels = labels_of(snapshot);
    std::set<std::string> publishers;
    std::uint64_t batches = 0;
    Duration age = Duration::max();
    for (const auto& loss : snapshot.delivery.losses) {
        publishers.insert(label_or_key(labels, loss.publisher));
        batches += loss.batches;
        age = std::min(age, loss.age);
    }
    findings.push_back(
        {"messages_missed",
         Severity::error,
         std::to_string(batches) + (batches == 1 ? " batch" : " batches") + " of messages from " +
             some_of({publishers.begin(), publishers.end()}) +
             " never reached this host, most recently " + rounded(age) +
             " ago; subscribers got a gap",
         {"hearsay links   # slow, lossy or recently lost?", receive_less_command(flood)}});
}

void find_slow_hosts(const gossip::Snapshot& snapshot, std::vector<Finding>& findings) {
    const std::string make_leaf = edit_command("there: flood.leaf and flood.topics, then restart");
    if (const auto slow = describe_slow_hosts(snapshot, false, kLasting); !slow.empty()) {
        findings.push_back({"slow_host",
                            Severity::notice,
                            slow_hosts_text(slow) + "; set flood.leaf there to stop that",
                            {make_leaf}});
        if (slow.size() > 1)
            findings.back().commands.push_back(
                edit_command("everywhere, if they share one link: flood.site_tag"));
    }
    if (const auto outrun = describe_slow_hosts(snapshot, true, {}); !outrun.empty())
        findings.push_back({"host_outrun",
                            Severity::notice,
                            "publishing no longer waits for " + some_of(outrun) +
                                ": a host below " + rate_text(gossip::DeliverySnapshot::kRateMin) +
                                " gets gaps instead",
                            {config::hint::sudo() + "hearsay doctor   # there", make_leaf}});
    if (const std::string text = slow_uplink_text(snapshot, kLasting); !text.empty())
        findings.push_back(
            {"slow_uplink", Severity::notice, text, {"hearsay top   # which topics fill it"}});
}

void find_topology_problems(const gossip::Snapshot& snapshot, const config::Flood& flood,
                            std::vector<Finding>& findings) {
    const bool is_settled = std::ranges::any_of(
        snapshot.links, [](const gossip::LinkSnapshot& link) { return link.age >= kLasting; });
    if (flood.leaf && snapshot.delivery.hubs.empty() && is_settled)
        findings.push_back(
            {"no_hub",
             Severity::notice,
             "this leaf has no hub, so it receives and relays all topics: the hosts that it "
             "reaches are leaves, or have no room for another leaf",
             {"hearsay members", config::hint::sudo() + "hearsay connect HOST   # a full host"}});
    if (!flood.site_tag.empty() && !snapshot.members.empty() &&
        std::ranges::count(snapshot.members.front().tags, flood.site_tag, &config::Tag::key) == 0)
        findings.push_back(
            {"no_site",
             Severity::warning,
             "this host is in no site: it has no tag " + flood.site_tag + " (flood.site_tag)",
             {edit_command("node.tags")}});
}

void find_hub_shortage(const gossip::Snapshot& snapshot, std::vector<Finding>& findings) {
    constexpr std::size_t kEach = gossip::DeliverySnapshot::kLeavesPerHub;
    std::size_t leaves = 0;
    std::size_t hubs = 0;
    for (const gossip::MemberSnapshot& member : snapshot.members) {
        if (member.state != gossip::MemberState::alive) continue;
        ++(member.is_leaf ? leaves : hubs);
    }
    // Each leaf wants two hubs. Without any, it has the finding no_hub.
    if (hubs == 0 || leaves * std::min<std::size_t>(hubs, 2) <= hubs * kEach) return;
    const std::size_t needed = (2 * leaves + kEach - 1) / kEach;
    findings.push_back(
        {"few_hubs",
         Severity::notice,
         std::to_string(leaves) + " leaves need " + std::to_string(needed) +
             " full hosts as hubs, and have " + std::to_string(hubs) +
             (leaves > hubs * kEach ? ": some may have no hub and miss messages"
                                    : ": some may be without a hub when one fails"),
         {"hearsay members", edit_command("on a leaf with a fast link: flood.leaf = false")},
         true});
}

void find_full_tables(const NodeFacts& facts, std::vector<Finding>& findings) {
    if (facts.has_evicted_streams)
        findings.push_back({"streams_full",
                            Severity::error,
                            "there are more publishers than limits.streams: messages of forgotten "
                            "publishers may be repeated, or missed without a gap",
                            {edit_command("limits.streams, then restart")}});
    // Most are refused because they have expired. Room can be the cause only at these bounds.
    using gossip::KeptUse;
    const KeptUse& use = facts.snapshot.kept;
    const bool may_be_full = use.bytes >= use.bytes_max || use.bytes >= 2 * KeptUse::kShareBytes ||
                             use.messages >= 2 * KeptUse::kShareMessages;
    if (facts.has_refused_kept && may_be_full && !use.is_short_of_room)
        findings.push_back({"kept_refused",
                            Severity::notice,
                            "durable messages were refused, perhaps because their publisher's "
                            "quota is full: this host may have missed some",
                            {"hearsay kept", "hearsay withdraw ID   # where it was published"}});
}

std::string describe_busy_topics(const gossip::RoutingSnapshot::Advice& busy) {
    const std::string readers = busy.readers == 0   ? "no other host"
                                : busy.readers == 1 ? "1 other host"
                                                    : std::to_string(busy.readers) + " other hosts";
    // A few large messages are busy too.
    const std::string rate =
        busy.messages_per_second == 0 ? "under 1" : std::to_string(busy.messages_per_second);
    return busy.pattern + " (" + rate + "/s, read by " + readers + ")";
}

// The line replaces the one that is there. Patterns are widened only if the key cannot take all.
std::string routed_line(std::vector<std::string> patterns) {
    if (patterns.size() > config::kLeafTopicsMax)
        patterns = config::covering_patterns({patterns.begin(), patterns.end()},
                                             config::kLeafTopicsMax, SIZE_MAX);
    std::string list;
    for (const std::string& pattern : patterns)
        list += (list.empty() ? "" : ", ") + config::toml_string(pattern);
    return "routed = [" + list + "]";
}

}  // namespace

void find_delivery_problems(const NodeFacts& facts, const config::Config& config,
                            std::vector<Finding>& findings) {
    const gossip::Snapshot& snapshot = facts.snapshot;
    find_losses(snapshot, config.flood, findings);
    find_slow_hosts(snapshot, findings);
    if (snapshot.delivery.congested_for >= kLasting)
        findings.push_back(
            {"congested",
             Severity::notice,
             "for " + rounded(snapshot.delivery.congested_for) +
                 " more has been published than this host can receive: messages are late",
             {"hearsay top   # which topics", receive_less_command(config.flood)}});
    find_topology_problems(snapshot, config.flood, findings);
    find_hub_shortage(snapshot, findings);
    find_full_tables(facts, findings);
}

// Each of these links brings its own copy of messages over what is probably one line.
std::optional<Finding> advice_on_sites(const gossip::Snapshot& snapshot,
                                       const config::Flood& flood) {
    constexpr Duration kNearMax = std::chrono::milliseconds(2);
    constexpr Duration kFarMin = std::chrono::milliseconds(10);  // more than Wi-Fi at its best
    constexpr std::uint64_t kBusyRate = 5000;                    // a quiet link has a tenth
    if (!flood.site_tag.empty()) return std::nullopt;
    std::set<crypto::NodeId> leaves;
    for (const gossip::MemberSnapshot& member : snapshot.members)
        if (member.is_leaf) leaves.insert(member.id);
    std::vector<std::string> far;
    bool has_near = false;
    for (const gossip::LinkSnapshot& link : snapshot.links) {
        if (!link.rtt_min || link.age < kLasting || leaves.contains(link.id)) continue;
        has_near |= *link.rtt_min <= kNearMax;
        const auto seconds = static_cast<std::uint64_t>(link.age / std::chrono::seconds(1));
        if (*link.rtt_min >= kFarMin &&
            (link.bytes_sent + link.bytes_received) / seconds >= kBusyRate)
            far.push_back(link.name);
    }
    if (!has_near || far.size() < 2 || leaves.contains(snapshot.self)) return std::nullopt;
    return Finding{"no_sites",
                   Severity::notice,
                   "messages cross a long link once for each of " + some_of(far) +
                       ", and again between other hosts. With sites only two copies cross it",
                   {edit_command("on every host, then restart: [node] tags = { site = \"NAME\" }"),
                    edit_command("and [flood] site_tag = \"site\"")}};
}

std::optional<Finding> advice_on_routes(const gossip::Snapshot& snapshot,
                                        const config::Flood& flood) {
    const gossip::RoutingSnapshot& routing = snapshot.routing;
    if (!flood.routed.empty() && routing.is_short_of_routes)
        return Finding{"routes_used_up",
                       Severity::notice,
                       "this host has used up nearly all of its 63 routes, so further routed "
                       "topics also reach hosts that do not read them. Let the topics that one "
                       "host reads share a prefix, as in user/gateway1/42",
                       {"hearsay status   # lists the routes"},
                       true};
    auto advice = routing.advice;
    // The advice outlasts the reload that has followed it.
    std::erase_if(advice, [&](const gossip::RoutingSnapshot::Advice& busy) {
        return std::ranges::any_of(flood.routed, [&](const std::string& own) {
            return config::glob_covers(own, busy.pattern);
        });
    });
    if (advice.empty()) return std::nullopt;
    std::ranges::stable_sort(advice, std::greater(),
                             &gossip::RoutingSnapshot::Advice::messages_per_second);
    std::vector<std::string> patterns = flood.routed;
    std::vector<std::string> descriptions;
    for (const gossip::RoutingSnapshot::Advice& busy : advice) {
        patterns.push_back(busy.pattern);
        descriptions.push_back(describe_busy_topics(busy));
    }
    return Finding{"not_routed",
                   Severity::notice,
                   "this host sends busy topics to every host, though few read them: " +
                       some_of(descriptions) +
                       ". Routed topics go only to their readers and to holders of spare copies",
                   {edit_command("[flood] " + routed_line(std::move(patterns))),
                    config::hint::reload_daemon()},
                   true};
}

std::string slowed_text(const gossip::Snapshot& snapshot, Duration at_least) {
    if (const auto slow = describe_slow_hosts(snapshot, false, at_least); !slow.empty())
        return slow_hosts_text(slow);
    std::string text = slow_uplink_text(snapshot, at_least);
    const gossip::WaitingSnapshot& waiting = snapshot.waiting;
    if (text.empty() && at_least == Duration::zero() && waiting.member &&
        waiting.reason == gossip::WaitingSnapshot::Reason::link)
        text = "publishing is waiting for capacity on the link to " +
               label_or_key(labels_of(snapshot), *waiting.member);
    return text;
}

std::vector<std::string> uncovered_patterns(const config::Flood& flood,
                                            std::vector<std::string> patterns) {
    std::erase_if(patterns, [&](const std::string& pattern) {
        const auto covers = [&](std::string_view own) { return config::glob_covers(own, pattern); };
        return !flood.leaf || covers(config::kInternalTopics) || covers(config::kDutyTopics) ||
               std::ranges::any_of(flood.topics, covers);
    });
    return patterns;
}

// No reason for `check` to warn: a program may listen for what is addressed to this host.
Finding uncovered_finding(const std::vector<std::string>& patterns) {
    return {"leaf_filter",
            Severity::warning,
            "programs subscribe to " + some_of(patterns) +
                ", which flood.topics does not cover: outside it this leaf receives only durable "
                "messages and those addressed to it",
            {edit_command("flood.topics"), config::hint::reload_daemon()}};
}

std::string unsent_text(const std::map<std::string, std::size_t>& by_topic) {
    if (by_topic.empty()) return "";
    std::size_t count = 0;
    std::vector<std::string> topics;
    for (const auto& [topic, messages] : by_topic) {
        count += messages;
        topics.push_back(topic);
    }
    return std::to_string(count) + (count == 1 ? " message was" : " messages were") +
           " not sent, as no other host took " + (count == 1 ? "it" : "them") +
           " before this one stopped: " + some_of(topics);
}

std::string loss_text(const gossip::MissedBatches& missed) {
    const std::string what = missed.messages == 0
                                 ? "messages that may have been for other hosts"
                                 : "at least " + std::to_string(missed.messages) +
                                       (missed.messages == 1 ? " message" : " messages");
    return what + (missed.was_offline ? " expired while this host was not running"
                                      : " never reached this host");
}

}  // namespace hearsay::host
