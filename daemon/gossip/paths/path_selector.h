#pragma once

#include <functional>
#include <map>

#include "daemon/gossip/neighbour/handshakes.h"
#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/paths/path_comparison.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Moves links to clearly better paths, and away from paths that fall silent, in the manner of
// QUIC's connection migration (RFC 9000 sections 8.2 and 9). Reasons: docs/decisions/links.md.
//
// 1. An *alternative* leads to an address of the neighbour's presence on an attached subnet, or is
//    a path that the link has used before. It leaves by another interface than the link does,
//    unless the link now passes a router or a NAT. Its remote address may be the link's own.
//    Neither end may use a mobile uplink for it, nor, unless it was used before, an interface
//    outside discovery.interfaces.
// 2. An alternative gets one small challenge at a time, and nothing more until the neighbour has
//    answered it there. The move itself is a handshake on that path, so nobody can draw a link to
//    an address at which the neighbour is not.
// 3. A comparison measures one direction. The end that began the link's session makes it, and the
//    other end only while its own packets are held up, or if the first may not know the
//    alternative. An end that has moved the link accepts being overruled, so two ends that disagree
//    cause two moves and no more.
// 4. Either end challenges all alternatives while the link is silent for too long, and moves to
//    the first that answers.
//
// Bounds: an entry for each link, and for kLinksMax former neighbours; one comparison at a time.
class PathSelector {
public:
    static constexpr Duration kReviewInterval = std::chrono::seconds(1);
    // The pause between unanswered challenges doubles. The first outlasts a surplus link.
    static constexpr Duration kRetryMin = std::chrono::seconds(2);
    static constexpr Duration kRetryMax = std::chrono::seconds(16);
    // The pause after a comparison that moved nothing grows fourfold. While the link is congested
    // it is at most kRestCongested.
    static constexpr Duration kRestMin = std::chrono::seconds(4);
    static constexpr Duration kRestMax = std::chrono::minutes(15);
    static constexpr Duration kRestCongested = std::chrono::minutes(1);
    // For so long a link returns to a path that it has left for a better one only if that path
    // beats what the better one showed then. A traffic shaper makes any idle path look fast.
    static constexpr Duration kHoldTime = std::chrono::minutes(15);
    // A neighbour that was only paused answers on all paths within this time, and then nothing
    // moves.
    static constexpr Duration kFailoverDelay = std::chrono::milliseconds(20);
    // A busy link fails over after so long, well before Link::kSlowAfter leaves its queue to
    // repair.
    static constexpr Duration kBusySilence = std::chrono::milliseconds(300);
    static constexpr std::size_t kFormerMax = 2;
    static constexpr Duration kFormerTime = std::chrono::hours(24);

    // Requests and routed topics take the same path as the link, which may be idle itself.
    std::function<bool(const Link&, Instant at)> is_direct_link_stalled;

    PathSelector(Core& core, Links& links, const Membership& membership, Handshakes& handshakes)
        : core_(core), links_(links), membership_(membership), handshakes_(handshakes) {}

    void set_interfaces(std::span<const Interface> interfaces);
    // Returns the interface that has this address of the host, or null.
    const Interface* interface_with(const Endpoint& local) const;
    // Orders the addresses of a host that is no neighbour. No path to it is measured, so the
    // subnet that most links use comes first, once a link has moved or if the first is not
    // attached.
    void rank(std::vector<Endpoint>& addresses) const;
    // Returns this host's address for a dial: that of the link to this place, or else of most links
    // in its subnet. A dial that gets no answer tries the other interfaces of that subnet too.
    Endpoint source_for(const Endpoint& to, unsigned unanswered) const;

    // `path`: on which the probe has come.
    void handle_probe(Link& link, const NetworkPath& path, const wire::PathProbe& probe,
                      Instant now);
    // Needs no deadline for reviews and silent links: heartbeats and their requests cause turns.
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Alternative {
        NetworkPath path;
        Instant challenge_at;
        Duration retry = kRetryMin;
        Duration rest = kRestMin;
        Instant compared_at = Instant::max();
        std::optional<std::uint64_t> token{};  // of the challenge that is unanswered
    };
    struct Former {
        NetworkPath path;
        Instant left_at;
    };
    struct Hold {
        std::uint32_t interface = 0;  // that the link has left
        Endpoint moved_to;
        PathQuality quality;  // of the path that it has moved to
        Instant until;
    };
    struct Neighbour {
        NetworkPath path;
        std::vector<Former> former;
        std::vector<Alternative> alternatives;
        std::optional<Hold> hold;
        Instant reviewed_at;
        Instant failover_challenge_at;
        Instant yields_until;  // see rule 3
    };
    struct Failover {
        NetworkPath to;
        Instant at;
    };

    bool is_on() const { return core_.config.link.migration; }
    bool is_attached(const Endpoint& at) const;
    bool is_allowed(const Interface& interface) const;
    std::uint32_t index_of(const Endpoint& local) const;
    bool may_answer(const Link& link, const NetworkPath& path) const;
    bool is_failing(const Link& link, Instant now) const;
    bool may_compare(const Neighbour& neighbour, const Link& link, const NetworkPath& other,
                     Instant now) const;

    void review(Instant now);
    void follow(Neighbour& neighbour, const Link& link, Instant now);
    std::vector<NetworkPath> find_alternatives(const Neighbour& neighbour, const Link& link) const;
    void challenge(Link& link, Alternative& alternative);
    void challenge_due(Neighbour& neighbour, Link& link, Instant now);
    void handle_response(Link& link, const NetworkPath& path, std::uint64_t token, Instant now);
    void compare(Instant now);
    void fail_over(Instant now);

    Core& core_;
    Links& links_;
    const Membership& membership_;
    Handshakes& handshakes_;
    std::vector<Interface> interfaces_;
    bool has_several_interfaces_ = false;
    bool has_alternatives_ = false;  // at the last review
    std::map<crypto::NodeId, Neighbour> neighbours_;
    std::map<crypto::NodeId, Failover> failovers_;
    std::optional<PathComparison> comparison_;
    Instant review_at_{};
};

}  // namespace hearsay::gossip
