#pragma once

#include <algorithm>

namespace hearsay::gossip {

// Whether one direction of a session loses more than one packet in kPacketsPerLoss: a leaky bucket
// that each loss fills and each packet drains. Packets that are lost together count as one loss.
class LossMeter {
public:
    static constexpr unsigned kPacketsPerLoss = 64;

    void note_packet() { level_ -= std::min(level_, 1U); }
    void note_loss() { level_ = std::min(level_ + kPacketsPerLoss, kLevelMax); }
    bool is_lossy() const { return level_ > kLevelTolerated; }

private:
    // An overflowing queue causes one or two losses, and then the window has shrunk.
    static constexpr unsigned kLevelTolerated = 2 * kPacketsPerLoss;
    static constexpr unsigned kLevelMax = 8 * kPacketsPerLoss;

    unsigned level_ = 0;
};

}  // namespace hearsay::gossip
