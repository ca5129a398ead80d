#pragma once

#include <span>
#include <vector>

#include "daemon/gossip/store/chunk_store.h"

namespace hearsay::gossip {

// How far a neighbour is behind each publisher, in bytes of the store. It goes by what the
// neighbour is sent, pushed or asked for: a chunk leaves only while the neighbour lacks it.
//
// Time counts by when the neighbour was last heard. So a reading outlasts a pause of that host, in
// which it can ask for nothing.
//
// Bound: kPublishersMax publishers. Further ones are not measured.
class LagMeter {
public:
    // Old and new chunks alternate on a link, so a reading is the worst of such a period.
    static constexpr Duration kPeriod = std::chrono::milliseconds(25);
    // A host that is behind asks again within Repair::kWantRetry.
    static constexpr Duration kBelievedFor = std::chrono::milliseconds(200);
    static constexpr std::size_t kPublishersMax = 64;

    struct Lag {
        crypto::NodeId publisher;
        Instant since;
        // Of the batches that were sent since then. The oldest may soon be evicted, so only the
        // newest is named.
        ChunkRef newest;
        std::uint64_t newest_added_before = 0;
        std::uint64_t oldest_added_before = 0;
        std::uint64_t bytes = 0;  // the largest StoredBatch::bytes_since() at a sending
    };

    void note_sent(const StoredBatch& batch, Instant heard_at) {
        const Lag sent{batch.header.publisher, heard_at,           batch.ref(0),
                       batch.added_before,     batch.added_before, batch.bytes_since()};
        const auto known = std::ranges::find(lags_, sent.publisher, &Lag::publisher);
        if (known == lags_.end()) {
            if (lags_.size() < kPublishersMax) lags_.push_back(sent);
        } else if (heard_at - known->since >= kPeriod) {
            *known = sent;
        } else {
            known->bytes = std::max(known->bytes, sent.bytes);
            known->oldest_added_before = std::min(known->oldest_added_before, batch.added_before);
            if (batch.added_before <= known->newest_added_before) return;
            known->newest = sent.newest;
            known->newest_added_before = batch.added_before;
        }
    }

    std::span<const Lag> readings(Instant heard_at) {
        std::erase_if(lags_, [&](const Lag& lag) { return heard_at - lag.since >= kBelievedFor; });
        return lags_;
    }

private:
    std::vector<Lag> lags_;
};

}  // namespace hearsay::gossip
