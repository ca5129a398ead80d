#include "daemon/gossip/messages/leaf_filters.h"

#include "config/text/glob.h"
#include "daemon/gossip/messages/batch_body.h"

namespace hearsay::gossip {
namespace {

// The last `size` bytes of a whole batch's body, or all of it.
Bytes tail_of(const StoredBatch& batch, std::size_t size) {
    auto first = batch.chunks.end();
    for (std::size_t found = 0; found < size && first != batch.chunks.begin();)
        found += (--first)->bytes.size();
    Bytes tail;
    for (; first != batch.chunks.end(); ++first)
        tail.insert(tail.end(), first->bytes.begin(), first->bytes.end());
    if (tail.size() > size)
        tail.erase(tail.begin(), tail.end() - static_cast<std::ptrdiff_t>(size));
    return tail;
}

// The body is walked once, however many leaves ask.
std::optional<Letter> address_of(StoredBatch& batch) {
    if (batch.letter_size == 0) {
        const Bytes body = tail_of(batch, batch.header.body_size);
        std::vector<ByteView> payloads;
        const std::size_t size = split_body(body, payloads) ? payloads.back().size() : 0;
        batch.letter_size = static_cast<std::uint32_t>(std::max<std::size_t>(size, 1));
    }
    return decode_letter(tail_of(batch, batch.letter_size));
}

}  // namespace

void LeafFilters::handle_filter(Link& from, Filter filter) {
    Peer& peer = peers_[from.slot()];
    if (!from.is_leaf() || filter.version <= peer.filter.version) return;
    list(from, peer);  // under the version that judged them
    peer.filter = std::move(filter);
    from.is_primary_hub = peer.filter.is_primary;
}

bool LeafFilters::wants(const Link& leaf, StoredBatch& batch) {
    if (batch.header.publisher == leaf.id() || peers_[leaf.slot()].filter.wants_all) return true;
    if (wire::is_addressed(batch.header.kind)) return is_addressee(leaf, batch);
    const auto matches = [&](std::string_view pattern) {
        return config::glob_matches(pattern, batch.topic);
    };
    return matches(config::kInternalTopics) || matches(config::kDutyTopics) ||
           std::ranges::any_of(peers_[leaf.slot()].filter.topics, matches);
}

// What cannot be judged here is sent: the leaf judges it anyway.
bool LeafFilters::is_addressee(const Link& leaf, StoredBatch& batch) const {
    const Member* const member = membership_.find(leaf.id());
    const auto letter = address_of(batch);
    if (!letter || member == nullptr || member->epoch < leaf.peer_epoch()) return true;
    const auto& roles = keeping_.decisions().roles_of(leaf.id());
    return is_for({leaf.id(), member->presence().tags, roles}, *letter);
}

bool LeafFilters::is_pushed(const Link& leaf, StoredBatch& batch) {
    const Filter& filter = peers_[leaf.slot()].filter;
    return filter.version != 0 && (filter.is_primary || batch.chunks.size() == 1) &&
           wants(leaf, batch);
}

void LeafFilters::note_whole(StoredBatch& message, Instant now) {
    const wire::BatchHeader& header = message.header;
    links_.for_each([&](const Link& link) {
        if (!link.is_leaf() || link.service() != Link::Service::all) return;
        Peer& peer = peers_[link.slot()];
        if (peer.filter.version == 0 || peer.unlisted_count >= kUnlistedMax ||
            header.publisher == link.id() || header.seq > Progress::kNumberMax)
            return;
        const bool is_wanted = wants(link, message);
        Unlisted& unlisted = peer.unlisted[{header.publisher, header.epoch}];
        peer.unlisted_count -= unlisted.size();
        (is_wanted ? unlisted.held : unlisted.filtered).add(header.seq);
        peer.unlisted_count += unlisted.size();
        Instant due = now + (is_wanted ? kListAfter : kListFilteredAfter);
        // At once, or it would be delivered to a leaf that takes a fitting tag a moment later.
        if (header.kind == wire::Kind::letter && !is_wanted)
            due = std::max(now, peer.listed_at + kListAfter);
        peer.list_at = earliest(due, peer.list_at);
        list_at_ = earliest(list_at_, peer.list_at);
    });
}

// A listing that finds no room is not tried again: the leaf asks about what it has not heard of.
void LeafFilters::list(Link& leaf, Peer& peer) {
    using enum Listing::State;
    for (const auto& [stream, unlisted] : std::exchange(peer.unlisted, {})) {
        std::map<std::uint64_t, Listing::Run> runs;
        for (const auto& [first, last] : unlisted.filtered) runs[first] = {filtered, {first, last}};
        for (const auto& [first, last] : unlisted.held) runs[first] = {held, {first, last}};
        Listing listing{stream, 0, peer.filter.version};
        for (const auto& [first, run] : runs) {
            if (listing.runs.size() + 2 > Listing::kRunsMax) {
                leaf.queue_extra(wire::Extra::listing, encode_listing(listing));
                listing.runs.clear();
            }
            if (!listing.runs.empty() && listing.last() + 1 < first)
                listing.append(absent, {listing.last() + 1, first - 1});
            listing.append(run.state, run.range);
        }
        leaf.queue_extra(wire::Extra::listing, encode_listing(listing));
    }
    peer.unlisted_count = 0;
    peer.list_at.reset();
}

// A lasting backlog may be due to that hub's uplink, not to this host's link, so another is tried.
void LeafFilters::choose_primary(Instant now) {
    const Link* current = nullptr;
    const Link* other = nullptr;  // the oldest
    links_.for_each([&](const Link& link) {
        if (!link.can_be_hub()) return;
        if (link.mask() == primary_)
            current = &link;
        else if (other == nullptr || link.opened_at < other->opened_at)
            other = &link;
    });
    if (current != nullptr && current->backlog_until <= now) primary_clear_at_ = now;
    if (current != nullptr && (other == nullptr || now - primary_clear_at_ < kSwitchAfter)) return;
    const LinkMask next = other == nullptr ? 0 : other->mask();
    if (std::exchange(primary_, next) != next) ++own_.version;
    primary_clear_at_ = now;
}

bool LeafFilters::is_current(const Link& hub, const Listing& listing) {
    if (!core_.config.flood.leaf) return false;
    if ((listing.stream.epoch & wire::kLetterEpoch) == 0)
        return listing.filter_version >= topics_version_;
    follow_roles();
    const std::uint32_t informed = peers_[hub.slot()].informed_version;
    return informed != 0 && listing.filter_version >= informed;
}

void LeafFilters::handle_tags_changed() {
    tags_version_ = membership_.own().version();
    forget_informed();
}

void LeafFilters::follow_roles() {
    const std::vector<std::string>& roles = keeping_.decisions().roles_of(core_.self_id);
    if (roles == roles_) return;
    roles_ = roles;
    forget_informed();
}

void LeafFilters::forget_informed() {
    links_.for_each([&](const Link& link) { peers_[link.slot()].informed_version = 0; });
}

// A hub that has no presence of this run sends every letter, so the first tags need no word.
bool LeafFilters::is_informed(const Link& hub) const {
    return (!tags_version_ || hub.knows_our_record(core_.epoch, *tags_version_)) &&
           (roles_.empty() || keeping_.agrees_with(hub));
}

void LeafFilters::tell_filter(Instant now) {
    if (own_.topics != core_.config.flood.topics) {
        own_.topics = core_.config.flood.topics;
        topics_version_ = ++own_.version;
        streams_.reopen(now);
    }
    choose_primary(now);
    follow_roles();
    links_.for_each([&](const Link& link) {
        std::uint32_t& informed = peers_[link.slot()].informed_version;
        if (informed == 0 && is_informed(link)) informed = ++own_.version;
    });
    links_.for_each([&](Link& link) {
        const Told current{own_.version, link.current().facts().our_session, link.extras_lost()};
        Told& told = peers_[link.slot()].told;
        if (!link.tracks_streams() || told == current) return;
        own_.wants_all = primary_ == 0;
        own_.is_primary = own_.wants_all || primary_ == link.mask();
        if (link.queue_extra(wire::Extra::filter, encode_filter(own_))) told = current;
    });
}

void LeafFilters::handle_timeout(Instant now) {
    if (core_.config.flood.leaf) tell_filter(now);
    if (!list_at_ || *list_at_ > now) return;
    list_at_.reset();
    links_.for_each([&](Link& link) {
        Peer& peer = peers_[link.slot()];
        if (peer.list_at && *peer.list_at <= now) {
            list(link, peer);
            peer.listed_at = now;
        }
        list_at_ = earliest(list_at_, peer.list_at);
    });
}

}  // namespace hearsay::gossip
