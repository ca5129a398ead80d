#pragma once

#include <functional>
#include <map>
#include <set>

#include "base/bytes.h"
#include "daemon/gossip/types/snapshot.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Every host that this one has seen, with name and tags, until a person forgets or bans it: those
// that a selection names as offline and that a kept message waits for. The list of members drops an
// offline host after a day, and with every restart.
//
// A host that came and went while this one was offline is learnt from neighbours. Their word is not
// signed by that host, so it only gets the host named as offline.
//
// Bounds: kCountMax hosts, kSecondhandMax of them from neighbours. Of each, the one that has been
// offline longest makes room.
class Roll {
public:
    // A replaced key is worth a warning for as long as a message for it can live.
    static constexpr std::uint64_t kReplacedDays = 30;
    // For so long after an upgrade the hosts count as inherited: time for a person to look. A
    // guess. The days begin again with each start. A replaced host stays inherited.
    static constexpr std::uint64_t kInheritedDays = 7;
    static constexpr std::size_t kCountMax = 8192;
    static constexpr std::size_t kSecondhandMax = 1024;
    // Whom a person has put out or forgotten.
    using IsUnlisted = std::function<bool(const crypto::NodeId&)>;

    Roll() = default;
    // What encode() returned; of damaged bytes what stands before the damage.
    explicit Roll(ByteView saved);
    // Changes once a day while the hosts stay the same.
    Bytes encode() const;

    // A living member replaces an offline namesake, unless it is among `doubted`, or both have run
    // at the same time: then they are two hosts, and one is missing. A replaced host among
    // `name_owners` stays, or its name would return to it.
    void note(const gossip::Snapshot& snapshot, const IsUnlisted& is_unlisted, WallTime now,
              const std::set<crypto::NodeId>& doubted = {},
              const std::set<crypto::NodeId>& name_owners = {});
    std::vector<RememberedHost> all() const;
    // The living members of `snapshot`, and as failed or left ones those that may come back.
    gossip::Snapshot with_absent(gossip::Snapshot snapshot) const;

    // The last day on which another host was seen; 0: never. Whoever went offline before that is
    // known here, or was forgotten on purpose.
    std::uint64_t last_day() const;
    // The hosts that were alive on that day or the one before, which a start expects to find, and
    // whether each has left.
    std::map<crypto::NodeId, bool> last_seen() const;
    // Whether this host has gone on without all the others, and has met none since. Its next start
    // then has less reason to think that the network is only late.
    bool is_alone() const { return is_alone_ && !hosts_.empty(); }
    void set_alone(bool is_alone) { is_alone_ = is_alone; }
    // For a neighbour: those that are offline in `snapshot` and were alive on that day or later.
    std::vector<Bytes> offline_since(std::uint64_t day, const gossip::Snapshot& snapshot) const;
    // One of those parts. False: it had no news.
    bool learn(ByteView part, const IsUnlisted& is_unwanted, WallTime now);

private:
    struct Host {
        std::string name;
        std::vector<config::Tag> tags;
        std::uint64_t day = 0;  // since 1970, when it was last alive
        bool is_replaced = false;
        bool has_left = false;
        bool has_run_beside_namesake = false;
        bool is_secondhand = false;
        bool is_inherited = false;
    };

    static void write(Bytes& bytes, const crypto::NodeId& id, const Host& host);
    void note_member(const gossip::MemberSnapshot& member, std::uint64_t today);
    // The one that has been offline longest, if that is since before `day`.
    bool evict_older(std::uint64_t day, bool is_only_secondhand);

    std::map<crypto::NodeId, Host> hosts_;
    std::uint64_t first_day_ = 0;  // of note() since the start
    bool is_alone_ = false;
};

}  // namespace hearsay::host
