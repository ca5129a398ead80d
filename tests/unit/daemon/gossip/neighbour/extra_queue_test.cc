#include "daemon/gossip/neighbour/extra_queue.h"

#include "base/byte_io.h"
#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// Each of its extras fills a packet, and its round trip is 10 ms.
struct ExtraSender {
    static constexpr std::size_t kSize = 1024;
    static constexpr std::size_t kFirstWindow = ExtraQueue::kWindowMin / kSize;

    explicit ExtraSender(std::size_t count) {
        round_trip.add_sample(10ms, 0ms);
        add_values(count);
    }

    void add_values(std::size_t count) {
        for (; count > 0; --count) {
            Bytes value(kSize - sizeof value_count);
            ByteWriter(value).u64(++value_count);
            REQUIRE(queue.push(wire::Extra::value, value));
        }
    }

    // Returns how many packets leave.
    std::size_t send() {
        const std::uint64_t before = last;
        queue.handle_timeout(round_trip, now);
        while (queue.may_send()) {
            alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain{};
            wire::PlaintextWriter writer(plain);
            REQUIRE(queue.fill(writer, session, ++last, now));
        }
        return last - before;
    }

    void acknowledge(wire::NumberRange packets) {
        wire::Ack ack;
        ack.ranges = {&packets, 1};
        queue.handle_ack(session, ack, now);
    }

    ExtraQueue queue;
    RoundTrip round_trip;
    wire::SessionId session = 1;
    std::uint64_t value_count = 0;
    std::uint64_t last = 0;
    Instant now{1h};
};

TEST_CASE("the window of extras doubles with timely acks and halves with late ones", "[link]") {
    ExtraSender sender(500);
    const auto send_after_ack = [&](Duration took) {
        sender.now += took;
        sender.acknowledge({1, sender.last});
        return sender.send();
    };
    CHECK(sender.send() == ExtraSender::kFirstWindow);
    for (const std::size_t packets : {16U, 32U}) CHECK(send_after_ack(10ms) == packets);
    for (const std::size_t packets : {16U, 8U, 8U}) CHECK(send_after_ack(1s) == packets);
    CHECK(send_after_ack(10ms) == 16);
}

TEST_CASE("a queue that was there before them neither slows extras nor repeats them", "[link]") {
    ExtraSender sender(1);
    sender.send();
    sender.now += 10ms;
    sender.acknowledge({1, 1});
    sender.queue.note_echo(900ms);
    sender.add_values(100);
    for (const std::size_t packets : {8U, 16U, 32U}) {
        CHECK(sender.send() == packets);
        sender.now += 900ms;
        CHECK(sender.send() == 0);
        sender.acknowledge({1, sender.last});
    }
}

TEST_CASE("content that is asked for again while it waits is sent once", "[link]") {
    using wire::Extra;
    const Extra extra = GENERATE(Extra::value, Extra::kept_piece, Extra::value_digest);
    ExtraSender sender(0);
    for (const int content : {1, 2, 1})
        REQUIRE(sender.queue.push(extra, Bytes(ExtraSender::kSize, std::uint8_t(content))));
    // Of digests the last one counts, so none is left out.
    CHECK(sender.send() == (extra == Extra::value_digest ? 3U : 2U));
}

TEST_CASE("a ban leaves at once, however many values wait", "[link]") {
    ExtraSender sender(ExtraQueue::kBulkMax);
    sender.send();
    CHECK_FALSE(sender.queue.push(wire::Extra::value, Bytes(8)));
    REQUIRE(sender.queue.push(wire::Extra::decision, Bytes(100)));
    CHECK(sender.send() == 1);
}

TEST_CASE("silence costs a few probes, and no second copy of all extras", "[link]") {
    ExtraSender sender(ExtraSender::kFirstWindow);
    sender.send();
    std::size_t probes = 0;
    for (int step = 0; step < 100; ++step) {
        sender.now += 10ms;
        probes += sender.send();
    }
    CHECK(probes == 5);  // after 50, 100, 100, 200 and 200 ms
    sender.acknowledge({1, sender.last});
    CHECK(sender.queue.is_empty());
}

TEST_CASE("extras are sent again together once a later packet is acknowledged", "[link]") {
    const bool has_new_session = GENERATE(false, true);
    ExtraSender sender(5);
    sender.send();
    if (has_new_session) {
        ++sender.session;
        sender.last = 0;
    }
    sender.now += ExtraQueue::kPatienceMin;
    CHECK(sender.send() == 1);
    sender.acknowledge({sender.last, sender.last});
    CHECK(sender.send() == 4);
}

}  // namespace
}  // namespace hearsay::gossip
