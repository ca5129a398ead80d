#include "daemon/gossip/messages/repair/gaps.h"

#include "config/text/glob.h"

namespace hearsay::gossip {
namespace {

void remove_settled(const Stream* stream, wire::NumberRange within, RangeSet& numbers) {
    if (stream == nullptr) return;
    const StreamWindow& window = stream->settled;
    numbers.remove({1, window.complete_to()});
    for (auto run = window.next_settled(within.first - 1); run && run->first <= within.last;
         run = window.next_settled(run->last))
        numbers.remove(*run);
}

}  // namespace

void Gaps::Search::update(const Progress::Entry& entry, Instant now) {
    if (heads.empty() || now - heads.back().first >= std::chrono::seconds(1))
        heads.emplace_back(now, entry.head);
    while (heads.size() > 1 && now - heads[1].first >= kReportAfter + kAnswerWait)
        heads.erase(heads.begin());
    const std::uint64_t first = entry.first_owed_hole().value_or(*entry.first_hole()).first;
    if (std::exchange(lowest, first) != first) lowest_since = now;
}

std::uint64_t Gaps::Search::head_at(Instant time) const {
    std::uint64_t result = 0;
    for (const auto& [at, head] : heads)
        if (at <= time) result = head;
    return result;
}

std::optional<Instant> Gaps::next_deadline() const {
    if (progress_.with_holes().empty() || parts_.links.size() == 0) return std::nullopt;
    return tick_at_;
}

void Gaps::handle_timeout(Instant now) {
    if (tick_at_ > now) return;
    std::erase_if(spared_, [&](const auto& one) {
        const Progress::Entry* const entry = progress_.find(one.first);
        return entry == nullptr ||
               !entry->accounted.first_absent({one.second.first, entry->excused_to});
    });
    if (progress_.with_holes().empty() || parts_.links.size() == 0) return searches_.clear();
    tick_at_ = now + kTick;
    limit_ranges(now);
    for (const StreamKey& key : progress_.with_holes())
        searches_[key].update(*progress_.find(key), now);
    pass_over_forbidden(now);
    std::erase_if(searches_, [&](const auto& search) {
        return !progress_.with_holes().contains(search.first);
    });

    std::size_t running = 0;
    std::multimap<Instant, StreamKey> due;  // those that have waited longest go first
    for (auto& [key, search] : searches_) {
        const auto& round = search.round;
        if (round && (round->unanswered() == 0 || now - round->asked_at >= kAnswerWait))
            conclude(key, search, now);
        if (round)
            ++running;
        else
            due.emplace(search.asked_at, key);
    }
    for (const auto& [since, key] : due)
        if (running < kInquiriesMax && inquire(key, searches_[key], now)) ++running;
}

// Not while a decision that allows them may be on its way: they would be lost without a report.
void Gaps::pass_over_forbidden(Instant now) {
    bool is_informed = !parts_.keeping.decisions().limits_nobody();
    parts_.links.for_each([&](const Link& link) {
        if (link.service() == Link::Service::all)
            is_informed = is_informed && parts_.keeping.agrees_with(link);
    });
    if (!is_informed) return;
    for (const auto& [key, search] : searches_) {
        if (!progress_.with_holes().contains(key)) continue;
        const RangeSet passed =
            parts_.forbidden.pass_over(key, search.head_at(now - kInquireAfter), now);
        if (passed.is_empty()) continue;
        deliveries_.note_skipped();
        deliveries_.stop_awaiting(key, passed);
    }
}

std::optional<wire::NumberRange> Gaps::next_page(const Progress::Entry& entry, Pass& pass,
                                                 wire::NumberRange within, Instant now) {
    if (pass.paused_until > now) return std::nullopt;
    const auto hole = entry.first_hole(std::max(pass.next, within.first));
    if (hole && hole->first <= within.last) return wire::NumberRange{hole->first, within.last};
    if (std::exchange(pass.next, 1) != 1) pass.paused_until = now + kPassPause;
    return std::nullopt;
}

// Neighbours have listed those copies already. They are asked again when it is time to give up.
bool Gaps::lacks_only_room(const StreamKey& key, const Search& search, Instant now) const {
    const Refetch& refetch = deliveries_.refetch();
    const Duration stalled_for = now - search.lowest_since;
    if (stalled_for < kOverdueAfter || stalled_for >= kGiveUpAfter) return false;
    const RangeSet* const routed_copies = route_search(key).left_out;
    const auto has_only_copies = [&](wire::NumberRange hole) {
        if (routed_copies != nullptr) return !routed_copies->first_absent(hole);
        return refetch.is_out_of_room() &&
               refetch.first_other(key, hole.first).value_or(UINT64_MAX) > hole.last;
    };
    const Progress::Entry& entry = *progress_.find(key);
    for (auto hole = entry.first_hole(); hole; hole = entry.first_hole(hole->last + 1))
        if (!has_only_copies(*hole)) return false;
    return true;
}

bool Gaps::inquire(const StreamKey& key, Search& search, Instant now) {
    const Progress::Entry& entry = *progress_.find(key);
    if (lacks_only_room(key, search, now)) return false;
    // A leaf gets no Have, so what is older than its links it can find in no other way.
    std::uint64_t old = 0;
    if (core_.is_leaf())
        old = now - hurried_at_ < kInquireAfter ? entry.head
                                                : std::max(entry.excused_to, entry.offline_to);
    // Ordered readers wait for these numbers until they are dated. And neighbours know the dates
    // exactly only while they store the batches.
    old = std::max(old, progress_.undated_to(key));
    const std::uint64_t last = std::max(search.head_at(now - kInquireAfter), old);
    auto page = next_page(entry, search.owed, {entry.first_owed(), last}, now);
    const bool is_excused = !page;
    if (!page) page = next_page(entry, search.excused, {1, std::min(entry.excused_to, last)}, now);
    if (!page) return false;
    search.asked_at = now;
    last_id_ = last_id_ % UINT32_MAX + 1;
    Round& round = search.round.emplace(Round{last_id_, *page, now, is_excused});
    parts_.links.for_each([&](Link& link) {
        if (link.service() == Link::Service::all && repair_.is_source(link, key))
            ask(link, key, round, now);
    });
    return true;
}

void Gaps::ask(Link& link, const StreamKey& key, Round& round, Instant now) {
    const auto send = [&](wire::Extra extra, Bytes bytes, LinkMask& awaited) {
        if (link.queue_extra(extra, std::move(bytes)))
            awaited |= link.mask();
        else
            round.is_incomplete = true;
    };
    const Inquiry inquiry{key, round.id, round.page};
    if ((!round.is_excused || spared_.contains(key)) && link.is_negotiated()) {
        const Duration joined_ago = now - progress_.began_at(now);
        if (const auto asked_us = link.least_peer_clock_us(now))
            send(wire::Extra::checkpoint_request,
                 encode_checkpoint_request({inquiry, joined_ago, *asked_us}),
                 round.awaited_checkpoints);
        else
            round.is_incomplete = true;
    }
    send(wire::Extra::inquiry, encode_inquiry(inquiry), round.awaited);
}

void Gaps::handle_checkpoint(const Link& from, const Checkpoint& checkpoint) {
    const auto search = searches_.find(checkpoint.stream);
    if (search == searches_.end() || !search->second.round) return;
    Round& round = *search->second.round;
    if (round.id != checkpoint.inquiry || (round.awaited_checkpoints & from.mask()) == 0) return;
    round.awaited_checkpoints &= ~from.mask();
    if (StreamTopics* const topics = progress_.topics_of(checkpoint.stream))
        topics->merge(checkpoint.topics);
    if (checkpoint.old_to < round.page.first) return;
    progress_.note_before_join(checkpoint.stream, checkpoint.old_to);
    deliveries_.note_skipped();
}

void Gaps::handle_listing(const Link& from, const Listing& listing, Instant now) {
    using enum Listing::State;
    const StreamKey& key = listing.stream;
    if (!repair_.is_source(from, key)) return;
    Round* round = nullptr;
    std::uint64_t overdue = 0;
    if (listing.inquiry == 0) {
        progress_.note_claim(key, listing.last(), now, now);
    } else {
        const auto found = searches_.find(key);
        if (found == searches_.end() || !found->second.round) return;
        round = &*found->second.round;
        if (round->id != listing.inquiry || (round->awaited & from.mask()) == 0 ||
            listing.runs.front().range.first != round->page.first)
            return;
        round->awaited &= ~from.mask();
        round->page.last = std::min(round->page.last, listing.last());
        round->has_evicted |= listing.has_evicted;
        if (now - found->second.lowest_since >= kOverdueAfter) overdue = found->second.lowest;
    }
    RangeSet unwanted;
    for (const auto& [state, range] : listing.runs) {
        if (state == filtered && core_.was_auto_leaf) progress_.note_spared(key, range, now);
        if (state == held && !parts_.filters.is_too_wide(listing)) {
            repair_.note_offer(from, key, range, false, now);
            if (range.first == overdue)
                repair_.note_offer(from, key, {overdue, overdue}, true, now);
        } else if (state == filtered && parts_.filters.is_current(from, listing)) {
            progress_.account_filtered(key, range);
            deliveries_.note_skipped();
            unwanted.add(range);
        } else if (state == filtered && round == nullptr && core_.is_leaf()) {
            // They are new, and were judged by old tags or an old filter.
            if ((key.epoch & wire::kLetterEpoch) != 0)
                repair_.note_offer(from, key, range, false, now);
            else
                hurry(now);
        }
        if (round == nullptr) continue;
        if (state == absent)
            repair_.withdraw_offer(from, key, range);
        else
            round->obtainable.add(range);
    }
    if (round != nullptr && round->is_excused) deliveries_.stop_awaiting(key, unwanted);
}

// No loss is reported before the new neighbour was asked, which may know its topics. A leaf's new
// hub may replace a dead one, whose answers are not to be waited for.
void Gaps::handle_link_up(Instant now) {
    for (auto& [key, search] : searches_)
        if (search.round && !search.round->is_excused) search.round->is_incomplete = true;
    if (!core_.is_leaf()) return;
    hurry(now);
    for (auto& [key, search] : searches_) search.round.reset();
}

void Gaps::hurry(Instant now) {
    hurried_at_ = now;
    for (auto& [key, search] : searches_) search.owed = {};
}

// A leaf gets all letters for it, and RouteFetcher answers for routes.
bool Gaps::ask_for_spared(Instant since, Instant now) {
    bool is_any_too_old = false;
    for (const auto* each = progress_.changed_after(0); each != nullptr;
         each = progress_.changed_after(each->second.changed)) {
        const auto& [key, entry] = *each;
        RangeSet numbers;
        numbers.add(entry.spared_since(since));
        if (numbers.is_empty() || key.epoch != wire::run_of(key.epoch)) continue;
        is_any_too_old |= now - entry.grown_at >= std::chrono::milliseconds(wire::kLifetimeMsMax);
        parts_.streams.reopen(key, numbers, now);
        Spared& spared = spared_.try_emplace(key, Spared{.asked_at = now}).first->second;
        spared.first = std::min(spared.first, numbers.lowest());
        // A round that is under way has not asked for the topics.
        if (const auto search = searches_.find(key); search != searches_.end())
            search->second.round.reset();
    }
    return is_any_too_old;
}

void Gaps::handle_link_down(std::size_t slot) {
    for (auto& [key, search] : searches_) {
        if (!search.round || (search.round->unanswered() & mask_of(slot)) == 0) continue;
        search.round->awaited &= ~mask_of(slot);
        search.round->awaited_checkpoints &= ~mask_of(slot);
        search.round->is_incomplete = true;
    }
}

void Gaps::conclude(const StreamKey& key, Search& search, Instant now) {
    const Round round = *std::exchange(search.round, std::nullopt);
    (round.is_excused ? search.excused : search.owed).next = round.page.last + 1;
    const bool is_stuck =
        round.page.first == search.lowest && now - search.lowest_since >= kGiveUpAfter;
    const bool have_all_answered = !round.is_incomplete && round.unanswered() == 0;
    const RangeSet coming = still_coming(key, round);
    deliveries_.note_search(key, round.page, coming, have_all_answered, now);
    if (!is_stuck && !have_all_answered) return;

    const Progress::Entry& entry = *progress_.find(key);
    const std::uint64_t last =
        std::min(round.page.last, search.head_at(round.asked_at - kReportAfter));
    RangeSet holes;
    for (auto hole = entry.first_hole(round.page.first); hole && hole->first <= last;
         hole = entry.first_hole(hole->last + 1))
        holes.add({hole->first, std::min(hole->last, last)});
    if (!is_stuck)
        for (const auto& [from, to] : coming) holes.remove({from, to});
    give_up(key, std::move(holes), round.has_evicted || is_stuck, now);
}

// New links were not asked, but their Haves count.
// What is settled would be refused.
RangeSet Gaps::still_coming(const StreamKey& key, const Round& round) {
    LinkMask unasked = 0;
    parts_.links.for_each([&](const Link& link) {
        if (link.opened_at >= round.asked_at) unasked |= link.mask();
    });
    RangeSet coming = repair_.offers(key, unasked);
    const RouteSearch route = route_search(key);
    if (route.searched_to < round.page.last) coming.add({route.searched_to + 1, round.page.last});
    if (route.left_out != nullptr)
        for (const auto& [first, last] : *route.left_out) coming.add({first, last});
    for (const auto& [first, last] : round.obtainable) coming.add({first, last});
    remove_settled(parts_.streams.find(key), round.page, coming);
    return coming;
}

void Gaps::limit_ranges(Instant now) {
    std::size_t count = 0;
    for (const StreamKey& key : progress_.with_holes())
        count += progress_.find(key)->accounted.range_count();
    if (count <= kRangesMax) return;
    const std::size_t share = 1 + kRangesMax / 2 / progress_.with_holes().size();
    for (const StreamKey& key : std::set(progress_.with_holes())) {
        const Progress::Entry& entry = *progress_.find(key);
        RangeSet holes;
        for (auto hole = entry.first_hole();
             hole && holes.range_count() + share < entry.accounted.range_count();
             hole = entry.first_hole(hole->last + 1))
            holes.add(*hole);
        give_up(key, std::move(holes), true, now);
    }
}

// `may_live`: they may not simply have expired.
void Gaps::give_up(const StreamKey& key, RangeSet holes, bool may_live, Instant now) {
    if (holes.is_empty()) return;
    for (const auto& [first, last] : holes) progress_.account(key, {first, last});
    deliveries_.note_skipped();
    if (parts_.keeping.is_out(key.publisher)) return;
    // These did arrive, before a restart. A reader that still lacks them gets the gap `restarted`.
    deliveries_.remove_awaited(key, holes);
    if (spared_.contains(key)) report_spared(key, holes, now);
    holes.remove({1, progress_.find(key)->excused_to});
    pass_over_requests(key, holes);
    const RouteSearch route = route_search(key);
    RangeSet asked = holes;
    asked.remove({route.asked_to + 1, UINT64_MAX});
    if (holes.remove({1, route.asked_to}) > 0) {
        MissedBatches missed = describe(key, std::move(asked), may_live);
        missed.asked_at = route.asked_at;
        missed.had_expired = missed.within.last <= route.expired_to;
        report(key, missed, now);
    }
    if (!holes.is_empty()) report(key, describe(key, std::move(holes), may_live), now);
}

// The host was not meant to get these, so neither the operator nor a counter hears of them.
void Gaps::report_spared(const StreamKey& key, RangeSet holes, Instant now) {
    const Spared& spared = spared_.at(key);
    const std::uint64_t last = progress_.find(key)->excused_to;
    holes.remove({1, spared.first - 1});
    holes.remove({last + 1, UINT64_MAX});
    // A wider filter makes holes of delivered numbers too.
    remove_settled(parts_.streams.find(key), {spared.first, last}, holes);
    if (holes.is_empty()) return;
    MissedBatches missed = describe(key, std::move(holes), false);
    missed.messages = 0;
    missed.asked_at = spared.asked_at;
    missed.had_expired = true;
    deliveries_.add_loss(missed, now);
}

MissedBatches Gaps::describe(const StreamKey& key, RangeSet holes, bool may_live) const {
    MissedBatches missed{key.epoch, {holes.lowest(), holes.highest()}};
    if (auto topics = progress_.find(key)->topics.patterns_of(holes); !topics.empty())
        missed.topics = std::move(topics);
    missed.batches = holes.remove(missed.within);
    const RouteSearch route = route_search(key);
    const std::span<const std::string> stated =
        route.first <= missed.within.first ? route.topics : missed.topics;
    // A route of several topics may have lost only those that nobody reads here.
    const bool is_one_topic =
        stated.size() == 1 && stated.front().find_first_of("*?") == std::string::npos;
    // A neighbour that has had the batches knows their topics better than the route's statement.
    const auto is_stated = [&](const std::string& topic) {
        return std::ranges::any_of(
            stated, [&](const std::string& wider) { return config::glob_covers(wider, topic); });
    };
    if (!std::ranges::all_of(missed.topics, is_stated))
        missed.topics.assign(route.topics.begin(), route.topics.end());
    const bool is_for_all = (key.epoch & wire::kLetterEpoch) == 0 && !core_.is_leaf() &&
                            (wire::route_of(key.epoch) == 0 || is_one_topic);
    missed.messages = is_for_all ? missed.batches : 0;
    missed.was_offline = !may_live && missed.within.last <= progress_.find(key)->offline_to;
    return missed;
}

void Gaps::pass_over_requests(const StreamKey& key, RangeSet& holes) {
    std::uint64_t count = 0;
    for (const auto& [first, last] : progress_.find(key)->requests)
        count += holes.remove({first, last});
    if (count == 0) return;
    Event event;
    event.kind = EventKind::requests_missed;
    event.member = key.publisher;
    core_.outbox.tell(std::move(event));
}

void Gaps::report(const StreamKey& key, const MissedBatches& missed, Instant now) {
    core_.count(Counter::batches_missed, missed.batches);
    deliveries_.add_loss(missed, now);
    Event event;
    event.kind = EventKind::messages_missed;
    event.member = key.publisher;
    event.missed = missed;
    if (const Member* const member = parts_.membership.find(key.publisher))
        event.name = member->presence().name;
    core_.outbox.tell(std::move(event));
    if (missed.was_offline) return;

    std::erase_if(losses_, [&](const auto& loss) {
        return now - loss.second.at >= DeliverySnapshot::kLossShownFor;
    });
    if (losses_.size() >= kLossesMax && !losses_.contains(key.publisher))
        losses_.erase(
            std::ranges::min_element(losses_, {}, [](const auto& loss) { return loss.second.at; }));
    Loss& loss = losses_[key.publisher];
    loss = {loss.batches + missed.batches, now};
}

std::vector<DeliverySnapshot::Loss> Gaps::losses(Instant now) const {
    std::vector<DeliverySnapshot::Loss> result;
    for (const auto& [publisher, loss] : losses_)
        if (now - loss.at < DeliverySnapshot::kLossShownFor)
            result.push_back({publisher, loss.batches, now - loss.at});
    return result;
}

}  // namespace hearsay::gossip
