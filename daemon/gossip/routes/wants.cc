#include "daemon/gossip/routes/wants.h"

#include <algorithm>
#include <utility>

#include "config/settings/config.h"
#include "config/text/glob.h"

namespace hearsay::gossip {

// Summing up thousands of patterns takes too long for every subscription. Neighbours in the set
// mostly fall under the same wider one.
bool Wants::are_all_read(const std::set<std::string>& patterns) const {
    auto last = wants_.end();
    return std::ranges::all_of(patterns, [&](const std::string& pattern) {
        const auto covers = [&](const auto& want) {
            return want.second.is_read && config::glob_covers(want.first, pattern);
        };
        if ((last != wants_.end() && covers(*last)) ||
            config::glob_covers(config::kInternalTopics, pattern))
            return true;
        last = std::ranges::find_if(wants_, covers);
        // A lone star may be left from the start, when nothing was known of the readers.
        return last != wants_.end() && (last->first != "*" || patterns.contains("*"));
    });
}

void Wants::set_readers(const std::set<std::string>& patterns, Instant since, bool lingers,
                        Instant now) {
    if (patterns.size() > kCountMax && are_all_read(patterns)) return;
    std::set<std::string> read;
    for (const std::string& pattern : patterns)
        if (!config::glob_covers(config::kInternalTopics, pattern)) read.insert(pattern);
    const auto few = config::covering_patterns(read, kCountMax, SIZE_MAX);
    for (const std::string& pattern : few) {
        if (wants_.contains(pattern)) continue;
        Demand demand = demand_covering(pattern);
        demand.add({since, since});
        wants_[pattern].demand = demand;
        ++version_;
    }
    for (auto& [pattern, want] : wants_) {
        const bool was_read = std::exchange(want.is_read, std::ranges::binary_search(few, pattern));
        if (was_read && !want.is_read && lingers) want.until = now + kLinger;
        if (was_read || !want.is_read || since == Instant::min() ||
            want.demand.covers({since, since}))
            continue;
        want.demand.add({since, since});
        ++version_;
    }
    if (!lingers) expire(now);
    limit();
}

bool Wants::add(const std::string& pattern, const Demand& demand, Instant now) {
    if (config::glob_covers(config::kInternalTopics, pattern)) return false;
    Demand known = demand_covering(pattern);
    // The wider pattern may end first, such as the one that stands for unknown readers at a start.
    // A reader that is covered has lost nothing, so its resuming takes back no excuse.
    if (const auto own = wants_.find(pattern); own != wants_.end())
        own->second.demand.add({demand.since, demand.owed_since});
    if (known.covers(demand)) return false;
    known.add(demand);
    Want& want = wants_[pattern];
    want.demand = known;
    want.until = now + kLinger;
    ++version_;
    limit();
    return true;
}

void Wants::note_arrival(std::string_view topic, std::size_t bytes, Instant now) {
    const auto is_matched_by = [&](bool is_read) {
        return std::ranges::any_of(wants_, [&](const auto& one) {
            return one.second.is_read == is_read && config::glob_matches(one.first, topic);
        });
    };
    if (!is_matched_by(false) || is_matched_by(true) ||
        unread_.take(static_cast<double>(bytes), now))
        return;
    for (auto& [pattern, want] : wants_)
        if (config::glob_matches(pattern, topic)) want.until = now;
    expire(now);
}

// A wider and newer pattern may stand for a reader that is still there, as readers are summed up.
bool Wants::is_needed(const std::string& pattern, const Want& want) const {
    return std::ranges::any_of(wants_, [&](const auto& other) {
        return other.second.is_read && !other.second.demand.covers(want.demand) &&
               config::glob_covers(other.first, pattern);
    });
}

void Wants::expire(Instant now) {
    for (auto next = wants_.begin(); next != wants_.end();) {
        auto& [pattern, want] = *next++;
        if (want.is_read || now < want.until) continue;
        if (is_needed(pattern, want)) {
            want.until = now + kLinger;
        } else {
            // Not what has stood for unknown readers at the start.
            if (want.until != Instant::min()) ended_.push_back({pattern, want.demand, now});
            if (ended_.size() > kCountMax) ended_.pop_front();
            wants_.erase(std::prev(next));
            ++version_;
        }
    }
}

void Wants::limit() {
    const auto last_used = [](const auto& one) {
        return one.second.is_read ? Instant::max() : one.second.until;
    };
    while (wants_.size() > 2 * kCountMax)
        wants_.erase(std::ranges::min_element(wants_, {}, last_used));
}

Demand Wants::demand_for(std::span<const std::string> patterns) const {
    Demand demand;
    for (const auto& [own, want] : wants_)
        for (const std::string& pattern : patterns)
            if (config::globs_overlap(own, pattern)) demand.add(want.demand);
    return demand;
}

Demand Wants::demand_covering(std::string_view pattern) const {
    Demand demand;
    for (const auto& [own, want] : wants_)
        if (config::glob_covers(own, pattern)) demand.add(want.demand);
    return demand;
}

Demand Wants::former_demand(std::string_view pattern, Instant at) const {
    Demand demand;
    for (const Ended& one : ended_)
        if (one.demand.since <= at && at <= one.at && config::glob_covers(one.pattern, pattern))
            demand.add({one.demand.since, one.demand.owed_since});
    return demand;
}

std::set<std::string> Wants::patterns() const {
    std::set<std::string> all;
    for (const auto& [pattern, want] : wants_) all.insert(all.end(), pattern);
    return all;
}

}  // namespace hearsay::gossip
