#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "crypto/ids.h"

namespace hearsay::host {

// The jobs of a queue that were done since this daemon started, for monitoring. Each holder has
// another count, which can also fall. This one never does: docs/decisions/services.md#programs.
class DoneCount {
public:
    // With the count of each present holder; nullopt if that is not known now.
    void follow(const std::map<crypto::NodeId, std::optional<std::uint64_t>>& counts) {
        std::erase_if(holders_, [&](const auto& one) { return !counts.contains(one.first); });
        for (auto& [host, holder] : holders_) {
            const std::uint64_t count = counts.at(host).value_or(holder.count);
            const std::uint64_t before = std::exchange(holder.count, count);
            holder.sum += count - std::min(count, before);
            total_ = std::max(total_, holder.sum);
        }
        for (const auto& [host, count] : counts)
            if (count) holders_.try_emplace(host, Holder{*count, total_});
    }

    std::uint64_t total() const { return total_; }

private:
    struct Holder {
        std::uint64_t count;  // as it has last told it
        std::uint64_t sum;    // the total when it was first seen, and its rises since
    };

    std::map<crypto::NodeId, Holder> holders_;
    std::uint64_t total_ = 0;
};

}  // namespace hearsay::host
