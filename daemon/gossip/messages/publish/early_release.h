#pragma once

#include <cstddef>
#include <cstdint>

#include "base/time.h"
#include "config/settings/config.h"

namespace hearsay::gossip {

// Lets a batch leave before flood.batch_delay is over if no more messages can come. A program that
// waits for each reply sends nothing while its batch waits, so the delay would only limit its rate.
//
// No request says whether its program blocks, so that is learnt from the waits. While they keep
// gathering the same number of messages, the next batches leave as soon as they have that many.
// Several blocking programs therefore still share a batch, and a steady stream keeps the size of
// its batches. Between runs of such batches, waits confirm the number.
//
// Every host verifies and stores each flooded batch, so early ones have a budget. All batches that
// this host signs or verifies are charged to it: publishers on many hosts share one budget.
class EarlyRelease {
public:
    // One wait would take a stream of a message every 2 ms for a blocking program: the first wait
    // after an early batch gathers one message of either.
    static constexpr std::size_t kConfirmingWaits = 2;
    // Each confirmation makes the next run of early batches so much longer.
    static constexpr std::size_t kRunGrowth = 4;
    static constexpr std::size_t kRunMax = 1024;
    // Batches a second. At about 100 us for a check they take a fifth of a core on each host.
    static constexpr double kRateMax = 2000;
    // The budget's rate lets batches of this size expire before they fill the store, and a larger
    // one is charged by its size. A batch takes about kBatchOverhead beside its messages.
    static constexpr double kStoreBytesPerBatch = 768;
    static constexpr double kBatchOverhead = 550;
    // So much of the rate can be saved up: at most half of the PublisherOrder::kHeldMax batches
    // that can wait behind a lost one.
    static constexpr Duration kSavedMax = std::chrono::seconds(4);
    static constexpr Duration kDebtMax = std::chrono::seconds(1);

    // Takes this host's limits for those of the receivers. No batch is early before the first call.
    void configure(const config::Gossip& config);
    // Returns from when so many waiting messages may leave, or Instant::max().
    Instant allowed_at(std::size_t waiting) const;
    // A wait has lasted its whole time, and has ended with so many messages.
    void note_wait(std::size_t gathered);
    void note_release() { --left_in_run_; }
    // The publishers have changed their ways, so the next batches wait again.
    void forget() { expected_ = left_in_run_ = 0; }
    void charge(std::uint64_t batches, std::uint64_t bytes, Instant now);

private:
    std::size_t expected_ = 0;  // messages
    std::size_t run_ = 0;       // batches
    std::size_t left_in_run_ = 0;
    std::size_t agreeing_waits_ = 0;  // since the number was learnt or last confirmed
    Duration interval_{};             // the price of a batch
    Instant paid_at_{};               // when the budget has paid for all that was charged
};

}  // namespace hearsay::gossip
