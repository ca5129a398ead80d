#include "daemon/gossip/routes/advisor.h"

#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {

std::string_view first_level_of(std::string_view topic) {
    const std::size_t separator = topic.find_first_of("/.");
    return separator == std::string_view::npos ? topic : topic.substr(0, separator + 1);
}

// A mixed batch counts for its first topic, which makes it a sample.
void RouteAdvisor::note_flooded(const Draft& draft, Instant now) {
    if (membership_.alive_count() < kHostsMin) return;
    if (now - window_since_ >= kWindow) end_window(now);
    const std::string_view topic = draft.topic;
    const std::string_view name = first_level_of(topic);
    auto found = families_.find(name);
    if (found == families_.end()) {
        if (families_.size() == kFamiliesMax) return;
        found = families_.emplace(name, Family{}).first;
    }
    Family& family = found->second;
    family.has_levels |= name.size() < topic.size();
    ++family.batches;
    family.messages += draft.sizes.size();
    family.bytes += draft.size();
    if (!table_.knows_readers() || family.samples == kSamplesMax) return;
    ++family.samples;
    const auto readers = std::ranges::count_if(table_.hosts(), [&](const RouteTable::Host& host) {
        return host.reads(topic, !draft.letter.empty());
    });
    family.readers = std::max(family.readers, static_cast<std::size_t>(readers));
}

void RouteAdvisor::end_window(Instant now) {
    const Duration span = now - std::exchange(window_since_, now);
    advice_.clear();
    for (const auto& [name, family] : std::exchange(families_, {})) {
        if (span >= 2 * kWindow || (family.batches < kBusyBatches && family.bytes < kBusyBytes))
            continue;
        table_.ask_interests(now);
        // With the publisher, at most half of the hosts.
        if (family.samples == 0 || family.readers > RouteStatement::kMembersMax ||
            2 * (family.readers + 1) > membership_.alive_count())
            continue;
        advice_.push_back({family.has_levels ? name + "*" : name,
                           family.messages * 1000 / whole_ms(span), family.readers});
    }
}

std::vector<RoutingSnapshot::Advice> RouteAdvisor::advice(Instant now) const {
    return now - window_since_ < kShownFor ? advice_ : std::vector<RoutingSnapshot::Advice>();
}

}  // namespace hearsay::gossip
