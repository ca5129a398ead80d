#include "daemon/gossip/neighbour/send_queue.h"

#include "tests/catch.h"

// Which of the chunks that wait for a neighbour goes next.
namespace hearsay::gossip {
namespace {

ChunkRef quick(std::uint32_t number) { return {number, 0, 0, false}; }
ChunkRef bulk(std::uint32_t number) { return {number, 0, 1, true}; }
ChunkRef by(std::uint8_t publisher, std::uint32_t number) {
    return {number, 0, 0, false, publisher};
}

struct Scene {
    void push(const ChunkRef& chunk) { queue.lane_of(chunk).push_back(chunk); }
    // A datagram with one chunk leaves; the number of its batch.
    std::uint32_t send() {
        REQUIRE(queue.may_send(recovery));
        SendQueue::Lane& lane = queue.next_lane(recovery);
        const ChunkRef chunk = lane.front();
        lane.pop_front();
        LossRecovery::SentPacket packet;
        packet.number = ++sent;
        packet.sent_at = now;
        packet.size = wire::kDatagramSizeDefault;
        recovery.note_sent(packet);
        return chunk.slot;
    }
    Instant now{};
    SendQueue queue;
    LossRecovery recovery;
    std::uint64_t sent = 0;
};

// One busy publisher on a way that buffers all, and carries ten packets a millisecond by default.
struct Cable : Scene {
    void run(int ticks) {
        for (; ticks > 0; --ticks) {
            now += packet_time;
            if (acked < sent) {
                const std::array<wire::NumberRange, 1> all{{{1, ++acked}}};
                wire::Ack ack;
                ack.ranges = all;
                std::vector<ChunkRef> lost;
                recovery.handle_ack(ack, round_trip, now, lost);
            }
            while (queue.size() < 2000) push(by(1, 0));
            while (queue.may_send(recovery)) send();
        }
    }
    Duration packet_time = std::chrono::microseconds(100);
    RoundTrip round_trip;
    std::uint64_t acked = 0;
};

}  // namespace

TEST_CASE("a flood keeps a cable busy without filling its buffers, and a quiet one passes",
          "[link]") {
    Cable cable;
    cable.run(10'000);
    CHECK(cable.recovery.in_flight() < 300);
    CHECK(cable.recovery.in_flight() > 100);
    cable.recovery.keep_queues_short(true);
    cable.run(5'000);
    CHECK(cable.recovery.in_flight() == DelayWindow::kFloor);
    CHECK(cable.acked == 14'999);

    cable.push(bulk(100));
    cable.push(by(2, 200));
    CHECK(cable.send() == 200);
    CHECK_FALSE(cable.queue.may_send(cable.recovery));

    cable.recovery.keep_queues_short(false);
    cable.run(5'000);
    CHECK(cable.recovery.in_flight() > 100);
}

TEST_CASE("a short queue keeps a millisecond of a fast path, until the path is slow", "[link]") {
    Cable cable;
    cable.packet_time = std::chrono::microseconds(10);
    cable.recovery.keep_queues_short(true);
    cable.run(20'000);
    CHECK(cable.recovery.in_flight() > 50);
    CHECK(cable.recovery.in_flight() <= 100);

    cable.packet_time = std::chrono::milliseconds(1);
    cable.run(static_cast<int>(2 * PeakRate::kSpan / cable.packet_time) + 1'000);
    CHECK(cable.recovery.in_flight() == DelayWindow::kFloor);
}

TEST_CASE("pieces of large messages and all other chunks take turns", "[link]") {
    Scene scene;
    for (std::uint32_t i = 0; i < 4; ++i) scene.push(bulk(100 + i));
    for (std::uint32_t i = 0; i < 3; ++i) scene.push(quick(i));
    std::vector<std::uint32_t> order;
    while (scene.queue.size() > 0) order.push_back(scene.send());
    CHECK(order == std::vector<std::uint32_t>{100, 0, 101, 1, 102, 2, 103});
    CHECK_FALSE(scene.queue.may_send(scene.recovery));
}

TEST_CASE("publishers take turns, and each keeps its order", "[link]") {
    Scene scene;
    for (std::uint32_t i = 0; i < 100; ++i) scene.push(by(1, i));
    for (std::uint32_t i = 0; i < 3; ++i) scene.push(by(2, 200 + i));
    scene.push(by(3, 300));
    std::vector<std::uint32_t> order;
    for (int i = 0; i < 8; ++i) order.push_back(scene.send());
    CHECK(order == std::vector<std::uint32_t>{200, 300, 0, 201, 1, 202, 2, 3});
    scene.push(by(3, 301));
    order.clear();
    for (int i = 0; i < 2; ++i) order.push_back(scene.send());
    CHECK(std::ranges::find(order, 301) != order.end());
    CHECK(scene.queue.size() == 95);
}

TEST_CASE("topics take turns within their publisher's turn", "[link]") {
    Scene scene;
    for (std::uint32_t i = 0; i < 4; ++i) scene.push(by(1, i));
    for (std::uint32_t i = 0; i < 2; ++i) scene.push({100 + i, 0, 0, false, 1, 7});
    for (std::uint32_t i = 0; i < 3; ++i) scene.push(by(2, 200 + i));
    std::vector<std::uint32_t> order;
    while (scene.queue.size() > 0) order.push_back(scene.send());
    CHECK(order == std::vector<std::uint32_t>{200, 100, 201, 0, 202, 101, 1, 2, 3});
}

TEST_CASE("large messages take no turn from publishers", "[link]") {
    Scene scene;
    for (std::uint32_t i = 0; i < 4; ++i) scene.push(bulk(100 + i));
    for (std::uint32_t i = 0; i < 3; ++i) scene.push(by(1, i));
    for (std::uint32_t i = 0; i < 3; ++i) scene.push(by(2, 200 + i));
    std::vector<std::uint32_t> order;
    while (scene.queue.size() > 0) order.push_back(scene.send());
    CHECK(order == std::vector<std::uint32_t>{100, 200, 101, 0, 102, 201, 103, 1, 202, 2});
}

TEST_CASE("pieces of large messages leave a quarter of the window to others", "[link]") {
    Scene scene;
    for (std::uint32_t i = 0; i < 100; ++i) scene.push(bulk(100 + i));
    while (scene.queue.may_send(scene.recovery)) scene.send();
    CHECK(scene.sent == CongestionWindow::kInitial * 3 / 4);
    for (std::uint32_t i = 0; i < 100; ++i) scene.push(quick(i));
    for (std::uint32_t i = 0; i < CongestionWindow::kInitial / 4; ++i) CHECK(scene.send() == i);
    CHECK_FALSE(scene.queue.may_send(scene.recovery));
}

TEST_CASE("lost chunks go first again, each in its lane and in their order", "[link]") {
    Scene scene;
    scene.push(quick(3));
    scene.push(bulk(103));
    scene.queue.put_back(std::vector<ChunkRef>{quick(1), bulk(101), quick(2), bulk(102)});
    std::vector<std::uint32_t> order;
    while (scene.queue.size() > 0) order.push_back(scene.send());
    CHECK(order == std::vector<std::uint32_t>{101, 1, 102, 2, 103, 3});
}

}  // namespace hearsay::gossip
