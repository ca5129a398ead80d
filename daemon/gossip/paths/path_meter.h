#pragma once

#include <optional>
#include <vector>

#include "daemon/gossip/neighbour/link.h"

namespace hearsay::gossip {

struct PathQuality {
    // A path is clearly better if it needs less than 1/kFactor of the time, less kMargin, for a
    // burst of kBurstPackets and its ack. Both keep noise from moving a link, and are guesses.
    static constexpr int kBurstPackets = 64;
    static constexpr int kFactor = 3;
    static constexpr Duration kMargin = std::chrono::milliseconds(2);
    // Shares of the probes that are answered.
    static constexpr double kLossyBelow = 0.875;
    static constexpr double kCleanFrom = 0.98;

    Duration round_trip{};  // the least
    Duration gap{};         // between full-size datagrams that have passed the bottleneck
    double delivered = 1;

    Duration cost() const { return round_trip + kBurstPackets * gap; }
    bool is_clearly_better_than(const PathQuality& other) const;
};

// Measures one path to a neighbour by packet trains (Dovrolis, Ramanathan and Moore 2004): probes
// that leave back to back arrive as far apart as the bottleneck needs for each. Unlike the round
// trip, that does not depend on the link's own load, which would make every idle path look better.
//
// A train leaves when the one before has been answered, so at most kTrainSize probes are in a
// queue. The result is the median of the last three trains. The earlier ones use up the burst that
// a traffic shaper lets pass at once. A measurement sends at most 120 kB.
class PathMeter {
public:
    static constexpr std::size_t kTrainSize = 16;
    // The size of the first train, and of all on a path below 1 Mbit/s.
    static constexpr std::size_t kShortTrainSize = 4;
    static constexpr Duration kShortTrainGap = std::chrono::milliseconds(10);
    static constexpr std::size_t kTrainsMax = 7;
    // No further train is sent once those before have occupied the path for so long.
    static constexpr Duration kBusyTimeMax = std::chrono::milliseconds(150);
    // A train ends so long after its last response, and two round trips of the link.
    static constexpr Duration kPatience = std::chrono::milliseconds(200);

    PathMeter(const NetworkPath& path, Instant begin_at) : path_(path), due_at_(begin_at) {}

    // Ends a train and sends the next, whose tokens count up from `random_token`. Preconditions:
    // next_deadline() has come, and the outbox has room for a train.
    void handle_timeout(Link& link, std::uint64_t random_token, Instant now);
    void handle_response(const wire::PathProbe& response, Instant now);
    Instant next_deadline() const { return due_at_; }

    bool is_done() const { return is_done_; }
    // Returns nullopt if the path does not carry full-size datagrams.
    std::optional<PathQuality> quality() const;

private:
    struct Train {
        std::uint64_t first_token = 0;
        std::size_t size = 0;
        Instant sent_at;
        Duration patience{};
        std::size_t answered = 0;
        std::uint64_t first_us = UINT64_MAX;  // by the neighbour's clock
        std::uint64_t last_us = 0;
    };

    void end_train();

    NetworkPath path_;
    Instant due_at_;
    std::optional<Train> train_;
    std::size_t trains_ = 0;
    std::vector<Duration> gaps_;  // of each train that had two responses
    Duration busy_time_{};
    Duration round_trip_ = Duration::max();
    std::size_t sent_ = 0;
    std::size_t answered_ = 0;
    bool is_done_ = false;
};

}  // namespace hearsay::gossip
