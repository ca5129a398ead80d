#pragma once

#include <array>
#include <memory>

#include "daemon/gossip/core/rate_limit.h"
#include "daemon/gossip/neighbour/link.h"

namespace hearsay::gossip {

// One `T` for each slot that has had a link: most never have, and an empty deque takes 600 bytes.
template <typename T>
class PerLink {
public:
    T& operator[](std::size_t slot) {
        if (all_[slot] == nullptr) all_[slot] = std::make_unique<T>();
        return *all_[slot];
    }

private:
    std::array<std::unique_ptr<T>, kLinksMax> all_;
};

// What a neighbour asks for is held to this many chunks and records a second, counted as they are
// looked for: a Want of a hundred bytes may name everything there is.
class AnswerBudget {
public:
    static constexpr double kRate = 50'000;

    explicit AnswerBudget(Core& core) : core_(core) {}
    void handle_link_up(std::size_t slot) { left_[slot].emplace(kRate, kRate / 10); }
    void handle_link_down(std::size_t slot) { left_[slot].reset(); }
    bool take(const Link& to, Instant now, std::size_t count = 1) {
        std::optional<TokenBucket>& left = left_[to.slot()];
        if (left && left->take(static_cast<double>(count), now)) return true;
        core_.count(Counter::refused_want_rate);
        return false;
    }

private:
    Core& core_;
    PerLink<std::optional<TokenBucket>> left_;
};

}  // namespace hearsay::gossip
