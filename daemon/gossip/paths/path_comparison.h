#pragma once

#include "daemon/gossip/paths/path_meter.h"

namespace hearsay::gossip {

// Decides whether another path is clearly better than the one that a link uses. It measures the two
// in turn, and the other must win kWinsNeeded rounds before it has lost kLossesMax: a single
// measurement is often wrong on a busy host.
class PathComparison {
public:
    static constexpr unsigned kWinsNeeded = 3;
    static constexpr unsigned kLossesMax = 2;
    static constexpr Duration kRoundPause = std::chrono::milliseconds(200);
    // A round trip that exceeds the link's least by so much has met a queue.
    static constexpr Duration kQueueTime = std::chrono::milliseconds(5);

    enum class Verdict : std::uint8_t { open, move, stay };

    // `to_beat`: if set, the other path must also be clearly better than this.
    PathComparison(const Link& link, const NetworkPath& other, std::optional<PathQuality> to_beat,
                   Instant now);

    const crypto::NodeId& neighbour() const { return neighbour_; }
    const NetworkPath& other() const { return other_; }
    // As last measured. Precondition: the verdict was to move.
    const PathQuality& other_quality() const { return other_quality_; }
    bool is_outdated(const Link& link) const { return link.current().facts().path() != current_; }

    // Preconditions as for PathMeter::handle_timeout().
    Verdict handle_timeout(Link& link, std::uint64_t random_token, Instant now);
    void handle_response(const wire::PathProbe& response, Instant now) {
        meter_.handle_response(response, now);
    }
    Instant next_deadline() const { return meter_.next_deadline(); }

private:
    std::optional<PathQuality> current_quality(const Link& link) const;
    Verdict end_round(bool has_other_won, Instant now);

    crypto::NodeId neighbour_;
    NetworkPath current_;
    NetworkPath other_;
    std::optional<PathQuality> to_beat_;
    PathMeter meter_;
    std::optional<PathQuality> current_quality_;  // set while the other path is measured
    PathQuality other_quality_;
    unsigned wins_ = 0;
    unsigned losses_ = 0;
};

}  // namespace hearsay::gossip
