#include "daemon/gossip/routes/server.h"

#include "daemon/gossip/messages/repair/told_dates.h"
#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {
namespace {

RouteReply::Dated dated_now(const Progress::Milestone& milestone, Instant now) {
    const std::uint64_t age_ms = whole_ms(std::max(now - milestone.at, Duration{}));
    return {milestone.number,
            static_cast<std::uint32_t>(std::min<std::uint64_t>(age_ms, UINT32_MAX))};
}

}  // namespace

// In this run, as what it has evicted before is not known. Nor is it known of letters for other
// hosts whether they have come back after a restart.
bool RouteServer::has_had_all(const StreamKey& key, const Stream& stream,
                              std::uint64_t head) const {
    const Progress::Entry* const entry = parts_.streams.progress().find(key);
    const bool was_there = entry != nullptr && entry->first_head.value_or(UINT64_MAX) <= 1;
    return was_there && (key.epoch & wire::kLetterEpoch) == 0 &&
           stream.settled.complete_to() >= head && !deliveries_.awaits_any();
}

RouteReply RouteServer::reply_about(const StreamKey& key, Instant now) const {
    RouteReply reply{key};
    if (const Progress::Entry* const entry = parts_.streams.progress().find(key))
        reply.head = dated_now(ToldDates(core_, parts_, key).head(*entry), now);
    const Stream* const stream = parts_.streams.find(key);
    const bool is_own = key.publisher == core_.self_id && wire::run_of(key.epoch) == core_.epoch;
    reply.is_final = stream == nullptr
                         ? is_own
                         : stream->evicted_until <= now &&
                               (is_own || has_had_all(key, *stream, reply.head.number));
    return reply;
}

// It takes time in the number of newer batches, which the asker is about to fetch.
RouteReply::Dated RouteServer::last_older_than(const StreamKey& key, Duration age,
                                               Instant now) const {
    const Progress::Entry* const entry = parts_.streams.progress().find(key);
    if (entry == nullptr) return {};
    const Instant time = now - age - kDatingMargin;
    Progress::Milestone last = ToldDates(core_, parts_, key).last_before(*entry, time);
    const Stream* const stream = parts_.streams.find(key);
    const auto published_by = [&](const auto& slot) {
        return parts_.store.at(slot.second).published_by();
    };
    if (stream != nullptr && !stream->slots.empty() &&
        published_by(*stream->slots.begin()) < time) {
        auto slot = stream->slots.rbegin();
        while (published_by(*slot) >= time) ++slot;
        if (slot->first > last.number) last = {slot->first, published_by(*slot)};
    }
    return dated_now(last, now);
}

template <typename Visit>
void RouteServer::for_each_wanted(const RouteRequest& request, const Visit& visit) {
    const Stream* const stream = parts_.streams.find(request.stream);
    if (stream == nullptr) return;
    for (const wire::NumberRange& range : request.wanted)
        for (auto slot = stream->slots.lower_bound(range.first);
             slot != stream->slots.end() && slot->first <= range.last; ++slot)
            if (StoredBatch& batch = parts_.store.at(slot->second);
                batch.is_whole() && stream->settled.is_settled(slot->first) && !visit(batch))
                return;
}

void RouteServer::offer(const StreamKey& key, const crypto::NodeId& host, Now now) {
    carrier_.send_letter(reply_about(key, now.monotonic), &host, now);
}

void RouteServer::handle_request(const crypto::NodeId& from, const RouteRequest& request, Now now) {
    if (!requests_.take(1, now.monotonic)) return core_.count(Counter::refused_want_rate);
    // The asker's neighbours bring what has been on the flood.
    if (request.id == 0) {
        bool has_some = false;
        for_each_wanted(request,
                        [&](const StoredBatch& batch) { return !(has_some = batch.is_routed); });
        if (has_some) offer(request.stream, from, now);
        return;
    }
    RouteReply reply = reply_about(request.stream, now.monotonic);
    reply.id = request.id;
    for (std::size_t i = 0; i < request.ages_ms.size(); ++i)
        if (request.ages_ms[i] != RouteRequest::kNoAge)
            reply.dated[i] = last_older_than(
                request.stream, std::chrono::milliseconds(request.ages_ms[i]), now.monotonic);
    if (const Stream* const stream = parts_.streams.find(request.stream);
        stream != nullptr && request.wanted.empty())
        for (auto slot = stream->slots.upper_bound(reply.dated[0].number);
             slot != stream->slots.end(); ++slot)
            reply.held ^= digest_of({slot->first, slot->first});
    if (!request.wanted.empty()) {
        reply.looked_to = request.wanted.back().last;
        const std::set<crypto::Uid> under_way = carrier_.under_way(from);
        std::size_t batches = 0;
        std::size_t bytes = 0;
        for_each_wanted(request, [&](StoredBatch& batch) {
            const bool is_new = !under_way.contains(batch.uid);
            if (batches++ == kPageBatchesMax || bytes >= kPageBytesMax ||
                (is_new &&
                 !carrier_.send(batch, from, RouteCarrier::Purpose::fetched, now.monotonic))) {
                reply.looked_to = batch.header.seq - 1;
                return false;
            }
            if (is_new) core_.count(Counter::routed_fetched);
            bytes += batch.header.body_size;
            reply.last_sent = batch.header.seq;
            return true;
        });
    }
    carrier_.send_letter(reply, &from, now);
}

}  // namespace hearsay::gossip
