#include "daemon/gossip/messages/repair/repair.h"

#include <cmath>

#include "base/insist.h"

namespace hearsay::gossip {

Repair::Repair(Core& core, MessageParts parts, const Intake& intake, Spread& spread,
               Refetch& refetch)
    : core_(core),
      parts_(parts),
      intake_(intake),
      spread_(spread),
      refetch_(refetch),
      answers_(core),
      records_(core, parts.links, parts.store, parts.records, parts.membership, answers_) {}

bool Repair::Asking::is_full() const {
    std::size_t streams = 0;
    for (std::size_t i = 0; i < ranges.size(); ++i)
        if (i == 0 || ranges[i].first != ranges[i - 1].first) ++streams;
    return ranges.size() >= wire::kRangesPerFrameMax || streams >= wire::kStreamsPerFrameMax ||
           chunks.size() >= wire::kWantedChunksMax;
}

void Repair::handle_link_up(Link& link, Instant now) {
    peers_[link.slot()] = {};
    answers_.handle_link_up(link.slot());
    records_.handle_link_up(link, now);
    tell_streams(link, now);
    tell_at_ = std::min(tell_at_, now + kTellInterval);
    if (!is_behind(link)) return;
    peers_[link.slot()].retell_at = now + kRetellAfter;
    peers_due_ = std::min(peers_due_, now + kRetellAfter);
}

void Repair::handle_link_down(std::size_t slot) {
    for (const Outstanding& want : peers_[slot].outstanding) {
        const auto asked = asked_.find(want.seq);
        if (asked != asked_.end() && asked->second.slot == slot) asked_.erase(asked);
    }
    peers_[slot] = {};
    refetch_.forget_offers(slot);
    answers_.handle_link_down(slot);
    records_.handle_link_down(slot);
}

// Late rounds first, so that one change is told in different datagrams at different times.
void Repair::tell_streams(Link& link, Instant now) {
    for (std::size_t round = Link::kTellRounds; round-- > 0;) tell_frames(link, round, now);
}

void Repair::tell_frames(Link& link, std::size_t round, Instant now) {
    for (int frame = 0; frame < 4 && tell_round(link, round, now); ++frame) continue;
}

bool Repair::tell_round(Link& link, std::size_t round, Instant now) {
    constexpr std::size_t kLast = Link::kTellRounds - 1;
    if (!is_behind(link)) return false;
    if (round == kLast && link.echoed_at() <= link.told_but_last_at) return false;
    const std::uint64_t until = round == 0 ? parts_.streams.newest_change() : link.told[round - 1];
    std::array<wire::NumberRange, wire::kRangesPerFrameMax> ranges;
    std::vector<wire::StreamRanges> streams;
    std::size_t used = 0;
    while (streams.size() < wire::kStreamsPerFrameMax && used < ranges.size()) {
        Stream* stream = parts_.streams.changed_after(link.told[round]);
        if (stream == nullptr || stream->changed > until) {
            link.told[round] = std::max(link.told[round], until);
            break;
        }
        link.told[round] = stream->changed;
        if (stream->whole.is_empty()) continue;
        if (parts_.links.acts_as_leaf() && stream->key.publisher != core_.self_id) continue;
        const std::size_t count = stream->whole.copy_highest(std::span(ranges).subspan(used));
        const auto listed = std::span(ranges).subspan(used, count);
        streams.push_back({stream->key.publisher, stream->key.epoch, stream->whole.lowest() - 1,
                           stream->top, listed});
        used += count;
    }
    if (streams.empty()) return false;
    if (round == kLast - 1) link.told_but_last_at = now;
    wire::Have have;
    have.streams = streams;
    return link.queue_control(have) && link.told[round] < until;
}

void Repair::handle_have(Link& from, const wire::Have& have, Now now) {
    for (const wire::StreamRanges& stream : have.streams) {
        const StreamKey key{stream.publisher, stream.epoch};
        if (from.drain().is_narrow(now.monotonic)) from.drop_chunks_in(stream, parts_.store);
        // A hub sends a leaf none, so it is from before this host became one.
        if (stream.ranges.empty() || !is_source(from, key) || parts_.links.acts_as_leaf()) continue;
        parts_.streams.progress().note_claim(key, stream.ranges.back().last, now.monotonic,
                                             now.monotonic);
        withdraw_offer(from, key, {1, stream.floor});
        for (const wire::NumberRange& range : stream.ranges)
            note_offer(from, key, range, false, now.monotonic);
    }
    records_.handle_have(from, have, now.monotonic);
}

void Repair::handle_backlog(Link& from, Instant now) {
    congested_until_ = now + DrainMeter::kRemembered;
    tell_round(from, 0, now);  // so that it drops what has come by other links
}

bool Repair::is_source(const Link& link, const StreamKey& key) const {
    if (parts_.links.acts_as_leaf()) return !link.is_leaf();
    return !link.is_leaf() || link.id() == key.publisher || core_.is_leaf();
}

void Repair::note_offer(const Link& from, const StreamKey& key, wire::NumberRange range,
                        bool is_overdue, Instant now) {
    refetch_.note_offer(from.slot(), key, range);
    const auto add = [&](wire::NumberRange part, bool is_history) {
        add_offer(from, {key, part, now, now, 0, 0, is_overdue, is_history}, now);
    };
    const bool is_letter = (key.epoch & wire::kLetterEpoch) != 0;
    const bool has_filtered = core_.was_auto_leaf || (is_letter && core_.is_leaf());
    const Progress::Entry* const entry =
        has_filtered ? parts_.streams.progress().find(key) : nullptr;
    if (entry == nullptr) return add(range, false);
    // What was filtered out may be more than the link carries while it lives. It is asked for a
    // little at a time, so that what a reader is owed does not expire behind it.
    if (is_letter) {
        for (auto hole = entry->accounted.first_absent(range); hole;
             hole = hole->last == range.last
                        ? std::nullopt
                        : entry->accounted.first_absent({hole->last + 1, range.last}))
            add(*hole, false);
        if (!core_.is_leaf()) add(range, true);  // letters for others, to relay them
        return;
    }
    const std::uint64_t old = entry->excused_to;
    if (range.last > old) add({std::max(range.first, old + 1), range.last}, false);
    if (range.first <= old) add({range.first, std::min(range.last, old)}, true);
}

void Repair::add_offer(const Link& from, Announced offer, Instant now) {
    const StreamKey& key = offer.key;
    wire::NumberRange& range = offer.range;
    if (range.last - range.first >= kRangeSizeMax) range.first = range.last - kRangeSizeMax + 1;
    const auto first = next_missing(key, range.first);
    if (!first || *first > range.last) return;
    range.first = *first;
    Peer& peer = peers_[from.slot()];
    const auto covers = [&](const Announced& known) {
        return known.range.first <= range.first && range.last <= known.range.last &&
               known.tries <= 1 && known.key == key;
    };
    if (!offer.is_overdue && std::ranges::any_of(peer.announced, covers)) return;
    if (peer.announced.size() >= kAnnouncedMax) peer.announced.pop_front();
    offer.ready_at = now + (is_only_sender(from, now) ? kWantDelay : delay_of(peer, key, now));
    peer.announced.push_back(offer);
    peer.ask_at = earliest(peer.ask_at, offer.ready_at);
    peers_due_ = std::min(peers_due_, offer.ready_at);
}

void Repair::forget_offers() {
    parts_.links.for_each([&](const Link& link) {
        peers_[link.slot()].announced.clear();
        refetch_.forget_offers(link.slot());
    });
}

// Offers are asked for from their low end, so only that end needs cutting.
void Repair::withdraw_offer(const Link& from, const StreamKey& key, wire::NumberRange range) {
    refetch_.withdraw_offer(from.slot(), key, range);
    auto& offers = peers_[from.slot()].announced;
    const auto begins_within = [&](const Announced& offer) {
        return range.first <= offer.range.first && offer.range.first <= range.last &&
               offer.key == key;
    };
    for (Announced& offer : offers)
        if (begins_within(offer) && offer.range.last > range.last)
            offer.range.first = range.last + 1;
    std::erase_if(offers, begins_within);
}

RangeSet Repair::offers(const StreamKey& key, LinkMask from) {
    RangeSet result;
    refetch_.add_expected(key, from, result);
    parts_.links.for_each([&](const Link& link) {
        if ((from & link.mask()) == 0) return;
        for (const Announced& offer : peers_[link.slot()].announced)
            if (offer.key == key) result.add(offer.range);
    });
    return result;
}

bool Repair::is_coming_otherwise(const Link& link, const StreamKey& key, Instant now) const {
    LinkMask queued = 0;
    parts_.links.for_each([&](const Link& each) {
        if (each.backlog_until > now) queued |= each.mask();
    });
    const LinkMask detours = core_.sites.outside & ~core_.sites.trunks;
    const bool is_detour = (detours & link.mask()) != 0;
    if (queued == 0 && !is_detour) return false;
    const LinkMask bringers = parts_.backpressure.bringers(key.publisher, now);
    if (is_detour && (bringers & ~detours) != 0) return true;
    queued &= bringers;
    // Rather one that has queued it already.
    const LinkMask pushing = parts_.links.acts_as_leaf()
                                 ? parts_.filters.primary_hub()
                                 : ~(parts_.tree.pruned(key.publisher) | detours);
    if ((queued & pushing) != 0) queued &= pushing;
    return queued != 0 && static_cast<std::size_t>(std::countr_zero(queued)) != link.slot();
}

// The first seq at or after `from` that is not settled, forbidden or left to Refetch, if any.
std::optional<std::uint64_t> Repair::next_missing(const StreamKey& key, std::uint64_t from) const {
    const Stream* const stream = parts_.streams.find(key);
    while (const auto seq = parts_.forbidden.first_allowed(key, from)) {
        if (stream == nullptr || !stream->settled.is_settled(*seq)) {
            const auto other = refetch_.first_other(key, *seq);
            if (!other || other == seq) return other;
            from = *other;
            continue;
        }
        const auto gap = stream->settled.next_missing(*seq);
        const std::uint64_t top = std::max(*seq, stream->settled.top());
        if (!gap && top == UINT64_MAX) break;
        from = gap ? gap->first : top + 1;
    }
    return std::nullopt;
}

void Repair::settle_outstanding(Peer& peer, std::size_t slot, Instant now) {
    // Asked in order, so mostly answered in order; the rest goes when its time is over.
    while (!peer.outstanding.empty()) {
        const auto& [seq, offered_at, until] = peer.outstanding.front();
        const bool is_missing = intake_.is_missing(seq.first, seq.second);
        if (is_missing && until + kElsewhereFirst > now) return;
        if (is_missing) core_.count(Counter::wants_unanswered);
        if (learn_delay(slot, seq, offered_at, now)) core_.count(Counter::wants_early);
        const auto asked = asked_.find(seq);
        if (asked != asked_.end() && asked->second.slot == slot) asked_.erase(asked);
        peer.outstanding.pop_front();
    }
}

bool Repair::learn_delay(std::size_t slot, const Seq& seq, Instant offered_at, Instant now) {
    const auto& [key, number] = seq;
    const Stream* const stream = parts_.streams.find(key);
    if (stream == nullptr) return false;
    const auto stored = stream->slots.find(number);
    if (stored == stream->slots.end()) return false;
    const StoredBatch& batch = parts_.store.at(stored->second);
    if (batch.first_from == mask_of(slot)) return false;
    // How long another repair took says nothing, and each would slow the next.
    const bool was_pushed = (batch.first_from & parts_.tree.pruned(key.publisher)) == 0;
    Duration delay = was_pushed ? 2 * (batch.stored_at - offered_at) : Duration{};
    if (now < congested_until_ || delay > kWantDelayMax) delay = kWantDelayMax;
    Peer& peer = peers_[slot];
    if (delay > delay_of(peer, key, now)) {
        std::erase_if(peer.delays, [&](const Delay& old) { return old.key == seq.first; });
        if (peer.delays.size() >= kDelaysMax) peer.delays.erase(peer.delays.begin());
        peer.delays.push_back({key, delay, now});
    }
    return true;
}

Duration Repair::delay_of(const Peer& peer, const StreamKey& key, Instant now) const {
    const auto delay = std::ranges::find(peer.delays, key, &Delay::key);
    if (delay == peer.delays.end()) return kWantDelay;
    const Duration calm = std::max(now - std::max(delay->set_at, congested_until_), Duration{});
    const double halvings = std::chrono::duration<double>(calm) / kDelayHalfLife;
    return std::max(kWantDelay,
                    std::chrono::duration_cast<Duration>(delay->length * std::exp2(-halvings)));
}

// What a hub lists is not on its way from another that has sent nothing since it came.
bool Repair::is_only_sender(const Link& hub, Instant now) const {
    bool is_only = parts_.links.acts_as_leaf();
    parts_.links.for_each([&](const Link& link) {
        is_only = is_only && (&link == &hub || link.silence(now) >= LeafFilters::kListAfter);
    });
    return is_only;
}

// A host that has just started hears of messages before it knows its neighbours' sites.
bool Repair::may_be_outside(const Link& link) const {
    return ((core_.sites.outside | core_.sites.unplaced) & link.mask()) != 0;
}

void Repair::ask(Link& link, Peer& peer, Instant now) {
    settle_outstanding(peer, link.slot(), now);
    peer.ask_at.reset();
    looked_ = 0;
    Asking asking;
    std::deque<Announced> kept;
    while (!peer.announced.empty()) {
        if (has_asked_enough(peer) || looked_ >= kLookedMax) {
            peer.ask_at = now + kWantPause;
            break;
        }
        Announced announced = peer.announced.front();
        peer.announced.pop_front();
        const bool is_kept =
            announced.ready_at > now || ask_range(link, peer, announced, asking, now);
        if (is_kept) {
            peer.ask_at = earliest(peer.ask_at, announced.ready_at);
            kept.push_back(announced);
        }
        if (asking.is_full()) {
            send_want(link, asking);
            asking = {};
        }
    }
    // What was not looked at comes first the next time.
    std::move(kept.begin(), kept.end(), std::back_inserter(peer.announced));
    if (!asking.ranges.empty() || !asking.chunks.empty()) send_want(link, asking);
}

// What does not come is asked for again as one window: nothing is added to it meanwhile, and after
// kTriesMax rounds the asking goes on behind it. So neither a liar nor numbers that nobody has any
// more keep this node at one place for ever.
bool Repair::ask_range(Link& link, Peer& peer, Announced& announced, Asking& asking, Instant now) {
    const Stream* stream = parts_.streams.find(announced.key);
    const std::uint64_t last = announced.range.last;
    auto seq = next_missing(announced.key, announced.range.first);
    if (seq && *seq > announced.asked_to) announced.tries = 0;
    if (seq && announced.tries >= kTriesMax && free_at({announced.key, *seq}, link.slot()) <= now) {
        seq = announced.asked_to < last ? next_missing(announced.key, announced.asked_to + 1)
                                        : std::nullopt;
        announced.tries = 0;
    }
    if (!seq || *seq > last) {
        if (announced.asked_to == 0)
            learn_delay(link.slot(), {announced.key, last}, announced.offered_at, now);
        return false;
    }
    announced.range.first = *seq;
    if (may_be_outside(link) && now - announced.offered_at < kWantOutsideDelay) {
        announced.ready_at = now + 5 * kWantDelay;
        return true;
    }
    const auto is_more_owed = [&] {
        const Progress::Entry* const entry = parts_.streams.progress().find(announced.key);
        return now < congested_until_ && entry != nullptr && entry->reported_to() < entry->head;
    };
    if ((!announced.is_overdue && is_coming_otherwise(link, announced.key, now)) ||
        (announced.is_history && is_more_owed())) {
        announced.ready_at = now + kWantRetry;
        return true;
    }
    const std::uint64_t end = announced.tries <= 1 ? last : announced.asked_to;
    // More large messages of one publisher than this node fetches at a time would be dropped again.
    const bool is_held_up = parts_.fetch.is_full(intake_.charged_for(announced.key.publisher));
    const bool is_outside = (core_.sites.outside & link.mask()) != 0 && !announced.is_overdue;
    const RangeSet nearer = is_outside ? offers(announced.key, ~core_.sites.outside) : RangeSet();
    Instant again_at = now + kWantRetry;
    while (seq && *seq <= end && !nearer.contains(*seq)) {
        const bool is_new = stream == nullptr || !stream->slots.contains(*seq);
        if (has_asked_enough(peer, announced.is_history) || ++looked_ >= kLookedMax ||
            asking.is_full() || (is_held_up && is_new)) {
            again_at = now + kWantPause;
            break;
        }
        const Instant free = free_at({announced.key, *seq}, link.slot());
        if (free > now)
            again_at = std::min(again_at, free);
        else if (ask_one(link, peer, {announced.key, *seq}, announced.offered_at, asking, now) &&
                 *seq == announced.range.first)
            ++announced.tries;
        announced.asked_to = std::max(announced.asked_to, *seq);
        seq = *seq == UINT64_MAX ? std::nullopt : next_missing(announced.key, *seq + 1);
    }
    announced.ready_at = again_at;
    return true;
}

// When the neighbour of `slot` may be asked for it. Whoever did not answer comes after the others.
Instant Repair::free_at(const Seq& seq, std::size_t slot) const {
    const auto asked = asked_.find(seq);
    if (asked == asked_.end()) return Instant::min();
    const bool was_asked = asked->second.slot == slot;
    return asked->second.until + (was_asked ? kElsewhereFirst : Duration::zero());
}

bool Repair::ask_one(Link& link, Peer& peer, const Seq& seq, Instant offered_at, Asking& asking,
                     Instant now) {
    if (!add_want(link, seq, asking)) return false;
    repairing_until_ = now + patience_with(link, now);
    asked_[seq] = {link.slot(), repairing_until_};
    peer.outstanding.push_back({seq, offered_at, repairing_until_});
    return true;
}

// The round trip is as the neighbour wants us to see it.
Duration Repair::patience_with(const Link& link, Instant now) {
    return std::clamp<Duration>(3 * link.round_trip().value_or(Duration::zero()),
                                link.backlog_until > now ? kWantRetryMax : kWantRetry,
                                kWantRetryMax);
}

void Repair::refetch(Instant now) {
    Refetch::Sources sources;
    parts_.links.for_each([&](const Link& link) {
        if (!may_be_outside(link)) sources.near |= link.mask();
        if (now - link.opened_at >= kWantOutsideDelay) sources.far |= link.mask();
        if (link.backlog_until > now) sources.backlogged |= link.mask();
    });
    const Refetch::Window window = refetch_.next_window(sources, now < repairing_until_, now);
    refetch_at_ = now + (window.empty() ? kWantRetry : kWantPause);
    for (const auto& [slot, batches] : window) {
        Link& link = *parts_.links.at(slot);
        Asking asking;
        for (Refetch::Batch* const batch : batches) {
            if (batch->ask_at > now || asking.is_full()) continue;
            if (parts_.forbidden.first_allowed(batch->stream, batch->seq) != batch->seq)
                refetch_.withdraw_offer(slot, batch->stream, {batch->seq, batch->seq});
            const bool is_held_up =
                parts_.fetch.is_full(intake_.charged_for(batch->stream.publisher)) &&
                parts_.store.find(batch->uid) == nullptr;
            if (!is_held_up && add_want(link, {batch->stream, batch->seq}, asking))
                batch->ask_at = now + patience_with(link, now);
        }
        if (!asking.ranges.empty() || !asking.chunks.empty()) send_want(link, asking);
    }
}

// False: there is nothing to ask for, or Fetch does that.
bool Repair::add_want(const Link& link, const Seq& seq, Asking& asking) {
    if (!intake_.is_missing(seq.first, seq.second)) return false;
    const Stream* stream = parts_.streams.find(seq.first);
    const StoredBatch* part = nullptr;
    if (stream != nullptr && stream->slots.contains(seq.second))
        part = &parts_.store.at(stream->slots.at(seq.second));
    if (part != nullptr && part->is_large()) {
        parts_.fetch.add_source(*part, link, true);
        return false;
    }
    core_.count(Counter::chunks_wanted);

    if (part != nullptr) {
        const auto count = static_cast<std::uint16_t>(part->chunks.size());
        for (std::uint16_t i = 0; i < count; ++i) {
            if (part->chunks[i].is_held) continue;
            auto& chunks = asking.chunks;
            if (!chunks.empty() && chunks.back().uid == part->uid && chunks.back().last + 1 == i)
                chunks.back().last = i;
            else if (chunks.size() < wire::kWantedChunksMax)
                chunks.push_back({part->uid, i, i});
        }
        return true;
    }
    auto& ranges = asking.ranges;
    if (!ranges.empty() && ranges.back().first == seq.first &&
        ranges.back().second.last + 1 == seq.second)
        ranges.back().second.last = seq.second;
    else
        ranges.push_back({seq.first, {seq.second, seq.second}});
    return true;
}

void Repair::send_want(Link& link, Asking& asking) {
    std::sort(asking.ranges.begin(), asking.ranges.end(), [](const auto& a, const auto& b) {
        return std::tie(a.first, a.second.first) < std::tie(b.first, b.second.first);
    });
    std::vector<wire::NumberRange> ranges;
    for (const auto& [key, range] : asking.ranges) ranges.push_back(range);
    std::vector<wire::StreamRanges> streams;
    for (std::size_t begin = 0; begin < ranges.size();) {
        const StreamKey& key = asking.ranges[begin].first;
        std::size_t end = begin + 1;
        while (end < ranges.size() && asking.ranges[end].first == key) ++end;
        streams.push_back(
            {key.publisher, key.epoch, 0, 0, std::span(ranges).subspan(begin, end - begin)});
        begin = end;
    }
    wire::Want want;
    want.streams = streams;
    want.chunks = asking.chunks;
    link.queue_control(want);
}

void Repair::handle_want(Link& from, const wire::Want& want, Instant now) {
    for (const wire::StreamRanges& stream : want.streams) answer_stream(from, stream, now);
    for (const wire::WantedChunks& wanted : want.chunks) {
        StoredBatch* batch = parts_.store.find(wanted.uid);
        if (batch == nullptr) continue;
        if (batch->is_large()) spread_.note_want(from, *batch, wanted);
        for (std::size_t i = wanted.first; i <= wanted.last && i < batch->chunks.size(); ++i) {
            if (!answers_.take(from, now)) return;
            answer_chunk(from, *batch, i, now);
        }
    }
    records_.answer(from, want.records, now);
}

void Repair::answer_stream(Link& to, const wire::StreamRanges& wanted, Instant now) {
    const Stream* stream = parts_.streams.find({wanted.publisher, wanted.epoch});
    if (stream == nullptr) return;
    for (const wire::NumberRange& range : wanted.ranges) {
        auto slot = stream->slots.lower_bound(range.first);
        for (; slot != stream->slots.end() && slot->first <= range.last; ++slot) {
            StoredBatch& batch = parts_.store.at(slot->second);
            if (!to.has_time_for(batch, now)) {
                if (!answers_.take(to, now)) return;
                continue;
            }
            // Who lacks the header cannot know yet what else there is to ask for.
            const std::size_t count = batch.is_large() ? 1 : batch.chunks.size();
            // The rest of a batch that was cut would be asked for behind all of a backlog.
            if (!answers_.take(to, now, count)) return;
            for (std::size_t i = 0; i < count; ++i) answer_chunk(to, batch, i, now);
        }
    }
}

void Repair::answer_chunk(Link& to, StoredBatch& batch, std::size_t index, Instant now) {
    StoredChunk& chunk = batch.chunks[index];
    if (!chunk.is_held) {
        if (batch.is_large()) chunk.wanted_by |= to.mask();
        return;
    }
    if (to.has_just_sent(batch, static_cast<std::uint16_t>(index), now)) return;
    to.note_wanted(batch, now);
    chunk.held_by &= ~to.mask();  // it would not ask for what it has
    to.queue_chunk(batch, static_cast<std::uint16_t>(index));
    core_.count(Counter::chunks_repaired);
}

// A neighbour that gets what is news by us alone gets it a link later than the others, so soon.
void Repair::schedule_lazy_tells(Instant now) {
    const LinkMask untold = spread_.take_untold();
    parts_.links.for_each([&](const Link& link) {
        Peer& peer = peers_[link.slot()];
        if ((untold & link.mask()) == 0 || peer.tell_at) return;
        peer.tell_at = std::max(now + kTellLazily, peer.told_at + kTellLazilyPause);
        peers_due_ = std::min(peers_due_, *peer.tell_at);
    });
}

void Repair::tend_peers(Instant now) {
    peers_due_ = Instant::max();
    parts_.links.for_each([&](Link& link) {
        Peer& peer = peers_[link.slot()];
        if (peer.ask_at && *peer.ask_at <= now) ask(link, peer, now);
        if (peer.tell_at && *peer.tell_at <= now) {
            peer.tell_at.reset();
            peer.told_at = now;
            tell_round(link, 0, now);
        }
        if (peer.retell_at && *peer.retell_at <= now) {
            peer.retell_at.reset();
            tell_streams(link, now);
        }
        for (const auto& due : {peer.ask_at, peer.tell_at, peer.retell_at})
            peers_due_ = earliest(peers_due_, due);
    });
}

void Repair::handle_timeout(Instant now) {
    if (spread_.has_untold()) schedule_lazy_tells(now);
    if (const LinkMask due = spread_.take_told_with_heartbeat(now))
        parts_.links.for_each([&](Link& link) {
            if ((due & link.mask()) != 0) tell_frames(link, 0, now);
        });
    if (refetch_.has_work() && refetch_at_ <= now) refetch(now);
    if (peers_due_ <= now) tend_peers(now);
    if (tell_at_ <= now) {
        // Not all at once, though all hear of a message at once.
        tell_at_ = now + core_.random.between(kTellInterval * 8 / 10, kTellInterval);
        std::vector<Link*> behind;
        parts_.links.for_each([&](Link& link) {
            if (is_behind(link)) behind.push_back(&link);
        });
        if (!behind.empty()) tell_streams(*behind[core_.random.below(behind.size())], now);
    }
    records_.handle_timeout(now);
}

// It has not been told everything yet. Leaves get listings instead.
bool Repair::is_behind(const Link& link) const {
    return link.service() == Link::Service::all && !link.is_leaf() &&
           link.told.back() < parts_.streams.newest_change();
}

std::optional<Instant> Repair::next_deadline() const {
    if (parts_.links.size() == 0) return std::nullopt;
    if (spread_.has_untold()) return Instant{};
    bool is_one_behind = false;
    parts_.links.for_each([&](const Link& link) { is_one_behind |= is_behind(link); });
    const Instant next = std::min(
        {records_.next_deadline(), peers_due_, refetch_.has_work() ? refetch_at_ : Instant::max()});
    return is_one_behind ? std::min(next, tell_at_) : next;
}

}  // namespace hearsay::gossip
