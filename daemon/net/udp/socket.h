#pragma once

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/endpoint.h"
#include "daemon/loop/loop.h"
#include "daemon/net/udp/control.h"
#include "os/file_descriptor.h"
#include "os/socket_address.h"
#include "wire/limits.h"

namespace hearsay::host {

// The memory that one recvmmsg() writes to: `count` slots of `slot_size` bytes. Pages that no
// datagram has reached take no memory.
class UdpInbox {
public:
    UdpInbox(std::size_t count, std::size_t slot_size);

    // Receives what is there, at most `count` messages; as recvmmsg() says it.
    int receive(int fd);

    // Of message `i` of the last receive(). Its size as sent may be beyond the slot; bytes() are
    // then those that fitted.
    std::size_t size_of(std::size_t i) const { return headers_[i].msg_len; }
    ByteView bytes(std::size_t i) const;
    const sockaddr* from(std::size_t i) const;
    ReceivedControl control(std::size_t i) { return read_control(headers_[i].msg_hdr); }

    std::size_t slot_count() const { return slots_.size(); }

private:
    struct Slot {
        alignas(cmsghdr) std::array<std::uint8_t, kReceiveControlSize> control;
        sockaddr_storage from;
        iovec vector;
    };
    void prepare(std::size_t i);

    std::size_t slot_size_;
    std::unique_ptr<std::uint8_t[]> bytes_;
    std::vector<Slot> slots_;
    std::vector<mmsghdr> headers_;
    std::size_t used_;  // the kernel has overwritten the sizes of these with what it used
};

// The datagrams that wait for one socket, and how they are put into messages for sendmmsg().
//
// 1. Datagrams to one destination from one source leave in the order they were added. Those of
//    different destinations may overtake each other.
// 2. Of one destination, as many datagrams of equal size as the kernel takes make one message,
//    with a smaller one at its end (UDP_SEGMENT wants it so), while `segments` is on.
// 3. At most kQueueMax places are taken, of which a datagram takes as many as it needs. Adding
//    takes no memory once as many have waited before.
class UdpSendQueue {
public:
    // 4,096 datagrams of the usual size are the work of a few milliseconds on a fast interface;
    // holding more would only make them late.
    static constexpr std::size_t kQueueMax = 4096;
    static constexpr std::size_t kPlaceSize = 1472;  // Ethernet 1,500 - IPv4 20 - UDP 8
    static constexpr std::size_t kDatagramMax = wire::kDatagramSizeMax;
    static constexpr std::size_t kMessagesMax = 64;
    // UDP_MAX_SEGMENTS of Linux before 6.9, and what an IPv4 packet can carry.
    static constexpr std::size_t kSegmentsMax = 64;
    static constexpr std::size_t kMessageSizeMax = 65'535 - 20 - 8;

    explicit UdpSendQueue(int family) : family_(family) {}

    bool segments = false;

    // Copies it. Precondition: has_room_for() its size, which is at most kDatagramMax.
    // `is_alone`: it shares no message with others.
    void add(const Endpoint& to, const LocalAddress& from, ByteView datagram,
             bool is_alone = false);
    bool has_room_for(std::size_t size) const {
        return items_.size() - free_.size() + places_of(size) <= kQueueMax;
    }
    std::size_t waiting() const { return waiting_; }

    // The next messages, at most kMessagesMax; valid until the next other call.
    std::span<mmsghdr> fill();
    // Of message `i` of the last fill():
    std::size_t datagrams_in(std::size_t i) const { return messages_[i].count; }
    const Endpoint& destination_of(std::size_t i) const;
    // Of the first datagram of the first message.
    std::size_t first_size() const { return items_[routes_[messages_[0].route].first].size; }
    // The first `count` messages of the last fill() are done with.
    void remove(std::size_t count);
    // The first datagram of the first message of the last fill() is: it cannot be sent.
    void remove_first_datagram();
    // The next so many datagrams of the first message's destination go one by one.
    void send_singly(std::size_t count) { singly_ = count; }

private:
    static constexpr std::uint32_t kNone = 0xffffffff;
    // Destinations that are compared when a datagram is added; an older one is made anew, behind.
    static constexpr std::size_t kRoutesCompared = 64;

    // One place. The next belongs to the same datagram or begins the next of its destination.
    struct Item {
        std::uint32_t next = kNone;
        std::uint16_t size = 0;  // of the whole datagram
        bool is_alone = false;
    };
    struct Route {
        os::SocketAddress address;
        Endpoint to;
        LocalAddress from;
        alignas(cmsghdr) SendControl control;
        std::size_t control_size = 0;
        std::uint32_t first = kNone;
        std::uint32_t last = kNone;
    };
    struct Message {
        std::size_t route;
        std::size_t count;
        alignas(cmsghdr) SendControl control;
    };

    static constexpr std::size_t places_of(std::size_t size) {
        return std::max<std::size_t>(1, (size + kPlaceSize - 1) / kPlaceSize);
    }
    std::uint32_t take_item();
    // Adds the datagram's pieces to vectors_; returns the item behind it.
    std::uint32_t add_vectors(std::uint32_t item);
    Route& route_for(const Endpoint& to, const LocalAddress& from);
    std::uint32_t fill_message(Message& message, std::uint32_t item);
    void remove_datagram(Route& route);
    void forget_empty_routes();

    const int family_;
    std::unique_ptr<std::uint8_t[]> bytes_;  // kQueueMax places; made when the first is needed
    std::vector<Item> items_;                // one for each place that has been used
    std::vector<std::uint32_t> free_;        // of those
    std::vector<Route> routes_;              // in the order they are sent
    std::size_t route_count_ = 0;            // in use; the rest keep their memory
    std::size_t first_route_ = 0;            // those before have nothing left
    std::size_t last_used_ = 0;
    std::size_t waiting_ = 0;
    std::size_t singly_ = 0;

    std::size_t message_count_ = 0;
    std::vector<Message> messages_;
    std::vector<mmsghdr> headers_;
    std::vector<iovec> vectors_;
};

struct Datagram {
    Endpoint from;
    LocalAddress to;
    ByteView bytes;  // valid during the callback
};

struct UdpSocketCounts {
    std::uint64_t received = 0;
    std::uint64_t sent = 0;
    std::uint64_t receive_calls = 0;      // of recvmmsg()
    std::uint64_t send_calls = 0;         // of sendmmsg()
    std::uint64_t received_together = 0;  // datagrams the kernel had put together
    std::uint64_t sent_together = 0;      // datagrams that shared a message with others
    std::uint64_t receive_dropped = 0;    // by the kernel, its buffer being full (SO_RXQ_OVFL);
                                          // those put together count as one
    std::uint64_t too_large = 0;          // longer than any datagram of the protocol
    std::uint64_t send_dropped = 0;       // no room in the queue
    std::uint64_t send_failed = 0;        // unreachable, refused
    std::uint64_t send_too_large = 0;     // for the interface (EMSGSIZE): larger ones are tried

    UdpSocketCounts& operator+=(const UdpSocketCounts& other);
};

// How a socket works with the kernel.
struct UdpShape {
    std::size_t batch = 64;   // datagrams received with one call where they come one by one
    bool may_offload = true;  // let the kernel put datagrams together and take them apart
};

// One UDP socket under the loop. Receives in batches (recvmmsg), collects what is to be sent and
// sends it in batches on flush() (sendmmsg); what the kernel has no room for waits, bounded, and
// goes out when there is room. Nothing that a peer or a router says (ICMP) is ever an error to
// the caller: it is counted, and the protocol repairs it.
//
// Where the kernel can, datagrams of one peer cross it together: UDP_GRO on the way in, UDP_SEGMENT
// on the way out (udp(7)). On the wire nothing differs. A socket whose segmented messages are
// refused while the same datagrams pass one by one goes on one by one.
//
// Datagrams are sent with DF set and without regard to path MTUs learnt by ICMP, which could be
// forged (IP_PMTUDISC_PROBE): what a path carries the engine finds out by itself, and the kernel's
// refusal of what is too large for the interface is an answer to it, no error.
class UdpSocket {
public:
    static constexpr std::size_t kDatagramMax = UdpSendQueue::kDatagramMax;
    static constexpr std::size_t kQueueMax = UdpSendQueue::kQueueMax;
    // No more calls to receive in one turn once there were as many datagrams, so that others get
    // their turn.
    static constexpr std::size_t kDatagramsPerTurn = 256;
    // Messages received with one call where they may hold many datagrams, 64 KiB each: at most
    // 1,024 datagrams, some milliseconds of work.
    static constexpr std::size_t kLargeBatch = 16;

    // `fd` is a bound, non-blocking UDP socket as bind_udp() makes them. Memory: UdpShape::batch
    // times 8.4 KB, or kLargeBatch times 64 KiB; only what datagrams have reached is real.
    UdpSocket(Loop& loop, os::FileDescriptor fd, std::function<void(const Datagram&)> on_datagram,
              const UdpShape& shape = {});
    UdpSocket(const UdpSocket&) = delete;
    UdpSocket& operator=(const UdpSocket&) = delete;

    // Copies the datagram into the queue; dropped and counted when that is full. False when it
    // cannot go by this socket: an IPv6 destination on an IPv4 socket.
    bool send(const Endpoint& to, const LocalAddress& from, ByteView datagram,
              bool is_alone = false);
    void flush();
    std::size_t queued() const { return send_queue_.waiting(); }

    int fd() const { return fd_.get(); }
    int family() const { return family_; }
    const Endpoint& bound() const { return bound_; }
    const UdpSocketCounts& counts() const { return counts_; }
    // What the kernel does for it now.
    bool sends_together() const { return send_queue_.segments; }
    void stop_sending_together() { send_queue_.segments = false; }
    bool receives_together() const { return receives_together_; }
    // Called with destination and source address of what the kernel would not send from there:
    // the source may be an address this host no longer has.
    std::function<void(const Endpoint&)> on_unsendable;
    // Called with destination and size of a datagram that is larger than its interface carries.
    std::function<void(const Endpoint&, std::size_t)> on_too_large;

private:
    void handle_ready(Poll::Ready ready);
    std::size_t receive_batch();
    void receive_message(std::size_t i);
    void note_sent(std::size_t messages);
    void note_failed(int error);
    void watch();

    os::FileDescriptor fd_;
    int family_;
    Endpoint bound_;
    std::function<void(const Datagram&)> on_datagram_;
    bool receives_together_;
    UdpInbox inbox_;
    UdpSendQueue send_queue_;
    UdpSocketCounts counts_;
    std::uint32_t kernel_dropped_ = 0;  // as last told; wraps
    bool is_blocked_ = false;           // the kernel's send buffer is full
    bool doubts_segments_ = false;      // one was refused; do its datagrams pass one by one?
    Poll poll_;                         // last: goes first
};

struct BufferSizes {
    std::uint32_t receive = 0;  // bytes; 0: as the system has it
    std::uint32_t send = 0;
};

// A bound, non-blocking UDP socket with packet info, overflow counts and DF set up. "::" takes
// IPv4 too, and becomes 0.0.0.0 where the kernel has no IPv6. Throws StartupError.
os::FileDescriptor bind_udp(const Endpoint& at, const BufferSizes& buffers);
// The size of the receive buffer as granted, in the measure of the request (the kernel doubles
// it for its own bookkeeping).
std::uint64_t receive_buffer_of(int fd);
// The local endpoint in a line of /proc/net/udp or udp6; nullopt when it is no such line.
std::optional<Endpoint> parse_proc_udp_line(std::string_view line);

}  // namespace hearsay::host
