#include "daemon/gossip/messages/flood/forbidden.h"

namespace hearsay::gossip {

std::size_t Forbidden::hash_of_rules() const {
    std::size_t sum = 0;
    keeping_.decisions().for_each(About::topics, [&](const SignedDecision& rule) {
        sum += std::hash<std::string_view>{}(text_of(rule.body));
    });
    return sum;
}

std::size_t Forbidden::hash_of_rights(const crypto::NodeId& publisher, std::size_t rules) const {
    if (!keeping_.is_heard(publisher)) return 0;
    std::string roles;
    for (const std::string& role : keeping_.decisions().roles_of(publisher)) roles += role + ' ';
    return rules + std::hash<std::string>{}(roles);
}

Forbidden::Entry& Forbidden::entry_of(const StreamKey& key, Instant now) {
    auto found = entries_.find(key);
    if (found == entries_.end()) {
        const auto changed_at = [](const auto& entry) { return entry.second.changed_at; };
        if (entries_.size() >= core_.config.limits.streams)
            erase(std::ranges::min_element(entries_, {}, changed_at));
        found = entries_.emplace(key, Entry{hash_of_rights(key.publisher, hash_of_rules())}).first;
    }
    found->second.changed_at = now;
    return found->second;
}

Forbidden::Entries::iterator Forbidden::erase(Entries::iterator entry) {
    range_count_ -= entry->second.numbers.range_count();
    return entries_.erase(entry);
}

// The lowest numbers make room, as they expire first. Each stream may keep one range.
void Forbidden::add(Entry& entry, wire::NumberRange range) {
    RangeSet& numbers = entry.numbers;
    range_count_ -= numbers.range_count();
    numbers.add(range);
    if (numbers.range_count() > 1 && range_count_ + numbers.range_count() > kRangesMax)
        numbers.remove({numbers.begin()->first, numbers.begin()->second});
    range_count_ += numbers.range_count();
}

void Forbidden::add(const StreamKey& key, std::uint64_t seq, Instant now) {
    Entry& entry = entry_of(key, now);
    std::uint64_t first = seq;
    // Allowed and forbidden topics often take turns, which would cost a range for each batch.
    if (const Stream* const stream = streams_.find(key);
        stream != nullptr && !entry.numbers.is_empty() && entry.numbers.highest() < seq) {
        const auto run = stream->settled.next_settled(entry.numbers.highest());
        if (run && run->first == entry.numbers.highest() + 1 && run->last == seq - 1)
            first = run->first;
    }
    add(entry, {first, seq});
}

bool Forbidden::judge(StoredBatch& batch, std::span<const Section> sections, Instant now) {
    const StreamKey key{batch.header.publisher, batch.header.epoch};
    batch.forbidden.clear();
    if (keeping_.is_heard(key.publisher) && keeping_.decisions().count(About::topics) == 0)
        return true;
    for (std::size_t i = 0; i < sections.size(); ++i) {
        if (!keeping_.refusal(key.publisher, sections[i].topic)) continue;
        batch.forbidden.resize(sections.size());
        batch.forbidden[i] = true;
    }
    if (batch.forbidden.empty()) return true;
    entry_of(key, now);
    return std::find(batch.forbidden.begin(), batch.forbidden.end(), false) !=
           batch.forbidden.end();
}

bool Forbidden::allows_more(StoredBatch& batch, std::span<const Section> sections, Instant now) {
    const std::vector<bool> before = batch.forbidden;
    for (std::size_t i = 0; i < sections.size(); ++i)
        if (before[i] && !keeping_.refusal(batch.header.publisher, sections[i].topic))
            batch.forbidden[i] = false;
    entry_of({batch.header.publisher, batch.header.epoch}, now);
    return batch.forbidden != before;
}

std::optional<std::uint64_t> Forbidden::first_allowed(const StreamKey& key,
                                                      std::uint64_t from) const {
    if (!keeping_.is_heard(key.publisher)) return std::nullopt;
    const auto found = entries_.find(key);
    if (found == entries_.end()) return from;
    const auto allowed = found->second.numbers.first_absent({from, UINT64_MAX});
    return allowed ? std::optional(allowed->first) : std::nullopt;
}

RangeSet Forbidden::pass_over(const StreamKey& key, std::uint64_t last, Instant now) {
    Progress& progress = streams_.progress();
    const Progress::Entry& known = *progress.find(key);
    auto hole = known.first_hole();
    if (hole && hole->first <= last && !keeping_.is_heard(key.publisher))
        add(entry_of(key, now), {hole->first, last});
    RangeSet passed;
    const auto found = entries_.find(key);
    while (hole && found != entries_.end()) {
        const auto range = found->second.numbers.first_present({hole->first, last});
        if (!range) break;
        if (known.accounted.first_absent(*range)) passed.add(*range);
        progress.account(key, *range);
        hole = known.first_hole(range->last + 1);
    }
    return passed;
}

std::vector<StreamKey> Forbidden::take_affected(Instant now) {
    std::vector<StreamKey> affected;
    const std::size_t rules = entries_.empty() ? 0 : hash_of_rules();
    for (auto entry = entries_.begin(); entry != entries_.end();) {
        const StreamKey& key = entry->first;
        if (entry->second.rights == hash_of_rights(key.publisher, rules)) {
            ++entry;
            continue;
        }
        streams_.reopen(key, entry->second.numbers, now);
        affected.push_back(key);
        entry = erase(entry);
    }
    return affected;
}

}  // namespace hearsay::gossip
