#pragma once

#include "daemon/gossip/messages/batch/batch_body.h"
#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/store/chunk_store.h"
#include "daemon/gossip/store/streams.h"

namespace hearsay::gossip {

// The batches that bans and ACLs keep from this host, so that each is fetched and refused at most
// once. Nothing is asked of a publisher that is not admitted. Of the others, the numbers are
// remembered whose batches had only forbidden topics. That takes a verified signature: a made-up
// header must not keep the real batch away.
//
// A refusal settles nothing, because the decision that allows a message may come after it. When
// the publisher's standing, its roles or the ACLs change, its numbers are holes again.
//
// Bounds: limits.streams streams, of which the one unchanged for longest leaves, and kRangesMax
// ranges in all. What is forgotten may be fetched and refused again.
class Forbidden {
public:
    static constexpr std::size_t kRangesMax = 32'768;  // 1.5 MB

    Forbidden(Core& core, Streams& streams, Keeping& keeping)
        : core_(core), streams_(streams), keeping_(keeping) {}

    // Precondition: the batch's signature is verified.
    void add(const StreamKey& key, std::uint64_t seq, Instant now);
    // Sets StoredBatch::forbidden of a whole batch. False: none of its sections is allowed.
    bool judge(StoredBatch& batch, std::span<const Section> sections, Instant now);
    // Whether a section that judge() has found forbidden is allowed now. It is then unmarked.
    bool allows_more(StoredBatch& batch, std::span<const Section> sections, Instant now);

    // The first number from this one on that is worth asking for, settled ones apart.
    std::optional<std::uint64_t> first_allowed(const StreamKey& key, std::uint64_t from) const;
    // Accounts for the forbidden holes up to `last`, and returns ranges that cover them.
    RangeSet pass_over(const StreamKey& key, std::uint64_t last, Instant now);

    // After a decision: forgets and returns the streams that it may affect.
    std::vector<StreamKey> take_affected(Instant now);

private:
    struct Entry {
        std::size_t rights = 0;  // hash_of_rights() when it was made
        Instant changed_at{};
        RangeSet numbers{};  // a range may span settled numbers
    };
    using Entries = std::map<StreamKey, Entry>;

    Entry& entry_of(const StreamKey& key, Instant now);
    Entries::iterator erase(Entries::iterator entry);
    void add(Entry& entry, wire::NumberRange range);
    std::size_t hash_of_rules() const;
    std::size_t hash_of_rights(const crypto::NodeId& publisher, std::size_t rules) const;

    Core& core_;
    Streams& streams_;
    Keeping& keeping_;
    Entries entries_;
    std::size_t range_count_ = 0;
};

}  // namespace hearsay::gossip
