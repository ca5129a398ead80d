#include "daemon/gossip/messages/flow/leaf_filters.h"

#include "config/text/glob.h"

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
        Bytes body;
        BatchContent content;
        const std::size_t size = content.read(batch, body) ? content.letter_bytes.size() : 0;
        batch.letter_size = static_cast<std::uint32_t>(std::max<std::size_t>(size, 1));
    }
    return decode_letter(tail_of(batch, batch.letter_size));
}

bool passes(const std::vector<std::string>& patterns, std::string_view topic) {
    const auto matches = [&](std::string_view pattern) {
        return config::glob_matches(pattern, topic);
    };
    return matches(config::kInternalTopics) || matches(config::kDutyTopics) ||
           std::ranges::any_of(patterns, matches);
}

bool is_wider(const std::vector<std::string>& patterns, const std::vector<std::string>& than) {
    return std::ranges::any_of(patterns, [&](const std::string& pattern) {
        const auto covers = [&](std::string_view old) { return config::glob_covers(old, pattern); };
        return !covers(config::kInternalTopics) && !covers(config::kDutyTopics) &&
               std::ranges::none_of(than, covers);
    });
}

}  // namespace

void LeafFilters::handle_filter(Link& from, Filter filter, Instant now) {
    Peer& peer = peers_[from.slot()];
    if (filter.version <= peer.filter.version) return;
    list(from, peer);  // under the version that judged them
    std::swap(peer.filter, filter);
    from.is_primary_hub = peer.filter.is_primary;
    from.is_awaited_leaf = peer.filter.is_waited_for;
    if (peer.filter.is_waited_for || peer.filter.is_full) follow_auto_leaf(from, filter, now);
    links_.set_leaf(from, !peer.filter.is_full);
}

// Publishers wait neither for what it no longer wants, nor for the past of what it wants now.
void LeafFilters::follow_auto_leaf(Link& from, const Filter& before, Instant now) {
    const Filter& filter = peers_[from.slot()].filter;
    if (from.is_leaf() && (filter.is_full || is_wider(filter.topics, before.topics)))
        from.widened_at = now;
    const auto is_unwanted = [&](StoredBatch& batch) {
        return (batch.is_whole() || !batch.is_judged_by_body()) && !wants(from, batch);
    };
    if (!filter.is_full) from.drop_messages_if(is_unwanted, store_);
}

bool LeafFilters::has_other_hub(const Link& leaf) {
    return peers_[leaf.slot()].filter.has_other_hub;
}

bool LeafFilters::wants(const Link& leaf, StoredBatch& batch) {
    if (batch.header.publisher == leaf.id() || peers_[leaf.slot()].filter.wants_all) return true;
    if (wire::is_addressed(batch.header.kind)) return is_addressee(leaf, batch);
    const std::vector<std::string>& patterns = peers_[leaf.slot()].filter.topics;
    if (!batch.is_mixed()) return passes(patterns, batch.topic);
    return std::ranges::any_of(sections_of(batch),
                               [&](const Section& each) { return passes(patterns, each.topic); });
}

// None if it is malformed.
std::span<const Section> LeafFilters::sections_of(const StoredBatch& mixed) {
    if (std::exchange(read_uid_, mixed.uid) != mixed.uid && !read_content_.read(mixed, read_body_))
        read_content_.sections.clear();
    return read_content_.sections;
}

void LeafFilters::note_mixed(const StoredBatch& message, Instant now) {
    const bool is_filtered = links_.acts_as_leaf() && message.first_from != 0 &&
                             !wire::is_addressed(message.header.kind);
    if (!is_filtered) return;
    const std::span<const Section> sections = sections_of(message);
    const auto is_wanted = [&](const Section& each) { return passes(own_.topics, each.topic); };
    if (std::ranges::all_of(sections, is_wanted)) return;
    MixingNotice notice{message.header.publisher, message.uid};
    for (const std::string& pattern : own_.topics)
        if (std::ranges::any_of(sections, [&](const Section& each) {
                return config::glob_matches(pattern, each.topic);
            }))
            notice.patterns.push_back(pattern);
    Link* const next = links_.towards(notice.publisher, notice.batch);
    if (!notice.patterns.empty() && next != nullptr && mixing_notices_.take(1, now))
        next->queue_extra(wire::Extra::mixing_notice, encode_mixing_notice(notice));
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
    links_.for_each([&](Link& link) {
        if (!link.is_leaf() || link.service() != Link::Service::all) return;
        Peer& peer = peers_[link.slot()];
        if (peer.filter.version == 0 || peer.unlisted_count >= kUnlistedMax ||
            header.publisher == link.id() || header.seq > Progress::kNumberMax)
            return;
        const bool is_wanted = wants(link, message);
        // Behind a queue that would only take room: a stop loses what waits there anyway.
        if (is_wanted && link.all_chunks_queued() <= header.chunk_count + SendQueue::kShortLane)
            list_filtered(link);
        Unlisted& unlisted = peer.unlisted[{header.publisher, header.epoch}];
        peer.unlisted_count -= unlisted.size();
        (is_wanted ? unlisted.held : unlisted.filtered).add(header.seq);
        peer.unlisted_count += unlisted.size();
        // What is unlisted when a reader starts is fetched as if that reader were owed it.
        Instant due = now + (is_wanted || link.is_awaited_leaf ? kListAfter : kListFilteredAfter);
        // At once, or it would be delivered to a leaf that takes a fitting tag a moment later.
        if (header.kind == wire::Kind::letter && !is_wanted)
            due = std::max(now, peer.listed_at + kListAfter);
        peer.list_at = earliest(due, peer.list_at);
        list_at_ = earliest(list_at_, peer.list_at);
    });
}

// A listing that finds no room is not tried again: the leaf asks about what it has not heard of.
void LeafFilters::list(Link& leaf, Listing listing, const Unlisted& unlisted) {
    using enum Listing::State;
    std::map<std::uint64_t, Listing::Run> runs;
    for (const auto& [first, last] : unlisted.filtered) runs[first] = {filtered, {first, last}};
    for (const auto& [first, last] : unlisted.held) runs[first] = {held, {first, last}};
    for (const auto& [first, run] : runs) {
        if (listing.runs.size() + 2 > Listing::kRunsMax) {
            leaf.queue_extra(wire::Extra::listing, encode_listing(listing));
            listing.runs.clear();
        }
        if (!listing.runs.empty() && listing.last() + 1 < first)
            listing.append(absent, {listing.last() + 1, first - 1});
        listing.append(run.state, run.range);
    }
    if (!runs.empty()) leaf.queue_extra(wire::Extra::listing, encode_listing(listing));
}

void LeafFilters::list(Link& leaf, Peer& peer) {
    for (const auto& [stream, unlisted] : std::exchange(peer.unlisted, {}))
        list(leaf, {stream, 0, peer.filter.version}, unlisted);
    peer.unlisted_count = 0;
    peer.list_at.reset();
}

// What is held waits for its time, or the leaf would ask for what is on its way.
void LeafFilters::list_filtered(Link& leaf) {
    Peer& peer = peers_[leaf.slot()];
    for (auto& [stream, unlisted] : peer.unlisted) {
        peer.unlisted_count -= unlisted.filtered.range_count();
        list(leaf, {stream, 0, peer.filter.version}, {{}, std::exchange(unlisted.filtered, {})});
    }
}

// A lasting backlog may be due to that hub's uplink, not to this host's link, so another is tried.
void LeafFilters::choose_primary(Instant now) {
    const Link* current = nullptr;
    const Link* other = nullptr;  // the oldest
    links_.for_each([&](const Link& link) {
        if (link.is_leaf()) return;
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
    if (!core_.is_leaf()) return false;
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

// Nothing has been filtered out while this is a full host.
bool LeafFilters::set_topics(std::vector<std::string> topics, Instant now) {
    if (topics == own_.topics) return false;
    const bool widens = is_wider(topics, own_.topics);
    own_.topics = std::move(topics);
    if (!core_.is_leaf()) return widens;
    ++own_.version;
    if (core_.is_auto_leaf && !widens) {
        narrow_version_ = own_.version;
    } else {
        topics_version_ = own_.version;
        streams_.reopen(now);
    }
    return widens;
}

void LeafFilters::handle_mode_changed(Instant now) {
    is_trying_ = false;
    topics_version_ = ++own_.version;
    narrow_version_ = core_.is_auto_leaf ? own_.version : 0;
    if (!core_.is_auto_leaf) streams_.reopen(now);
}

void LeafFilters::set_trying(bool is_trying) {
    is_trying_ = is_trying;
    ++own_.version;
    if (!is_trying) narrow_version_ = own_.version;
}

void LeafFilters::weigh(StoredBatch& message) {
    if (!weights || message.is_history || message.header.publisher == core_.self_id) return;
    const auto is_for_this_host = [&] {
        const auto letter = address_of(message);
        const auto& roles = keeping_.decisions().roles_of(core_.self_id);
        return !letter || is_for({core_.self_id, membership_.own().says().tags, roles}, *letter);
    };
    const std::uint64_t size = message.header.body_size;
    weights->all += size;
    if (wire::is_addressed(message.header.kind)) {
        if (!is_for_this_host()) weights->unwanted += size;
    } else if (message.is_mixed()) {
        for (const Section& section : sections_of(message))
            if (!passes(own_.topics, section.topic))
                weights->unwanted += read_content_.size_of(section);
    } else if (!passes(own_.topics, message.topic)) {
        weights->unwanted += size;
    }
}

void LeafFilters::tell_filter(Instant now) {
    if (core_.config.flood.leaf && own_.topics != core_.config.flood.topics)
        set_topics(core_.config.flood.topics, now);
    if (core_.is_leaf() && std::exchange(hubs_, links_.hubs()) != hubs_) ++own_.version;
    choose_primary(now);
    follow_roles();
    links_.for_each([&](const Link& link) {
        std::uint32_t& informed = peers_[link.slot()].informed_version;
        if (informed == 0 && is_informed(link)) informed = ++own_.version;
    });
    links_.for_each([&](Link& link) {
        const Told current{own_.version, link.current().facts().our_session, link.extras_lost()};
        Told& told = peers_[link.slot()].told;
        if (told == current) return;
        own_.wants_all = primary_ == 0 || is_trying_;
        own_.is_primary = core_.is_leaf() && (primary_ == 0 || primary_ == link.mask());
        own_.is_waited_for = core_.is_auto_leaf && !is_trying_;
        own_.is_full = !core_.is_leaf();
        own_.has_other_hub = (hubs_ & ~link.mask()) != 0;
        if (link.queue_extra(wire::Extra::filter, encode_filter(own_))) told = current;
    });
}

void LeafFilters::handle_timeout(Instant now) {
    // A handshake that was under way may still have said that this host is a leaf.
    if (core_.is_leaf() || core_.was_auto_leaf) tell_filter(now);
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
