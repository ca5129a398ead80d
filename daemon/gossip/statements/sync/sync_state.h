#pragma once

#include <functional>

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/neighbour/per_link.h"
#include "daemon/gossip/statements/catalog_exchange.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Knows whether this host has caught up, and keeps Core::sync (docs/decisions/membership.md).
//
// For each catalog a host has a level, which it tells its neighbours, and which only rises:
//   1. Having read the catalog of a neighbour at kCurrent, it is at kCurrent.
//   2. Having read that of every neighbour at level n or higher, it is at n + 1, and so has what
//      all hosts within n + 1 hops had. This is how hosts that start together become current. It
//      applies only once the hosts that this one remembers are back, or count as failed.
//
// A host that was without a link may have missed something, so it reads a catalog again before it
// says `current` to its programs.
//
// Bounds: one page for each catalog and link. A neighbour gets kPageRate pages a second.
class SyncState {
public:
    // With eight links a host, four hops span some thousands of hosts.
    static constexpr std::uint8_t kCurrent = 4;
    // Work waits this long for a first link, and then for each sign of progress.
    static constexpr Duration kDeadline = std::chrono::seconds(3);
    // Remembered hosts that have not been found this long after the first link count as failed.
    // A switch port under the spanning tree protocol forwards after 30 s.
    static constexpr Duration kFailedAfter = std::chrono::seconds(45);
    // One that has said goodbye is known to be off, unless systemd is just restarting its daemon.
    static constexpr Duration kRestartTime = std::chrono::seconds(2);
    // One current neighbour is enough. The second is read in case the first is slow.
    static constexpr std::size_t kSources = 2;
    // A full table of values has about 1,300 pages.
    static constexpr double kPageRate = 500;

    using Catalogs = std::array<const Catalog*, kCatalogCount>;
    using Remembered = std::map<crypto::NodeId, bool>;  // True: it has said goodbye.
    // Whether that host was banned or forgotten, or was only passing.
    using IsUnlisted = std::function<bool(const crypto::NodeId&)>;

    SyncState(Core& core, Links& links, const Membership& membership, const Catalogs& catalogs)
        : core_(core), links_(links), membership_(membership), catalogs_(catalogs) {}

    // `expects_others` counts only if no host is remembered.
    void begin(Remembered remembered, bool expects_others, IsUnlisted is_unlisted, Instant now);
    // See KeepingSnapshot::has_compared.
    bool has_compared() const { return has_compared_; }

    // The stage changes before anybody hears of the link.
    void handle_link_up(Now now) { update(now); }
    // A neighbour has said which extras it reads, or a host was forgotten.
    void hurry() { update_at_ = Instant{}; }
    void handle_link_down(std::size_t slot);
    void handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now);
    // Statements that were refused under a wrong clock come only now, so work waits again.
    void handle_clock_change(Instant now) { restart_deadlines(now); }

    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const { return update_at_; }

private:
    using Levels = std::array<std::uint8_t, kCatalogCount>;
    // One catalog of one neighbour. Each field is a level of that neighbour.
    struct Source {
        std::optional<std::uint8_t> announced;
        std::optional<std::uint8_t> reading_at;  // When the present reading began.
        std::optional<std::uint8_t> read_at;     // When the last complete reading began.
        CatalogReader reader;
    };
    struct Peer {
        std::array<Source, kCatalogCount> sources;
        std::optional<Levels> told;
        TokenBucket pages{kPageRate, kPageRate / 10};
    };
    struct OwnState {
        std::uint8_t level = 0;
        bool has_read = false;  // A neighbour's catalog, since this host last had no link.
        Instant progress_at{};

        bool is_current() const { return level == kCurrent && has_read; }
    };

    bool handle_frame(Link& from, wire::Extra extra, ByteView bytes, Now now);
    void update(Now now);
    void drop_unlisted();
    LinkMask admitted_links() const;
    void restart_deadlines(Instant now);
    void catch_up(std::size_t catalog, Now now);
    void read(std::size_t catalog, Link& link, Now now);
    bool misses_remembered_host(Instant now) const;
    void note_compared(Instant now);
    bool tell_levels(Instant now);
    SyncStage stage_of(const OwnState& state, Instant now) const;
    SyncStatus status(Instant now) const;
    void plan_update(bool has_told_all, Instant now);

    Core& core_;
    Links& links_;
    const Membership& membership_;
    Catalogs catalogs_;
    IsUnlisted is_unlisted_;
    Remembered remembered_;
    bool expects_unknown_hosts_ = false;
    bool has_compared_ = false;
    std::array<OwnState, kCatalogCount> own_;
    PerLink<Peer> peers_;
    LinkMask admitted_ = 0;  // As of the last update.
    Instant linked_at_{};    // Since then there has been such a link.
    std::optional<Instant> update_at_;
};

}  // namespace hearsay::gossip
