#pragma once

#include "addons/files/store/offer.h"
#include "addons/files/transfer/talk.h"

namespace hearsay::files {

// Finds a host that will feed this one. For one thread at a time.
class Scout {
public:
    // Of a sealed share it dials only the hosts of `audience`.
    Scout(const Cable& cable, const Hash& root, std::string publisher,
          std::optional<Audience> audience)
        : cable_(cable),
          root_(audience ? audience->transfer_id : root),
          publisher_(std::move(publisher)),
          audience_(std::move(audience)) {}

    // The end of a line; failing that, anybody who has the piece.
    std::optional<Stream> find_any(Piece piece);
    // Somebody else than `feeder` who has a piece that is well ahead.
    std::optional<Stream> find_ahead(const PeerKey& feeder, Piece piece);
    // The end of the other line that stands behind `feeder`.
    std::optional<Stream> find_other_end(const PeerKey& feeder, Piece piece);

    // Has that host look at its disk, and keeps away from it.
    void complain(const PeerKey& feeder, Piece piece);
    void shun(const PeerKey& peer) { shunned_[peer] = Clock::now() + kShunned; }
    // Why find_any() has found nobody.
    std::string excuse() const;

private:
    static constexpr auto kShunned = 30s;

    struct Round {
        std::map<PeerKey, Peer> unasked;
        std::vector<std::pair<PeerKey, Peer>> busy;  // of the last walk, in its order
    };
    struct Reply {
        std::optional<Stream> stream;
        std::optional<PeerKey> busy_with;
    };

    Round begin_round();
    PeerKey choose(const Round& round, bool prefers_publisher) const;
    std::optional<Stream> walk(Round& round, PeerKey from, Manner manner, Piece piece);
    Reply knock(const PeerKey& key, const Peer& peer, Manner manner, Piece piece);
    void note_excuse(const Peer& peer, std::string excuse);

    const Cable& cable_;
    const Hash root_;
    const std::string publisher_;
    const std::optional<Audience> audience_;
    std::map<PeerKey, Clock::time_point> shunned_;  // until
    std::string unreachable_;
    unsigned looks_ = 0;
};

}  // namespace hearsay::files
