#include "daemon/gossip/messages/publish/mixing.h"

#include "config/text/glob.h"

namespace hearsay::gossip {

// It begins when this host knows the ACLs, on which the groups depend, and does not pause for a
// later exchange.
bool Mixing::is_on(Instant now) {
    if (!has_begun_ && is_catching_up(core_.sync.values)) return false;
    look_at_members(now);
    return true;
}

bool Mixing::is_common(std::uint64_t feature, Instant now) {
    look_at_members(now);
    return (common_features_ & feature) != 0;
}

void Mixing::look_at_members(Instant now) {
    if (now - looked_at_ < kLookPause) return;
    looked_at_ = now;
    has_leaf_ = false;
    common_features_ = membership_.own().says().features;
    for (const auto& [id, member] : membership_.all()) {
        if (member.spoken == nullptr || member.is_gone()) continue;
        has_leaf_ |= member.has_flag(wire::kFlagLeaf);
        common_features_ &= member.presence().features;
    }
}

std::optional<std::uint64_t> Mixing::group_of(const Draft& draft) {
    if (!draft.letter.empty() && Letter::Kind{draft.letter[0]} != Letter::Kind::message)
        return std::nullopt;
    // Every leaf gets these.
    if (config::glob_matches(config::kInternalTopics, draft.topic) ||
        config::glob_matches(config::kDutyTopics, draft.topic))
        return std::nullopt;
    return keeping_.hash_of_rights(draft.topic) + hash_of_patterns(draft.topic) +
           (draft.has_jobs ? 1 + draft.job_group : 0);
}

// Remembered, as each batch that leaves asks about all that wait: where a thousand leaves have a
// topic each, that would be a million matches for one signature.
std::uint64_t Mixing::hash_of_patterns(const std::string& topic) {
    if (patterns_.empty()) return 0;
    if (matched_.size() >= kMatchedMax) matched_.clear();
    const auto [entry, is_new] = matched_.try_emplace(topic);
    constexpr std::uint64_t kPrime = 0x100000001b3;  // of FNV
    for (std::size_t i = 0; is_new && i < patterns_.size(); ++i)
        if (config::glob_matches(patterns_[i].text, topic))
            entry->second = (entry->second + i + 1) * kPrime;
    return entry->second;
}

// Nobody signs a notice: whoever makes one up only costs this node signatures.
void Mixing::handle_notice(MixingNotice notice, Instant now) {
    if (notice.publisher != core_.self_id) {
        Link* const next = links_.towards(notice.publisher, notice.batch);
        if (next != nullptr && notice.hops++ < kHopsMax && forwards_.take(1, now))
            next->queue_extra(wire::Extra::mixing_notice, encode_mixing_notice(notice));
        return;
    }
    for (std::string& text : notice.patterns) {
        if (std::ranges::count(patterns_, text, &Pattern::text) > 0) continue;
        if (patterns_.size() == kPatternsMax) patterns_.pop_front();
        patterns_.push_back({std::move(text), now + kPatternLifetime});
        matched_.clear();
    }
}

void Mixing::handle_timeout(Instant now) {
    has_begun_ |= !is_catching_up(core_.sync.values);
    while (!patterns_.empty() && patterns_.front().until <= now) {
        patterns_.pop_front();
        matched_.clear();
    }
}

}  // namespace hearsay::gossip
