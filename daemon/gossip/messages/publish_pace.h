#pragma once

#include <vector>

#include "daemon/gossip/core/core.h"

namespace hearsay::gossip {

// How fast this node publishes while others speak who say little. A publisher that is only held
// back by room takes every processor of the network, and then the message of anybody else waits for
// one at each hop. So who says much watches how late the others' messages come, and slows down
// until they are in time: LEDBAT (RFC 6817) for a flood, with messages in place of packets.
//
// Late is measured as there: by the time a message says it was made and the clock here, against the
// least difference of the last minutes, so clocks need not agree. It counts from publishers that
// say less than a kQuieter-th of what we say; two who both say much do not make way for each other.
// While nobody else speaks nothing is slowed. When somebody quieter speaks up we do not wait until
// messages are late, as ten would be by then, but soon go on at kFirstShare and see. Who begins to
// publish while somebody does begins slowly, as each of the first messages costs most (Tree).
//
// Messages may be late through no fault of ours, on a radio link or from a busy host, and a member
// may date them wrongly. That slows us down to kRateMin, which no host notices, and no further.
// Bounds: kPublishersMax others, the one not heard for longest forgotten.
class PublishPace {
public:
    static constexpr std::size_t kPublishersMax = 32;
    static constexpr std::size_t kQuieter = 8;
    // On average: single ones are late on every busy host, and to obey each of them cost two thirds
    // of the rate.
    static constexpr Duration kLateAfter = std::chrono::microseconds(2500);
    static constexpr double kWeight = 0.1;    // of one message in that average
    static constexpr double kShareMin = 0.8;  // that is left of the rate in one step
    // What is later than this an outage has held up, or a clock was put right.
    static constexpr Duration kNotOursAfter = std::chrono::seconds(1);
    static constexpr Duration kStep = std::chrono::milliseconds(100);
    static constexpr Duration kHeardFor = std::chrono::seconds(2);
    // The least difference is that of this span and the one before.
    static constexpr Duration kLeastFor = std::chrono::minutes(1);
    // Bytes of messages a second: some 18,000 messages of 100 bytes.
    static constexpr double kRateMin = 2e6;
    static constexpr double kBeginner = 50e3;    // bytes, lately: who has said less only begins
    static constexpr double kFirstShare = 0.5;   // of the rate so far, when a quieter one speaks up
    static constexpr double kFirstGrowth = 1.1;  // a step, until messages have been late
    static constexpr double kGrowth = 1.05;      // a step from then on
    // So long somebody speaks before we know that it will not say as much as we do.
    static constexpr Duration kKnownAfter = std::chrono::milliseconds(50);

    // A batch of another publisher has come first from somebody.
    void note_heard(const crypto::NodeId& publisher, std::uint64_t created_ms, std::size_t bytes,
                    Now now);
    void note_published(std::size_t bytes, Instant now);
    // Before that the next batch waits.
    Instant next_at() const { return next_at_; }
    // Bytes a second; nullopt: as fast as there is room.
    std::optional<double> rate() const { return rate_; }

private:
    struct Other {
        crypto::NodeId id;
        std::int64_t least_ms = INT64_MAX;  // their clock behind ours, and the way
        std::int64_t least_before_ms = INT64_MAX;
        Instant least_since;
        Instant speaks_since;  // without a pause of kHeardFor
        Instant heard_at;
        double bytes = 0;  // lately: what is a second old counts half
    };

    Other& other_of(const crypto::NodeId& publisher, Instant now);
    bool is_quiet(const Other& other, Instant now) const;
    void end_step_if_due(Instant now);

    std::vector<Other> others_;
    std::optional<double> rate_;
    bool has_slowed_ = false;  // since rate_ was set
    Instant next_at_{};
    Instant published_at_{};
    double own_bytes_ = 0;      // lately, as of published_at_
    Instant heard_at_{};        // anybody
    Instant quiet_heard_at_{};  // somebody quieter than us
    Instant step_since_{};
    double step_bytes_ = 0;  // published in this step
    double late_ = 0;        // seconds: the moving mean of their messages
    bool has_heard_ = false;  // any of them in this step
};

}  // namespace hearsay::gossip
