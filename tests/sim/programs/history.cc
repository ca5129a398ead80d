#include "tests/sim/programs/history.h"

#include "config/text/glob.h"

namespace hearsay::sim {
namespace {

bool matches_any(const std::vector<std::string>& patterns, const std::string& topic) {
    return std::ranges::any_of(
        patterns, [&](const std::string& one) { return config::glob_matches(one, topic); });
}

}  // namespace

Instant MessageHistory::arrival_at(std::size_t host) const {
    const auto found = delivered.find(host);
    return found == delivered.end() ? Instant::max() : found->second.from;
}

bool ReaderHistory::reads(const std::string& topic) const { return matches_any(patterns, topic); }

bool ReaderHistory::wants(const MessageHistory& message) const {
    return reads(message.topic) && message.to.value_or(host) == host;
}

bool History::is_restricted(const MessageHistory& message) const {
    return hosts[message.publisher].is_outcast || matches_any(restricted, message.topic);
}

bool History::is_known(const MessageHistory& message, std::size_t host) const {
    const auto remembers = [&](std::size_t one, Instant since) {
        return !hosts[one].is_outcast && !touches(hosts[one].crashed, since, Instant::max());
    };
    return message.delivered.contains(host) || remembers(message.publisher, message.published) ||
           std::ranges::any_of(message.delivered, [&](const auto& entry) {
               return remembers(entry.first, entry.second.until);
           });
}

// Logs may have been evicted, but they evict nothing else.
bool History::is_held(const MessageHistory& message) const {
    if (!message.lives_long() || message.topic.starts_with("logs/")) return false;
    const auto holds = [&](std::size_t number, Instant since) {
        const HostHistory& host = hosts[number];
        return !host.is_outcast && !is_open(host.leaf) &&
               (message.is_kept() || !touches(host.down, since, Instant::max()));
    };
    return holds(message.publisher, message.published) ||
           std::ranges::any_of(message.delivered, [&](const auto& entry) {
               return holds(entry.first, entry.second.until);
           });
}

bool History::may_be_spared(const MessageHistory& message, const ReaderHistory& reader) const {
    using namespace std::chrono_literals;
    const bool was_reading = std::ranges::any_of(reader.connected, [&](const Period& one) {
        return one.from < message.published && message.published + 1s < one.until;
    });
    return (message.is_routed && !was_reading && !is_held(message)) ||
           touches(hosts[reader.host].leaf, message.published,
                   std::min(message.arrival_at(reader.host), message.expiry()));
}

// The neighbour's first word follows the link by two round trips, unless datagrams are lost.
bool History::is_covered(std::size_t host, Instant time) const {
    using namespace std::chrono_literals;
    const Duration first_word = touches(noise, time - 1s, time) ? 1000ms : 10ms;
    return !touches(hosts[host].unlinked, time - first_word, time);
}

bool History::has_crash(Instant from, Instant until) const {
    return std::ranges::any_of(
        hosts, [&](const HostHistory& host) { return touches(host.crashed, from, until); });
}

bool History::has_fault(Instant from, Instant until) const {
    return touches(cuts, from, until) || touches(noise, from, until) ||
           std::ranges::any_of(
               hosts, [&](const HostHistory& host) { return touches(host.down, from, until); });
}

// The time in which the hosts first meet is no fault.
bool History::is_calm(Instant time) const {
    const Instant from = std::max(time - kCalmAfter, first_fault);
    const auto has_wrong_clock = [&](const HostHistory& host) {
        return touches(host.wrong_clock, from, time);
    };
    return time < from || (!has_fault(from, time) && std::ranges::none_of(hosts, has_wrong_clock));
}

std::string History::describe(Instant time) const {
    if (time == Instant::max()) return "never";
    return "at " + std::to_string((time - began) / std::chrono::milliseconds(1)) + " ms";
}

std::string History::describe(const ReaderHistory& reader) const {
    constexpr std::array kNames{"plain", "resuming", "durable", "worker"};
    return std::string(reader.in_order ? "ordered " : "") +
           kNames.at(static_cast<std::size_t>(reader.kind)) + " reader of " +
           reader.patterns.front() + " on host " + std::to_string(reader.host) + " (begun " +
           describe(reader.began.value_or(Instant::max())) + ")";
}

std::string History::describe(std::size_t number, std::size_t host) const {
    const MessageHistory& message = messages[number];
    return "message " + std::to_string(number) + " (" + message.topic + " of host " +
           std::to_string(message.publisher) + (message.to ? ", addressed" : "") +
           (message.is_routed ? ", routed, " : ", ") + describe(message.published) + " for " +
           std::to_string(message.lifetime / std::chrono::seconds(1)) + " s, on host " +
           std::to_string(host) + " " + describe(message.arrival_at(host)) + ")";
}

}  // namespace hearsay::sim
