#pragma once

#include <deque>

#include "daemon/messaging/port/node_port.h"
#include "daemon/messaging/queues/protocol.h"

namespace hearsay::host {

// Carries the messages of protocol.h between hosts, on direct links where there are any. It may
// lose, repeat and reorder them.
//
// They travel as replies to a request that nobody has asked. No ACL applies to a reply, so a host
// that may publish a job can hand it over without a right to the queue. A message can be larger
// than a payload, so each payload is: message u32 | parts u8 | part u8 | bytes.
class QueueMail {
public:
    static constexpr std::size_t kPartSize = std::size_t{512} << 10;
    static constexpr std::size_t kPartsMax = 16;
    // Messages of which parts are missing. Beyond it the oldest is dropped.
    static constexpr std::size_t kPartialMax = 8;
    static constexpr Duration kLifetime = std::chrono::seconds(30);

    struct Incoming {
        crypto::NodeId sender;
        std::uint64_t epoch = 0;  // of the sender
        QueueMessage message;
    };

    explicit QueueMail(NodePort& node) : node_(node) {}

    // Also to this host itself. False: there was no room for all of it, so it is lost.
    bool send(const crypto::NodeId& to, QueueMessage message);
    // Returns whether the delivery is such mail.
    bool take(const gossip::Delivery& delivery);
    bool has_incoming() const { return !incoming_.empty(); }
    std::vector<Incoming> take_incoming() { return std::exchange(incoming_, {}); }

private:
    struct Partial {
        crypto::NodeId sender;
        std::uint64_t epoch = 0;
        std::uint32_t number = 0;
        std::vector<Bytes> parts;
    };

    void receive(const gossip::Delivery& last_part, ByteView bytes);

    NodePort& node_;
    std::uint32_t last_number_ = 0;
    std::deque<Partial> partial_;
    std::vector<Incoming> incoming_;
};

// Sends a message about one queue, and returns what QueueMail::send() does.
using SendToHost = std::function<bool(const crypto::NodeId& to, QueueMessage::Body body)>;

}  // namespace hearsay::host
