#include "daemon/gossip/routes/table.h"

#include "config/text/glob.h"
#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {
namespace {

constexpr Duration kRouteSweepPause = std::chrono::seconds(1);

}  // namespace

void RouteTable::begin(Now now) {
    read_news(now);
    const auto own = interests_.find(core_.self_id);
    if (own == interests_.end()) return;
    answers_until_ = now.monotonic + kAnswerFor;
    for (const Interest::Pattern& pattern : own->second.patterns) {
        const std::uint64_t since_ms = std::min(std::uint64_t{pattern.since_s} * 1000, now.wall.ms);
        const Instant since = now.monotonic - std::chrono::milliseconds(now.wall.ms - since_ms);
        wants_.add(pattern.text, {since, since}, now.monotonic);
    }
}

// ---- hosts --------------------------------------------------------------------------------------

const RouteTable::Host* RouteTable::find(const crypto::NodeId& id) const {
    const auto found = std::ranges::lower_bound(hosts_, id, {}, &Host::id);
    return found != hosts_.end() && found->id == id ? &*found : nullptr;
}

void RouteTable::look_at_hosts(bool has_new_interest, Instant now) {
    // Nobody answers a host that is not in.
    const auto lives = [&](const Member& member) {
        return !member.is_gone() && keeping_.is_heard(member.id) &&
               keeping_.is_heard(core_.self_id);
    };
    std::uint64_t digest = progress_.was_joining(now) ? 1 : 0;
    for (const auto& [id, member] : membership_.all())
        if (lives(member))
            digest += scrambled(first_bytes_of(id) + member.epoch * 0x10000 +
                                member.presence().features * 2 +
                                (member.has_flag(wire::kFlagLeaf) ? 1 : 0));
    const bool has_new_hosts = std::exchange(hosts_digest_, digest) != digest;
    if (!has_new_hosts && !has_new_interest) return;
    hosts_version_ += has_new_hosts ? 1 : 0;
    ++version_;
    hosts_.clear();
    has_all_presences_ = true;
    for (const auto& [id, member] : membership_.all()) {
        if (!lives(member)) continue;
        has_all_presences_ &= member.spoken != nullptr;
        const auto interest = interests_.find(id);
        const bool is_leaf = member.has_flag(wire::kFlagLeaf);
        hosts_.push_back({id, member.epoch, is_leaf,
                          !is_leaf || member.has_feature(kFeatureIsAutoLeaf),
                          member.has_feature(kFeatureHasSkewedClock),
                          interest == interests_.end() ? nullptr : &interest->second});
    }
    std::ranges::sort(hosts_, {}, &Host::id);
    have_all_answered_ = std::ranges::count(hosts_, nullptr, &Host::interest) == 0;
    is_asked_ = std::ranges::any_of(
        hosts_, [](const Host& host) { return host.interest != nullptr && host.interest->asks; });
}

void RouteTable::await_answers(Instant now) {
    const bool is_asking = asks(now) && !hosts_.empty();
    const Instant due = have_all_answered_ ? now : now + kAnswerWait;
    answers_due_ = is_asking ? std::min(answers_due_, due) : Instant::max();
    knows_readers_ = have_all_answered_ || (has_all_presences_ && now >= answers_due_);
}

// They depend on the publisher alone, so that its routes share links. A host without an interest
// comes last: if its clock is wrong, it acknowledges batches and then refuses them.
std::vector<crypto::NodeId> RouteTable::holders_for(const crypto::NodeId& publisher) const {
    const auto& sites = core_.sites.site_of;
    const auto home = sites.find(publisher);
    std::vector<std::tuple<bool, bool, std::uint64_t, crypto::NodeId>> ranked;
    const auto add = [&](const crypto::NodeId& id) {
        const auto site = sites.find(id);
        const bool is_far =
            home != sites.end() && (site == sites.end() || site->second != home->second);
        if (id != publisher)
            ranked.emplace_back(
                !interests_.contains(id), is_far,
                scrambled(scrambled(first_bytes_of(publisher)) + first_bytes_of(id)), id);
    };
    if (!core_.is_leaf()) add(core_.self_id);
    for (const Host& host : hosts_)
        if (!host.is_leaf && !host.has_skewed_clock) add(host.id);
    std::ranges::sort(ranked);
    std::vector<crypto::NodeId> holders;
    holders.reserve(ranked.size());
    for (const auto& entry : ranked) holders.push_back(std::get<crypto::NodeId>(entry));
    return holders;
}

// ---- routes -------------------------------------------------------------------------------------

std::vector<const RouteTable::Host*> RouteTable::members_of(const StreamKey& key,
                                                            const Route& route) const {
    std::vector<const Host*> members;
    if (const Host* const publisher = find(key.publisher)) members.push_back(publisher);
    for (const Host& host : hosts_)
        if (std::ranges::count(route.says.members, first_bytes_of(host.id)) > 0 &&
            host.id != key.publisher)
            members.push_back(&host);
    return members;
}

bool RouteTable::is_named(const StreamKey& key, const Route& route) const {
    return key.publisher == core_.self_id ||
           std::ranges::count(route.says.members, first_bytes_of(core_.self_id)) > 0;
}

// A host that has just started does not know who lives.
bool RouteTable::is_kept_here(const StreamKey& key, const Route& route, Instant now) const {
    if (is_named(key, route)) return true;
    const std::vector<const Host*> members = members_of(key, route);
    std::size_t copies = members.size();
    const std::size_t wanted = RouteStatement::copies_for(route.says.lifetime_ms);
    if (copies >= wanted || progress_.was_joining(now)) return false;
    for (const crypto::NodeId& holder : holders_for(key.publisher)) {
        if (holder == core_.self_id) return true;
        if (std::ranges::count(members, holder, &Host::id) == 0 && ++copies == wanted) break;
    }
    return false;
}

// The head of a route may still be on its way when its statement has come.
std::vector<RoutingSnapshot::Topic> RouteTable::topics_of_others(Instant now) const {
    std::multimap<Duration, const Route*> by_age;
    for (const auto& [key, route] : routes_) {
        const Progress::Entry* const entry = progress_.find(key);
        const bool has_head = entry != nullptr && entry->head >= route.says.first;
        if (key.publisher != core_.self_id)
            by_age.emplace(now - std::min(now, has_head ? entry->grown_at : route.known_since),
                           &route);
    }
    std::vector<RoutingSnapshot::Topic> topics;
    std::set<std::string_view> seen;
    for (const auto& [age, route] : by_age)
        for (const std::string& pattern : route->says.topics) {
            if (topics.size() == RoutingSnapshot::kTopicsMax) return topics;
            if (seen.insert(pattern).second) topics.push_back({pattern, age});
        }
    return topics;
}

// Before its publisher can have ended it or used its stream again, whatever the clocks say. Or a
// host that has been away would pass over numbers of another route.
bool RouteTable::is_over(std::uint64_t until_ms, WallTime now) const {
    return until_ms < neighbours_time(links_, now).ms + whole_ms(kClockError);
}

void RouteTable::read_route(const StreamKey& key, const Value* value, Now now) {
    auto says = value == nullptr || is_over(value->until_ms, now.wall) ? std::nullopt
                                                                       : decode_route(value->text);
    const auto known = routes_.find(key);
    if (known == routes_.end() && (!says || routes_.size() >= core_.config.limits.streams)) return;
    changed_.insert(key);
    if (!says) return void(routes_.erase(known));
    const bool is_same = known != routes_.end() && known->second.says.first == says->first;
    const Instant since = is_same ? known->second.known_since : now.monotonic;
    routes_[key] = {std::move(*says), value->until_ms, since};
}

// Returns whether an interest has changed.
bool RouteTable::read_news(Now now) {
    bool has_new_interest = false;
    for (const auto& [host, key] : board_.take_routing_news()) {
        const Value* const value = board_.find(host, key);
        if (const auto epoch = epoch_in_route_key(key)) read_route({host, *epoch}, value, now);
        if (key != interest_key()) continue;
        has_new_interest = true;
        if (auto interest = value == nullptr ? std::nullopt : decode_interest(value->text))
            interests_[host] = std::move(*interest);
        else
            interests_.erase(host);
        if (host == core_.self_id) announced_version_.reset();  // a neighbour may have restored it
    }
    if (now.monotonic < sweep_at_ && now.wall.ms < swept_at_.ms + 2 * whole_ms(kRouteSweepPause))
        return has_new_interest;
    swept_at_ = now.wall;
    sweep_at_ = now.monotonic + kRouteSweepPause;
    wants_.expire(now.monotonic);
    announced_version_.reset();  // the configuration may have changed
    std::erase_if(routes_, [&](const auto& entry) {
        const auto& [key, route] = entry;
        const bool has_ended = is_over(route.until_ms, now.wall) ||
                               board_.find(key.publisher, route_key(key.epoch)) == nullptr;
        if (has_ended) changed_.insert(key);
        return has_ended;
    });
    return std::erase_if(interests_,
                         [&](const auto& entry) {
                             return board_.find(entry.first, interest_key()) == nullptr;
                         }) > 0 ||
           has_new_interest;
}

// ---- what this host reads -----------------------------------------------------------------------

Interest RouteTable::own_interest(Now now) const {
    Interest interest{asks(now.monotonic)};
    const auto before = interests_.find(core_.self_id);
    for (std::string& pattern : config::covering_patterns(wants_.patterns(), Interest::kPatternsMax,
                                                          Interest::kPatternBytesMax)) {
        const Instant since = std::clamp(wants_.demand_covering(pattern).owed_since,
                                         membership_.own().started(), now.monotonic);
        const std::uint64_t since_ms =
            now.wall.ms - std::min(now.wall.ms, whole_ms(now.monotonic - since));
        interest.patterns.push_back(
            {std::move(pattern), static_cast<std::uint32_t>(since_ms / 1000)});
        Interest::Pattern& added = interest.patterns.back();
        if (before == interests_.end()) continue;
        const auto& known = before->second.patterns;
        const auto same = std::ranges::find(known, added.text, &Interest::Pattern::text);
        if (same != known.end()) added = *same;
    }
    const config::Flood& flood = core_.config.flood;
    if (flood.leaf)
        interest.filter =
            config::covering_patterns({flood.topics.begin(), flood.topics.end()},
                                      Interest::kFilterMax, Interest::kFilterBytesMax);
    return interest;
}

void RouteTable::announce(Now now) {
    if ((is_asked_ || asks(now.monotonic)) && !hosts_.empty())
        answers_until_ = now.monotonic + kAnswerFor;
    const Value* const said = board_.find(core_.self_id, interest_key());
    if (now.monotonic >= answers_until_) {
        if (said != nullptr) board_.unset(interest_key(), now);
        return;
    }
    if (announced_version_ == wants_.version() || !announcements_.can_take(1, now.monotonic))
        return;
    announced_version_ = wants_.version();
    std::string text = encode_interest(own_interest(now));
    if (said != nullptr && said->text == text) return;
    announcements_.take(1, now.monotonic);
    board_.set({interest_key(), std::move(text), 0, false, true}, now);
}

// ---- time ---------------------------------------------------------------------------------------

bool RouteTable::is_in_use(Instant now) const {
    return asks(now) || !interests_.empty() || !routes_.empty();
}

void RouteTable::handle_timeout(Now now) {
    const bool has_new_interest = read_news(now);
    if (!has_new_interest && !is_in_use(now.monotonic)) return;
    if (has_new_interest || now.monotonic >= look_at_) {
        look_at_ = now.monotonic + kLookPause;
        look_at_hosts(has_new_interest, now.monotonic);
    }
    await_answers(now.monotonic);
    announce(now);
}

// Heartbeats make turns often enough for the rest.
std::optional<Instant> RouteTable::next_deadline() const {
    return board_.has_routing_news() ? std::optional(Instant{}) : std::nullopt;
}

}  // namespace hearsay::gossip
