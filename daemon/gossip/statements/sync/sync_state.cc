#include "daemon/gossip/statements/sync/sync_state.h"

#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip {
namespace {

// Statements arrive without this class hearing of it, so it looks, less often as progress stalls.
constexpr Duration kUpdatePauseMin = std::chrono::milliseconds(2);
constexpr Duration kUpdatePauseMax = std::chrono::seconds(1);

// Such a neighbour refuses all values, so its level would keep every other host from rising.
bool has_wrong_clock(const Core& core, const Links& links, const Link& link) {
    const auto apart = static_cast<std::uint64_t>(std::abs(link.clock_offset_ms().value_or(0)));
    return apart > whole_ms(core.config.flood.clock_skew_max) && !is_clock_skewed(core, links);
}

}  // namespace

void SyncState::begin(Remembered remembered, bool expects_others, IsUnlisted is_unlisted,
                      Instant now) {
    remembered_ = std::move(remembered);
    is_unlisted_ = std::move(is_unlisted);
    expects_unknown_hosts_ = expects_others && remembered_.empty();
    drop_unlisted();
    restart_deadlines(now);
    core_.sync.has_been_current = false;
    core_.sync = status(now);
}

void SyncState::handle_link_down(std::size_t slot) {
    peers_[slot] = {};
    admitted_ &= ~mask_of(slot);
    hurry();
}

void SyncState::handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now) {
    if (!handle_frame(from, extra, bytes, now)) core_.count(Counter::refused_malformed_frames);
}

// Returns false for a malformed frame.
bool SyncState::handle_frame(Link& from, wire::Extra extra, ByteView bytes, Now now) {
    Peer& peer = peers_[from.slot()];
    if (extra == wire::Extra::catalog_request) {
        const auto request = CatalogRequest::decode(bytes);
        if (request && from.service() == Link::Service::all && peer.pages.take(1, now.monotonic))
            from.queue_extra(wire::Extra::catalog_page,
                             page_for(*request, *catalogs_[request->catalog], now).encode());
        return request.has_value();
    }
    update_at_ = now.monotonic;
    if (extra == wire::Extra::catalog_page) {
        auto page = CatalogPage::decode(bytes);
        if (!page) return false;
        CatalogReader& reader = peer.sources[page->catalog].reader;
        reader.handle_page(std::move(*page));
        return true;
    }
    // A level for each catalog, and whether the neighbour lacks ours. It may have lost the link and
    // opened it again without this host noticing.
    if (bytes.size() <= kCatalogCount) return false;
    if (bytes[kCatalogCount] != 0) peer.told.reset();
    // Extras may overtake each other, so the highest level stands.
    for (std::size_t catalog = 0; catalog < kCatalogCount; ++catalog) {
        std::optional<std::uint8_t>& announced = peer.sources[catalog].announced;
        announced = std::clamp(bytes[catalog], announced.value_or(0), kCurrent);
    }
    from.is_current = std::ranges::all_of(
        peer.sources, [](const Source& source) { return source.announced == kCurrent; });
    return true;
}

void SyncState::handle_timeout(Now now) {
    if (update_at_.value_or(Instant::max()) <= now.monotonic || admitted_ != admitted_links())
        update(now);
}

void SyncState::update(Now now) {
    const bool was_alone = std::exchange(admitted_, admitted_links()) == 0;
    if (was_alone && admitted_ != 0) {
        linked_at_ = now.monotonic;
        restart_deadlines(now.monotonic);
        for (OwnState& state : own_) state.has_read = false;
    }
    drop_unlisted();
    for (std::size_t catalog = 0; catalog < kCatalogCount; ++catalog)
        if (admitted_ != 0 && !own_[catalog].is_current()) catch_up(catalog, now);
    if (std::ranges::all_of(own_, &OwnState::is_current)) remembered_.clear();
    note_compared(now.monotonic);

    if (const SyncStatus next = status(now.monotonic); std::exchange(core_.sync, next) != next) {
        Event event;
        event.kind = EventKind::sync_changed;
        event.member = core_.self_id;
        core_.outbox.tell(std::move(event));
    }
    plan_update(tell_levels(now.monotonic), now.monotonic);
}

void SyncState::drop_unlisted() {
    std::erase_if(remembered_, [&](const auto& host) { return is_unlisted_(host.first); });
}

LinkMask SyncState::admitted_links() const {
    LinkMask admitted = 0;
    links_.for_each([&](const Link& link) {
        if (link.service() == Link::Service::all) admitted |= link.mask();
    });
    return admitted;
}

void SyncState::restart_deadlines(Instant now) {
    for (OwnState& state : own_) state.progress_at = now;
    update_at_ = now;
}

// ---- evidence -----------------------------------------------------------------------------------

void SyncState::catch_up(std::size_t catalog, Now now) {
    OwnState& state = own_[catalog];
    const auto source_of = [&](const Link* link) -> const Source& {
        return peers_[link->slot()].sources[catalog];
    };
    std::vector<Link*> all;
    std::vector<Link*> best;
    links_.for_each([&](Link& link) {
        if ((admitted_ & link.mask()) == 0) return;
        all.push_back(&link);
        if (source_of(&link).announced == kCurrent && best.size() < kSources) best.push_back(&link);
    });
    const bool is_stalled = now.monotonic >= state.progress_at + kDeadline;
    for (Link* const link : best.empty() || is_stalled ? all : best) read(catalog, *link, now);

    std::vector<std::optional<std::uint8_t>> levels;
    for (const Link* const link : all) {
        const std::optional<std::uint8_t> level = source_of(link).read_at;
        state.has_read |= level.has_value();
        if (level == kCurrent) state.level = kCurrent;
        if (!has_wrong_clock(core_, links_, *link)) levels.push_back(level);
    }
    if (state.level == kCurrent || levels.empty() || misses_remembered_host(now.monotonic)) return;
    if (const auto lowest = std::ranges::min(levels); lowest >= state.level)
        state.level = static_cast<std::uint8_t>(*lowest + 1);
}

void SyncState::read(std::size_t catalog, Link& link, Now now) {
    Source& source = peers_[link.slot()].sources[catalog];
    // The neighbour may have risen meanwhile, and is then read again.
    while (source.read_at < source.announced) {
        if (!source.reading_at) {
            source.reading_at = source.announced;
            source.reader.begin(catalog);
        }
        const CatalogReader::Step step = source.reader.step(*catalogs_[catalog], link, now);
        // Work that has gone on without this host's knowledge is not stopped again.
        Instant& progress_at = own_[catalog].progress_at;
        if (step != CatalogReader::Step::waiting && now.monotonic < progress_at + kDeadline)
            progress_at = now.monotonic;
        if (step != CatalogReader::Step::complete) return;
        source.read_at = std::exchange(source.reading_at, std::nullopt);
    }
}

bool SyncState::misses_remembered_host(Instant now) const {
    return std::ranges::any_of(remembered_, [&](const auto& host) {
        const auto& [id, has_left] = host;
        const Member* const member = membership_.find(id);
        return now < linked_at_ + (has_left ? kRestartTime : kFailedAfter) &&
               (member == nullptr || member->state == MemberState::failed);
    });
}

// Programs wait for this without a limit, so beside any neighbour it comes true at last.
void SyncState::note_compared(Instant now) {
    // Two hosts may differ for good: one has less room, or follows another admin key.
    constexpr Duration kDifferingCountsAfter = std::chrono::minutes(1);
    // A neighbour that is not admitted counts only after a better one has had time to link.
    constexpr Duration kUnadmittedCountsAfter = std::chrono::seconds(10);
    has_compared_ |= own_[kAccessCatalog].has_read && own_[kKeptCatalog].has_read;
    links_.for_each([&](const Link& link) {
        const bool is_admitted = (admitted_ & link.mask()) != 0;
        has_compared_ |=
            now - link.opened_at >= (is_admitted ? kDifferingCountsAfter : kUnadmittedCountsAfter);
    });
}

// ---- what others are told -----------------------------------------------------------------------

// Returns whether every neighbour has heard that this host is current. It vouches for nothing
// while it takes living members for failed after an outage, or dates values by a wrong clock.
bool SyncState::tell_levels(Instant now) {
    const bool is_in_doubt = membership_.is_unsure(now) || is_clock_skewed(core_, links_);
    Levels levels{};
    for (std::size_t catalog = 0; catalog < kCatalogCount; ++catalog)
        levels[catalog] =
            std::min<std::uint8_t>(own_[catalog].level, is_in_doubt ? kCurrent - 1 : kCurrent);
    bool has_told_all = true;
    links_.for_each([&](Link& link) {
        if ((admitted_ & link.mask()) == 0) return;
        Peer& peer = peers_[link.slot()];
        if (peer.told != levels && link.is_negotiated()) {
            Bytes frame(levels.begin(), levels.end());
            frame.push_back(peer.sources.front().announced ? 0 : 1);
            if (link.queue_extra(wire::Extra::sync_levels, std::move(frame))) peer.told = levels;
        }
        has_told_all &= peer.told && std::ranges::min(*peer.told) == kCurrent;
    });
    return has_told_all;
}

SyncStage SyncState::stage_of(const OwnState& state, Instant now) const {
    const bool is_alone = admitted_ == 0;
    const bool expects_others = expects_unknown_hosts_ || !remembered_.empty();
    if (is_alone ? state.level == kCurrent || !expects_others : state.is_current())
        return SyncStage::current;
    if (now >= state.progress_at + kDeadline) return SyncStage::isolated;
    return is_alone ? SyncStage::searching : SyncStage::syncing;
}

SyncStatus SyncState::status(Instant now) const {
    const SyncStage members = stage_of(own_[kMemberCatalog], now);
    const SyncStage access = stage_of(own_[kAccessCatalog], now);
    const SyncStage values = std::min({members, access, stage_of(own_[kValueCatalog], now)});
    return {.members = members,
            .access = access,
            .values = values,
            .kept = std::min(access, stage_of(own_[kKeptCatalog], now)),
            .has_been_current = core_.sync.has_been_current || values == SyncStage::current};
}

void SyncState::plan_update(bool has_told_all, Instant now) {
    update_at_.reset();
    const bool is_current = core_.sync.overall() == SyncStage::current;
    if (is_current && has_told_all && (has_compared_ || links_.size() == 0)) return;
    update_at_ = now + kUpdatePauseMax;
    for (const OwnState& state : own_) {
        if (is_current || state.is_current()) continue;
        const Duration stalled_for = now - state.progress_at;
        if (stalled_for < kDeadline)
            update_at_ = earliest(state.progress_at + kDeadline, update_at_);
        if (admitted_ != 0)
            update_at_ = earliest(now + std::max(stalled_for / 8, kUpdatePauseMin), update_at_);
    }
}

}  // namespace hearsay::gossip
