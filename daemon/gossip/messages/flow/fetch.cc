#include "daemon/gossip/messages/flow/fetch.h"

#include <algorithm>
#include <climits>

#include "base/insist.h"

namespace hearsay::gossip {

Fetch::Source* Fetch::Fetching::source(std::size_t slot) {
    const auto found = std::find_if(sources.begin(), sources.end(),
                                    [&](const Source& source) { return source.slot == slot; });
    return found == sources.end() ? nullptr : &*found;
}

Fetch::Fetching* Fetch::find(const StoredBatch& batch) {
    const ChunkRef name = batch.ref(0);
    const auto found =
        std::find_if(fetches_.begin(), fetches_.end(),
                     [&](const Fetching& fetching) { return fetching.batch == name; });
    return found == fetches_.end() ? nullptr : &*found;
}

bool Fetch::is_full(const crypto::NodeId& charged) const {
    const auto count =
        std::count_if(fetches_.begin(), fetches_.end(),
                      [&](const Fetching& fetching) { return fetching.charged == charged; });
    return static_cast<std::size_t>(count) >= kPerPublisherMax;
}

bool Fetch::has_room(const crypto::NodeId& charged, Instant now, StoredBatch*& stalled) {
    stalled = nullptr;
    std::erase_if(fetches_, [&](const auto& gone) { return store_.find(gone.batch) == nullptr; });
    const bool is_publisher_full = is_full(charged);
    if (!is_publisher_full && fetches_.size() < kFetchesMax) return true;
    const Fetching* oldest = nullptr;
    for (const Fetching& fetching : fetches_) {
        if (is_publisher_full && fetching.charged != charged) continue;
        if (oldest == nullptr || fetching.progress_at < oldest->progress_at) oldest = &fetching;
    }
    if (now - oldest->progress_at < kStalledAfter) return false;
    stalled = store_.find(oldest->batch);
    fetches_.erase(fetches_.begin() + (oldest - fetches_.data()));
    return true;
}

void Fetch::begin(const StoredBatch& batch, const crypto::NodeId& charged, LinkMask sources,
                  Instant now) {
    INSIST(batch.is_large() && find(batch) == nullptr && fetches_.size() < kFetchesMax);
    fetches_.push_back(
        {batch.ref(0), charged, std::vector<std::uint8_t>(batch.chunks.size()), 0, {}, now});
    for (LinkMask rest = sources; rest != 0; rest &= rest - 1)
        if (const Link* link = links_.at(static_cast<std::size_t>(std::countr_zero(rest))))
            add_source(batch, *link, true);
}

void Fetch::add_source(const StoredBatch& batch, const Link& link, bool has_all) {
    Fetching* fetching = find(batch);
    if (fetching == nullptr || fetching->source(link.slot()) != nullptr) return;
    fetching->sources.push_back({.slot = link.slot(), .failures = has_all ? 0U : 1U});
    is_due_ = true;
}

void Fetch::note_chunk(const StoredBatch& batch, std::uint16_t index, const Link& from,
                       Instant now) {
    Fetching* fetching = find(batch);
    if (fetching == nullptr) return;
    if (batch.is_whole()) {
        // Sources answer in turn, so the wants of a message that this one has overtaken were lost.
        for (Fetching& older : std::span(fetches_.data(), fetching)) {
            if (older.charged != fetching->charged || older.progress_at >= batch.stored_at)
                continue;
            for (Source& source : older.sources) {
                const Link* const link = links_.at(source.slot);
                if (link != nullptr && link->backlog_until <= now) free_chunks(older, source);
            }
        }
        fetches_.erase(fetches_.begin() + (fetching - fetches_.data()));
        return;
    }
    fetching->progress_at = now;
    if (const std::uint8_t asked = std::exchange(fetching->asked_of[index], 0); asked != 0) {
        Source& source = *fetching->source(asked - 1U);
        --source.asked;
        is_due_ |= source.asked <= kWindow / 2 && fetching->next < batch.chunks.size();
    }
    Source* source = fetching->source(from.slot());
    if (source == nullptr) return;
    source->heard_at = now;
    if (++source->came < kPiece) return;
    source->came = 0;
    source->piece_since = now;
    source->failures = 0;
}

void Fetch::note_useless(const StoredBatch& batch, std::uint16_t index, const Link& from) {
    Fetching* fetching = find(batch);
    if (fetching == nullptr || fetching->asked_of[index] != from.slot() + 1) return;
    fetching->asked_of[index] = 0;
    --fetching->source(from.slot())->asked;
    fetching->next = std::min<std::size_t>(fetching->next, index);
    is_due_ = true;
}

void Fetch::note_want(const Link& from, const StoredBatch& batch,
                      const wire::WantedChunks& wanted) {
    add_source(batch, from, false);
    if (own_ && *own_ == batch.ref(0) && wanted.last + 1U >= batch.chunks.size()) own_.reset();
}

void Fetch::pass_on(StoredBatch& batch, std::uint16_t index) {
    StoredChunk& chunk = batch.chunks[index];
    LinkMask waiting = std::exchange(chunk.wanted_by, 0) & ~chunk.held_by;
    for (; waiting != 0; waiting &= waiting - 1)
        if (Link* link = links_.at(static_cast<std::size_t>(std::countr_zero(waiting))))
            link->queue_chunk(batch, index);
}

void Fetch::note_published(const StoredBatch& batch, Instant now) {
    own_ = batch.ref(0);
    own_since_ = now;
}

// A neighbour that never asks, or asks and takes nothing, costs kSpreadTime.
bool Fetch::may_publish(Instant now) const {
    if (now - own_since_ >= kSpreadTime) return true;
    bool has_room = true;
    links_.for_each([&](const Link& link) {
        if (!link.is_waited_for()) return;
        // Congestion deals with narrow links.
        const bool is_waited_for = !link.is_stalled(now) && !link.drain().is_narrow(now);
        has_room = has_room && !own_ && (!is_waited_for || link.bulk_queued() <= kWindow);
    });
    return has_room;
}

void Fetch::free_chunks(Fetching& fetching, Source& source) {
    for (std::size_t i = 0; i < fetching.asked_of.size() && source.asked > 0; ++i) {
        if (fetching.asked_of[i] != source.slot + 1) continue;
        fetching.asked_of[i] = 0;
        fetching.next = std::min(fetching.next, i);
        --source.asked;
    }
    is_due_ = true;
}

void Fetch::handle_link_down(std::size_t slot) {
    for (Fetching& fetching : fetches_) {
        Source* source = fetching.source(slot);
        if (source == nullptr) continue;
        free_chunks(fetching, *source);
        fetching.sources.erase(fetching.sources.begin() + (source - fetching.sources.data()));
    }
}

// When it will have failed. The round trip is as the neighbour wants us to see it.
Instant Fetch::due_at(const Source& source) const {
    const Link* link = links_.at(source.slot);
    const Duration round_trip =
        link == nullptr ? Duration::zero() : link->round_trip().value_or(Duration::zero());
    const int doubled = 1 << std::min(source.failures, 5U);
    const Duration patience = std::clamp<Duration>(3 * round_trip, kPatience, kPatienceMax);
    const Instant due =
        std::min(source.heard_at + std::min<Duration>(patience * doubled, kPatienceMax),
                 source.piece_since + kPieceTime * (source.is_relay ? 1 : doubled));
    if (link == nullptr) return due;
    return std::max(due, std::min(link->backlog_until, source.piece_since + kBacklogPatience));
}

void Fetch::choose_relay(Fetching& fetching, Instant now) {
    Duration farthest{};
    for (Source& source : fetching.sources) {
        if (source.is_relay) return;
        const Link* const link = links_.at(source.slot);
        if (link == nullptr) continue;
        source.was_slow |= link->backlog_until > now || source.failures > 0;
        if (source.was_slow) farthest = std::max(farthest, link->round_trip().value_or(Duration{}));
    }
    if (farthest < kPatience) return;
    const Link* relay = nullptr;
    links_.for_each([&](const Link& link) {
        const Source* const source = fetching.source(link.slot());
        const bool is_fit = !link.is_leaf() &&
                            (link.id() < core_.self_id || links_.acts_as_leaf()) &&
                            link.round_trip().value_or(farthest) * kRelayNearerBy < farthest &&
                            (source == nullptr || source->failures < kRelayFailuresMax);
        if (is_fit && (relay == nullptr || link.id() < relay->id())) relay = &link;
    });
    if (relay == nullptr) return;
    add_source(*store_.find(fetching.batch), *relay, false);
    for (Source& source : fetching.sources) free_chunks(fetching, source);
    fetching.source(relay->slot())->is_relay = true;
}

void Fetch::handle_timeout(Instant now) {
    if (fetches_.empty()) return;
    std::erase_if(fetches_, [&](const auto& gone) { return store_.find(gone.batch) == nullptr; });
    for (Fetching& fetching : fetches_) {
        for (Source& source : fetching.sources) {
            if (source.asked == 0 || due_at(source) > now) continue;
            if (++source.failures >= kRelayFailuresMax) source.is_relay = false;
            core_.count(Counter::sources_failed);
            free_chunks(fetching, source);
        }
        choose_relay(fetching, now);
    }
    if (!std::exchange(is_due_, false)) return;
    for (Fetching& fetching : fetches_) ask(fetching, *store_.find(fetching.batch), now);
}

void Fetch::ask(Fetching& fetching, const StoredBatch& batch, Instant now) {
    unsigned least = UINT_MAX;
    for (const Source& source : fetching.sources) least = std::min(least, source.failures);
    const bool has_relay = std::ranges::any_of(fetching.sources, &Source::is_relay);
    std::vector<Source*> asked;
    for (Source& source : fetching.sources)
        if ((has_relay ? source.is_relay : source.failures == least) && source.asked <= kWindow / 2)
            asked.push_back(&source);
    while (!asked.empty()) {
        for (Source* source : asked) {
            const auto piece = take_piece(fetching, batch);
            if (!piece) {
                for (Source* last : asked) send_wants(*last);
                return;
            }
            if (source->asked == 0) {
                source->heard_at = source->piece_since = now;
                source->came = 0;
            }
            for (std::size_t i = piece->first; i <= piece->last; ++i)
                fetching.asked_of[i] = static_cast<std::uint8_t>(source->slot + 1);
            source->asked += piece->last - piece->first + 1U;
            auto& wants = source->wants;
            if (!wants.empty() && wants.back().last + 1 == piece->first)
                wants.back().last = piece->last;
            else
                wants.push_back(*piece);
        }
        std::erase_if(asked, [&](Source* source) {
            if (source->asked + kPiece <= kWindow) return false;
            send_wants(*source);
            return true;
        });
    }
}

// The next chunks that are neither here nor asked for, as far as they are in one row.
std::optional<wire::WantedChunks> Fetch::take_piece(Fetching& fetching, const StoredBatch& batch) {
    const std::size_t count = batch.chunks.size();
    const auto is_open = [&](std::size_t i) {
        return !batch.chunks[i].is_held && fetching.asked_of[i] == 0;
    };
    std::size_t& next = fetching.next;
    while (next < count && !is_open(next)) ++next;
    if (next == count) return std::nullopt;
    const std::size_t first = next;
    while (next < count && next - first < kPiece && is_open(next)) ++next;
    return wire::WantedChunks{batch.uid, static_cast<std::uint16_t>(first),
                              static_cast<std::uint16_t>(next - 1)};
}

void Fetch::send_wants(Source& source) {
    Link* link = links_.at(source.slot);
    for (std::span<const wire::WantedChunks> rest = source.wants; !rest.empty();) {
        wire::Want want;
        want.chunks = rest.first(std::min(rest.size(), wire::kWantedChunksMax));
        rest = rest.subspan(want.chunks.size());
        if (link != nullptr) link->queue_control(want);
        for (const wire::WantedChunks& wanted : want.chunks)
            core_.count(Counter::chunks_wanted, wanted.last - wanted.first + 1U);
    }
    source.wants.clear();
}

std::optional<Instant> Fetch::next_deadline() const {
    if (fetches_.empty()) return std::nullopt;
    if (is_due_) return Instant{};
    std::optional<Instant> next;
    for (const Fetching& fetching : fetches_)
        for (const Source& source : fetching.sources)
            if (source.asked > 0) next = earliest(next, due_at(source));
    return next;
}

void Fetch::check_invariants() const {
    INSIST(fetches_.size() <= kFetchesMax);
    for (const Fetching& fetching : fetches_) {
        std::array<std::size_t, kLinksMax + 1> asked{};
        for (const std::uint8_t place : fetching.asked_of) ++asked[place];
        std::size_t known = 0;
        for (const Source& source : fetching.sources) {
            INSIST(source.asked == asked[source.slot + 1]);
            known += source.asked;
        }
        INSIST(known + asked[0] == fetching.asked_of.size());
    }
}

}  // namespace hearsay::gossip
