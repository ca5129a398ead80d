#include "daemon/gossip/routes/fetcher.h"

#include "config/text/glob.h"
#include "daemon/gossip/routes/server.h"
#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {
namespace {

// Heads reach a host some seconds late, and so may the last batches.
constexpr Duration kHeadDelayMax = std::chrono::seconds(30);
// Nothing that is older can be fetched.
constexpr Duration kLookBackMax = std::chrono::milliseconds(wire::kLifetimeMsMax);

std::uint32_t age_to_ask(Instant time, Instant now) {
    if (time == Instant::max() || time < now - 24 * kLookBackMax) return RouteRequest::kNoAge;
    return static_cast<std::uint32_t>(whole_ms(std::max(now - time, Duration{})));
}

bool have_overlap(std::span<const std::string> patterns, std::span<const std::string> topics) {
    return std::ranges::any_of(topics, [&](const std::string& topic) {
        return std::ranges::any_of(
            patterns, [&](const std::string& own) { return config::globs_overlap(own, topic); });
    });
}

std::uint64_t digest_settled(const StreamWindow& window, wire::NumberRange numbers) {
    const std::uint64_t last = std::min(numbers.last, window.top());
    if (last < numbers.first) return 0;
    std::uint64_t digest = digest_of({numbers.first, last});
    for (auto run = window.next_missing(numbers.first - 1); run && run->first <= last;
         run = window.next_missing(run->last))
        digest ^= digest_of({run->first, std::min(run->last, last)});
    return digest;
}

}  // namespace

void RouteFetcher::begin(Now now) {
    started_ = stepped_ = now;
    awaited_ = deliveries_.first_ends_of_awaited();
    std::erase_if(awaited_, [](const auto& one) { return wire::route_of(one.first.epoch) == 0; });
}

Gaps::RouteSearch RouteFetcher::search_of(const StreamKey& key) const {
    const auto search = searches_.find(key);
    const auto route = table_.routes().find(key);
    if (search == searches_.end() || route == table_.routes().end()) return {};
    const RouteStatement& says = route->second.says;
    const Search& known = search->second;
    const bool was_quick = known.expired_at - known.asked_at <= 2 * kExpiryMargin;
    return {std::max(known.searched_to, says.first - 1),
            says.first,
            says.topics,
            &known.copies,
            known.asked_to,
            known.asked_at,
            was_quick ? known.expired_to : 0};
}

// ---- what is wanted -----------------------------------------------------------------------------

bool RouteFetcher::look_back(std::span<const std::string> patterns, const ReplayStart& start,
                             std::optional<Instant> left_at, Instant now) {
    const Duration age = start.since.value_or(start.after ? kLookBackMax : Duration{});
    const Instant began = left_at.value_or(now - age);
    Demand demand{began, now};
    if (left_at) demand.owed_since = demand.resumed_since = began;
    bool is_more = false;
    Instant oldest = began;
    for (const std::string& pattern : patterns) {
        // What was published before its last message may not have been within reach yet.
        Demand whole = left_at && start.after ? wants_.former_demand(pattern, began) : Demand{};
        whole.add(demand);
        is_more |= wants_.add(pattern, whole, now);
        oldest = std::min(oldest, whole.since);
    }
    has_early_ordered_reader_ |= start.in_order && progress_.was_joining(now);
    follow_changes(now);
    for (auto& [key, search] : searches_)
        if (!active_.contains(key) && have_overlap(patterns, search.topics) &&
            lacks_copies_since(key, search, began, now))
            make_due(key, search);
    // Also a round that another reader has caused may bring what this one wants.
    for (const StreamKey& key : active_) {
        Search& search = searches_.at(key);
        if (!have_overlap(patterns, search.topics)) continue;
        if (!search.looks_back_since) ++looking_back_;
        search.looks_back_since = search.looks_back_since.value_or(now);
        search.looks_back_to = std::min(search.looks_back_to, oldest);
        if (start.in_order) hold_order(key, search);
    }
    return is_more && demand.resumed_since < now && may_have_passed_over(patterns, began, now);
}

// A host that has taken the place of a route's members has already asked for all that lives. What
// it could not get is a gap for a reader that asks for it now, which only a round reports.
bool RouteFetcher::lacks_copies_since(const StreamKey& key, const Search& search, Instant since,
                                      Instant now) const {
    const Progress::Entry* const entry = progress_.find(key);
    return entry != nullptr && since < search.demand.owed_since &&
           table_.find(key.publisher) == nullptr &&
           table_.is_kept_here(key, table_.routes().at(key), now) &&
           !missing(key, search, {entry->last_before(since).number + 1, entry->excused_to}).empty();
}

// The numbers of a route keep its topics when its statement has gone, as flooded ones keep theirs.
void RouteFetcher::describe_ended(const StreamKey& key, const Search& search, std::uint64_t last) {
    const Progress::Entry* const entry = progress_.find(key);
    if (entry == nullptr || search.topics.empty()) return;
    StreamTopics::Part part;
    part.described.add({search.first, std::min(last, entry->head)});
    for (const std::string& topic : search.topics) part.classes.push_back({topic, part.described});
    progress_.topics_of(key)->merge(part);
    progress_.note_milestone(key, {entry->head, entry->grown_at});
}

// Whether a route that has ended may have had batches for these patterns after that time. Just
// after a start its statement may be on its way, so they become holes instead.
bool RouteFetcher::may_have_passed_over(std::span<const std::string> patterns, Instant since,
                                        Instant now) {
    bool has_found = false;
    for (const auto* each = progress_.changed_after(0); each != nullptr;
         each = progress_.changed_after(each->second.changed)) {
        const auto& [key, entry] = *each;
        if (wire::route_of(key.epoch) == 0 || entry.grown_at < since || is_own(key)) continue;
        const auto route = table_.routes().find(key);
        const bool is_stated = route != table_.routes().end();
        if (is_stated && route->second.known_since <= since) continue;
        RangeSet ended;
        ended.add({entry.last_before(since + Duration(1)).number + 1,
                   is_stated ? route->second.says.first - 1 : entry.head});
        if (!have_overlap(patterns, entry.topics.patterns_of(ended))) continue;
        if (!is_stated && progress_.was_joining(now))
            reopen(key, 1, true, now);
        else
            has_found = true;
    }
    return has_found;
}

bool RouteFetcher::may_live(const StreamKey& key, const Route& route, Instant now) const {
    const RouteTable::Host* const publisher = table_.find(key.publisher);
    const Progress::Entry* const entry = progress_.find(key);
    return entry == nullptr ||
           (publisher != nullptr && publisher->epoch == wire::run_of(key.epoch)) ||
           now - entry->grown_at <
               std::chrono::milliseconds(route.says.lifetime_ms) + kHeadDelayMax;
}

Instant RouteFetcher::corrected_for_lag(Instant since) const {
    return since != Instant::min() && since <= started_.monotonic ? since - clock_lag_ : since;
}

Demand RouteFetcher::demand_for(const StreamKey& key, const Route& route, Instant now) const {
    Demand demand;
    if (!core_.config.flood.leaf || (key.epoch & wire::kLetterEpoch) != 0 ||
        have_overlap(filter_, route.says.topics))
        demand = wants_.demand_for(route.says.topics);
    demand.since = corrected_for_lag(demand.since);
    // A reader that has been there from the start is owed what this host is. The members date that.
    if (demand.resumed_since == Instant::max())
        demand.owed_since = std::max(demand.owed_since, progress_.covered_since(now));
    // No further back, or a reader that resumes by id would get what is older than itself.
    if (const auto awaited = awaited_.find(key); awaited != awaited_.end())
        demand.add(
            {awaited->second - std::chrono::milliseconds(route.says.lifetime_ms) - kExpiryMargin});
    if (table_.is_kept_here(key, route, now)) demand.since = Instant::min();
    return demand;
}

// Only the wall clock dates the readers of an earlier run, so they are older than they seem if it
// was behind at the start. That shows in the neighbours' clocks, or in a step since.
void RouteFetcher::follow_clock(Now now) {
    const auto offset_ms = parts_.links.clock_offset_ms();
    if (!offset_ms || now.monotonic - started_.monotonic > kLookBackMax) return;
    if (std::abs(clock_step_ms(stepped_, now)) > kClockErrorMs) stepped_ = now;
    // An offset from before a step would count that step twice.
    bool is_measured = true;
    parts_.links.for_each([&](const Link& link) {
        is_measured &= std::max(link.opened_at, link.echoed_at()) >= stepped_.monotonic;
    });
    const std::int64_t lag_ms = clock_step_ms(started_, now) + (is_measured ? *offset_ms : 0);
    const Duration lag =
        std::chrono::milliseconds(std::clamp<std::int64_t>(lag_ms, 0, wire::kLifetimeMsMax));
    if (lag <= clock_lag_ + std::chrono::milliseconds(kClockErrorMs)) return;
    clock_lag_ = lag;
    for (const auto& [key, search] : searches_) follow_route(key, now.monotonic);
}

void RouteFetcher::follow_changes(Instant now) {
    const bool has_new_hosts = hosts_version_ != table_.hosts_version();
    const bool awaits_no_more = !awaited_.empty() && !deliveries_.awaits_any();
    if (awaits_no_more) awaited_.clear();
    const bool is_all = has_new_hosts || awaits_no_more || wants_version_ != wants_.version() ||
                        filter_ != core_.config.flood.topics;
    for (const StreamKey& key : table_.take_changed()) follow_route(key, now);
    if (!is_all) return;
    hosts_version_ = table_.hosts_version();
    wants_version_ = wants_.version();
    filter_ = core_.config.flood.topics;
    for (auto& [key, search] : searches_) {
        follow_route(key, now);
        if (has_new_hosts) follow_hosts(key, search, table_.routes().at(key), now);
    }
}

void RouteFetcher::follow_route(const StreamKey& key, Instant now) {
    if (is_own(key)) return;
    const auto route = table_.routes().find(key);
    Search& search = searches_[key];
    const bool is_new = route == table_.routes().end() || route->second.says.first != search.first;
    if (is_new) {
        progress_.clear_route_start(key);
        stop_looking_back(key, search);
        active_.erase(key);
        progress_.set_unwanted_from(key, UINT64_MAX, now);
        const bool is_stated = route != table_.routes().end();
        describe_ended(key, search, is_stated ? route->second.says.first - 1 : UINT64_MAX);
        if (!is_stated) {
            progress_.forget_route(key);
            searches_.erase(key);
            return;
        }
        search = {.first = route->second.says.first};
        if (const Progress::Entry* const entry = progress_.find(key); progress_.has_history())
            search.stopped_at = entry == nullptr ? 0 : entry->excused_to;
    }
    search.topics = route->second.says.topics;
    const Demand before = std::exchange(search.demand, demand_for(key, route->second, now));
    // A known publisher has just opened it for topics that were read here, so all of it is owed.
    if (is_new && search.demand.owed_since < route->second.known_since &&
        !progress_.is_new(key.publisher, now))
        progress_.set_route_start(key, search.first - 1);
    if (search.demand.owed_since == Instant::max()) progress_.clear_route_start(key);
    const bool is_resumed = search.demand.resumed_since < before.resumed_since;
    search.lifetime = std::chrono::milliseconds(route->second.says.lifetime_ms);
    if (is_resumed && !is_new) note_resumed(key, search, now);
    if (!before.covers(search.demand) || is_resumed) widen(key, search, is_resumed, now);
    pass_over_old(key, search, now);
}

// The host's other readers lack nothing that it had settled for them by now. While losses that an
// earlier reader has asked for are still unreported, that reader's claim stands.
void RouteFetcher::note_resumed(const StreamKey& key, Search& search, Instant now) const {
    const Progress::Entry* const entry = progress_.find(key);
    if (entry == nullptr || entry->reported_to() < search.asked_to) return;
    search.asked_to = entry->reported_to();
    search.asked_at = search.looks_back_since.value_or(now);
}

// What has not come becomes a hole again, and is passed over anew as far as it is known to be old.
void RouteFetcher::widen(const StreamKey& key, Search& search, bool takes_back_excuses,
                         Instant now) {
    search.old_to = search.excused_to = search.searched_to = 0;
    search.expired_to = search.asked_all_to = 0;
    deliveries_.order().availability().note_expired(key, 0);
    search.round.reset();
    search.stock.reset();
    make_due(key, search);
    hold_order_for_early_reader(key, search, now);
    reopen(key, search.first, takes_back_excuses, now);
}

void RouteFetcher::reopen(const StreamKey& key, std::uint64_t first, bool takes_back_excuses,
                          Instant now) {
    const Progress::Entry* const entry = progress_.find(key);
    if (entry == nullptr) return;
    progress_.set_unwanted_from(key, UINT64_MAX, now);
    RangeSet numbers;
    numbers.add({first, entry->head});
    parts_.streams.reopen(key, numbers, now);
    if (takes_back_excuses) progress_.set_excused_to(key, std::min(entry->excused_to, first - 1));
}

// A member that has gone may have left one with more than this host has. One that has come may have
// what was missing.
void RouteFetcher::follow_hosts(const StreamKey& key, Search& search, const Route& route,
                                Instant now) {
    if (!search.demand || !may_live(key, route, now)) return;
    std::uint64_t digest = 0;
    for (const RouteTable::Host* const member : table_.members_of(key, route))
        digest += first_bytes_of(member->id) ^ member->epoch;
    const Progress::Entry* const entry = progress_.find(key);
    if (std::exchange(search.members_digest, digest) == digest &&
        (entry == nullptr || missing(key, search, {1, entry->head}).empty()))
        return;
    search.searched_to = search.asked_all_to = 0;
    search.offerers.clear();
    make_due(key, search);
    hold_order_for_early_reader(key, search, now);
}

void RouteFetcher::pass_over_old(const StreamKey& key, Search& search, Instant now) {
    const Progress::Entry* const entry = progress_.find(key);
    if (entry == nullptr) return;
    deliveries_.note_skipped();
    if (!search.demand) return progress_.set_unwanted_from(key, search.first, now);
    if (const auto old = entry->last_before(search.oldest(now)); old.number > search.old_to) {
        search.old_to = old.number;
        progress_.note_milestone(key, old);
    }
    const bool has_earlier_reader = search.demand.owed_since <= started_.monotonic;
    const std::uint64_t start = std::min(progress_.route_start(key, now),
                                         has_earlier_reader ? search.stopped_at : UINT64_MAX);
    search.old_to = std::min(search.old_to, start);
    progress_.account(key, {search.first, search.old_to});
    const std::uint64_t excused = std::min(
        start, std::max(search.excused_to, entry->last_before(search.demand.owed_since).number));
    // The holes of an earlier route on this stream may have been for anybody.
    if (excused > entry->excused_to && entry->reported_to() + 1 >= search.first)
        progress_.set_excused_to(key, excused);
}

void RouteFetcher::look_at_holes(Instant now) {
    std::vector<StreamKey> keys;
    for (const StreamKey& key : progress_.with_holes())
        if (wire::route_of(key.epoch) != 0 && searches_.contains(key)) keys.push_back(key);
    for (const StreamKey& key : keys) {
        Search& search = searches_.at(key);
        pass_over_old(key, search, now);
        // The gap comes later. Ordered readers wait only for what may still be in its check.
        if (search.expired_to > 0 && now - search.expired_at >= kHolePatience)
            deliveries_.order().availability().note_expired(key, search.expired_to);
        const auto hole =
            progress_.find(key)->first_hole(std::max(search.searched_to + 1, search.first));
        if (!hole || (search.round && !search.is_turn_of_copies)) continue;
        if (std::exchange(search.hole, hole->first) != hole->first) search.hole_since = now;
        if (now - search.hole_since >= kHolePatience) make_due(key, search);
    }
}

// ---- rounds -------------------------------------------------------------------------------------

void RouteFetcher::make_due(const StreamKey& key, Search& search) {
    search.is_due = true;
    if (std::exchange(search.is_turn_of_copies, false)) search.round.reset();
    active_.insert(key);
    tick_at_ = {};
}

// The lowest ones. What has been reported is among them, as a late copy is still delivered.
std::vector<wire::NumberRange> RouteFetcher::missing(const StreamKey& key, const Search& search,
                                                     wire::NumberRange within) const {
    std::vector<wire::NumberRange> ranges;
    const Stream* const stream = parts_.streams.find(key);
    within.first = std::max({within.first, search.first, search.old_to + 1, search.expired_to + 1});
    while (within.first <= within.last && ranges.size() < RouteRequest::kRangesMax) {
        const auto allowed = parts_.forbidden.first_allowed(key, within.first);
        if (!allowed || *allowed > within.last) break;
        wire::NumberRange range{*allowed, within.last};
        if (stream != nullptr && range.first <= stream->settled.top()) {
            const std::uint64_t top = std::min(stream->settled.top(), within.last);
            range = stream->settled.next_missing(range.first - 1)
                        .value_or(wire::NumberRange{top + 1, within.last});
            range.last = std::min(range.last, within.last);
        }
        if (range.first > range.last) break;
        const auto needed = search.is_turn_of_copies ? range : search.copies.first_absent(range);
        if (needed) ranges.push_back(range = *needed);
        within.first = range.last + 1;
    }
    return ranges;
}

void RouteFetcher::begin_round(const StreamKey& key, Search& search, Instant now) {
    search.is_due = false;
    Availability& availability = deliveries_.order().availability();
    if (!search.is_turn_of_copies && availability.is_absent(key, search.first))
        availability.note(key, {1, Progress::kNumberMax}, {}, false, now);
    const Refetch& refetch = deliveries_.refetch();
    if (!search.is_turn_of_copies) {
        search.copies = refetch.copies_of(key);
        search.wanted_count = refetch.wanted_count();
    }
    const Route& route = table_.routes().at(key);
    const Progress::Entry* const entry = progress_.find(key);
    Round& round = search.round.emplace(Round{{}, entry == nullptr ? 0 : entry->head});
    round.is_final = !search.demand || !may_live(key, route, now);
    if (round.is_final) return;
    for (const RouteTable::Host* const member : table_.members_of(key, route))
        round.sources.push_back(member->id);
    for (const crypto::NodeId& host : search.offerers)
        if (std::ranges::count(round.sources, host) == 0) round.sources.push_back(host);
    std::ranges::reverse(round.sources);
}

// A reader that has come since the round began must not wait behind copies.
void RouteFetcher::put_copies_last(Search& search) const {
    const bool lacks_more = search.wanted_count != deliveries_.refetch().wanted_count();
    if (search.copies.is_empty() ||
        !(lacks_more || (search.is_turn_of_copies && search.looks_back_since)))
        return;
    search.round.reset();
    search.is_turn_of_copies = false;
    search.searched_to = search.asked_all_to = 0;
}

// False: there is nothing more to be had from it.
bool RouteFetcher::ask_source(const StreamKey& key, Search& search, Now now) {
    Round& round = *search.round;
    const bool is_late = now.monotonic >= round.until;
    if (table_.find(round.sources.back()) == nullptr) return false;
    const bool awaits_page = round.awaited != 0 && intake_.is_missing(key, round.awaited);
    if (round.request != 0 || awaits_page) {
        if (!is_late) return true;
        if (round.request != 0 || ++round.tries == kTriesMax) {
            round.is_incomplete = true;
            return false;
        }
        if (round.repeats > 0) round.repeated_to = round.awaited;
        round.next = round.page_first;
        round.unsure.reset();
    } else {
        round.tries = 0;
    }
    RouteRequest request{key};
    if (round.knows_source) {
        if (round.unsure && round.repeats++ < kTriesMax)
            request.wanted = missing(key, search, *round.unsure);
        if (request.wanted.empty()) {
            round.unsure.reset();
            round.repeats = 0;
            request.wanted = missing(key, search, {round.next, round.last});
        }
        if (request.wanted.empty()) return false;
        round.page_first = request.wanted.front().first;
    } else {
        request.ages_ms = {age_to_ask(search.oldest(now.monotonic), now.monotonic),
                           age_to_ask(search.demand.owed_since, now.monotonic)};
    }
    round.request = request.id = last_request_ = last_request_ % UINT32_MAX + 1;
    round.awaited = 0;
    round.until = now.monotonic + kReplyWait;
    carrier_.send_letter(request, &round.sources.back(), now);
    return true;
}

bool RouteFetcher::advance(const StreamKey& key, Search& search, Now now) {
    Round& round = *search.round;
    for (; !round.sources.empty(); round.sources.pop_back()) {
        const bool was_incomplete = round.is_incomplete;
        if (ask_source(key, search, now)) return true;
        if (round.is_final && round.is_incomplete == was_incomplete && round.knows_source)
            return false;
        round = {.sources = std::move(round.sources),
                 .last = round.last,
                 .is_incomplete = round.is_incomplete};
    }
    if (round.has_asked_all) return now.monotonic < round.until;
    const auto wanted = missing(key, search, {search.asked_all_to + 1, round.last});
    if (round.is_final || wanted.empty() || table_.hosts().empty()) return false;
    RouteRequest request{key};
    request.wanted = wanted;
    request.wanted.back().last =
        wanted.size() < RouteRequest::kRangesMax ? wanted.back().last : round.last;
    carrier_.send_letter(request, nullptr, now);
    search.asked_all_to = round.last;
    round.has_asked_all = true;
    round.until = now.monotonic + kOfferWait;
    return true;
}

void RouteFetcher::end_round(const StreamKey& key, Search& search, Instant now) {
    const Round round = *std::exchange(search.round, std::nullopt);
    search.hole_since = now;
    if (search.is_due) return;  // there is news, such as an offer
    if (search.is_turn_of_copies) search.copies = {};
    if (!round.is_incomplete) search.searched_to = std::max(search.searched_to, round.last);
    const bool has_expired = !round.is_incomplete && round.is_final && round.knows_source;
    const bool has_stock = search.stock && has_all_of(key, *search.stock);
    // On a slow link some may have expired only while they were being fetched.
    if (const auto asked = search.looks_back_since;
        asked && !has_stock && (!has_expired || now - *asked > 2 * kExpiryMargin))
        report_lost_past(key, search, now);
    const std::uint64_t last = search.copies.is_empty() ? round.last : search.copies.lowest() - 1;
    if (!round.is_incomplete && search.asked_all_to >= round.last)
        deliveries_.order().availability().note(key, {search.first, last}, {}, true, now);
    if (has_expired) {
        search.expired_to = last;
        search.expired_at = now;
    }
    stop_looking_back(key, search);
    search.is_turn_of_copies = !search.copies.is_empty();
    if (search.is_turn_of_copies)
        search.asked_all_to = 0;
    else
        active_.erase(key);
}

// Holes that the window has given up read as settled, but have not arrived.
bool RouteFetcher::has_all_of(const StreamKey& key, const Stock& stock) const {
    const Stream* const stream = parts_.streams.find(key);
    if (stream == nullptr) return stock.digest == 0;
    return stream->settled.given_up() == stock.given_up &&
           digest_settled(stream->settled, stock.numbers) == stock.digest;
}

void RouteFetcher::take_stock(Search& search, const RouteReply& reply, Instant now) const {
    if (search.stock || !search.looks_back_since ||
        now - *search.looks_back_since > 2 * kExpiryMargin ||
        reply.dated[0].number >= reply.head.number)
        return;
    Stock& stock =
        search.stock.emplace(Stock{{reply.dated[0].number + 1, reply.head.number}, reply.held});
    const Stream* const stream = parts_.streams.find(reply.stream);
    if (stream == nullptr) return;
    stock.digest ^= digest_settled(stream->settled, stock.numbers);
    stock.given_up = stream->settled.given_up();
    // Copies that the source has too will not come. A wrong guess gives a gap, and hides none.
    for (auto slot = stream->slots.lower_bound(stock.numbers.first);
         slot != stream->slots.end() && slot->first <= stock.numbers.last; ++slot) {
        const StoredBatch& batch = parts_.store.at(slot->second);
        const auto lifetime = std::chrono::milliseconds(batch.header.lifetime_ms);
        if (stream->settled.is_settled(slot->first) && batch.published_by() + lifetime > now)
            stock.digest ^= digest_of({slot->first, slot->first});
    }
}

// The host was not owed what is older than its readers, so Gaps says nothing of that. But the
// reader that has asked for it would have had it from the flood, unless it had expired by then.
// What this host wants as a member of the route, or for other readers, may reach further back.
void RouteFetcher::report_lost_past(const StreamKey& key, const Search& search, Instant now) {
    const Progress::Entry* const entry = progress_.find(key);
    if (entry == nullptr) return;
    const Instant before = std::max(*search.looks_back_since - search.lifetime + 2 * kExpiryMargin,
                                    corrected_for_lag(search.looks_back_to));
    std::uint64_t spared_to = entry->last_before(before).number;
    if (const Stream* const stream = parts_.streams.find(key);
        stream != nullptr && !stream->slots.empty()) {
        const auto& [seq, slot] = *stream->slots.begin();
        if (parts_.store.at(slot).published_by() < before) spared_to = std::max(spared_to, seq);
    }
    RangeSet lost;
    for (wire::NumberRange rest{spared_to + 1, entry->excused_to}; lost.is_empty();) {
        const std::vector<wire::NumberRange> page = missing(key, search, rest);
        if (page.empty()) return;
        for (const wire::NumberRange& range : page) lost.add(range);
        // Of what was delivered before a restart, each reader knows whether it has had it.
        deliveries_.remove_awaited(key, lost);
        rest.first = page.back().last + 1;
    }
    MissedBatches missed;
    missed.topics = table_.routes().at(key).says.topics;
    missed.asked_at = search.looks_back_since;
    deliveries_.add_loss(missed, now);
}

void RouteFetcher::hold_order(const StreamKey& key, Search& search) {
    if (!std::exchange(search.holds_order, true)) deliveries_.order().pause(key.publisher);
}

// That reader has come before the statements of the routes that it reads, and those may come before
// the records of their members. Then the first round finds nobody to ask, and ends at once.
void RouteFetcher::hold_order_for_early_reader(const StreamKey& key, Search& search, Instant now) {
    if (!has_early_ordered_reader_ || !progress_.was_joining(now)) return;
    hold_order(key, search);
    deliveries_.look_back(now);
}

void RouteFetcher::release_order(const StreamKey& key, Search& search) {
    if (std::exchange(search.holds_order, false)) deliveries_.order().resume(key.publisher);
}

void RouteFetcher::stop_looking_back(const StreamKey& key, Search& search) {
    if (std::exchange(search.looks_back_since, std::nullopt)) --looking_back_;
    search.looks_back_to = Instant::max();
    search.stock.reset();
    release_order(key, search);
}

void RouteFetcher::handle_reply(const crypto::NodeId& from, const RouteReply& reply, Now now) {
    const StreamKey& key = reply.stream;
    const auto found = searches_.find(key);
    if (found == searches_.end() || !found->second.demand) return;
    Search& search = found->second;
    const auto time_of = [&](const RouteReply::Dated& dated) {
        return now.monotonic - std::chrono::milliseconds(dated.age_ms);
    };
    const bool is_awaited = search.round && search.round->request == reply.id && reply.id != 0 &&
                            search.round->sources.back() == from;
    if (!is_awaited && reply.id != 0) return;
    progress_.note_claim(key, reply.head.number, time_of(reply.head), now.monotonic);
    if (!is_awaited) {
        if (search.offerers.size() == kOfferersMax || std::ranges::count(search.offerers, from) > 0)
            return;
        search.offerers.push_back(from);
        return make_due(key, search);
    }
    if (search.demand.owed_since != Instant::max())
        progress_.set_route_start(key, reply.head.number);
    const auto believe = [&](std::uint64_t& last, const RouteReply::Dated& dated, Instant before) {
        if (time_of(dated) < before)
            last = std::max(last, std::min(dated.number, reply.head.number));
    };
    believe(search.old_to, reply.dated[0], search.oldest(now.monotonic));
    // Those may still be flooded, and are then dated by this: Intake::note_age().
    if (reply.dated[0].number > 0)
        progress_.note_milestone(key, {reply.dated[0].number, time_of(reply.dated[0])});
    believe(search.excused_to, reply.dated[1], search.demand.owed_since);
    pass_over_old(key, search, now.monotonic);

    Round& round = *search.round;
    round.is_final = reply.is_final && (from == key.publisher || reply.head.number >= round.last);
    if (!std::exchange(round.knows_source, true)) {
        round.last = std::max(round.last, reply.head.number);
        if (round.is_final) take_stock(search, reply, now.monotonic);
    } else if (reply.looked_to < round.page_first) {
        return;  // it has no room, which counts as no reply
    } else {
        // A slow link may take minutes for a round, while the lowest numbers expire.
        if (round.is_final) search.searched_to = std::max(search.searched_to, round.page_first - 1);
        round.next = std::max(round.next, reply.looked_to + 1);
        if (!round.unsure)
            round.unsure = {std::max(round.page_first, round.repeated_to + 1), reply.last_sent};
        else if (reply.last_sent == 0)
            round.unsure->first = reply.looked_to + 1;
        round.awaited = reply.last_sent;
        round.until = now.monotonic + kReplyWait;
    }
    round.request = 0;
}

// ---- time ---------------------------------------------------------------------------------------

void RouteFetcher::handle_timeout(Now now) {
    if (searches_.empty()) return;
    if (tick_at_ <= now.monotonic) {
        follow_clock(now);
        look_at_holes(now.monotonic);
    }
    for (auto next = active_.begin(); next != active_.end();) {
        const StreamKey key = *next++;
        Search& search = searches_.at(key);
        if (deliveries_.is_crowded()) release_order(key, search);
        put_copies_last(search);
        // Copies must not push out what readers have yet to read.
        if (search.is_turn_of_copies &&
            deliveries_.refetch().holds_back(RouteServer::kPageBytesMax))
            continue;
        if (!search.round) begin_round(key, search, now.monotonic);
        if (!advance(key, search, now)) end_round(key, search, now.monotonic);
    }
    if (tick_at_ <= now.monotonic) tick_at_ = now.monotonic + kTick;
}

std::optional<Instant> RouteFetcher::next_deadline() const {
    const bool is_busy =
        !active_.empty() ||
        (!searches_.empty() && !progress_.with_holes().empty() && parts_.links.size() > 0);
    return is_busy ? std::optional(tick_at_) : std::nullopt;
}

}  // namespace hearsay::gossip
