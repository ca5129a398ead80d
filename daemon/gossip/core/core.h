#pragma once

#include <algorithm>
#include <map>
#include <optional>

#include "base/deadline.h"
#include "crypto/network.h"
#include "crypto/random.h"
#include "crypto/session.h"
#include "crypto/short_hash.h"
#include "crypto/unwrap_cache.h"
#include "daemon/gossip/core/outbox.h"
#include "daemon/gossip/core/receive_budget.h"
#include "daemon/gossip/types/counters.h"
#include "daemon/gossip/types/inputs.h"
#include "daemon/gossip/types/sync.h"
#include "wire/codec.h"

namespace hearsay::gossip {

class RecordPool;  // daemon/gossip/statements/records.h

// Links are named by their slot in the link table; sets of them are bit masks.
using LinkMask = std::uint64_t;
inline constexpr std::size_t kLinksMax = 64;
constexpr LinkMask mask_of(std::size_t slot) { return LinkMask{1} << slot; }

// How messages cross between sites, as Sites has worked it out. Empty without flood.site_tag.
struct SiteRoutes {
    LinkMask outside = 0;   // links to full hosts of other sites
    LinkMask trunks = 0;    // those of them that carry this site's messages
    LinkMask unplaced = 0;  // links to hosts whose presence has come after the plan, or not yet
    std::map<crypto::NodeId, std::size_t> site_of;  // of all hosts that have one: place in `open`
    std::vector<LinkMask> open;                     // the trunks that carry each site's messages

    // The links on which this publisher's messages are not pushed.
    LinkMask closed_to(const crypto::NodeId& publisher) const {
        const auto found = site_of.find(publisher);
        return found == site_of.end() ? 0 : outside & ~(trunks & open[found->second]);
    }
};

// What every part of the engine shares: who we are, with what we sign and encode, where outputs
// go. Parts hold a reference; the engine owns it and outlives them.
struct Core {
    // Who was turned away last, by what was wrong.
    struct Sighting {
        Endpoint at;
        Instant when;
        std::int64_t clock_offset_ms = 0;
        std::vector<wire::CodecId> codecs{};  // that it reads, where that is what was wrong
        // A host beacons from all its addresses, not always at once: the one an operator knows it
        // by stays for as long as a host may pause between beacons (Beacons::kPauseMax), twice.
        bool is_worse_than(const Sighting& other) const {
            return at.is_link_local() && !other.at.is_link_local() &&
                   when - other.when < std::chrono::minutes(1);
        }
    };
    struct Sightings {
        std::optional<Sighting> wrong_network;
        std::optional<Sighting> wrong_secret;
        std::optional<Sighting> wrong_clock;
        std::optional<Sighting> no_common_codec;
    };

    config::Gossip config;
    crypto::Network network;
    const crypto::Signer* signer;
    const crypto::Sealer* sealer;
    const crypto::Sealer* aes_sealer;  // or null
    wire::CodecRegistry* codecs;
    Self self;
    crypto::NodeId self_id;
    std::uint64_t epoch;
    WallTime started_wall;
    crypto::Random random;
    crypto::ShortHashKey hash_key{};
    Counters counters;
    Outbox outbox;
    Sightings sightings;
    RecordPool* record_pool = nullptr;
    std::uint64_t own_bytes_sent = 0;   // on the cable, for this node's messages; see PublishGate
    bool has_quiet_publishers = false;  // links keep queues shorter then: DelayWindow
    std::uint64_t message_bytes = 0;    // of all publishers, stored here so far; see Congestion
    SiteRoutes sites{};
    SyncStatus sync{};           // see SyncState
    bool is_auto_leaf = false;   // see AutoLeaf
    bool was_auto_leaf = false;  // now or earlier in this process
    bool needs_signed_questions = false;  // see Engine
    ReceiveBudget receive_budget{};
    Duration grace{};  // added to every wait for another host; see LocalHealth
    crypto::UnwrapCache opener{signer};  // for all that is sealed for this host

    bool is_leaf() const { return config.flood.leaf || is_auto_leaf; }
    static void see(std::optional<Sighting>& last, const Sighting& sighting) {
        if (!last || !sighting.is_worse_than(*last)) last = sighting;
    }
    void count(Counter counter, std::uint64_t amount = 1) { counters.add(counter, amount); }
    // Whether `secret` (by place in network.secrets) still exists.
    const crypto::Secret& secret(std::size_t place) const { return network.secrets[place]; }
};

// Hashes the fixed-size ids that strangers choose, under the process's own key.
struct KeyedHash {
    crypto::ShortHashKey key;
    template <std::size_t N, typename Tag>
    std::size_t operator()(const FixedBytes<N, Tag>& id) const {
        return static_cast<std::size_t>(crypto::short_hash(key, id.view()));
    }
    std::size_t operator()(const Endpoint& at) const;
};

}  // namespace hearsay::gossip
