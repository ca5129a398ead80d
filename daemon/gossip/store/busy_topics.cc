#include "daemon/gossip/store/busy_topics.h"

#include <algorithm>

namespace hearsay::gossip {

// FNV-1a. It needs no key: a publisher that makes its topics collide harms only those.
TopicKey key_of_topic(std::string_view topic) {
    constexpr std::uint32_t kBasis = 0x811c9dc5;
    constexpr std::uint32_t kPrime = 0x01000193;
    TopicKey key{kBasis, kBasis};
    bool is_number = false;
    for (const char c : topic) {
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        is_number = (c >= '0' && c <= '9') || (is_number && is_letter);
        key.topic = (key.topic ^ static_cast<std::uint8_t>(c)) * kPrime;
        if (!is_number) key.family = (key.family ^ static_cast<std::uint8_t>(c)) * kPrime;
    }
    return key;
}

void BusyTopics::Volumes::add(std::uint32_t name, std::size_t bytes) {
    Set& set = sets[name % sets.size()];
    auto* cell = std::ranges::find(set, name, &Cell::name);
    if (cell == set.end()) {
        cell = std::ranges::min_element(set, {}, &Cell::bytes);
        *cell = {name, 0};
    }
    cell->bytes += static_cast<std::uint32_t>(std::min<std::size_t>(bytes, ~cell->bytes));
    most = std::max<std::uint64_t>(most, cell->bytes);
    total += bytes;
}

void BusyTopics::Volumes::remove(std::uint32_t name, std::size_t bytes) {
    Set& set = sets[name % sets.size()];
    if (auto* const cell = std::ranges::find(set, name, &Cell::name); cell != set.end())
        cell->bytes -= static_cast<std::uint32_t>(std::min<std::size_t>(bytes, cell->bytes));
    total -= bytes;
    removed += bytes;
    if (removed <= total / 8) return;
    most = removed = 0;
    for (const Set& each : sets)
        for (const Cell& cell : each) most = std::max<std::uint64_t>(most, cell.bytes);
}

void BusyTopics::Volumes::halve() {
    for (Set& set : sets)
        for (Cell& cell : set) cell.bytes /= 2;
    most /= 2;
    total /= 2;
}

unsigned BusyTopics::Volumes::steps_below_busiest(std::uint32_t name) const {
    const Set& set = sets[name % sets.size()];
    const auto* const cell = std::ranges::find(set, name, &Cell::name);
    std::uint64_t bytes = cell == set.end() ? 0 : cell->bytes;
    unsigned steps = 0;
    for (; steps < kQuietnessMax && kQuieter * bytes <= most; ++steps) bytes *= kQuieter;
    return steps;
}

// Only one half is lost in a pause, in which a slow host may have held the flood back.
void BusyTopics::note(std::string_view topic, std::size_t bytes, Instant now) {
    if (now - halved_at_ >= kHalfLife) {
        halved_at_ = now;
        topics_.halve();
        families_.halve();
        for (std::uint64_t& noted : bytes_from_step_) noted /= 2;
    }
    const TopicKey key = key_of_topic(topic);
    const unsigned steps = steps_below_busiest(key);
    for (unsigned step = 0; step <= steps; ++step) bytes_from_step_[step] += bytes;
    add(key, bytes);
}

void BusyTopics::add(TopicKey key, std::size_t bytes) {
    topics_.add(key.topic, bytes);
    families_.add(key.family, bytes);
}

void BusyTopics::remove(TopicKey key, std::size_t bytes) {
    topics_.remove(key.topic, bytes);
    families_.remove(key.family, bytes);
}

unsigned BusyTopics::steps_below_busiest(TopicKey key) const {
    const bool are_few = kFewTopics * topics_.most >= topics_.total;
    return std::max(families_.steps_below_busiest(key.family),
                    are_few ? topics_.steps_below_busiest(key.topic) : 0);
}

// Beside a flood on few topics the first step always counts, so that an alarm overtakes it.
unsigned BusyTopics::quietness(TopicKey key) const {
    const unsigned steps = steps_below_busiest(key);
    const bool are_few = kFewTopics * families_.most >= families_.total;
    unsigned counted = are_few ? std::min(steps, 1U) : 0;
    for (unsigned step = counted + 1; step <= steps; ++step)
        if (kRarer * bytes_from_step_[step] <= bytes_from_step_[counted]) counted = step;
    return counted;
}

}  // namespace hearsay::gossip
