#pragma once

#include <deque>
#include <functional>

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/statements/durable/shelf.h"

namespace hearsay::gossip {

// Brings statements that may be larger than a frame from a neighbour's Shelf: they are offered by
// name, asked of one who has offered them, and come in pieces. So each crosses one link to a host,
// however many neighbours have it. The receiver sets the pace and asks again for what stays away;
// the sender remembers nothing. It says so if a statement has gone since its offer, or every window
// of such offers would hold up the later ones for kTriesMax tries.
//
// Bounds, for each neighbour: kWaitingMax names and kWindow pieces that are asked for, of at most
// kFetchesMax statements. What finds no room, or does not come, is found by the next Comparison.
class Courier {
public:
    // With its 25 bytes in front a piece fits a frame, and 64 of them hold the largest message.
    static constexpr std::size_t kPieceSize = 1120;
    static constexpr std::size_t kPiecesMax = 64;
    static constexpr std::size_t kWindow = ExtraQueue::kBurstMax / 2;
    static constexpr std::size_t kFetchesMax = 32;
    static constexpr std::size_t kWaitingMax = 4096;
    // And two round trips: by then the link has tried again by itself.
    static constexpr Duration kAskAgain = 4 * ExtraQueue::kPatienceMin;
    static constexpr unsigned kTriesMax = 5;  // in a row that bring nothing

    struct Arrival {
        KeptName name;
        Bytes bytes;
        LinkMask known_by = 0;
    };

    Courier(Core& core, Links& links, const Shelf& shelf)
        : core_(core), links_(links), shelf_(shelf) {}

    static void offer(Link& to, std::span<const KeptStatement* const> statements);
    void handle_offers(const Link& from, ByteView bytes,
                       const std::function<bool(const KeptName&)>& is_wanted, Instant now);
    void handle_wants(Link& from, ByteView bytes);
    // With the last piece of a statement: all of it, not yet looked at.
    std::optional<Arrival> handle_piece(const Link& from, ByteView bytes, Instant now);
    void handle_link_down(std::size_t slot, Instant now);

    bool is_idle() const { return offered_by_.empty(); }
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const { return ask_at_; }

private:
    struct Offer {
        KeptName name;
        std::size_t size = 0;
    };
    struct Fetching {
        Offer offer;
        Bytes bytes;
        std::uint64_t missing = 0;  // a bit for each piece
        unsigned tries = 0;
        Instant ask_at{};
    };
    struct Source {
        std::deque<Offer> waiting;
        std::vector<Fetching> fetching;
    };

    static void begin_more(Source& source);
    void ask(Link& link, Source& source, Instant now);
    void turn_to_another(const Offer& offer, std::size_t slot, Instant now);

    Core& core_;
    Links& links_;
    const Shelf& shelf_;
    std::map<std::size_t, Source> sources_;    // by slot, while something is to come
    std::map<KeptName, LinkMask> offered_by_;  // each stands in one source
    std::optional<Instant> ask_at_;
};

}  // namespace hearsay::gossip
