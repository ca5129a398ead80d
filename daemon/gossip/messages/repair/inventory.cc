#include "daemon/gossip/messages/repair/inventory.h"

#include "daemon/gossip/messages/repair/told_dates.h"

namespace hearsay::gossip {
namespace {

Head head_of(const StreamKey& key, std::uint64_t number, Duration age) {
    const auto ms = std::clamp<std::int64_t>(age / std::chrono::milliseconds(1), 0, UINT32_MAX);
    return {key, number, static_cast<std::uint32_t>(ms)};
}

}  // namespace

std::uint64_t last_stored_by(ChunkStore& store, const Stream& stream, Instant time) {
    std::uint64_t found = 0;
    for (std::uint64_t high = stream.top; found < high;) {
        const std::uint64_t middle = high - (high - found) / 2;
        const auto slot = stream.slots.lower_bound(middle);
        if (slot != stream.slots.end() && store.at(slot->second).stored_at <= time)
            found = slot->first;
        else
            high = middle - 1;
    }
    return found;
}

Inventory::Inventory(Core& core, MessageParts parts, Repair& repair)
    : core_(core), parts_(parts), repair_(repair), budget_(core) {
    parts.streams.progress().has_met = [this](const crypto::NodeId& id, Instant now) {
        const Member* const member = parts_.membership.find(id);
        return member != nullptr && member->has_been_steady(now);
    };
}

void Inventory::handle_link_up(const Link& link) {
    peers_[link.slot()] = {};
    budget_.handle_link_up(link.slot());
}

void Inventory::hurry() {
    for (Peer& peer : peers_) peer.tell_at = {};
}

bool Inventory::is_served(const Link& link) {
    return link.service() == Link::Service::all &&
           (!link.is_leaf() || parts_.filters.version_of(link) != 0);
}

// ---- heads --------------------------------------------------------------------------------------

void Inventory::handle_timeout(Instant now) {
    parts_.links.for_each([&](Link& link) {
        Peer& peer = peers_[link.slot()];
        if (peer.tell_at > now || !is_served(link)) return;
        if (std::exchange(peer.extras_lost, link.extras_lost()) != link.extras_lost())
            peer.told.reset();
        if (!peer.greeted_at) {
            peer.greeted_at = now;
            parts_.streams.progress().note_greeting(now);
        }
        parts_.filters.list_filtered(link);
        bool has_more = true;
        for (int frame = 0; frame < kFramesAtOnce && has_more; ++frame)
            has_more = tell_heads(link, peer, now);
        peer.has_had_all |= !has_more;
        peer.tell_at = now + (has_more ? kPause : kInterval);
    });
}

bool Inventory::is_worth_telling(const Peer& peer, const StreamKey& key, Duration age) const {
    const std::uint64_t run = wire::run_of(key.epoch);
    if (key.publisher == core_.self_id) return age < kEndedRunTime || run == core_.epoch;
    // Once, for a hub that has crashed and has only leaves to learn from.
    if (parts_.links.acts_as_leaf() && peer.has_had_all) return false;
    const Member* const member = parts_.membership.find(key.publisher);
    return age < kEndedRunTime || (member != nullptr && member->epoch == run);
}

// True: there is more. The first frame is sent even if it is empty: see Progress::note_joined().
bool Inventory::tell_heads(Link& link, Peer& peer, Instant now) {
    const Progress& progress = parts_.streams.progress();
    std::uint64_t told = peer.told.value_or(0);
    std::vector<Head> heads;
    while (heads.size() < Head::kPerFrameMax) {
        const auto* const next = progress.changed_after(told);
        if (next == nullptr) break;
        const auto& [key, entry] = *next;
        told = entry.changed;
        const Duration age = now - ToldDates(core_, parts_, key).head(entry).at;
        if (is_worth_telling(peer, key, age)) heads.push_back(head_of(key, entry.head, age));
    }
    const bool is_needed = !heads.empty() || !peer.told;
    if (is_needed && !link.queue_extra(wire::Extra::heads, encode_heads(heads))) return true;
    peer.told = told;
    return heads.size() == Head::kPerFrameMax;
}

void Inventory::handle_heads(const Link& from, std::span<const Head> heads, Instant now) {
    Progress& progress = parts_.streams.progress();
    progress.note_joined(now);
    for (const Head& head : heads) {
        const Instant published = now - std::chrono::milliseconds(head.age_ms);
        progress.note_claim(head.stream, head.number, published, now);
        const Progress::Entry* const entry = progress.find(head.stream);
        if (entry != nullptr && !entry->accounted.contains(head.number) &&
            published >= entry->refuted_at)
            progress.note_milestone(head.stream, {head.number, published});
    }
    // A neighbour that has only just started may know as little as this host.
    if (heads.size() < Head::kPerFrameMax)
        progress.note_all_heads(from.has_peer_run_for(Progress::kJoinTime));
}

// A milestone is a head of the past, so it travels in the same frame.
void Inventory::tell_milestones(Link& link, const Inquiry& inquiry, Instant now) {
    static_assert(Progress::kMilestonesMax <= Head::kPerFrameMax);
    const Progress::Entry* const entry = parts_.streams.progress().find(inquiry.stream);
    if (entry == nullptr) return;
    std::vector<Head> heads;
    const ToldDates dates(core_, parts_, inquiry.stream);
    for (const Progress::Milestone& known : entry->milestones)
        if (known.number >= inquiry.range.first)
            heads.push_back(head_of(inquiry.stream, known.number, now - dates.of(known).at));
    if (!heads.empty()) link.queue_extra(wire::Extra::heads, encode_heads(heads));
}

void Inventory::tell_requests(Link& link, const Inquiry& inquiry) {
    const Progress::Entry* const entry = parts_.streams.progress().find(inquiry.stream);
    if (entry == nullptr) return;
    RequestNumbers numbers{inquiry.stream, {}};
    for (const auto& [first, last] : entry->requests)
        if (last >= inquiry.range.first) numbers.ranges.push_back({first, last});
    if (!numbers.ranges.empty())
        link.queue_extra(wire::Extra::request_numbers, encode_request_numbers(numbers));
}

void Inventory::handle_request_numbers(const RequestNumbers& numbers) {
    for (const wire::NumberRange& range : numbers.ranges)
        parts_.streams.progress().note_requests(numbers.stream, range);
}

// ---- checkpoints --------------------------------------------------------------------------------

void Inventory::handle_checkpoint_request(Link& from, const CheckpointRequest& request,
                                          Instant now) {
    const auto& [key, id, range] = request.inquiry;
    const Progress& progress = parts_.streams.progress();
    const Progress::Entry* const entry = progress.find(key);
    const std::optional<Instant> greeted_at = peers_[from.slot()].greeted_at;
    Checkpoint checkpoint{key, id};
    if (entry != nullptr && greeted_at && budget_.take(from, now)) {
        // In doubt the join is dated too early, since a date that is too late would hide a loss.
        // If the greeting was slow, the neighbour is also owed what was published on its way.
        const Instant asked_at(
            std::chrono::microseconds(std::min(request.asked_us, microseconds(now))));
        const Instant joined_at =
            std::min(asked_at - request.joined_ago,
                     std::max(*greeted_at, progress.joined_at().value_or(now)));
        checkpoint.old_to =
            ToldDates(core_, parts_, key).last_before(*entry, joined_at + Duration(1)).number;
        if (const Stream* const stream = parts_.streams.find(key))
            checkpoint.old_to =
                std::max(checkpoint.old_to, last_stored_by(parts_.store, *stream, joined_at));
        checkpoint.topics = entry->topics.part(range);
    }
    from.queue_extra(wire::Extra::checkpoint, encode_checkpoint(checkpoint));
}

// ---- listings -----------------------------------------------------------------------------------

void Inventory::handle_inquiry(Link& from, const Inquiry& inquiry, Instant now) {
    const Stream* const stream = parts_.streams.find(inquiry.stream);
    Listing listing{inquiry.stream, inquiry.id, parts_.filters.version_of(from),
                    stream != nullptr && stream->evicted_until > now};
    if (is_served(from) && budget_.take(from, now)) {
        const RangeSet expected = repair_.offers(inquiry.stream, ~from.mask());
        wire::NumberRange rest = inquiry.range;
        for (std::size_t looked = 0; looked < kLookedMax && rest.first <= rest.last; ++looked) {
            const Listing::Run run = first_run(from, stream, expected, rest);
            if (!listing.append(run.state, run.range) || !budget_.take(from, now)) break;
            rest.first = run.range.last + 1;
        }
        if (std::ranges::count(listing.runs, Listing::State::absent, &Listing::Run::state) > 0) {
            tell_milestones(from, inquiry, now);
            tell_requests(from, inquiry);
        }
    } else {
        listing.append(Listing::State::expected, inquiry.range);  // unknown is not absent
    }
    from.queue_extra(wire::Extra::listing, encode_listing(listing));
}

Listing::Run Inventory::first_run(const Link& to, const Stream* stream, const RangeSet& expected,
                                  wire::NumberRange within) {
    using State = Listing::State;
    const std::uint64_t first = within.first;
    if (const auto held = stream == nullptr ? std::nullopt : stream->whole.first_present(within)) {
        if (held->first > first) {
            within.last = held->first - 1;
        } else if (const auto slot = stream->slots.find(first);
                   to.is_leaf() && slot != stream->slots.end()) {
            const bool is_wanted = parts_.filters.wants(to, parts_.store.at(slot->second));
            return {is_wanted ? State::held : State::filtered, {first, first}};
        } else {
            return {State::held, *held};
        }
    }
    const auto coming = expected.first_present(within);
    if (coming && coming->first == first) return {State::expected, *coming};
    return {State::absent, {first, coming ? coming->first - 1 : within.last}};
}

}  // namespace hearsay::gossip
