#include "daemon/gossip/routes/router.h"

#include "config/text/glob.h"
#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {
namespace {

template <typename Test>
bool all_topics(const Draft& draft, const Test& test) {
    return test(draft.topic) && std::ranges::all_of(draft.more_topics, test, &Draft::Topic::name);
}

bool matches_one_of(const std::vector<std::string>& patterns, std::string_view topic) {
    return std::ranges::any_of(
        patterns, [&](const std::string& pattern) { return config::glob_matches(pattern, topic); });
}

bool has_new_messages(const Draft& draft) {
    return draft.letter.empty() || Letter::Kind{draft.letter[0]} == Letter::Kind::message;
}

// Such batches are never mixed with others.
bool is_for_subscribers(const Draft& draft) {
    return has_new_messages(draft) && !config::glob_matches(config::kInternalTopics, draft.topic) &&
           !config::glob_matches(config::kDutyTopics, draft.topic);
}

}  // namespace

// ---- who reads a batch --------------------------------------------------------------------------

bool Router::is_routed(const Draft& draft) const {
    const std::vector<std::string>& routed = core_.config.flood.routed;
    return draft.has_jobs || (!routed.empty() && all_topics(draft, [&](const std::string& topic) {
               return matches_one_of(routed, topic);
           }));
}

// nullopt: too many.
template <typename Reads>
std::optional<Router::Hosts> Router::hosts_that(const Reads& reads) const {
    Hosts readers;
    for (const RouteTable::Host& host : table_.hosts()) {
        if (!reads(host)) continue;
        if (readers.size() == RouteStatement::kMembersMax) return std::nullopt;
        readers.push_back(host.id);
    }
    return readers;
}

// nullopt: too many, or they are not known yet.
std::optional<Router::Hosts> Router::readers_of(const Draft& draft) const {
    if (!table_.knows_readers()) return std::nullopt;
    const bool is_addressed = !draft.letter.empty();
    auto readers = hosts_that([&](const RouteTable::Host& host) {
        return !all_topics(
            draft, [&](const std::string& topic) { return !host.reads(topic, is_addressed); });
    });
    if (!readers || !is_short_of_routes_ || draft.has_jobs ||
        std::ranges::any_of(routes_, [&](const auto& entry) {
            return entry.second.suits(draft, *readers) && entry.second.names(draft);
        }))
        return readers;
    auto of_level = hosts_that([&](const RouteTable::Host& host) {
        return !all_topics(draft, [&](const std::string& topic) {
            const std::size_t size = first_level_of(topic).size();
            return !host.reads(config::starred(topic, size < topic.size() ? size : 0),
                               is_addressed);
        });
    });
    return of_level && of_level->size() < table_.hosts().size() ? of_level : readers;
}

std::uint64_t Router::group_of(const Draft& draft) const {
    const auto readers = is_routed(draft) ? readers_of(draft) : std::nullopt;
    if (!readers) return 0;
    std::uint64_t group = 1;
    for (const crypto::NodeId& reader : *readers) group += first_bytes_of(reader);
    return group;
}

bool Router::sends_to(const Draft& draft, const crypto::NodeId& host) const {
    const auto readers =
        is_for_subscribers(draft) && is_routed(draft) ? readers_of(draft) : std::nullopt;
    if (!readers) return false;
    const bool has_holders = 1 + readers->size() < RouteStatement::copies_for(draft.lifetime_ms);
    return std::ranges::binary_search(*readers, host) || (has_holders && carrier_.is_holder(host));
}

bool Router::Route::suits(const Draft& draft, const Hosts& its_readers) const {
    return !is_resting && readers == its_readers && is_addressed() != draft.letter.empty() &&
           copies == RouteStatement::copies_for(draft.lifetime_ms);
}

bool Router::Route::names(const Draft& draft) const {
    return all_topics(draft, std::bind_front(matches_one_of, std::cref(says.topics)));
}

bool Router::has_route(const Draft& draft) const {
    const auto readers =
        is_for_subscribers(draft) && is_routed(draft) ? readers_of(draft) : std::nullopt;
    return readers && std::ranges::any_of(routes_, [&](const auto& entry) {
               const Route& route = entry.second;
               return !route.has_failed && route.suits(draft, *readers) && route.names(draft);
           });
}

bool Router::is_read_by_others(const Route& route, std::string_view pattern) const {
    return std::ranges::any_of(table_.hosts(), [&](const RouteTable::Host& host) {
        return !std::ranges::binary_search(route.readers, host.id) &&
               host.reads(pattern, route.is_addressed());
    });
}

// ---- choosing a route ---------------------------------------------------------------------------

// The first topic stands alone. Each further one brings its whole first level, as far as no other
// host reads that, since every change of the topics takes a new route. Names without levels
// are cut to their common beginning. Not so those of a few queues: a reader of another topic that
// is away would be told of a gap in a network that has never asked for routes.
bool Router::cover(Route& route, const std::string& topic, bool has_jobs) const {
    std::vector<std::string>& topics = route.says.topics;
    if (matches_one_of(topics, topic)) return true;
    std::size_t size = topics.empty() ? topic.size() : first_level_of(topic).size();
    if (topics.size() >= (has_jobs ? kNamedJobTopicsMax : 1) && size == topic.size()) {
        size = 0;
        for (const std::string& known : topics)
            size = std::max(size, static_cast<std::size_t>(std::ranges::mismatch(topic, known).in1 -
                                                           topic.begin()));
    }
    while (size < topic.size() && is_read_by_others(route, config::starred(topic, size))) ++size;
    std::string added = size < topic.size() ? config::starred(topic, size) : topic;
    std::erase_if(topics,
                  [&](const std::string& known) { return config::glob_covers(added, known); });
    topics.push_back(std::move(added));
    return route.says.fits();
}

// False: too few can be reached.
bool Router::choose_holders(Route& route, Instant now) {
    const std::size_t needed = route.copies - std::min(route.copies, 1 + route.readers.size());
    const auto is_fit = [&](const crypto::NodeId& id) {
        const RouteTable::Host* const host = table_.find(id);
        return host != nullptr && host->interest != nullptr && !host->is_leaf &&
               !host->has_skewed_clock && !carrier_.is_shunned(id, now) &&
               carrier_.reaches(id, now);
    };
    std::erase_if(route.holders, std::not_fn(is_fit));
    if (route.holders.size() == needed) return true;
    std::size_t tries = needed + kSpareCandidates;
    for (const crypto::NodeId& id : table_.holders_for(core_.self_id)) {
        if (std::ranges::count(route.readers, id) + std::ranges::count(route.holders, id) > 0)
            continue;
        if (is_fit(id)) route.holders.push_back(id);
        if (route.holders.size() == needed || --tries == 0) break;
    }
    return route.holders.size() == needed;
}

// Whether it costs less than the flood.
bool Router::is_narrow(const Route& route) const {
    const auto& sites = core_.sites.site_of;
    const auto own = sites.find(core_.self_id);
    if (own == sites.end()) return true;
    std::map<std::size_t, std::size_t> counts;
    return std::ranges::none_of(route.readers, [&](const crypto::NodeId& reader) {
        const auto site = sites.find(reader);
        return site != sites.end() && site->second != own->second &&
               ++counts[site->second] > kMembersPerSiteMax;
    });
}

// A stream is used again once its last statement has ended.
std::optional<Router::Route> Router::new_route(const Draft& draft, Hosts readers, Now now) const {
    for (std::uint64_t number = 1; number <= wire::kRoutesMax; ++number) {
        const auto used = routes_.find(number);
        if (used != routes_.end() && !used->second.has_ended(now)) continue;
        Route route{
            epoch_ | number << wire::kRouteShift | (draft.letter.empty() ? 0 : wire::kLetterEpoch),
            std::move(readers), RouteStatement::copies_for(draft.lifetime_ms)};
        if (const auto last = last_.find(route.epoch); last != last_.end())
            route.says.first = last->second.seq + 1;
        return route;
    }
    return std::nullopt;
}

// Finds holders for that route, and states what has changed. False: it cannot carry the draft.
bool Router::take(Route route, const Draft& draft, Now now) {
    const RouteStatement said = route.says;
    if (!is_narrow(route) || !choose_holders(route, now.monotonic)) return false;
    route.says.lifetime_ms = std::max(route.says.lifetime_ms, draft.lifetime_ms);
    route.says.members.clear();
    for (const Hosts* const hosts : {&route.readers, &route.holders})
        for (const crypto::NodeId& id : *hosts) route.says.members.push_back(first_bytes_of(id));
    const std::uint64_t ends_ms = now.wall.ms + draft.lifetime_ms;
    route.used_until_ms = std::max(route.used_until_ms, ends_ms);
    route.lives_until =
        std::max(route.lives_until, now.monotonic + std::chrono::milliseconds(draft.lifetime_ms));
    // See RouteTable::is_over().
    const Duration margin = 2 * RouteTable::kClockError;
    // After a step of the clock, the statement may have ended early.
    if (route.says != said || route.until_ms < ends_ms + whole_ms(kStatedAheadMin + margin) ||
        !table_.routes().contains({core_.self_id, route.epoch})) {
        route.until_ms = route.used_until_ms + whole_ms(kStatedAhead + margin);
        if (!statements_.take(1, now.monotonic) ||
            board_.set(
                {route_key(route.epoch), encode_route(route.says), route.until_ms, false, true},
                now))
            return false;
    }
    route.has_failed = false;
    routes_.insert_or_assign(wire::route_of(route.epoch), std::move(route));
    return true;
}

// 0: there is none.
std::uint64_t Router::find_route(const Draft& draft, Now now) {
    auto readers = readers_of(draft);
    const std::size_t copies = RouteStatement::copies_for(draft.lifetime_ms);
    // A route that spares nobody is no better than the flood, which also has detours.
    if (!readers || std::max(readers->size(), copies - 1) >= table_.hosts().size() ||
        !mixing_.is_on(now.monotonic) || epoch_ >> wire::kRouteShift != 0)
        return 0;
    bool reaches_all = true;
    for (const crypto::NodeId& reader : *readers)
        reaches_all &= carrier_.reaches(reader, now.monotonic);
    if (!reaches_all) return 0;
    const Route* latest = nullptr;
    for (const auto& [number, route] : routes_) {
        if (!route.suits(draft, *readers) || route.has_ended(now)) continue;
        if (route.names(draft)) return take(route, draft, now) ? number : 0;
        if (latest == nullptr || route.opened_at >= latest->opened_at) latest = &route;
    }
    auto route = new_route(draft, std::move(*readers), now);
    if (!route) return 0;
    route->opened_at = now.monotonic;
    // With the topics of the one before, so that they can be mixed again.
    const auto covers = [&](std::vector<std::string> topics) {
        route->says.topics = std::move(topics);
        return all_topics(
            draft, [&](const std::string& topic) { return cover(*route, topic, draft.has_jobs); });
    };
    if (!(latest != nullptr && covers(latest->says.topics)) && !covers({})) return 0;
    const std::uint64_t number = wire::route_of(route->epoch);
    return take(std::move(*route), draft, now) ? number : 0;
}

bool Router::has_few_routes_left(Now now) const {
    const auto taken = std::ranges::count_if(
        routes_, [&](const auto& entry) { return !entry.second.has_ended(now); });
    return static_cast<std::size_t>(taken) + kWideRoutes >= wire::kRoutesMax;
}

void Router::choose_way(Draft& draft, Now now) {
    if (!is_routed(draft)) return advisor_.note_flooded(draft, now.monotonic);
    table_.ask_interests(now.monotonic);
    is_short_of_routes_ = has_few_routes_left(now);
    draft.route = find_route(draft, now);
    if (draft.route != 0) return;
    for (auto& [number, route] : routes_) route.has_failed |= route.names(draft);
}

// Readers wait for a batch for no longer than PublisherOrder::kPatience. Older ones are ordered by
// their times, unless the clock has been set back since.
void Router::name_followed(Draft& draft, Now now) {
    if (routes_.empty()) return;
    const std::uint64_t own =
        epoch_ | draft.route << wire::kRouteShift | (draft.letter.empty() ? 0 : wire::kLetterEpoch);
    for (const auto& [epoch, last] : last_)
        if (epoch != own && (draft.route != 0 || wire::route_of(epoch) != 0) &&
            (now.monotonic - last.at < 2 * PublisherOrder::kPatience ||
             last.latest_ms >= draft.created.wall.ms))
            append_followed({epoch, last.seq}, draft.follows);
}

// Once begun the numbering goes on, also for flooded batches, or `seq` would step back.
void Router::give_run_seq(Draft& draft) {
    sequence_ = &sequences_.at(draft.letter.empty() ? 0 : 1);
    sequence_->spans_streams |= draft.route != 0;
    if (sequence_->spans_streams) draft.run_seq = ++sequence_->last;
}

std::size_t Router::added_bytes_max() const {
    constexpr std::size_t kFollowedSize = 1 + sizeof(std::uint64_t);
    // One more stream may begin while a draft waits.
    return routes_.empty() ? 0
                           : 2 * wire::kMessageOverhead + sizeof(std::uint64_t) +
                                 kFollowedSize * (last_.size() + 1);
}

void Router::plan(Draft& draft, Now now) {
    is_read_ = is_for_subscribers(draft);
    sequence_ = nullptr;
    if (!has_new_messages(draft)) return;
    handle_timeout(now);
    if (is_read_) {
        choose_way(draft, now);
        name_followed(draft, now);
    }
    give_run_seq(draft);
}

void Router::send(StoredBatch& batch, Instant now) {
    if (sequence_ != nullptr && !batch.is_routed)
        sequence_->last = std::max(sequence_->last, batch.header.seq);
    if (!is_read_) return;
    LastBatch& last = last_[batch.header.epoch];
    const LastBatch before = std::exchange(
        last, {batch.header.seq, now, std::max(last.latest_ms, batch.header.created_ms)});
    if (!batch.is_routed) return;
    // If its few hosts crash together, only its head tells the others of the loss. After a pause
    // that head would have taken a frame of its own anyway, so it costs nothing to send it now.
    if (before.seq == 0 || now - before.at >= Inventory::kInterval) inventory_.hurry();
    core_.count(Counter::batches_routed);
    const Route& route = routes_.at(wire::route_of(batch.header.epoch));
    for (const crypto::NodeId& reader : route.readers)
        carrier_.send(batch, reader, RouteCarrier::Purpose::reader, now);
    for (const crypto::NodeId& holder : route.holders)
        carrier_.send(batch, holder, RouteCarrier::Purpose::holder, now);
}

// ---- when readers change ------------------------------------------------------------------------

// A new reader has asked how far the route goes, but more may have followed before its interest
// came.
void Router::handle_timeout(Now now) {
    if (std::exchange(epoch_, core_.epoch) != core_.epoch) {
        routes_.clear();
        last_.clear();
        sequences_ = {};
    }
    if (std::exchange(table_version_, table_.version()) == table_.version()) return;
    for (auto& [number, route] : routes_) {
        const bool was_in_use =
            !std::exchange(route.is_resting, false) && now.wall.ms < route.used_until_ms;
        for (const RouteTable::Host& host : table_.hosts()) {
            const auto is_read = [&, &route = route](const std::string& pattern) {
                return host.reads(pattern, route.is_addressed());
            };
            if (std::ranges::binary_search(route.readers, host.id) ||
                std::ranges::none_of(route.says.topics, is_read))
                continue;
            route.is_resting = true;
            if (was_in_use) server_.offer({core_.self_id, route.epoch}, host.id, now);
        }
    }
}

RoutingSnapshot Router::snapshot(Now now) const {
    RoutingSnapshot result{
        {}, advisor_.advice(now.monotonic), table_.topics_of_others(now.monotonic)};
    result.is_short_of_routes = has_few_routes_left(now);
    for (const auto& [number, route] : routes_)
        if (now.wall.ms < route.used_until_ms)
            result.routes.push_back({route.says.topics, route.readers, route.holders});
    return result;
}

}  // namespace hearsay::gossip
