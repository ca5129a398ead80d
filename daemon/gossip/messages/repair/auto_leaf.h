#pragma once

#include <set>

#include "daemon/gossip/messages/repair/detours.h"
#include "daemon/gossip/messages/repair/repair.h"

namespace hearsay::gossip {

// A host that holds publishers back with messages that nobody reads here becomes a leaf, whose
// filter follows its readers (docs/decisions/routing.md#automatic-leaves). Unlike a configured leaf
// it is still waited for, with what it wants.
//
// It becomes a leaf when all of these hold:
//   - Neighbours have called it too slow (QueueWatch) in kSlowSeconds seconds, or one more.
//   - A quarter of what it has lately received was unwanted.
//   - All neighbours get messages without it (Detours), and enough hubs are left.
// It becomes a full host again when one of these does:
//   - It has taken everything for kTryTime without a queue. Each try that fails doubles the pause
//     before the next, and so does becoming a leaf again within kForgetAfter.
//   - It has a new reader and is too slow again.
//   - A neighbour has shown no other way for kDoubtTime, or hubs are lacking.
//
// Bound: it becomes a leaf at most once in kSwitchPause.
class AutoLeaf {
public:
    static constexpr unsigned kSlowSeconds = 5;
    static constexpr Duration kSwitchPause = std::chrono::seconds(30);
    static constexpr Duration kTryTime = std::chrono::seconds(5);
    static constexpr Duration kTryPauseFirst = std::chrono::seconds(30);
    static constexpr Duration kTryPauseMax = std::chrono::minutes(16);
    static constexpr Duration kForgetAfter = std::chrono::minutes(10);
    // A hub lists what it has filtered out at least every second.
    static constexpr Duration kDoubtTime = std::chrono::seconds(5);
    static constexpr Duration kTick = std::chrono::milliseconds(250);

    AutoLeaf(Core& core, MessageParts parts, Repair& repair)
        : core_(core), parts_(parts), repair_(repair), detours_(core, parts.links, parts.filters) {}

    void set_readers(std::set<std::string> patterns);
    // Widens the filter at once, so that a new reader finds the holes before it reads past them.
    void add_readers(std::span<const std::string> patterns, Instant now);
    void handle_too_slow(Instant now);
    // Ends the trial as a full host, if one is under way.
    void abort_try(Instant now);
    void handle_have(const Link& from, const wire::Have& have, Instant now);
    void handle_listing(const Link& from, const Listing& listing, Instant now);
    void handle_link_down(std::size_t slot) { detours_.handle_link_down(slot); }

    // Returns why Core::is_auto_leaf has changed; empty: it has not.
    std::string_view handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    std::optional<DeliverySnapshot::AutoLeaf> snapshot(Instant now) const;

private:
    struct Census {
        std::size_t hubs = 0;          // that an automatic leaf can use
        std::size_t leaves = 0;        // of both kinds, with this host
        std::size_t lower_leaves = 0;  // automatic ones with a lower key
    };

    bool is_watching() const { return core_.is_auto_leaf || slow_seconds_ > 0; }
    Census count_members() const;
    bool is_slow_bystander(Instant now) const;
    bool should_become_leaf(Instant now) const;
    void note_if_ahead(const Link& from, const StreamKey& key, std::uint64_t number, Instant now);
    std::string_view reason_to_return(Instant now);
    void follow_readers(Instant now);
    void change_mode(Instant now);
    void forget_slowness();

    Core& core_;
    MessageParts parts_;
    Repair& repair_;
    Detours detours_;
    // Those that the filter does not follow yet. Until the host says, they may want anything.
    std::optional<std::set<std::string>> readers_ = std::set<std::string>{"*"};
    Instant new_reader_until_{};
    unsigned slow_seconds_ = 0;
    unsigned patience_ = kSlowSeconds;
    Instant slow_at_{};
    std::optional<Instant> changed_at_;
    Instant leaf_allowed_at_{};
    Instant hub_at_{};  // it last had one
    Duration try_pause_ = kTryPauseFirst;
    Instant try_at_{};
    bool is_trying_ = false;  // since try_at_
    Instant tick_at_{};
};

}  // namespace hearsay::gossip
