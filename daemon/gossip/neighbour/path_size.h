#pragma once

#include <array>
#include <optional>

#include "base/time.h"
#include "wire/frame.h"
#include "wire/packet.h"

namespace hearsay::gossip {

// The largest datagram that the way to a neighbour is known to carry: path MTU discovery by the
// packets' own acks, without trust in ICMP (RFC 8899; RFC 9000 section 14.3 for QUIC).
//
// It begins at the size that every path carries. Once a datagram was too small for what there was
// to send, the next larger size is tried with a packet that holds nothing but a heartbeat and
// zeros, so that its loss costs nothing and says nothing about congestion. What arrives is the new
// size; what does not, or what the kernel will not send, ends the search for a while. A link that
// never fills a datagram never probes, and an idle one has no timer here.
//
// A path may come to carry less at any time: when several losses in a row took only larger
// packets, and no packet as large has arrived since, all goes back to the start.
class PathSize {
public:
    // Ethernet 1,500 - IPv6 40 - UDP 8, and jumbo frames.
    static constexpr std::array<std::size_t, 2> kSteps{1452, wire::kDatagramSizeMax};
    static constexpr unsigned kTriesMax = 3;                               // RFC 8899 5.1.2
    static constexpr Duration kTryTime = std::chrono::seconds(1);          // RFC 8899 5.1.1
    static constexpr Duration kSearchInterval = std::chrono::minutes(10);  // RFC 8899 5.1.1
    // Three probe timeouts of a LAN are 70 ms.
    static constexpr unsigned kLossesMax = 3;
    // The pause after the first fall; each that follows soon doubles it, up to kSearchInterval.
    static constexpr Duration kFallPause = std::chrono::seconds(1);

    // `largest` is what both sides take.
    explicit PathSize(std::size_t largest) : largest_(largest) {}

    std::size_t size() const { return size_; }

    // There was more to send than a datagram held.
    void want_larger(Instant now);
    // The size of the probe that is to be sent now; 0: none.
    std::size_t probe_due() const { return is_searching_ && !probe_ ? next_size() : 0; }
    void note_probe(wire::SessionId session, std::uint64_t number, Instant now);
    std::optional<Instant> next_deadline() const;
    void handle_timeout(Instant now);

    void handle_ack(wire::SessionId session, const wire::Ack& ack);
    // What became of packets with chunks: the smallest of those found lost together and the largest
    // of those acknowledged; 0: none. True when the path has come to carry less.
    bool handle_fates(std::size_t smallest_lost, std::size_t largest_acked, Instant now);
    // The kernel does not send datagrams so large there: the interface's MTU. True as above.
    bool handle_refused(std::size_t size, Instant now);

private:
    struct Probe {
        wire::SessionId session = 0;
        std::uint64_t number = 0;
        std::size_t size = 0;
        Instant sent_at;
    };
    std::size_t next_size() const;
    void rest(Duration pause, Instant now);
    void fall();

    std::size_t largest_;
    std::size_t size_ = wire::kDatagramSizeDefault;
    bool is_searching_ = false;
    std::optional<Probe> probe_;
    unsigned tries_ = 0;         // of the size being tried
    Instant search_again_at_{};
    unsigned losses_ = 0;        // in a row, of larger packets only
    std::size_t lost_size_ = 0;  // the smallest of them
    Duration fall_pause_ = kFallPause;
    Instant fallen_at_{};
};

}  // namespace hearsay::gossip
