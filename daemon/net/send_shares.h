#pragma once

#include <map>
#include <optional>
#include <vector>

#include "daemon/loop/loop.h"
#include "daemon/net/udp/socket.h"

namespace hearsay::host {

// Keeps one destination from filling a socket's send buffer, which all destinations share. Behind a
// pulled cable, datagrams stay in that buffer for three seconds while the kernel waits for ARP.
//
// The kernel tells only how full the buffer is. So each destination is charged for what it was sent
// since it was last heard, and may have half as much as is free: the dynamic threshold of
// shared-memory switches (Choudhury and Hahne 1998). Further datagrams wait here, in order, and are
// dropped once their destination has been over its share for kPatience.
//
// Bounds: kWaitingMax datagrams, and kDestinationsMax destinations beside those for which some
// wait.
class SendShares {
public:
    // A destination that works has answered by then, or its datagrams have left the buffer.
    static constexpr Duration kPatience = std::chrono::milliseconds(100);
    static constexpr Duration kRetryAfter = std::chrono::milliseconds(2);
    static constexpr std::size_t kWaitingMax = 2 * UdpSocket::kQueueMax;
    static constexpr std::size_t kDestinationsMax = 4096;

    // The socket outlives this object.
    SendShares(Loop& loop, UdpSocket& socket);

    void send(const Endpoint& to, const LocalAddress& from, ByteView datagram, bool is_alone);
    // Flushes the socket, with the waiting datagrams that have room now.
    void flush();
    void note_heard(const Endpoint& from);
    std::uint64_t dropped() const { return dropped_; }

private:
    struct Waiting {
        LocalAddress from;
        Bytes datagram;
        bool is_alone = false;
    };
    struct Destination {
        std::size_t charged = 0;
        std::optional<Instant> blocked_since;
        std::vector<Waiting> waiting;
    };
    using Destinations = std::map<Endpoint, Destination>;

    Destinations::iterator find(const Endpoint& at);
    // Returns false, and charges nothing, if the destination has used its share.
    bool charge(Destination& destination, std::size_t size);
    void measure();
    // Returns whether any datagram was passed to the socket.
    bool release(Instant now);

    UdpSocket& socket_;
    const std::size_t capacity_;
    std::size_t used_ = 0;        // as last measured, and charged since
    std::size_t unmeasured_ = 0;  // charged since
    Destinations destinations_;
    Destinations::iterator last_found_ = destinations_.end();
    std::size_t waiting_ = 0;
    std::uint64_t dropped_ = 0;
    Timer retry_;
};

}  // namespace hearsay::host
