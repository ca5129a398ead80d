#include "daemon/gossip/messages/repair/start_queries.h"

#include "daemon/gossip/messages/repair/inventory.h"

namespace hearsay::gossip {
namespace {

// NTP slews a clock by at most 500 ppm, so two clocks drift apart by at most one part in this many.
constexpr int kDriftDivisor = 1000;

}  // namespace

// ---- the host in doubt --------------------------------------------------------------------------

std::optional<bool> StartQueries::judge(const StoredBatch& question, Instant now) {
    // It moves when the state turns out to be from a backup. Earlier replies are void then.
    const Instant since = std::min(deliverer_.questions().complete_since(), started_at_);
    if (std::exchange(recorded_since_, since) != since) {
        starts_.clear();
        for (auto& [stream, waiting] : waiting_) waiting.id = core_.random.next();
    }
    const StreamKey key = stream_of(question.header);
    if (const auto known = starts_.find(key); known != starts_.end())
        return question.header.seq < known->second;
    if (key.publisher == core_.self_id || held_count_ >= kHeldMax) return true;
    if (!waiting_.contains(key)) {
        if (waiting_.size() >= kStreamsMax) return true;
        waiting_[key] = {core_.random.next(), 0, now, now};
    }
    Waiting& waiting = waiting_[key];
    waiting.seq = question.header.seq;
    waiting.held.push_back(question.uid);
    ++held_count_;
    return std::nullopt;
}

bool StartQueries::hold_reminder(const StoredBatch& reminder) {
    const auto waiting = waiting_.find(stream_of(reminder.header));
    if (waiting == waiting_.end() || held_count_ >= kHeldMax) return false;
    waiting->second.held.push_back(reminder.uid);
    ++held_count_;
    return true;
}

void StartQueries::handle_timeout(Instant now) {
    for (auto next = waiting_.begin(); next != waiting_.end();) {
        auto& [key, waiting] = *next++;  // both calls below may erase it
        if (waiting.ask_at > now) continue;
        waiting.ask_at = now + std::clamp(now - waiting.since, kPauseMin, kPauseMax);
        if (now - waiting.since >= kGiveUpAfter)
            release(key, StartQuery::kNever, now);
        else
            ask(key, waiting, now);
    }
}

std::optional<Instant> StartQueries::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& [key, waiting] : waiting_) next = earliest(next, waiting.ask_at);
    return next;
}

void StartQueries::ask(const StreamKey& key, const Waiting& waiting, Instant now) {
    forward({.stream = key,
             .number = waiting.seq,
             .origin = {core_.self_id, core_.epoch},
             .id = waiting.id,
             .age = now - recorded_since_},
            nullptr);
}

// A question that has left the store meanwhile is dropped, as if it had never come.
void StartQueries::release(const StreamKey& key, std::uint64_t start, Instant now) {
    const auto waiting = waiting_.extract(key);
    held_count_ -= waiting.mapped().held.size();
    for (const crypto::Uid& uid : waiting.mapped().held)
        if (const StoredBatch* const batch = parts_.store.find(uid))
            deliverer_.deliver_held(*batch, batch->header.seq < start, now);
}

// ---- relays and the publisher -------------------------------------------------------------------

void StartQueries::handle_query(Link& from, StartQuery query, Instant now) {
    if (!relay_budget_.take(1, now)) return core_.count(Counter::refused_want_rate);
    // No stream starts at 0. A relay of 0.6.0 replies so when it finds no way to the publisher.
    if (query.is_reply && query.number == 0) return;
    if (query.is_reply) return send_back(query, query.number, now);
    query.path.push_back(static_cast<std::uint8_t>(from.slot()));
    query.age = std::max(query.age, known_uptime(query, now));
    if (query.stream.publisher == core_.self_id)
        send_back(query, own_start(query, now), now);
    else if (query.path.size() < StartQuery::kHopsMax)
        forward(query, &from);
}

void StartQueries::forward(const StartQuery& query, const Link* from) {
    if (Link* const next = next_hop(query, from))
        next->queue_extra(wire::Extra::start_query, encode_start_query(query));
}

Link* StartQueries::next_hop(const StartQuery& query, const Link* from) {
    const auto is_usable = [&](const Link& link) {
        return &link != from && link.service() == Link::Service::all;
    };
    if (Link* const home = parts_.links.find(query.stream.publisher))
        return is_usable(*home) ? home : nullptr;
    const Stream* const stream = parts_.streams.find(query.stream);
    if (stream != nullptr && stream->slots.contains(query.number)) {
        const LinkMask way = parts_.store.at(stream->slots.at(query.number)).first_from;
        Link* const back =
            way == 0 ? nullptr : parts_.links.at(static_cast<std::size_t>(std::countr_zero(way)));
        if (back != nullptr && is_usable(*back)) return back;
    }
    if (query.path.size() >= kDetourHopsMax) return nullptr;
    std::vector<Link*> others;
    parts_.links.for_each([&](Link& link) {
        if (!link.is_leaf() && is_usable(link)) others.push_back(&link);
    });
    return others.empty() ? nullptr : others[core_.random.below(others.size())];
}

// The age in a query lacks the time that it has travelled. This makes up for it: whatever was
// signed after the origin's present run became known is new to it, however slow the query is.
Duration StartQueries::known_uptime(const StartQuery& query, Instant now) const {
    const auto& [host, run] = query.origin;
    Instant since = now;
    const Link* const link = parts_.links.find(host);
    if (link != nullptr && link->peer_epoch() == run) since = link->opened_at;
    const Member* const member = parts_.membership.find(host);
    if (member != nullptr && member->spoken != nullptr && member->spoken->epoch() == run &&
        member->presence_at != Instant{})
        since = std::min(since, member->presence_at);
    return now - since;
}

// Of this run's own batches, the time of storing is that of signing. Those that have left the
// store cannot be dated, so the start lies behind them.
std::uint64_t StartQueries::own_start(const StartQuery& query, Instant now) const {
    const Stream* const stream = parts_.streams.find(query.stream);
    if (stream == nullptr || wire::run_of(query.stream.epoch) != core_.epoch)
        return StartQuery::kNever;
    const Instant since = now - query.age + query.age / kDriftDivisor;
    if (since < started_at_) return 1;
    const auto first = stream->slots.upper_bound(last_stored_by(parts_.store, *stream, since));
    return first == stream->slots.end() ? stream->top + 1 : first->first;
}

// A slot may have gone to another link meanwhile. The reply then ends where its id is unknown.
void StartQueries::send_back(StartQuery reply, std::uint64_t start, Instant now) {
    if (reply.path.empty()) {
        const auto waiting = waiting_.find(reply.stream);
        if (waiting == waiting_.end() || waiting->second.id != reply.id) return;
        if (starts_.size() >= kStreamsMax) starts_.clear();
        if (start != StartQuery::kNever) starts_[reply.stream] = start;
        return release(reply.stream, start, now);
    }
    Link* const link = parts_.links.at(reply.path.back());
    reply.path.pop_back();
    reply.is_reply = true;
    reply.number = start;
    if (link != nullptr && link->service() == Link::Service::all)
        link->queue_extra(wire::Extra::start_query, encode_start_query(reply));
}

}  // namespace hearsay::gossip
