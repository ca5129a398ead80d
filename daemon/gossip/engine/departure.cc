#include "daemon/gossip/engine/departure.h"

#include "daemon/gossip/messages/batch/batch_content.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {

// A host that has only just met a leaf does not know the other members yet.
bool Departure::are_all_others_leaves() const {
    bool are_all = !parts_.membership.all().empty();
    for (const auto& [id, member] : parts_.membership.all())
        are_all &= member.is_gone() || member.has_flag(wire::kFlagLeaf);
    parts_.links.for_each([&](const Link& link) {
        are_all &= link.is_primary_hub || turn_at_ - link.opened_at >= Overlay::kSurplusTime;
    });
    return are_all;
}

// Leaves relay nothing, so this is enough only where there is no full host.
bool Departure::have_leaves_got(StoredBatch& batch) const {
    if (std::ranges::all_of(batch.chunks, &StoredChunk::is_acked_by_leaf)) return true;
    bool is_unwanted = parts_.links.size() > 0;
    parts_.links.for_each([&](const Link& link) {
        is_unwanted &= parts_.filters.version_of(link) != 0 && !parts_.filters.wants(link, batch);
    });
    return is_unwanted;
}

template <typename Visit>
void Departure::for_each_unsent(const Visit& visit) const {
    const bool are_leaves_enough = are_all_others_leaves();
    for (const Stream* const stream : parts_.streams.of_run(core_.self_id, core_.epoch)) {
        for (auto slot = stream->slots.end(); slot != stream->slots.begin();) {
            StoredBatch& batch = parts_.store.at((--slot)->second);
            if (batch.first_from != 0 || batch.is_passed_on()) continue;
            if (!are_leaves_enough || !have_leaves_got(batch)) visit(batch);
        }
    }
}

Departure::Counts Departure::counts_of(const StoredBatch& batch) {
    Bytes body;
    BatchContent content;
    if (!batch.is_mixed() || !content.read(batch, body)) return {{batch.topic, batch.own_messages}};
    Counts counts;
    for (const Section& section : content.sections)
        counts[std::string(section.topic)] += section.end - section.begin;
    return counts;
}

std::map<std::string, std::size_t> Departure::unsent() const {
    Counts counts;
    const auto add = [&](const Counts& more) {
        for (const auto& [topic, count] : more) counts[topic] += count;
    };
    for_each_unsent([&](const StoredBatch& batch) { add(counts_of(batch)); });
    for (const auto& [uid, of_batch] : awaited_)
        if (parts_.store.find(uid) == nullptr) add(of_batch);
    // The stop of an earlier run has reported its own.
    for (const KeptMessage* const message : kept_.unsent())
        if (message->epoch == core_.epoch) ++counts[std::string(message->topic)];
    std::erase_if(counts, [](const auto& topic) { return topic.second == 0; });
    return counts;
}

// Returns whether a living batch is unsent.
bool Departure::note_unsent() {
    std::map<crypto::Uid, Counts> unsent;
    for_each_unsent([&](const StoredBatch& batch) {
        if (auto known = awaited_.extract(batch.uid))
            unsent.insert(std::move(known));
        else
            unsent.emplace(batch.uid, counts_of(batch));
    });
    std::erase_if(awaited_,
                  [&](const auto& each) { return parts_.store.find(each.first) != nullptr; });
    const bool has_unsent = !unsent.empty();
    awaited_.merge(unsent);
    return has_unsent;
}

bool Departure::has_to_wait(bool has_unsent_batch, Instant now) const {
    const bool has_links = parts_.links.size() > 0;
    const bool is_discovering = core_.config.discovery.beacon &&
                                now - parts_.membership.own().started() < kDiscoveryTime;
    if (!has_links && !has_seeds_ && !is_discovering && !overlay_.knows_anybody()) return false;
    // A newer link gets the statement while the goodbye spreads: is_serving().
    bool has_unsent = stated_at_.has_value();
    parts_.links.for_each([&](const Link& link) { has_unsent &= link.opened_at <= stated_at_; });
    return has_unsent || has_unsent_batch || !gate_.is_empty() || !direct_.is_empty() ||
           !routes_.is_empty() || !kept_.unsent().empty();
}

bool Departure::is_serving(Instant now) const {
    bool is_busy = false;
    parts_.links.for_each([&](const Link& link) {
        is_busy |= link.has_chunks_of(flow_of(core_.self_id)) || link.bulk_queued() > 0 ||
                   (stated_at_ && link.has_extras_under_way() && link.is_heard(now));
    });
    return is_busy;
}

// A statement goes to every neighbour at once, and to a later one within some round trips.
void Departure::settle_statement(Instant now) {
    bool is_passed_on = false;
    parts_.links.for_each([&](const Link& link) {
        const bool was_sent =
            link.opened_at <= *stated_at_ || now - link.opened_at >= kDrainTimeMax;
        is_passed_on |= was_sent && link.is_heard(now) && !link.has_extras_under_way();
    });
    if (is_passed_on) stated_at_.reset();
}

void Departure::handle_timeout(Now now) {
    const Instant time = now.monotonic;
    turn_at_ = time;
    if (stated_at_) settle_statement(time);
    if (!is_asked_) return;
    inventory_.hurry();  // what is still queued may never arrive
    if (!drain_until_) {
        drain_until_ = time + kDrainTimeMax;
        if (parts_.links.size() == 0) overlay_.dial_all(time);
    }
    if (time >= look_at_) {
        look_at_ = time + kLookPause;
        const bool has_unsent_batch = note_unsent();
        if (!close_at_ && !has_unsent_batch && gate_.is_empty()) routes_.hand_over(time);
        if (time + kCopyTime >= *drain_until_) routes_.begin_last_copies();
        if (!close_at_ && (time >= *drain_until_ || !has_to_wait(has_unsent_batch, time))) {
            parts_.membership.own().leave();
            close_at_ = time + kGoodbyeTime;
        }
    }
    if (!close_at_) return;
    if (is_serving(time))
        close_at_ = std::max(*close_at_, std::min(time + kGoodbyeTime, *drain_until_));
    if (*close_at_ > time || std::exchange(has_left_, true)) return;
    parts_.links.for_each([&](Link& link) {
        parts_.links.close(link, wire::CloseReason::leaving, "this node left", now);
    });
}

std::optional<Instant> Departure::next_deadline() const {
    if (!is_asked_ || has_left_) return std::nullopt;
    return close_at_.value_or(look_at_);
}

}  // namespace hearsay::gossip
