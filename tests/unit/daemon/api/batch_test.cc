// Messages that come many to a line.
#include <list>
#include <random>

#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"

namespace hearsay::host {

TEST_CASE("who asks for batches gets what came together on one line") {
    Fixture f;
    f.ask(R"({"op":"subscribe","topics":["*"],"batch":true})");
    for (int i = 0; i < 3; ++i) f.hub.handle_delivery(delivery("t", std::to_string(i)));
    const std::string bytes = f.take();
    const Json line = Json::parse(bytes.substr(0, bytes.find('\n')));
    CHECK(line["messages"].size() == 3);
    CHECK(bytes.substr(bytes.find('\n') + 1) == "012");
}

TEST_CASE("who asks for runs gets one entry for messages signed together, if it wants them all") {
    Fixture f;
    Conversation choosy(f.hub, Peer{kAnn, kAnn, {}});
    choosy.receive(bytes_of("{\"op\":\"subscribe\",\"topics\":[\"a\"]}\n"));
    f.take(choosy);
    f.ask(R"({"op":"subscribe","topics":["*"],"runs":true})");
    gossip::Delivery one = delivery("t", "x");
    for (one.id.index = 0; one.id.index < 3; ++one.id.index) f.hub.handle_delivery(one);
    one = delivery("a", "y");
    one.id.uid.bytes[0] = 1;
    f.hub.handle_delivery(one);
    const std::string bytes = f.take();
    const Json line = Json::parse(bytes.substr(0, bytes.find('\n')));
    REQUIRE(line["messages"].size() == 2);
    CHECK(line["messages"][0]["count"] == 3);
    CHECK(line["messages"][1]["topic"] == "a");
    CHECK(line["sizes"] == Json::parse("[1,1,1,1]"));
    CHECK(bytes.substr(bytes.find('\n') + 1) == "xxxy");
    CHECK(f.take(choosy).starts_with(R"({"event":"message","id":"01)"));
    // What a reader misses is in no run.
    f.target.configuration.api.subscriber_queue = 64 << 10;
    Conversation slow(f.hub, Peer{kAnn, kAnn, {}});
    slow.receive(bytes_of("{\"op\":\"subscribe\",\"topics\":[\"*\"],\"runs\":true}\n"));
    f.take(slow);
    const std::string payload(30'000, 'x');
    one = delivery("t", payload);
    for (one.id.index = 0; one.id.index < 5; ++one.id.index) f.hub.handle_delivery(one);
    const std::string two = f.take(slow);
    CHECK(Json::parse(two.substr(0, two.find('\n')))["messages"][0]["count"] == 2);
    CHECK(Json::parse(f.take(slow))["messages"] == 3);
}

namespace {

// All that random subscribers read of random batches, and then the statistics of the topics.
std::vector<std::string> read_batches(std::uint32_t seed, bool is_in_runs) {
    static const std::array<std::string, 5> kKeys{
        R"("topics":["*"],"runs":true)", R"("topics":["a"],"runs":true)",
        R"("topics":["?x"],"runs":true)", R"("topics":["b"],"batch":true)", R"("topics":["c"])"};
    static const std::array<std::string, 3> kTopics{"a", "b", "c"};
    static const std::string kBytes(4000, 'x');
    std::mt19937 random(seed);
    Fixture f;
    f.target.configuration.api.subscriber_queue = (64 << 10) + random() % (600 << 10);
    std::list<Conversation> readers;
    for (auto left = 1 + random() % 3; left > 0; --left)
        readers.emplace_back(f.hub, Peer{kAnn, kAnn, {}})
            .receive(bytes_of(R"({"op":"subscribe",)" + kKeys[random() % kKeys.size()] + "}\n"));
    std::vector<std::string> read;
    for (std::uint8_t number = 0; number < 12; ++number) {
        std::vector<gossip::Delivery> batch;
        const auto size_max = 1 + random() % kBytes.size();
        const auto count = 1 + random() % 700;
        for (std::uint32_t index = 0; index < count; ++index) {
            const bool changes = index > 0 && random() % 300 == 0;
            gossip::Delivery one = delivery(
                index == 0 || changes ? kTopics[random() % kTopics.size()] : batch.back().topic,
                std::string_view(kBytes).substr(0, random() % size_max));
            one.id.uid.bytes[0] = number;
            one.id.index = index;
            one.changes_topic = changes;
            batch.push_back(one);
        }
        for (std::span<const gossip::Delivery> rest = batch; !rest.empty();) {
            const gossip::DeliveryRun run =
                is_in_runs ? gossip::DeliveryRun::first_of(rest) : rest.front();
            f.hub.handle_delivery(run);
            rest = rest.subspan(run.size());
        }
        for (Conversation& reader : readers)
            if (random() % 2 == 0 || number == 11) read.push_back(f.take(reader) + f.take(reader));
    }
    read.push_back(f.ask(R"({"op":"topics"})").dump());
    return read;
}

}  // namespace

TEST_CASE("programs read the same bytes whether messages are delivered in runs or one by one") {
    for (std::uint32_t seed = 0; seed < 40; ++seed) {
        CAPTURE(seed);
        const bool is_same = read_batches(seed, true) == read_batches(seed, false);
        CHECK(is_same);
    }
}

}  // namespace hearsay::host
