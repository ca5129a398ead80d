#include "daemon/gossip/messages/publish/mixing.h"

#include "config/text/glob.h"
#include "daemon/gossip/messages/batch/batch_content.h"

namespace hearsay::gossip {

std::vector<crypto::NodeId> Mixing::older_members() const {
    std::vector<crypto::NodeId> older;
    for (const auto& [id, member] : membership_.all())
        if (!member.reads_mixed && !member.is_forgotten && !keeping_.is_out(id))
            older.push_back(id);
    return older;
}

// It begins when this host knows the members and what they read, and does not pause for a later
// exchange, which would make copies of all mixed batches.
bool Mixing::is_on(Instant now) {
    if (!has_begun_ && is_catching_up(core_.sync.values)) return false;
    if (now - looked_at_ >= kLookPause) {
        looked_at_ = now;
        has_older_ = !older_members().empty();
        has_leaf_ = std::ranges::any_of(membership_.all(), [](const auto& entry) {
            const Member& member = entry.second;
            return member.spoken != nullptr && !member.is_gone() &&
                   member.has_flag(wire::kFlagLeaf);
        });
    }
    return !has_older_;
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

void Mixing::note_mixed(const Draft& draft) {
    mixed_until_ = std::max(mixed_until_,
                            draft.created.monotonic + std::chrono::milliseconds(draft.lifetime_ms));
}

// Nobody signs a notice: whoever makes one up costs this node signatures, as any older host does.
void Mixing::handle_notice(MixingNotice notice, Instant now) {
    if (notice.publisher != core_.self_id) {
        Link* const next = links_.towards(notice.publisher, notice.batch);
        if (next != nullptr && next->reads(wire::Extra::mixing_notice) &&
            notice.hops++ < kHopsMax && forwards_.take(1, now))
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
    if (now >= mixed_until_ || is_on(now)) return;
    mixed_until_ = {};
    make_copies();
}

// Newest first.
std::vector<const StoredBatch*> Mixing::take_uncopied() {
    std::vector<const StoredBatch*> mixed;
    for (const Stream* const stream : streams_.of_run(core_.self_id, core_.epoch)) {
        const std::uint64_t copied = std::exchange(copied_to_[stream->key.epoch], stream->top);
        for (auto slot = stream->slots.upper_bound(copied); slot != stream->slots.end(); ++slot)
            if (const StoredBatch& batch = store_.at(slot->second);
                batch.is_mixed() && batch.first_from == 0)
                mixed.push_back(&batch);
    }
    std::ranges::stable_sort(mixed, {}, &StoredBatch::published_at);
    std::ranges::reverse(mixed);
    return mixed;
}

void Mixing::make_copies() {
    std::size_t messages = 0;
    std::size_t bytes = 0;
    Bytes body;
    BatchContent content;
    for (const StoredBatch* const batch : take_uncopied()) {
        if (messages >= kCopiedMessagesMax || bytes >= kCopiedBytesMax) return;
        if (!content.read(*batch, body)) continue;
        messages += content.payloads.size();
        bytes += body.size();
        const wire::BatchHeader& header = batch->header;
        const Now created{batch->deadline - std::chrono::milliseconds(header.lifetime_ms),
                          {header.created_ms}};
        std::vector<Draft> copies;
        for (const Section& section : content.sections) {
            if (copies.empty() || copies.back().topic != section.topic)
                copies.push_back(
                    {.topic = std::string(section.topic),
                     .lifetime_ms = header.lifetime_ms,
                     .created = created,
                     .letter = {content.letter_bytes.begin(), content.letter_bytes.end()},
                     .is_urgent = batch->is_urgent,
                     .is_copy = true});
            for (std::size_t i = section.begin; i < section.end; ++i)
                copies.back().add(content.payloads[i]);
        }
        std::move(copies.rbegin(), copies.rend(), std::front_inserter(copies_));
    }
}

std::optional<Draft> Mixing::take_copy(Instant now) {
    while (!copies_.empty()) {
        Draft copy = std::move(copies_.front());
        copies_.pop_front();
        if (now < copy.created.monotonic + std::chrono::milliseconds(copy.lifetime_ms)) return copy;
    }
    return std::nullopt;
}

}  // namespace hearsay::gossip
