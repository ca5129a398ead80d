// Many subscriptions on one connection, each on a channel with a window of its own.
#include <random>

#include "api/names.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/accounts_fixture.h"
#include "tests/unit/daemon/api/fixture.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

// Each line with its "payload".
std::vector<Json> lines_with_payloads(std::string_view bytes) {
    std::vector<Json> lines;
    while (!bytes.empty()) {
        const std::size_t end = bytes.find('\n');
        Json& line = lines.emplace_back(Json::parse(bytes.substr(0, end)));
        const std::size_t size = line.value("size", std::size_t{0});
        line["payload"] = bytes.substr(end + 1, size);
        bytes.remove_prefix(end + 1 + size);
    }
    return lines;
}

struct ChannelFixture : Fixture {
    RealStore store{target};
    std::vector<Json> own;                         // what has come on the connection itself
    std::map<std::uint64_t, std::string> streams;  // and on each channel
    std::map<std::uint64_t, std::size_t> credited;
    std::uint32_t questions = 0;

    void deliver(const std::string& topic, const std::string& payload) {
        store.add(topic, payload);
        hub.handle_delivery(delivery(topic, payload));
    }
    // As Control does, with a client that reads the socket.
    void run() {
        do {
            conversation.resume();
            hub.messaging().end_turn();
            conversation.flush();
            for (const Json& line : lines_with_payloads(take())) {
                if (line.value("event", "") == "data")
                    streams[line["channel"]] += line["payload"].get<std::string>();
                else
                    own.push_back(line);
            }
        } while (conversation.wants_turn());
    }
    // The last line on the connection itself; null: the reply has come on the channel.
    Json call(const std::string& op, std::uint64_t channel, Json keys = Json::object(),
              const std::string& payload = "") {
        keys["op"] = op;
        keys["channel"] = channel;
        own.clear();
        send(keys.dump() + "\n" + payload);
        run();
        return own.empty() ? Json() : own.back();
    }
    void subscribe(std::uint64_t channel, std::uint64_t window, const Json& keys) {
        REQUIRE(call("channel.open", channel, {{"window", window}})["ok"] == true);
        REQUIRE(call("subscribe", channel, keys).is_null());
        REQUIRE(lines(channel).front()["ok"] == true);
    }
    gossip::MessageId receive_question(const std::string& topic, std::size_t size = 0) {
        IncomingQuestion question;
        question.id.index = ++questions;
        question.topic = topic;
        question.payload.resize(size);
        question.until = now.monotonic + 10s;
        hub.questions().answering().ask(question, now.monotonic);
        run();
        return question.id;
    }
    // Returns whether there was anything to credit.
    bool credit(std::uint64_t channel) {
        const std::size_t sent = streams[channel].size();
        const std::size_t bytes = sent - std::exchange(credited[channel], sent);
        REQUIRE(call("channel.credit", channel, {{"bytes", bytes}})["ok"] == true);
        return bytes > 0;
    }
    std::vector<Json> lines(std::uint64_t channel) { return lines_with_payloads(streams[channel]); }
    std::size_t count(std::uint64_t channel, const std::string& event) {
        return static_cast<std::size_t>(std::ranges::count_if(
            lines(channel), [&](const Json& line) { return line.value("event", "") == event; }));
    }
};

Json on_topics(const std::vector<std::string>& patterns, Json keys = Json::object()) {
    keys["topics"] = patterns;
    return keys;
}

}  // namespace

TEST_CASE("the index finds every reader whose pattern matches, once", "[channels]") {
    std::mt19937 random(1);
    const auto word = [&](std::string_view letters) {
        std::string text(1 + random() % 4, ' ');
        for (char& letter : text) letter = letters[random() % letters.size()];
        return text;
    };
    std::array<std::vector<std::string>, 20> readers;
    TopicIndex<std::vector<std::string>> index;
    std::string topic = "a";
    for (int round = 0; round < 3000; ++round) {
        const std::size_t number = random() % readers.size();
        readers[number].resize(random() % 3);
        for (std::string& pattern : readers[number]) pattern = word("aabb*?");
        index.set(number, readers[number], readers[number]);
        if (random() % 2 == 0) topic = word("ab");
        std::vector<std::vector<std::string>*> expected;
        for (auto& reader : readers)
            if (std::ranges::any_of(reader, [&](const std::string& pattern) {
                    const std::size_t wildcard = pattern.find_first_of("*?");
                    return topic.substr(0, wildcard) == pattern.substr(0, wildcard);
                }))
                expected.push_back(&reader);
        REQUIRE(index.find(topic) == expected);
    }
}

TEST_CASE("a channel reads from the store exactly what a connection would", "[channels]") {
    const unsigned seed = GENERATE(range(1U, 7U));
    CAPTURE(seed);
    std::mt19937 random(seed);
    const std::vector<std::string> patterns{"a", "b/1", "b/*", "*", "?/2", "none"};
    const std::vector<std::string> topics{"a", "b/1", "b/2", "c/2", "d"};
    const auto any = [&](const auto& all) { return all[random() % all.size()]; };
    ChannelFixture f;
    std::deque<Conversation> twins;
    std::map<std::uint64_t, std::string> expected;
    const auto drain = [&] {
        f.run();
        for (std::size_t i = 0; i < twins.size(); ++i) {
            while (f.credit(i)) {
            }
            do {
                twins[i].flush();
                expected[i] += f.take(twins[i]);
            } while (twins[i].wants_turn());
            REQUIRE(f.streams[i] == expected[i]);
        }
    };
    const auto tell_both = [&](std::size_t i, const std::string& op, Json keys) {
        f.call(op, i, keys);
        keys["op"] = op;
        twins[i].receive(bytes_of(keys.dump() + "\n"));
    };
    for (int step = 0; step < 150; ++step) {
        const auto choice = random() % 20;
        if (choice == 0 || twins.empty()) {
            twins.emplace_back(f.hub, Peer{kAnn, kAnn, {}});
            f.call("channel.open", twins.size() - 1, {{"window", 1024 << random() % 4}});
            const Json keys{{"since", random() % 2}, {"ordered", random() % 2 == 0}};
            tell_both(twins.size() - 1, "subscribe", on_topics({any(patterns), "own"}, keys));
        } else if (choice == 1) {
            drain();
            tell_both(random() % twins.size(), random() % 2 == 0 ? "subscribe" : "unsubscribe",
                      on_topics({any(patterns)}));
        } else if (choice == 2) {  // it expires before anybody has a turn
            drain();
            f.store.add(any(topics), "lost", 1s);
            f.store.add(any(topics), "behind it");
            f.store.run_for(5s);
            drain();
        } else if (choice < 8) {
            f.credit(random() % twins.size());
        } else {
            for (auto more = random() % 6; more > 0; --more)
                REQUIRE(f.store.lan().try_publish(1, std::to_string(step), any(topics), {1h}));
            f.deliver(any(topics), std::string(random() % 2000, 'x'));
        }
    }
    drain();
}

TEST_CASE("channels that have caught up or have no room are not looked at", "[channels]") {
    ChannelFixture f;
    for (std::uint64_t i = 0; i < 200; ++i)
        f.subscribe(i, 1024, on_topics({"room/" + std::to_string(i)}, {{"since", 0}}));
    for (int i = 0; i < 10; ++i) f.deliver("room/7", std::string(600, 'x'));
    f.run();
    CHECK(f.count(7, "message") == 2);
    CHECK(f.hub.feed().polled().empty());
    f.deliver("room/8", "x");
    f.run();
    CHECK(f.count(8, "message") == 1);
    f.call("ping", 7);
    CHECK_FALSE(f.lines(7).back().contains("replaying"));
    while (f.credit(7)) {
    }
    CHECK(f.count(7, "message") == 10);
    CHECK(f.hub.feed().polled().empty());
}

TEST_CASE("a channel that subscribes before there is a network reads all of it", "[channels]") {
    ChannelFixture f;
    const gossip::Engine* const engine = std::exchange(f.target.engine, nullptr);
    f.subscribe(1, 4096, on_topics({"t"}, {{"since", 0}}));
    f.target.engine = engine;
    f.deliver("t", "x");
    f.run();
    CHECK(f.count(1, "message") == 1);
}

TEST_CASE("the node learns of each new topic of many, and is not told again", "[channels]") {
    ChannelFixture f;
    const auto is_read = [&](const std::string& topic) {
        return std::ranges::any_of(f.target.readers, [&](const std::string& pattern) {
            return glob_matches(pattern, topic);
        });
    };
    for (std::uint64_t i = 0; i < 300; ++i) {
        const std::string topic = "room/" + std::to_string(i * 7919 % 1000);
        f.subscribe(i, 1024, on_topics({topic}));
        REQUIRE(is_read(topic));
    }
    CHECK_FALSE(is_read("other"));
    f.target.readers.clear();
    f.call("subscribe", 5, on_topics({"room/919"}));
    f.call("channel.close", 6);
    CHECK(f.target.readers.empty());
    f.call("subscribe", 5, on_topics({"other"}));
    CHECK((is_read("other") && is_read("room/0")));
}

TEST_CASE("a channel without credit waits alone, and loses nothing", "[channels]") {
    ChannelFixture f;
    const bool batches = GENERATE(false, true);
    f.subscribe(1, 1024, on_topics({"t"}, {{"batch", batches}}));
    f.subscribe(2, 1 << 20, on_topics({"t"}));
    for (int i = 0; i < 10; ++i) f.deliver("t", std::string(2000, 'x'));  // larger than a window
    f.run();
    CHECK(f.count(2, "message") == 10);
    CHECK(f.streams[1].size() < 3000);
    for (int i = 0; i < 9; ++i) f.call("channel.credit", 1, {{"bytes", 3000}});
    CHECK(std::ranges::count(f.streams[1], 'x') >= 20'000);
    Json use = f.ask(R"({"op":"status"})")["api"];
    CHECK(use.erase("memory") + use.erase("memory_limit") == 2);
    CHECK(use == Json{{"clients", 1}, {"subscribers", 2}, {"lagged", 0}, {"missed", 0}});
}

TEST_CASE("all channels together queue no more than a connection does", "[channels]") {
    ChannelFixture f;
    const bool replays = GENERATE(false, true);
    const Json keys = replays ? Json{{"since", 0}} : Json::object();
    for (std::uint64_t i = 0; i < 100; ++i) f.subscribe(i, 1 << 30, on_topics({"t"}, keys));
    for (int i = 0; i < 4; ++i) {  // the socket is not read
        f.deliver("t", std::string(40'000, 'x'));
        f.hub.messaging().end_turn();
        f.conversation.flush();
        CHECK(f.conversation.output().backlog().load() < f.hub.config().subscriber_queue + 100'000);
    }
    CHECK_FALSE(f.conversation.wants_turn());
    f.run();
    for (std::uint64_t i = 0; i < 100; ++i) CHECK(f.count(i, "message") == 4);
}

TEST_CASE("a request for a channel that is not open is refused with its payload", "[channels]") {
    ChannelFixture f;
    const Json publish{{"topic", "t"}, {"size", 2}};
    CHECK(f.call("publish", 1, publish, "{\n")["error"]["code"] == "no_such_channel");
    CHECK(f.call("channel.credit", 1, {{"bytes", 1}})["error"]["code"] == "no_such_channel");
    CHECK(f.call("channel.close", 1)["ok"] == true);
    CHECK(f.call("channel.open", 1, {{"window", 1023}})["error"]["code"] == "bad_request");
    CHECK(f.call("channel.open", 1)["ok"] == true);
    CHECK(f.call("channel.open", 1)["error"]["code"] == "bad_request");
    CHECK(f.call("ask", 1, publish, "{\n").is_null());
    CHECK(f.call("subscribe", 1).is_null());
    for (const Json& line : f.lines(1)) CHECK(line["error"]["code"] == "bad_request");
    CHECK(f.lines(1).size() == 2);
    CHECK(f.target.published.empty());
    CHECK(f.ask(R"({"channel":1,"op"})")["error"]["code"] == "bad_json");
}

TEST_CASE("replies that a closed channel waited for do not hold up its connection", "[channels]") {
    ChannelFixture f;
    for (int i = 0; i < 3; ++i) {
        f.call("channel.open", 1);
        f.call("publish", 1, {{"topic", "t"}, {"sizes", std::vector<int>(600, 0)}});
        CHECK(f.conversation.output().has_pending());
        CHECK(f.call("channel.close", 1)["ok"] == true);
    }
    f.accept(1);
    f.conversation.receive_end();
    CHECK(f.conversation.is_finished());
}

TEST_CASE("a channel that loses its right is closed alone, and refused after", "[channels]") {
    AccountsFixture f;
    Conversation& conversation = f.as("ann").conversation;
    const auto ask = [&](const std::string& lines) {
        conversation.receive(bytes_of(lines));
        conversation.flush();
        return f.clients.front().take();
    };
    const std::string secret = R"({"op":"channel.open","channel":1}
        {"op":"subscribe","channel":1,"topics":["secret"]}
    )";
    ask(secret + R"({"op":"channel.open","channel":2}
        {"op":"subscribe","channel":2,"topics":["*"]}
        {"op":"publish","channel":1,"topic":"t","size":2}
)");
    f.api().topics = {{"secret", {"bob"}, {}}};
    f.hub.handle_reload();
    f.arrive("secret", "x", {});
    CHECK(ask("") ==
          std::vector<Json>{
              {{"event", "closed"}, {"channel", 1}, {"reason", "forbidden"}, {"payload", ""}}});
    CHECK_THAT(f.audit.back(), Catch::Contains("op=channel.close topic=secret"));
    f.arrive("public", "x", {});
    f.hub.messaging().end_turn();
    CHECK(ask("xy").at(0)["channel"] == 2);
    CHECK(f.target.published.empty());
    CHECK_THAT(ask(secret).at(1)["payload"].get<std::string>(), Catch::Contains("forbidden"));
}

TEST_CASE("patterns are counted for all channels of a user", "[channels]") {
    ChannelFixture f;
    std::vector<std::string> patterns(256);
    for (std::size_t i = 0; i < patterns.size(); ++i) patterns[i] = std::to_string(i);
    for (std::uint64_t i = 0; i < 256; ++i) f.subscribe(i, 1024, on_topics(patterns));
    f.call("channel.open", 256);
    const auto is_taken = [&](const std::string& pattern) {
        f.call("subscribe", 256, on_topics({pattern}));
        const Json reply = f.lines(256).back();
        CHECK((reply["ok"] == true || reply["error"]["code"] == "too_many_topics"));
        return reply["ok"] == true;
    };
    CHECK_FALSE(is_taken("a"));
    f.call("unsubscribe", 0, on_topics({"0"}));
    CHECK(is_taken("a"));
    CHECK_FALSE(is_taken("b"));
    {
        Conversation other(f.hub, f.conversation.caller().peer());
        other.receive(bytes_of(R"({"op":"channel.open","channel":1}
            {"op":"subscribe","channel":1,"topics":["b"]}
        )"));
        other.flush();
        CHECK_THAT(std::string(pending_text(other.output().backlog())),
                   Catch::Contains("too_many_topics"));
    }
    f.call("channel.close", 1);
    CHECK(is_taken("b"));
}

TEST_CASE("values count as they come and go, and close the watch that has too many", "[channels]") {
    ChannelFixture f;
    std::vector<std::string> patterns(256);
    for (std::size_t i = 0; i < patterns.size(); ++i) patterns[i] = std::to_string(i);
    for (std::uint64_t i = 0; i < 256; ++i) f.subscribe(i, 1024, on_topics(patterns));
    f.call("unsubscribe", 0, on_topics({"0", "1", "2"}));
    f.call("channel.open", 256);
    f.call("get", 256, {{"keys", {"k*"}}, {"watch", true}});
    const auto room_after = [&](const std::string& key, bool is_set) {
        is_set ? f.target.set_value({key, "v"}) : f.target.unset_value(key);
        f.hub.values().note_change();
        f.hub.serve_letters();
        f.own.clear();
        f.run();
        return ApiChannels::kPatternsMax - f.hub.patterns_of(kAnn);
    };
    CHECK(room_after("k1", true) == 1);
    CHECK(room_after("k1", false) == 2);
    CHECK(room_after("k2", true) == 1);
    CHECK(room_after("k3", true) == 0);
    CHECK(f.own.empty());
    CHECK(room_after("k4", true) == 3);
    REQUIRE(f.own.size() == 1);
    CHECK(f.own[0]["channel"] == 256);
    CHECK(f.own[0]["reason"] == "too_many_topics");
}

TEST_CASE("many responders share one announcement, and each gets its own", "[channels]") {
    ChannelFixture f;
    for (std::uint64_t i = 0; i < 100; ++i) {
        f.call("channel.open", i);
        f.call("answer", i, on_topics({std::to_string(i)}));
    }
    const gossip::Value& announced = f.target.own_values.at(api::kRespondersKey);
    CHECK(announced.version == 64);
    REQUIRE(f.hub.has_letters());
    f.hub.serve_letters();
    CHECK(announced.version == 65);
    CHECK(std::ranges::count(announced.text, '\n') == 99);
    for (std::uint64_t i = 0; i < 100; ++i) f.receive_question(std::to_string(i));
    for (std::uint64_t i = 0; i < 100; ++i) {
        REQUIRE(f.count(i, "question") == 1);
        CHECK(f.lines(i).back()["topic"] == std::to_string(i));
    }
}

TEST_CASE("a responder without credit is passed over, and hears of a cancellation", "[channels]") {
    ChannelFixture f;
    for (const std::uint64_t channel : {1U, 2U}) {
        f.call("channel.open", channel, {{"window", 1024}});
        f.call("answer", channel, on_topics({"t"}, {{"limit", 8}}));
    }
    const gossip::MessageId first = f.receive_question("t", 2000);
    REQUIRE(f.count(1, "question") == 1);
    // From the second on, the first channel has fewer open ones. No time passes.
    for (int i = 0; i < 3; ++i) f.receive_question("t", i < 2 ? 0 : 2000);
    CHECK(f.count(2, "question") == 3);
    f.receive_question("t");
    f.hub.questions().answering().cancel(first, {});
    f.run();
    CHECK(f.count(1, "cancelled") == 1);
    CHECK(f.count(1, "question") + f.count(2, "question") == 4);
    f.credit(1);
    f.now.monotonic += 10ms;
    f.hub.serve_letters();
    f.run();
    CHECK(f.count(1, "question") == 2);
}

}  // namespace hearsay::host
