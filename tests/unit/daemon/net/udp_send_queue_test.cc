#include "daemon/net/udp/socket.h"

#include <algorithm>
#include <deque>
#include <map>
#include <random>

#include "tests/catch.h"

using namespace hearsay;
using namespace hearsay::host;

namespace {

Endpoint peer(std::size_t number) {
    return Endpoint::ipv4(10, 0, static_cast<std::uint8_t>(number / 250),
                          static_cast<std::uint8_t>(number % 250 + 1), 4327);
}

Bytes content_of(const iovec& vector) {
    const auto* const begin = static_cast<const std::uint8_t*>(vector.iov_base);
    return {begin, begin + vector.iov_len};
}

// A piece as long as a place is followed by more of the same datagram: none here ends so.
std::vector<Bytes> contents_of(const msghdr& header) {
    std::vector<Bytes> contents;
    bool is_begun = false;
    for (std::size_t i = 0; i < header.msg_iovlen; ++i) {
        const Bytes piece = content_of(header.msg_iov[i]);
        if (!is_begun) contents.emplace_back();
        contents.back().insert(contents.back().end(), piece.begin(), piece.end());
        is_begun = piece.size() == UdpSendQueue::kPlaceSize;
    }
    return contents;
}

std::vector<std::size_t> counts_after(std::initializer_list<std::size_t> sizes, bool segments) {
    UdpSendQueue send_queue(AF_INET);
    send_queue.segments = segments;
    for (const std::size_t size : sizes) send_queue.add(peer(0), {}, Bytes(size, 1));
    std::vector<std::size_t> counts;
    for (const mmsghdr& message : send_queue.fill()) counts.push_back(message.msg_hdr.msg_iovlen);
    return counts;
}

using Counts = std::vector<std::size_t>;

}  // namespace

TEST_CASE("datagrams share a message while they are of one size, a shorter one ends it",
          "[host][udp]") {
    REQUIRE(counts_after({100, 100, 100}, true) == Counts{3});
    REQUIRE(counts_after({100, 100, 60, 60}, true) == Counts{3, 1});
    REQUIRE(counts_after({60, 100, 100}, true) == Counts{1, 2});
    REQUIRE(counts_after({0, 0, 100, 0}, true) == Counts{1, 1, 1, 1});
    REQUIRE(counts_after({100, 100, 100}, false) == Counts{1, 1, 1});
}

TEST_CASE("a message holds no more than the kernel takes", "[host][udp]") {
    UdpSendQueue send_queue(AF_INET);
    send_queue.segments = true;
    const std::size_t size = 1400;
    for (std::size_t i = 0; i < 100; ++i) send_queue.add(peer(0), {}, Bytes(size, 1));
    for (std::size_t i = 0; i < 100; ++i) send_queue.add(peer(1), {}, Bytes(50, 1));
    const auto messages = send_queue.fill();
    REQUIRE(messages.size() == 5);
    REQUIRE(send_queue.datagrams_in(0) == UdpSendQueue::kMessageSizeMax / size);
    REQUIRE(send_queue.datagrams_in(3) == UdpSendQueue::kSegmentsMax);
}

TEST_CASE("a large datagram takes as much of the queue as small ones of its length",
          "[host][udp]") {
    UdpSendQueue send_queue(AF_INET);
    const Bytes large(UdpSendQueue::kDatagramMax, 1);
    std::size_t count = 0;
    for (; send_queue.has_room_for(large.size()); ++count) send_queue.add(peer(0), {}, large);
    const std::size_t places =
        (UdpSendQueue::kDatagramMax + UdpSendQueue::kPlaceSize - 1) / UdpSendQueue::kPlaceSize;
    REQUIRE(count == UdpSendQueue::kQueueMax / places);
    REQUIRE(send_queue.fill().size() == UdpSendQueue::kMessagesMax);
    send_queue.remove(1);
    REQUIRE(send_queue.has_room_for(large.size()));
}

TEST_CASE("one source of the same destination is another message", "[host][udp]") {
    UdpSendQueue send_queue(AF_INET);
    send_queue.segments = true;
    const LocalAddress from{Endpoint::ipv4(10, 9, 9, 9, 0), 0};
    send_queue.add(peer(0), {}, Bytes(10, 1));
    send_queue.add(peer(0), from, Bytes(10, 2));
    send_queue.add(peer(0), {}, Bytes(10, 3));
    const auto messages = send_queue.fill();
    REQUIRE(messages.size() == 2);
    REQUIRE(contents_of(messages[0].msg_hdr) == std::vector<Bytes>{Bytes(10, 1), Bytes(10, 3)});
    REQUIRE(contents_of(messages[1].msg_hdr) == std::vector<Bytes>{Bytes(10, 2)});
}

TEST_CASE("after a refusal the datagrams of that message go singly", "[host][udp]") {
    UdpSendQueue send_queue(AF_INET);
    send_queue.segments = true;
    for (std::size_t i = 0; i < 6; ++i) send_queue.add(peer(0), {}, Bytes(10, 1));
    REQUIRE(send_queue.fill().size() == 1);
    send_queue.send_singly(2);
    const auto messages = send_queue.fill();
    REQUIRE(messages.size() == 3);
    REQUIRE(messages[2].msg_hdr.msg_iovlen == 4);
    send_queue.remove_first_datagram();
    REQUIRE(send_queue.waiting() == 5);
}

// Random operations beside one queue for each destination.
TEST_CASE("what is added leaves in its destination's order, however it is cut", "[host][udp]") {
    const std::uint32_t seed = GENERATE(1u, 2u, 3u, 4u);
    std::mt19937 random(seed);
    UdpSendQueue send_queue(AF_INET);
    std::map<Endpoint, std::deque<Bytes>> queues;
    std::size_t waiting = 0;
    std::uint32_t number = 0;
    for (int step = 0; step < 4000; ++step) {
        send_queue.segments = random() % 4 != 0;
        // More destinations than are compared, now and then.
        const std::size_t peers = random() % 10 == 0 ? 200 : 5;
        for (std::size_t i = random() % 60; i > 0 && send_queue.has_room_for(5000); --i) {
            const Endpoint to = peer(random() % peers);
            const std::size_t size = random() % 20 == 0 ? 5000 : 40;
            Bytes bytes(random() % 3 == 0 ? random() % 20 : size, 0);
            for (std::size_t b = 0; b < std::min<std::size_t>(4, bytes.size()); ++b)
                bytes[b] = static_cast<std::uint8_t>(number >> (8 * b));
            ++number;
            send_queue.add(to, {}, bytes);
            queues[to].push_back(std::move(bytes));
            ++waiting;
        }
        REQUIRE(send_queue.waiting() == waiting);
        const auto messages = send_queue.fill();
        REQUIRE(messages.empty() == (waiting == 0));
        const std::size_t sent = messages.empty() ? 0 : random() % (messages.size() + 1);
        for (std::size_t i = 0; i < sent; ++i) {
            auto& queue = queues[send_queue.destination_of(i)];
            const auto contents = contents_of(messages[i].msg_hdr);
            REQUIRE(send_queue.datagrams_in(i) == contents.size());
            for (const Bytes& bytes : contents) {
                REQUIRE(bytes == queue.front());
                queue.pop_front();
                --waiting;
            }
        }
        send_queue.remove(sent);
    }
}
