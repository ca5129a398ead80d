#include "daemon/api/answers/view.h"

#include <array>
#include <map>

#include "config/text/endpoint.h"
#include "config/text/range.h"
#include "daemon/messaging/hosts/draining.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/node/delivery_findings.h"

namespace hearsay::host {
namespace {

using gossip::Counter;
using Labels = std::map<crypto::NodeId, std::string>;

std::optional<Duration> from_ms(std::optional<std::int64_t> ms) {
    if (!ms) return std::nullopt;
    return std::chrono::milliseconds(*ms);
}

template <typename Item>
api::Texts texts_of(const std::vector<Item>& items) {
    api::Texts texts;
    texts.reserve(items.size());
    for (const Item& item : items) texts.push_back(config::to_text(item));
    return texts;
}

std::string label_or_name(const Labels& labels, const crypto::NodeId& id, const std::string& name) {
    const auto label = labels.find(id);
    return label == labels.end() ? name : label->second;
}

std::optional<api::Scan> scan_of(const gossip::ScanSnapshot& scan) {
    if (scan.ranges.empty()) return std::nullopt;
    return api::Scan{texts_of(scan.ranges), scan.addresses,  scan.tried,    scan.answered,
                     scan.passes,           scan.is_running, scan.next_pass};
}

api::MemberCounts counts_of(const gossip::Snapshot& snapshot) {
    std::array<std::uint64_t, 4> counts{};
    for (const auto& member : snapshot.members) ++counts[static_cast<std::size_t>(member.state)];
    return {counts[0], counts[1], counts[2], counts[3]};
}

api::Tables tables_of(const NodeStatus& node, const gossip::Snapshot& snapshot) {
    return {snapshot.batches_stored,
            snapshot.bytes_stored,
            snapshot.streams,
            snapshot.dedup_entries,
            snapshot.verifications_pending,
            node.receive_buffer,
            node.receive_dropped,
            node.loop_lag_max,
            from_ms(snapshot.clock_offset_ms)};
}

api::KeptUse use_of(const gossip::KeptUse& use) {
    return {.messages = use.messages,
            .bytes = use.bytes,
            .bytes_max = use.bytes_max,
            .own_messages = use.own_messages,
            .own_messages_max = gossip::KeptUse::kShareMessages,
            .own_bytes = use.own_bytes,
            .own_bytes_max = gossip::KeptUse::kShareBytes,
            .payload_max = gossip::KeptMessage::kPayloadSizeMax};
}

api::Sockets sockets_of(const NodeStatus& node) {
    const UdpSocketCounts& counts = node.sockets;
    return {node.sends_together,      node.receives_together, counts.sent,
            counts.sent_together,     counts.send_calls,      counts.send_dropped,
            counts.send_failed,       counts.send_too_large,  counts.received,
            counts.received_together, counts.receive_calls,   counts.too_large};
}

api::Waiting waiting_of(const gossip::Snapshot& snapshot) {
    static constexpr std::array kReasons{"rate", "others", "large", "link"};
    const gossip::WaitingSnapshot& waiting = snapshot.waiting;
    api::Waiting result;
    if (waiting.reason) result.reason = kReasons[static_cast<std::size_t>(*waiting.reason)];
    if (waiting.member) result.label = labels_of(snapshot)[*waiting.member];
    result.slowed = slowed_text(snapshot);
    result.rate = waiting.rate;
    result.debt = waiting.debt;
    for (const auto& topic : waiting.topics)
        result.topics.push_back({topic.topic, topic.messages, topic.bytes, topic.age});
    return result;
}

api::Delivery delivery_of(const gossip::Snapshot& snapshot, const config::Flood& flood) {
    Labels labels;
    const auto label = [&](const crypto::NodeId& id) {
        if (labels.empty()) labels = labels_of(snapshot);
        return labels[id].empty() ? crypto::short_text(id) : labels[id];
    };
    const auto labelled = [&](const std::vector<crypto::NodeId>& ids) {
        std::vector<api::LabelledHost> hosts;
        hosts.reserve(ids.size());
        for (const crypto::NodeId& id : ids) hosts.push_back({crypto::to_text(id), label(id)});
        return hosts;
    };
    api::Delivery result;
    result.is_leaf = flood.leaf || snapshot.delivery.auto_leaf;
    if (flood.leaf) result.topics = flood.topics;
    if (const auto& leaf = snapshot.delivery.auto_leaf) {
        result.topics = leaf->topics;
        result.auto_leaf = {leaf->duration, leaf->next_try};
    }
    result.hubs = labelled(snapshot.delivery.hubs);
    for (const auto& loss : snapshot.delivery.losses)
        result.losses.push_back(
            {crypto::to_text(loss.publisher), label(loss.publisher), loss.batches, loss.age});
    for (const auto& slow : snapshot.delivery.slow_hosts)
        result.slow_hosts.push_back({crypto::to_text(slow.host), label(slow.host),
                                     slow.host == snapshot.self, crypto::to_text(slow.reported_by),
                                     slow.rate, slow.duration, slow.is_outrun});
    result.congested_for = snapshot.delivery.congested_for;
    for (const auto& route : snapshot.routing.routes)
        result.routes.push_back({route.topics, labelled(route.readers), labelled(route.holders)});
    return result;
}

template <typename Struct>
void write_or_null(JsonWriter& json, const std::optional<Struct>& part) {
    json.raw(part ? api::to_json(*part) : "null");
}

}  // namespace

void ApiRates::sample(const gossip::Counters& counters, Instant now) {
    older_ = newer_;
    newer_ = {counters, now};
}

api::Rates ApiRates::until(const gossip::Counters& counters, Instant now) const {
    const Sample before = older_ ? *older_ : newer_.value_or(Sample{counters, now});
    const Duration over = now - before.at;
    const auto rate = [&](Counter counter) {
        // Counters begin anew with the network.
        const std::uint64_t then = before.counters[counter];
        const std::uint64_t more = counters[counter] - (then > counters[counter] ? 0 : then);
        const double seconds = std::chrono::duration<double>(over).count();
        return over > Duration::zero() ? static_cast<double>(more) / seconds : 0;
    };
    return {over,
            rate(Counter::datagrams_received),
            rate(Counter::datagrams_sent),
            rate(Counter::bytes_received),
            rate(Counter::bytes_sent),
            rate(Counter::messages_delivered),
            rate(Counter::messages_published)};
}

api::Status status_of(const NodeFacts& facts, const config::Flood& flood, Instant now) {
    const NodeStatus& node = facts.status;
    const gossip::Snapshot& snapshot = facts.snapshot;
    api::Status status;
    status.daemon = {crypto::to_text(node.id),
                     crypto::short_text(node.id),
                     node.name,
                     node.version,
                     utc_text(node.started_wall.ms),
                     now - node.started,
                     texts_of(node.bound),
                     snapshot.epoch};
    status.network = network_of(node);
    status.links = snapshot.links.size();
    status.members = counts_of(snapshot);
    status.is_sole_member = facts.is_sole_member;
    status.scan = scan_of(snapshot.scan);
    for (std::size_t i = 0; i < gossip::kCounterCount; ++i) {
        const auto counter = static_cast<Counter>(i);
        status.counters.emplace_back(name_of(counter), snapshot.counters[counter]);
    }
    status.tables = tables_of(node, snapshot);
    status.kept = use_of(snapshot.kept);
    status.waiting = waiting_of(snapshot);
    status.sockets = sockets_of(node);
    status.delivery = delivery_of(snapshot, flood);
    status.needs_recovery_line = facts.keeping.needs_recovery_line;
    for (const auto& host : facts.keeping.hosts)
        if (host.is_keeper) status.kept_by.push_back(host.name);
    return status;
}

api::Finding listed_finding(const Finding& finding) {
    return {std::string(finding.code), std::string(name_of(finding.severity)), finding.text,
            finding.commands, finding.is_advice};
}

api::Health health_of(const std::vector<Finding>& findings) {
    api::Health health;
    for (const Finding& finding : findings) {
        health.findings.push_back(listed_finding(finding));
        if (finding.severity != Severity::warning && !finding.is_advice)
            health.sentences.push_back(sentence_of(finding));
    }
    return health;
}

api::MemberState state_of(const gossip::MemberSnapshot& member) {
    return api::from_word<api::MemberState>(name_of(member.state));
}

api::Entries<std::string> entries_of(const std::vector<config::Tag>& tags) {
    api::Entries<std::string> entries;
    for (const config::Tag& tag : tags) entries.emplace_back(tag.key, tag.value);
    return entries;
}

api::Members members_of(const gossip::Snapshot& snapshot) {
    const Labels labels = labels_of(snapshot);
    api::Members reply;
    for (const gossip::MemberSnapshot& member : snapshot.members)
        reply.members.push_back({.id = crypto::to_text(member.id),
                                 .short_id = crypto::short_text(member.id),
                                 .name = member.name,
                                 .label = label_or_name(labels, member.id, member.name),
                                 .is_self = member.is_self,
                                 .is_linked = member.is_linked,
                                 .state = state_of(member),
                                 .addresses = texts_of(member.addresses),
                                 .tags = entries_of(member.tags),
                                 .version = member.software,
                                 .epoch = member.epoch,
                                 .is_leaf = member.is_leaf,
                                 .is_auto_leaf = member.is_auto_leaf,
                                 .is_draining = has_draining_tag(member.tags),
                                 .age = member.age,
                                 .last_heard = member.last_heard,
                                 .rtt = member.rtt,
                                 .clock_offset = from_ms(member.clock_offset_ms)});
    return reply;
}

api::Links links_of(const gossip::Snapshot& snapshot) {
    const Labels labels = labels_of(snapshot);
    api::Links reply;
    for (const gossip::LinkSnapshot& link : snapshot.links)
        reply.links.push_back({.id = crypto::to_text(link.id),
                               .short_id = crypto::short_text(link.id),
                               .name = link.name,
                               .label = label_or_name(labels, link.id, link.name),
                               .address = config::to_text(link.at),
                               .is_initiator = link.is_initiator,
                               .codec = link.codec,
                               .datagram_size = link.datagram_size,
                               .age = link.age,
                               .idle = link.idle,
                               .rtt = link.rtt,
                               .clock_offset = from_ms(link.clock_offset_ms),
                               .packets_sent = link.packets_sent,
                               .packets_received = link.packets_received,
                               .bytes_sent = link.bytes_sent,
                               .bytes_received = link.bytes_received,
                               .packets_lost = link.packets_lost,
                               .chunks_queued = link.chunks_queued,
                               .packets_in_flight = link.packets_in_flight,
                               .is_slow = link.is_slow,
                               .is_behind_nat = link.is_behind_nat,
                               .interface = link.interface,
                               .local_address =
                                   link.local == Endpoint{} ? "" : config::address_text(link.local),
                               .moves = link.moves});
    for (const gossip::CandidateSnapshot& candidate : snapshot.candidates)
        reply.candidates.push_back({config::to_text(candidate.at), candidate.learnt_from,
                                    candidate.failures, candidate.next_try});
    return reply;
}

void write_scan(JsonWriter& json, const gossip::ScanSnapshot& scan) {
    write_or_null(json.key("scan"), scan_of(scan));
}

std::optional<api::Network> network_of(const NodeStatus& node) {
    if (!node.network) return std::nullopt;
    return api::Network{*node.network, node.network_id, node.network_is_open, node.network_secrets};
}

void write_network(JsonWriter& json, const NodeStatus& node) {
    write_or_null(json.key("network"), network_of(node));
}

}  // namespace hearsay::host
