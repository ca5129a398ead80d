#pragma once

#include <deque>
#include <map>
#include <memory>

#include "daemon/gossip/types/portable_batch.h"

namespace hearsay::host {

// An excerpt has what differs between the messages of a batch:
//
//     topic_size u8 | topic | headers_size u32 | headers | payload
Bytes encode_excerpt(const gossip::Delivery& message);

// Lets a window fetch single jobs of a batch that it has verified and has no room to keep.
//
// Only a whole batch is signed, and a holder must not be able to forge a job. So this remembers a
// hash of each job's excerpt, which takes 16 bytes.
class JobDigests {
public:
    // Each window may have the first, and more while all of a host have less than the second.
    static constexpr std::size_t kBytesMin = std::size_t{64} << 10;
    static constexpr std::size_t kBytesMax = std::size_t{8} << 20;

    // `all_bytes`: of the digests in all windows of this host.
    explicit JobDigests(std::size_t& all_bytes) : all_bytes_(all_bytes) {}
    ~JobDigests() { clear(); }
    JobDigests(const JobDigests&) = delete;
    JobDigests& operator=(const JobDigests&) = delete;

    // It leaves out an addressed or sealed batch, and forgets the oldest ones to make room.
    void add(const gossip::OpenedBatch& batch);
    bool contains(const crypto::Uid& batch) const { return batches_.contains(batch); }
    // Returns a batch that has only this job, or null if the bytes are not its excerpt.
    std::unique_ptr<gossip::OpenedBatch> open(const gossip::MessageId& job, ByteView excerpt) const;
    void clear();

private:
    struct Batch {
        gossip::Delivery model;  // what all its messages have in common
        Bytes prefix;            // of its bytes, if they name a former network
        std::vector<crypto::Uid> digests;
    };

    void forget_oldest();

    std::size_t& all_bytes_;
    std::size_t bytes_ = 0;
    std::map<crypto::Uid, Batch> batches_;
    std::deque<std::pair<crypto::Uid, std::size_t>> sizes_;  // the oldest first
};

}  // namespace hearsay::host
