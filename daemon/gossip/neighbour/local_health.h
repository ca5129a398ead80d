#pragma once

#include <algorithm>

#include "base/time.h"

namespace hearsay::gossip {

// Tells how much longer a host that is itself late waits for others: Lifeguard's local health
// (Dadgar, Phillips, Currey 2018). A host that lacks processor time reads answers late, and often
// shares its machine with those that it waits for. Its accusations would be false, and each
// refutation costs every host a signature check.
//
// Each late timer adds to a leaky bucket. A single delay, however long, gives no grace, since a
// suspend says nothing about the time after it. Lateness for an eighth of the time keeps the level.
//
// A host that mostly sleeps stays punctual while busier ones on its machine starve. So presences
// that every host has to check add to the bucket too, when they come in crowds.
class LocalHealth {
public:
    // Healthy hosts that are busy are scheduled some tens of milliseconds late.
    static constexpr Duration kLateFrom = std::chrono::milliseconds(50);
    static constexpr Duration kCountedMax = std::chrono::milliseconds(250);
    static constexpr int kWeight = 8;
    // Of each such presence. So 45 hosts can start at once without any grace, and in a large
    // network two can join in each second.
    static constexpr Duration kPerMember = std::chrono::milliseconds(2);
    // A link then dies after six times its default timeout. Lifeguard allows nine times.
    static constexpr Duration kGraceMax = std::chrono::milliseconds(7500);

    void note_lateness(Duration lateness, Instant now) {
        if (lateness >= kLateFrom) add(kWeight * std::min(lateness, kCountedMax), now);
    }
    // So many hosts have joined or refuted an accusation, in a network of that size.
    void note_presences(std::size_t count, std::size_t members, Instant now) {
        const Duration each = std::min(kPerMember * static_cast<int>(members), kTolerated / 4);
        add(each * static_cast<int>(count), now);
    }
    // It is zero again at most twice kGraceMax after the last late timer.
    Duration grace(Instant now) const {
        return std::max(empty_at_ - now - kTolerated, Duration{}) / 2;
    }

private:
    static constexpr Duration kTolerated = kWeight * kCountedMax;

    void add(Duration time, Instant now) {
        empty_at_ = std::min(std::max(empty_at_, now) + time, now + kTolerated + 2 * kGraceMax);
    }

    Instant empty_at_{};
};

}  // namespace hearsay::gossip
