#pragma once

#include <unordered_map>

#include "daemon/gossip/core/core.h"
#include "daemon/gossip/statements/presence.h"
#include "daemon/gossip/statements/records.h"
#include "daemon/gossip/statements/sums.h"
#include "daemon/gossip/types/snapshot.h"

namespace hearsay::gossip {

// Where this node has found a member silent.
enum class Silence { link, probe };

// What others and we ourselves say against a member: see Accusations.
struct Suspicion {
    struct Accusation {
        crypto::NodeId accuser;
        Instant at;
    };
    // Of its present (epoch, version), at most Accusations::kAccusersMax; those made while we hear
    // it ourselves wait here until we do not.
    std::vector<Accusation> accusations;
    std::vector<Accusation> refuted;  // whom it has answered and when; as many at most
    std::optional<Instant> fail_at;
    std::optional<Instant> recheck_at;  // see Accusations, rule 3
    bool is_recheck_owed = false;       // its link went silent, and there was none since
    bool is_unpublished = false;        // our own accusation still waits for its turn
    bool is_hearsay = false;            // see Membership, rule 6
    Instant accuse_again_at;
    Instant probe_counts_at;  // an unanswered probe is no ground for an accusation before
    std::uint64_t version = 0;  // newest accused, if its presence has not come here yet
};

struct Member {
    // One that is listed as alive for so long is within reach, or it would have been accused.
    static constexpr Duration kSteadyAfter = std::chrono::seconds(5);

    crypto::NodeId id;
    std::shared_ptr<const Record> spoken;  // its newest presence; null: none yet
    std::uint64_t epoch = 0;               // of its newest record
    std::uint64_t version = 0;
    MemberState state = MemberState::alive;
    bool is_linked = false;
    bool was_linked = false;               // ever: such members are kept before others
    bool is_forgotten = false;             // gone, and by somebody's wish in no list any more
    bool is_secondhand = false;            // it had gone before this node heard of it
    bool was_steady = false;               // see has_been_steady()
    std::uint8_t presence_hops = 0;        // links its newest presence crossed on its way, a hint
    Instant presence_at;                   // when that came; zero: none yet
    Instant signed_at;                     // its newest record: see Membership, rule 7
    Instant known_since;
    Instant since;                         // the state last changed
    Instant heard;                         // newest record or link
    Instant lapse_at;                      // unlinked and unrefreshed: failed
    Endpoint reached_at;                   // of the last link; port 0: none yet
    std::unique_ptr<Suspicion> suspicion;  // null, as of nearly all: nothing there to keep

    const Presence& presence() const;
    std::uint8_t secrets_mark() const;  // see Secrets; 0: it tells none
    // In the header of its presence.
    bool has_flag(std::uint16_t flag) const {
        return spoken != nullptr && (spoken->header.flags & flag) != 0;
    }
    bool has_feature(std::uint64_t feature) const { return (presence().features & feature) != 0; }
    bool is_accused() const { return suspicion != nullptr && !suspicion->accusations.empty(); }
    bool is_gone() const { return state == MemberState::failed || state == MemberState::left; }
    bool is_probed() const { return !is_gone() || (is_secondhand && state == MemberState::failed); }
    Duration known_for() const { return std::max(heard - known_since, Duration{}); }
    // Whether it has ever been alive for kSteadyAfter at a stretch.
    bool has_been_steady(Instant now) const {
        return was_steady || (state == MemberState::alive && now - since >= kSteadyAfter);
    }
    void become(MemberState next, Instant now) {
        was_steady = has_been_steady(now);
        if (state != next) since = now;
        state = next;
        is_forgotten = is_forgotten && is_gone();
        is_secondhand = is_secondhand && is_gone();
    }
};

using Members = std::unordered_map<crypto::NodeId, Member, KeyedHash>;

// Sums over a set of keys, by which two neighbours find where their sets differ. A key counts with
// its bytes 8 to 15, in the bucket that its first byte names.
class MemberSums {
public:
    static std::size_t bucket_of(const crypto::NodeId& id) { return Records::bucket_of(id); }
    void add(const crypto::NodeId& id) { count(id, part_of(id)); }
    void remove(const crypto::NodeId& id) { count(id, 0 - part_of(id)); }
    std::uint64_t digest() const { return digest_; }
    const Sums& buckets() const { return buckets_; }
    bool operator==(const MemberSums&) const = default;

private:
    static std::uint64_t part_of(const crypto::NodeId& id);
    void count(const crypto::NodeId& id, std::uint64_t part) {
        buckets_[bucket_of(id)] += part;
        digest_ += part;
    }

    Sums buckets_{};
    std::uint64_t digest_ = 0;
};

// Something this node has to say, to be signed by the flood.
struct Publication {
    wire::Kind kind = wire::Kind::presence;
    std::uint64_t epoch = 0;
    std::uint64_t version = 0;
    Bytes body;
    bool is_news = true;            // floods; a refresh spreads by record repair
    std::uint32_t lifetime_ms = 0;  // a presence not renewed for so long has lapsed
    std::uint8_t secrets_mark = 0;  // of a presence
};
using Publications = std::vector<Publication>;

void tell(Core& core, EventKind kind, const Member& member, const crypto::NodeId& other = {},
          std::string text = {});

}  // namespace hearsay::gossip
