#pragma once

#include <deque>
#include <map>
#include <set>
#include <span>
#include <string>

#include "base/time.h"
#include "daemon/gossip/core/rate_limit.h"
#include "daemon/gossip/types/snapshot.h"

namespace hearsay::gossip {

// How far back this host wants some topics. Instant::max(): not at all.
struct Demand {
    Instant since = Instant::max();       // what was published later is fetched if it lives
    Instant owed_since = Instant::max();  // and is a gap if it does not
    // The same, of a reader that goes on where it was: also what this host has passed over before.
    Instant resumed_since = Instant::max();

    explicit operator bool() const { return since != Instant::max(); }
    bool covers(const Demand& other) const {
        return since <= other.since && owed_since <= other.owed_since;
    }
    void add(const Demand& other) {
        since = std::min(since, other.since);
        owed_since = std::min(owed_since, other.owed_since);
        resumed_since = std::min(resumed_since, other.resumed_since);
    }
};

// The patterns that programs on this host read, and since when. A pattern stays for kLinger after
// its last reader, so a program that restarts changes no route. It ends as soon as so much comes
// for it that a publisher could have to wait, so a reader that has gone slows nobody.
//
// Bound: more than kCountMax patterns are replaced by wider ones, and at most as many linger.
// The last kCountMax that have ended are remembered.
class Wants {
public:
    static constexpr Duration kLinger = std::chrono::minutes(1);
    // No publisher waits for a link that is slower, or has less queued: see RouteCarrier.
    static constexpr double kUnreadRate = DeliverySnapshot::kRateMin;
    static constexpr double kUnreadBurst = 64 << 10;
    static constexpr std::size_t kCountMax = 256;

    // `since`: from when on those are wanted that are new. Instant::min(): they are from before the
    // start, and keep the time that is known of them.
    void set_readers(const std::set<std::string>& patterns, Instant since, bool lingers,
                     Instant now);
    // False: all of that was wanted already.
    bool add(const std::string& pattern, const Demand& demand, Instant now);
    // A new batch of another host has come.
    void note_arrival(std::string_view topic, std::size_t bytes, Instant now);
    void expire(Instant now);

    // Of topics that match any of these patterns.
    Demand demand_for(std::span<const std::string> patterns) const;
    // What is wanted of all topics that match this one.
    Demand demand_covering(std::string_view pattern) const;
    // The same at that time, by patterns that have ended since.
    Demand former_demand(std::string_view pattern, Instant at) const;
    std::set<std::string> patterns() const;
    // Rises with every change.
    std::uint64_t version() const { return version_; }

private:
    struct Want {
        Demand demand;
        bool is_read = false;
        Instant until = Instant::min();  // if it is not
    };
    struct Ended {
        std::string pattern;
        Demand demand;
        Instant at;
    };

    bool are_all_read(const std::set<std::string>& patterns) const;
    bool is_needed(const std::string& pattern, const Want& want) const;
    void limit();

    std::map<std::string, Want> wants_;
    std::deque<Ended> ended_;
    TokenBucket unread_{kUnreadRate, kUnreadBurst};  // bytes that only lingering patterns match
    std::uint64_t version_ = 0;
};

}  // namespace hearsay::gossip
