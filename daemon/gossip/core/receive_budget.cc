#include "daemon/gossip/core/receive_budget.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace hearsay::gossip {

// A multiple of what has arrived, so that a sender which uses its window gets a larger one.
std::size_t ReceiveBudget::Sender::demand() const { return 3 * std::max(arrived, arrived_before); }

// Idle windows get at most half of the buffer: many sessions seldom begin at the same moment.
std::size_t ReceiveBudget::pool() const {
    const auto capacity = static_cast<std::size_t>(buffer_size_ / kBytesPerPacket);
    return capacity - std::min(session_count_ * kIdleWindow, capacity / 2);
}

std::size_t ReceiveBudget::grant(wire::SessionId session, std::size_t arrived, Instant now) {
    if (now >= period_end_) begin_period(now);
    Sender& sender = senders_[session];
    sender.granted_at = now;
    sender.arrived += arrived;
    reserved_ -= sender.reserved;
    const std::size_t unreserved = pool() - std::min(pool(), reserved_);
    const std::size_t share = std::min({sender.demand(), fair_share_, unreserved});
    sender.reserved = std::max(share, sender.reserved - std::min(sender.reserved, arrived));
    reserved_ += sender.reserved;
    return kIdleWindow + share;
}

void ReceiveBudget::begin_period(Instant now) {
    period_end_ = now + kDemandPeriod;
    std::erase_if(senders_,
                  [&](const auto& entry) { return now - entry.second.granted_at >= kReservedFor; });
    reserved_ = 0;
    std::vector<std::size_t> demands;
    for (auto& [session, sender] : senders_) {
        reserved_ += sender.reserved;
        demands.push_back(sender.demand());
        sender.arrived_before = std::exchange(sender.arrived, 0);
    }
    std::ranges::sort(demands);
    // No sender gets all, or the next would crawl until that grant has lapsed.
    fair_share_ = pool() * 2 / 3;
    std::size_t left = pool();
    for (std::size_t i = 0; i < demands.size(); ++i) {
        const std::size_t equal_share = left / (demands.size() - i);
        if (demands[i] > equal_share) {
            fair_share_ = std::min(fair_share_, equal_share);
            return;
        }
        left -= demands[i];
    }
}

}  // namespace hearsay::gossip
