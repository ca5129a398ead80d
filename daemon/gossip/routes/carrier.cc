#include "daemon/gossip/routes/carrier.h"

#include "base/byte_io.h"
#include "daemon/gossip/messages/batch/portable.h"
#include "daemon/gossip/statements/clock.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// Of a letter about routes. Whoever waits for one asks again before that.
constexpr std::uint32_t kRouteLetterLifetimeMs = 5000;
// For so long a link has to be full before its rate is judged.
constexpr Duration kReaderRateTime = 10s;
constexpr Duration kHolderRateTime = 2s;
// With more batches waiting for a dial, the publisher waits too.
constexpr std::size_t kDialBacklogMax = 16;
// If so many other hosts cannot be reached either, it is the publisher that is cut off.
constexpr std::size_t kSpareTriesMax = 3;

}  // namespace

// ---- sending ------------------------------------------------------------------------------------

// How long the path lets a dial take, as far as the links to neighbours show it. On a slow line the
// flood would delay the dial that is to end it.
Duration RouteCarrier::dial_time(const crypto::NodeId& host) const {
    // A dial takes two. The others are for the queue and the losses when many hosts dial at once,
    // as they do for a new reader.
    constexpr int kRoundTrips = 10;
    const Link* const own = parts_.links.find(host);
    // For a host that is no neighbour, the quickest link shows this host's part of the path.
    std::optional<Duration> quickest;
    parts_.links.for_each([&](const Link& link) {
        if (const auto round_trip = link.round_trip(); round_trip && (!own || own == &link))
            quickest = std::min(*round_trip, quickest.value_or(*round_trip));
    });
    return std::min(kRoundTrips * quickest.value_or(Duration{}), Handshakes::kDialWait);
}

DirectLetters::Way RouteCarrier::way_to(const crypto::NodeId& host, Instant now) {
    // A link that stands is the usual case, and needs no look at the neighbours.
    const auto way = letters_.way_to(host, Duration{}, now);
    if (way == DirectLetters::Way::direct) return way;
    const Duration patience =
        has_handed_over_ ? kLastDialPatience : kDialPatience + dial_time(host);
    return letters_.way_to(host, patience, now);
}

bool RouteCarrier::send(StoredBatch& batch, const crypto::NodeId& host, Purpose purpose,
                        Instant now) {
    if (purpose <= Purpose::holder) {
        busy_.note(batch.topic, batch.header.body_size, now);
        unacked_.try_emplace(stream_of(batch.header), batch.header.seq);
    }
    using enum DirectLetters::Way;
    const auto way = waiting_.contains(host) ? not_yet : way_to(host, now);
    if (way == direct) return push(batch, host, purpose, now);
    if (way == flood || batch.deadline < now + 2 * dial_time(host)) {
        fall_back(batch, purpose, now);
        return true;
    }
    std::vector<Waiting>& waiting = waiting_[host];
    if (waiting.size() >= kWaitingMax) return false;
    waiting.push_back({batch.uid, purpose});
    return true;
}

bool RouteCarrier::push(StoredBatch& batch, const crypto::NodeId& host, Purpose purpose,
                        Instant now) {
    if (!links_.has_room(host, sizeof(DirectLetter) + batch.byte_count)) return false;
    const bool is_live = purpose == Purpose::reader || purpose == Purpose::holder;
    const DirectLink& link = *links_.find(host);
    bool is_urgent = is_live && batch.is_urgent;
    if (is_live && is_full(link)) {
        is_urgent |=
            batch.header.body_size <= BatchSender::kShortMax && !busy_.is_busy(batch.topic);
        if (!is_urgent && link.sender().backlog() > kLeftOutFrom * room_of(link) &&
            !is_waited_for(host, members_[host], now))
            return false;
    }
    DirectLetter letter;
    letter.payload = to_portable(batch);
    letter.created.monotonic = batch.published_by();
    letter.until = batch.deadline;
    letter.routed = {batch.uid, is_live, is_urgent};
    links_.send(host, std::move(letter));
    if (is_live && is_full(link))
        (purpose == Purpose::reader ? members_[host].is_reader : members_[host].is_holder) = true;
    return true;
}

void RouteCarrier::fall_back(StoredBatch& batch, Purpose purpose, Instant now) {
    if (purpose == Purpose::spare || !batch.is_routed) return;
    core_.count(Counter::routed_flooded);
    intake_.flood(batch, now);
}

void RouteCarrier::send_waiting(Instant now) {
    using enum DirectLetters::Way;
    std::erase_if(waiting_, [&](const auto& entry) {
        const auto& [host, batches] = entry;
        const auto way = way_to(host, now);
        if (way == not_yet) return false;
        for (const auto& [uid, purpose] : batches)
            if (StoredBatch* const batch = parts_.store.find(uid))
                way == direct ? void(push(*batch, host, purpose, now))
                              : fall_back(*batch, purpose, now);
        return true;
    });
}

std::set<crypto::Uid> RouteCarrier::under_way(const crypto::NodeId& host) const {
    std::set<crypto::Uid> uids;
    if (const DirectLink* const link = links_.find(host)) link->sender().list_routed(uids);
    if (const auto waiting = waiting_.find(host); waiting != waiting_.end())
        for (const Waiting& one : waiting->second) uids.insert(one.uid);
    return uids;
}

// One that finds no room is lost, and whoever waits for it asks again.
void RouteCarrier::send_letter(const RouteLetter& letter, const crypto::NodeId* host, Now now) {
    PublishOptions options;
    options.letter.emplace().kind = Letter::Kind::reminder;
    options.letter->is_cancel = host == nullptr;  // which is for all hosts
    if (host != nullptr) {
        options.letter->silent = {first_bytes_of(*host)};
        options.recipients = {host, 1};
    }
    letters_.push("", encode_route_letter(letter), kRouteLetterLifetimeMs, options, 0, now);
}

bool RouteCarrier::is_stalled(const crypto::NodeId& host, Instant now) const {
    const DirectLink* const link = links_.find(host);
    return link != nullptr && link->is_stalled(now);
}

// A link that is merely full is no reason: the copies would take the room of the originals.
std::optional<std::uint64_t> RouteCarrier::copy_unacked(const StreamKey& key, std::uint64_t first,
                                                        Instant now) {
    const Stream* const stream = parts_.streams.find(key);
    if (stream == nullptr) return std::nullopt;
    const auto is_unacked = [&](const auto& slot) {
        const StoredBatch& batch = parts_.store.at(slot.second);
        return batch.is_routed && !batch.is_passed_on();
    };
    auto slot = std::find_if(stream->slots.lower_bound(first), stream->slots.end(), is_unacked);
    if (slot == stream->slots.end()) return std::nullopt;
    first = slot->first;
    const auto route = table_.routes().find(key);
    if (route == table_.routes().end()) return first;
    const auto members = table_.members_of(key, route->second);
    const auto stalls = [&](const crypto::NodeId& host) { return is_stalled(host, now); };
    if (!is_leaving_ && !std::ranges::all_of(members, stalls, &RouteTable::Host::id)) return first;
    std::size_t tries = kSpareTriesMax;
    for (const crypto::NodeId& host : table_.holders_for(key.publisher)) {
        if (std::ranges::count(members, host, &RouteTable::Host::id) > 0) continue;
        if (tries-- == 0) break;
        if (is_shunned(host, now) || stalls(host) || !reaches(host, now)) continue;
        const std::set<crypto::Uid> sent = under_way(host);
        for (; slot != stream->slots.end(); ++slot)
            if (StoredBatch& batch = parts_.store.at(slot->second);
                is_unacked(*slot) && !sent.contains(batch.uid))
                send(batch, host, Purpose::spare, now);
        break;
    }
    return first;
}

// What a stop would leave on too few hosts, by the host that is to get it.
std::map<crypto::NodeId, std::vector<RouteCarrier::Spare>> RouteCarrier::spares(Instant now) const {
    std::map<crypto::NodeId, std::vector<Spare>> by_host;
    for (const auto& [key, route] : table_.routes()) {
        const Stream* const stream = parts_.streams.find(key);
        if (stream == nullptr || stream->slots.empty()) continue;
        const auto members = table_.members_of(key, route);
        const bool are_enough =
            key.publisher != core_.self_id &&
            members.size() >= RouteStatement::copies_for(route.says.lifetime_ms);
        // A host that has just started does not know whether it is a holder, but may be the last.
        const bool may_be_needed =
            parts_.streams.progress().was_joining(now) || table_.is_kept_here(key, route, now);
        if (are_enough || !may_be_needed) continue;
        const std::vector<crypto::NodeId> holders = table_.holders_for(key.publisher);
        const auto next = std::ranges::find_if(holders, [&](const crypto::NodeId& id) {
            return id != core_.self_id &&
                   std::ranges::count(members, id, &RouteTable::Host::id) == 0;
        });
        if (next == holders.end()) continue;
        Instant at = Instant::min();
        for (const auto& [seq, slot] : stream->slots) {
            StoredBatch& batch = parts_.store.at(slot);
            at = std::max(at, batch.published_by());
            if (batch.is_routed) by_host[*next].push_back({&batch, at});
        }
    }
    return by_host;
}

// The newest that fit, as they live longest. They are sent oldest first, since a host that is no
// member waits only briefly for a lower number, and its later readers get them as they have come.
void RouteCarrier::hand_over(Instant now) {
    if (std::exchange(has_handed_over_, true)) return;
    for (auto& [host, batches] : spares(now)) {
        std::ranges::stable_sort(batches, {}, &Spare::at);
        std::size_t first = batches.size();
        for (std::size_t bytes = 0; first > 0 && batches.size() - first < kWaitingMax; --first) {
            bytes += sizeof(DirectLetter) + batches[first - 1].batch->byte_count;
            if (bytes > kSpareBytesMax) break;
        }
        for (const Spare& spare : std::span(batches).subspan(first))
            send(*spare.batch, host, Purpose::spare, now);
    }
}

// ---- backpressure -------------------------------------------------------------------------------

bool RouteCarrier::is_shunned(const crypto::NodeId& holder, Instant now) const {
    const auto found = shunned_.find(holder);
    return found != shunned_.end() && now < found->second;
}

bool RouteCarrier::is_waited_for(const crypto::NodeId& host, const Member& member,
                                 Instant now) const {
    const RouteTable::Host* const known = table_.find(host);
    return known != nullptr && known->is_waited_for && !member.is_outrun &&
           (member.is_reader || !is_shunned(host, now));
}

void RouteCarrier::judge_rate(const crypto::NodeId& host, Member& member, const DirectLink& link,
                              Instant now) {
    const std::uint64_t acked = link.sender().acked_segments();
    // A new link counts from zero again.
    if (member.was_full && acked >= member.acked) {
        member.full_for += now - member.looked_at;
        member.bytes += (acked - member.acked) * wire::kSegmentSize;
    }
    member.acked = acked;
    if (member.full_for < kHolderRateTime) return;
    const std::uint64_t rate = member.bytes * 1000 / whole_ms(member.full_for);
    std::erase_if(shunned_, [&](const auto& one) { return one.second <= now; });
    if (member.is_holder && rate < kHolderRateMin && shunned_.size() < kShunnedMax) {
        shunned_[host] = now + kShunnedFor;
        member.is_holder = false;
    }
    if (member.is_reader && member.full_for < kReaderRateTime) return;
    member.is_outrun = rate < DeliverySnapshot::kRateMin;
    member.bytes = 0;
    member.full_for = {};
}

bool RouteCarrier::is_holder(const crypto::NodeId& host) const {
    const auto member = members_.find(host);
    return waiting_.contains(host) || (member != members_.end() && member->second.is_holder);
}

std::vector<crypto::NodeId> RouteCarrier::slow_members(Instant now) {
    std::vector<crypto::NodeId> slow;
    for (const auto& [host, batches] : waiting_)
        if (batches.size() > kDialBacklogMax && batches.back().purpose <= Purpose::holder)
            slow.push_back(host);
    for (auto next = members_.begin(); next != members_.end();) {
        auto& [host, member] = *next++;
        const DirectLink* const link = links_.find(host);
        if (link == nullptr || (!is_full(*link) && now - member.looked_at > kReaderRateTime)) {
            members_.erase(std::prev(next));
            continue;
        }
        if (is_full(*link)) {
            judge_rate(host, member, *link, now);
            member.looked_at = now;
        }
        member.was_full = is_full(*link);
        const bool has_stalled = link->is_stalled(now) && link->sender().backlog() < kBacklogMax;
        if (member.was_full && !has_stalled && is_waited_for(host, member, now))
            slow.push_back(host);
    }
    return slow;
}

// ---- receiving ----------------------------------------------------------------------------------

bool RouteCarrier::handle_batch(ByteView bytes, Instant now) {
    if (unchecked_bytes_ + bytes.size() > kUncheckedBytesMax) {
        core_.count(Counter::refused_verify_busy);
        return false;
    }
    const auto refuse = [&](Counter why) {
        core_.count(why);
        return true;
    };
    ByteReader reader(bytes);
    const std::chrono::milliseconds age(std::min(reader.u32(), wire::kLifetimeMsMax));
    const auto read = read_portable_batch(reader.rest(), core_.network.id, nullptr);
    if (!read || wire::route_of(read->header.epoch) == 0)
        return refuse(Counter::refused_malformed_frames);
    if (!intake_.is_missing(stream_of(read->header), read->header.seq))
        return refuse(Counter::duplicates);
    auto cut = chunks_of(*read);
    const auto is_consistent = [&](const wire::Chunk& chunk) {
        return wire::is_consistent_but_path(read->header, chunk);
    };
    if (!cut || !std::ranges::all_of(cut->chunks, is_consistent))
        return refuse(Counter::refused_inconsistent);

    Bytes signed_bytes;
    wire::write_signed_bytes(core_.network.id, read->header, read->root, signed_bytes);
    if (!parts_.desk.ask(VerifyDesk::Purpose::routed, ++last_check_, read->header.publisher,
                         std::move(signed_bytes), read->signature, now))
        return false;
    Unchecked& unchecked = unchecked_[last_check_];
    unchecked.published_at = now - age;
    PendingBatch& batch = unchecked.batch;
    batch.topic = read->header.topic;
    batch.header = read->header;
    batch.header.topic = batch.topic;
    batch.signature = read->signature;
    batch.uid = read->uid;
    batch.tree = std::move(cut->tree);
    batch.chunks.reserve(cut->chunks.size());
    for (const wire::Chunk& chunk : cut->chunks)
        batch.chunks.push_back({chunk.index, chunk.first_message, chunk.lead, 0,
                                Bytes(chunk.bytes.begin(), chunk.bytes.end())});
    unchecked_bytes_ += batch.byte_count = bytes.size();
    return true;
}

void RouteCarrier::handle_verdict(std::uint64_t key, bool is_valid, Now now) {
    const auto checked = unchecked_.extract(key);
    if (checked.empty()) return;
    auto& [batch, published_at] = checked.mapped();
    unchecked_bytes_ -= batch.byte_count;
    core_.count(is_valid ? Counter::batches_verified : Counter::refused_bad_signature);
    if (!is_valid) return;
    intake_.accept_routed(batch, published_at, now);
}

// ---- time ---------------------------------------------------------------------------------------

void RouteCarrier::handle_timeout(Instant now) {
    for (const crypto::Uid& uid : links_.take_acked_routed())
        if (StoredBatch* const batch = parts_.store.find(uid))
            for (StoredChunk& chunk : batch->chunks) chunk.is_acked = true;
    for (const crypto::Uid& uid : links_.take_lost_routed())
        if (StoredBatch* const batch = parts_.store.find(uid))
            fall_back(*batch, Purpose::reader, now);
    if (!waiting_.empty()) send_waiting(now);
    if (now >= unacked_look_at_) {
        unacked_look_at_ = now + kUnackedPause;
        for (const auto& [key, first] : std::exchange(unacked_, {}))
            if (const auto left = copy_unacked(key, first, now)) unacked_[key] = *left;
    }
    look_at_ = now + DirectLetters::kRoomPause;
}

std::optional<Instant> RouteCarrier::next_deadline() const {
    const auto dial = waiting_.empty() ? std::nullopt : std::optional(look_at_);
    return !unacked_.empty() && links_.is_sending() ? earliest(unacked_look_at_, dial) : dial;
}

}  // namespace hearsay::gossip
