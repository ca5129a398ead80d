// Messages that come many to a line.
#include <list>
#include <random>

#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::host {

TEST_CASE("who asks for batches gets what came together on one line") {
    Fixture f;
    f.ask(R"({"op":"subscribe","topics":["*"],"batch":true})");
    for (int i = 0; i < 3; ++i) f.arrive(delivery("t", std::to_string(i)));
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
    for (one.id.index = 0; one.id.index < 3; ++one.id.index) f.arrive(one);
    one = delivery("a", "y");
    one.id.uid.bytes[0] = 1;
    f.arrive(one);
    const std::string bytes = f.take();
    const Json line = Json::parse(bytes.substr(0, bytes.find('\n')));
    REQUIRE(line["messages"].size() == 2);
    CHECK(line["messages"][0]["count"] == 3);
    CHECK(line["messages"][1]["topic"] == "a");
    CHECK(line["sizes"] == Json::parse("[1,1,1,1]"));
    CHECK(bytes.substr(bytes.find('\n') + 1) == "xxxy");
    CHECK(f.take(choosy).starts_with(R"({"event":"message","id":"01)"));
}

TEST_CASE("readers of any kind and pace get each message of random batches once, in order") {
    const std::array<std::string, 4> keys{R"("topics":["*"],"runs":true)",
                                          R"("topics":["a"],"runs":true)",
                                          R"("topics":["b"],"batch":true)", R"("topics":["a"])"};
    const auto seed = GENERATE(range(0U, 6U));
    CAPTURE(seed);
    std::mt19937 random(seed);
    Fixture f;
    RealStore store(f.target);
    f.target.configuration.api.subscriber_queue = (64 << 10) + random() % (200 << 10);
    std::deque<Conversation> readers;
    for (const std::string& own : keys) {
        readers.emplace_back(f.hub, Peer{kAnn, kAnn, {}})
            .receive(bytes_of(R"({"op":"subscribe",)" + own + "}\n"));
        readers.back().flush();
        f.take(readers.back());
    }
    std::array<std::string, 4> read;
    const auto read_payloads = [&](std::size_t number) {
        readers[number].flush();
        const std::string bytes = f.take(readers[number]);
        for (std::string_view rest = bytes; !rest.empty();) {
            const Json line = Json::parse(rest.substr(0, rest.find('\n')));
            rest.remove_prefix(rest.find('\n') + 1);
            std::size_t size = line.value("size", std::size_t{0});
            for (const std::size_t one : line.value("sizes", std::vector<std::size_t>()))
                size += one;
            read[number] += rest.substr(0, size);
            rest.remove_prefix(size);
        }
    };
    std::map<std::string, std::string> published;
    for (int burst = 0; burst < 8; ++burst) {
        std::string topic = "a";
        for (auto left = 1 + random() % 700; left > 0; --left) {
            if (random() % 200 == 0) topic = topic == "a" ? "b" : "a";
            const std::string payload = std::to_string(random()) + std::string(random() % 500, ' ');
            REQUIRE(store.lan().try_publish(1, payload, topic, {std::chrono::hours(1), {}, 1}));
            published[topic] += payload;
            published["*"] += payload;
        }
        store.run_for(std::chrono::milliseconds(100));
        f.hub.messaging().end_turn();
        for (std::size_t number = 0; number < readers.size(); ++number)
            if (random() % 2 == 0) read_payloads(number);
    }
    for (std::size_t number = 0; number < readers.size(); ++number) {
        do read_payloads(number);
        while (readers[number].wants_turn());
    }
    CHECK((read == std::array{published["*"], published["a"], published["b"], published["a"]}));
}

}  // namespace hearsay::host
