#include "tests/sim/load/workload.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <iomanip>
#include <sstream>

#include "base/byte_io.h"
#include "config/text/glob.h"
#include "crypto/hash.h"
#include "crypto/labels.h"
#include "daemon/gossip/messages/repair/auto_leaf.h"

namespace hearsay::sim {

Options ethernet(std::size_t nodes, std::uint64_t seed) {
    Options options;
    options.nodes = nodes;
    options.seed = seed;
    options.faults.datagram_max = kEthernetHeaderSize + kMtu - frame_size(0, true);
    options.faults.delay_mean = options.faults.delay_min;
    options.invariants_every = 16'384;  // each check walks the whole store
    return options;
}

bool is_verbose() { return std::getenv("HEARSAY_SIM_VERBOSE") != nullptr; }

double in_seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

crypto::Random plan_random(std::string_view kind, std::uint64_t seed) {
    INSIST(crypto::initialise());
    const std::string name = std::string(kind) + " plan " + std::to_string(seed);
    return crypto::Random(crypto::Secret(crypto::blake2b({bytes_of(name)}).view()));
}

std::ostream& operator<<(std::ostream& out, const Figures& figures) {
    return out << "accepted " << figures.accepted << " in " << figures.batches << " batches, "
               << figures.rate / 1000 << " kB/s, held back " << figures.held_back << "; delivered "
               << figures.delivered << ", lost " << figures.lost << " (" << figures.silently_lost
               << " silently); p50/p99/max " << figures.p50_ms << "/" << figures.p99_ms << "/"
               << figures.max_ms << " ms";
}

Workload::Workload(Network& network)
    : network_(network), links_lost_before_(network.counter_total(gossip::Counter::links_lost)) {
    network.on_signed = [this](ByteView bytes) { note_signed(bytes); };
    network.on_accepted = [this](Published id) { note_accepted(id); };
    network.object = [this](std::size_t node, const gossip::Delivery& delivery) {
        note_number(node, {{delivery.publisher, delivery.epoch}, delivery.seq});
        return std::nullopt;
    };
}

// ---- publishing

std::size_t Workload::start(const Flow& flow) {
    const std::size_t number = sources_.size();
    INSIST(flow.size >= sizeof(std::uint64_t));
    gossip::Letter letter;
    letter.to = flow.words;
    for (const std::size_t node : flow.to)
        letter.to.push_back(crypto::to_text(network_.node(node).id));
    Source& source = sources_.emplace_back(
        Source{flow, {flow.lifetime}, network_.time() + flow.after + flow.duration});
    source.options.program = static_cast<std::uint8_t>(number % gossip::PublishOptions::kPrograms);
    if (!letter.to.empty()) source.options.letter = letter;
    network_.at(flow.after, [this, number] { offer(number); });
    return number;
}

void Workload::offer(std::size_t number) {
    Source& source = sources_[number];
    const Flow& flow = source.flow;
    if (network_.time() + flow.interval < source.ends)
        network_.at(flow.interval, [this, number] { offer(number); });
    const Node& node = network_.node(flow.publisher);
    if (!node.is_running() || node.is_leaving || node.is_paused) return;
    if (std::exchange(source.process, node.process) != node.process) source.waiting = 0;
    Bytes payload(flow.size, kFiller);
    std::size_t left = flow.burst;
    for (; left > 0 && source.waiting * flow.size < kWindow; --left) {
        const std::uint64_t serial = messages_.size();
        std::memcpy(payload.data(), &serial, sizeof serial);
        // Entered first: it may be accepted within the call.
        messages_.push_back({network_.ledger().size(), number, network_.time()});
        ++source.waiting;
        if (network_.try_publish(flow.publisher, flow.topic, payload, source.options)) continue;
        messages_.pop_back();
        --source.waiting;
        break;
    }
    source.held_back += left;
}

void Workload::kill(std::size_t node, Stop stop) {
    network_.kill(node, stop);
    if (stop != Stop::clean) note_crash(node);
}

void Workload::note_crash(std::size_t node) {
    read_events();
    hosts_[node].joined_at = Instant::max();
    hosts_[node].crashed_at = network_.time();
    hosts_[node].highest.clear();
}

void Workload::note_cut_off(std::size_t node, Duration duration) {
    hosts_.resize(network_.size());
    if (node < hosts_.size()) hosts_[node].cut_off_until = network_.time() + duration;
}

// A publisher that was cut off keeps its message on the way for longer than kJudgedWithin. Then
// other hosts lack it too.
bool Workload::is_on_its_way(const Message& message, std::size_t node) const {
    const Instant recently = network_.time() - kJudgedWithin;
    if (message.accepted_at > recently) return true;
    if (hosts_[flow_of(message).publisher].cut_off_until <= recently) return false;
    for (std::size_t other = 0; other < hosts_.size(); ++other)
        if (other != node && is_owed(other, message) && !is_reported(other, message) &&
            network_.ledger().deliveries(message.id, other) == 0)
            return true;
    return false;
}

void Workload::note_changed(std::size_t node) {
    for (Message& message : messages_)
        if (is_wanted_by(message, node) && is_on_its_way(message, node))
            message.is_wanted[node] = wants(node, sources_[message.flow]);
}

void Workload::set_readers(std::size_t node, std::set<std::string> patterns) {
    network_.set_readers(node, std::move(patterns));
    for (Message& message : messages_)
        if (is_wanted_by(message, node) && !sources_[message.flow].options.letter)
            message.is_wanted[node] = wants(node, sources_[message.flow]);
}

void Workload::add_role(std::size_t node, std::string role) {
    hosts_.resize(network_.size());
    hosts_[node].roles.push_back(std::move(role));
}

// ---- observing

// Only its signed bytes (wire/signed_bytes.h) tell the number of a batch that nobody delivers.
void Workload::note_signed(ByteView signed_bytes) {
    ByteReader reader(signed_bytes);
    const ByteView label = crypto::kBatchLabel.view();
    if (!std::ranges::equal(reader.bytes(label.size()), label)) return;
    reader.fixed<crypto::NetworkId>();
    signed_[crypto::uid_of(signed_bytes)] = {{reader.fixed<crypto::NodeId>(), reader.u64()},
                                             reader.u64()};
}

void Workload::note_accepted(Published id) {
    const auto message = std::ranges::lower_bound(messages_, id, {}, &Message::id);
    if (message == messages_.end() || message->id != id) return;
    message->accepted_at = network_.time();
    message->batch = signed_.at(network_.ledger().id(id).uid);
    --sources_[message->flow].waiting;
    hosts_.resize(network_.size());
    for (std::size_t node = 0; node < network_.size(); ++node)
        message->is_wanted.push_back(wants(node, sources_[message->flow]));
}

void Workload::note_number(std::size_t node, const BatchNumber& number) {
    hosts_.resize(network_.size());
    std::uint64_t& highest = hosts_[node].highest[number.stream];
    highest = std::max(highest, number.seq);
}

void Workload::read_events() {
    hosts_.resize(network_.size());
    for (; events_read_ < network_.noticed().size(); ++events_read_) {
        const Noticed& noticed = network_.noticed()[events_read_];
        const gossip::Event& event = noticed.event;
        Host& host = hosts_[noticed.node];
        if (event.kind == gossip::EventKind::link_up)
            host.joined_at = std::min(host.joined_at, noticed.at);
        if (event.kind != gossip::EventKind::messages_missed) continue;
        const StreamId stream{event.member, event.missed.epoch};
        host.gaps[stream].push_back(event.missed);
        note_number(noticed.node, {stream, event.missed.within.last});
    }
}

// ---- the audit

bool Workload::wants(std::size_t node, const Source& source) const {
    const Node& host = network_.node(node);
    if (const auto& letter = source.options.letter)
        return gossip::is_for({host.id, host.settings.tags, hosts_[node].roles}, *letter);
    const config::Flood& flood = host.settings.config.flood;
    const auto matches = [&](std::string_view pattern) {
        return config::glob_matches(pattern, source.flow.topic);
    };
    return matches(config::kInternalTopics) ||
           (flood.leaf ? std::ranges::any_of(flood.topics, matches)
                       : std::ranges::any_of(host.settings.readers, matches));
}

// Whether others can learn that the message existed: from its publisher, or because some
// host has seen that number or a higher one. A host that crashes forgets what it knew.
bool Workload::is_known(const Message& message) const {
    if (hosts_[sources_[message.flow].flow.publisher].crashed_at < message.accepted_at) return true;
    for (const Host& witness : hosts_) {
        const auto& highest = witness.highest;
        const auto found = highest.find(message.batch.stream);
        if (found != highest.end() && found->second >= message.batch.seq) return true;
    }
    return false;
}

bool Workload::is_owed(std::size_t node, const Message& message) const {
    return message.accepted_at != Instant::max() && network_.is_running(node) &&
           hosts_[node].joined_at < message.accepted_at && is_wanted_by(message, node) &&
           is_known(message);
}

bool Workload::is_reported(std::size_t node, const Message& message) const {
    const auto found = hosts_[node].gaps.find(message.batch.stream);
    return found != hosts_[node].gaps.end() &&
           std::ranges::any_of(found->second, [&](const gossip::MissedBatches& gap) {
               return gap.within.first <= message.batch.seq && message.batch.seq <= gap.within.last;
           });
}

Exemption Workload::excuse_loss(std::size_t node, const Message& message, bool must_arrive) const {
    if (message.accepted_at <= hosts_[node].joined_at) return Exemption::host_not_linked;
    if (!is_known(message)) return Exemption::known_to_nobody;
    if (must_arrive) return Exemption::none;
    if (is_reported(node, message)) return Exemption::host_reported_gap;
    // Over a slow way the neighbour's first word follows the link by up to a second.
    return message.accepted_at < hosts_[node].joined_at + 1s ? Exemption::host_not_linked
                                                             : Exemption::none;
}

std::optional<std::string> Workload::violation(Duration must_arrive_from) {
    read_events();
    for (const Source& source : sources_) {
        const Node& node = network_.node(source.flow.publisher);
        if (source.waiting > 0 && node.is_running() && node.process == source.process)
            return "never accepted: " + source.flow.topic + " of " + node.name();
    }
    exemptions_ = {};
    for (const Message& message : messages_)
        for (std::size_t node = 0; node < hosts_.size(); ++node) {
            if (!network_.is_running(node) || !is_wanted_by(message, node)) continue;
            const bool must_arrive = flow_of(message).lifetime >= must_arrive_from;
            if (exemptions_.judge(Check::host_delivery, excuse_loss(node, message, must_arrive),
                                  network_.ledger().deliveries(message.id, node) == 0))
                return (is_reported(node, message) ? "a gap in place of delivery: "
                                                   : "silent loss: ") +
                       describe(node, message);
        }
    return std::nullopt;
}

std::optional<std::string> Workload::flapping() const {
    std::map<std::size_t, Instant> leaf_at;
    std::set<std::size_t> returned;
    for (const auto& [at, node, event, is_about_running] : network_.noticed()) {
        if (event.kind != gossip::EventKind::member_updated || event.text.empty()) continue;
        if (!event.text.starts_with("this host is now a leaf")) {
            returned.insert(node);
            continue;
        }
        if (returned.erase(node) > 0 && at - leaf_at[node] < gossip::AutoLeaf::kSwitchPause &&
            network_.node(node).process == 1)
            return network_.node(node).name() + " changes its mode too often";
        leaf_at[node] = at;
    }
    return std::nullopt;
}

std::optional<std::string> Workload::settle(Duration limit, Duration must_arrive_from) {
    for (const Source& source : sources_)
        if (source.ends >= network_.time()) network_.run_for(source.ends - network_.time());
    for (Duration waited{};; waited += 1s) {
        auto found = violation(must_arrive_from);
        if (!found || waited >= limit) return found;
        network_.run_for(1s);
    }
}

std::string Workload::describe(std::size_t node, const Message& message) const {
    const Flow& flow = sources_[message.flow].flow;
    const Instant start = network_.time() - network_.elapsed();
    std::ostringstream out;
    out << "node" << node << " (joined at " << in_seconds(hosts_[node].joined_at - start)
        << " s) lacks batch " << message.batch.seq << " of node" << flow.publisher << ", epoch "
        << message.batch.stream.second << ": flow " << message.flow << ", " << flow.topic << ", "
        << flow.size << " bytes, lifetime " << in_seconds(flow.lifetime) << " s, accepted at "
        << in_seconds(message.accepted_at - start) << " s, delivered on "
        << network_.nodes_reached(message.id) << " hosts";
    return out.str();
}

// ---- figures

Figures Workload::figures(std::size_t flow, std::optional<std::size_t> host) {
    read_events();
    const Source& source = sources_[flow];
    Figures result{.held_back = source.held_back};
    std::vector<Duration> latencies;
    std::optional<std::uint64_t> last_seq;
    for (const Message& message : messages_) {
        if (message.flow != flow || message.accepted_at == Instant::max()) continue;
        ++result.accepted;
        if (std::exchange(last_seq, message.batch.seq) != message.batch.seq) ++result.batches;
        if (message.accepted_at < source.ends)
            result.rate += static_cast<double>(source.flow.size) / in_seconds(source.flow.duration);
        for (std::size_t node = 0; node < hosts_.size(); ++node) {
            if (host ? node != *host : node == source.flow.publisher) continue;
            if (const auto at = network_.ledger().first_delivery(message.id, node)) {
                latencies.push_back(*at - message.offered_at);
            } else if (is_owed(node, message)) {
                ++result.lost;
                if (!is_reported(node, message)) ++result.silently_lost;
            }
        }
    }
    result.delivered = latencies.size();
    if (latencies.empty()) return result;
    std::ranges::sort(latencies);
    result.p50_ms = 1000 * in_seconds(latencies[latencies.size() / 2]);
    result.p99_ms = 1000 * in_seconds(latencies[latencies.size() * 99 / 100]);
    result.max_ms = 1000 * in_seconds(latencies.back());
    return result;
}

std::vector<gossip::MissedBatches> Workload::gaps(std::optional<std::size_t> host) {
    read_events();
    std::vector<gossip::MissedBatches> result;
    for (std::size_t node = 0; node < hosts_.size(); ++node)
        for (const auto& [stream, gaps] : hosts_[node].gaps)
            if (!host || node == *host) result.insert(result.end(), gaps.begin(), gaps.end());
    return result;
}

std::string Workload::summary() {
    std::ostringstream out;
    out << std::fixed << std::setprecision(1);
    for (std::size_t flow = 0; flow < sources_.size(); ++flow)
        out << "  node" << sources_[flow].flow.publisher << " " << sources_[flow].flow.topic << ": "
            << figures(flow) << "\n";
    out << "  gaps " << gaps().size() << ", links lost "
        << network_.counter_total(gossip::Counter::links_lost) - links_lost_before_
        << ", hosts outrun " << network_.counter_total(gossip::Counter::hosts_outrun)
        << ", became leaves " << network_.counter_total(gossip::Counter::became_leaf)
        << ", ended at " << in_seconds(network_.elapsed()) << " s\n";
    return out.str();
}

}  // namespace hearsay::sim
