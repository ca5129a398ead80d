// Subscribers that read from the node's chunk store: `since` and `ordered`.
#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

struct FollowFixture : Fixture {
    RealStore store{target};

    // As the node does: it is in the store, and told to those who listen.
    void deliver(const std::string& topic, const std::string& payload) {
        store.add(topic, payload);
        hub.handle_delivery(delivery(topic, payload));
    }
    // What one turn brings.
    std::string turn() {
        hub.messaging().end_turn();
        conversation.follower().follow();
        return take();
    }
    // What every turn brings until there is no more.
    std::string read_all() {
        std::string all = turn();
        while (conversation.follower().can_follow()) all += turn();
        return all;
    }
};

// The payloads of plain `message` events, and the other events whole, one to an entry.
std::vector<std::string> payloads_in(std::string_view bytes) {
    std::vector<std::string> result;
    while (!bytes.empty()) {
        const auto end = bytes.find('\n');
        const Json line = Json::parse(bytes.substr(0, end));
        bytes.remove_prefix(end + 1);
        if (line["event"] != "message") {
            result.push_back(line.dump());
            continue;
        }
        const auto size = line["size"].get<std::size_t>();
        result.emplace_back(bytes.substr(0, size));
        bytes.remove_prefix(size);
    }
    return result;
}

}  // namespace

using Texts = std::vector<std::string>;

TEST_CASE("who asks for what came before gets it, then what comes, and each once") {
    FollowFixture f;
    f.deliver("t", "too old");
    f.store.run_for(30s);
    f.deliver("t", "1");
    f.deliver("other", "x");
    f.deliver("t", "2");
    CHECK(f.ask(R"({"op":"subscribe","topics":["t"],"since":30})")["ok"] == true);
    f.deliver("t", "3");  // before it has read anything
    CHECK(payloads_in(f.read_all()) == Texts{"1", "2", "3"});
    CHECK_FALSE(f.conversation.wants_turn());
    f.deliver("t", "4");
    CHECK(payloads_in(f.read_all()) == Texts{"4"});
    CHECK(f.turn().empty());
}

TEST_CASE("what came before may be more than the queue of a reader: it sets the pace") {
    FollowFixture f;
    f.target.configuration.api.subscriber_queue = 64 << 10;
    Conversation reader(f.hub, Peer{kAnn, kAnn, {}});
    Texts sent;
    for (int i = 0; i < 100; ++i) {
        sent.push_back(std::to_string(i) + std::string(i % 10 == 0 ? 100'000 : 5'000, 'x'));
        f.deliver("t", sent.back());
    }
    reader.receive(bytes_of("{\"op\":\"subscribe\",\"topics\":[\"*\"],\"since\":3600}\n"));
    f.take(reader);
    std::string all;
    while (reader.follower().can_follow()) {
        for (int i = 0; i < 3; ++i) reader.follower().follow();  // nobody reads: it stops by itself
        CHECK(reader.output().backlog().size() < (32 << 10) + 101'000);
        CHECK((!reader.follower().can_follow() || reader.output().backlog().size() <= (32 << 10)));
        all += f.take(reader);
    }
    CHECK(payloads_in(all) == sent);
    CHECK(f.ask(R"({"op":"status"})")["api"]["lagged"] == 0);
}

TEST_CASE("one turn reads a part, however fast the reader is, and the next goes on") {
    FollowFixture f;
    for (int i = 0; i < 1000; ++i) f.deliver("t", std::string(2'000, 'x'));
    f.ask(R"({"op":"subscribe","topics":["*"],"since":60,"runs":true})");
    CHECK(f.turn().size() < 300'000);
    CHECK(f.conversation.wants_turn());
    // What nobody wants costs time too.
    for (int i = 0; i < 2000; ++i) f.store.add("other", "");
    f.ask(R"({"op":"unsubscribe"})");
    CHECK_FALSE(f.conversation.wants_turn());
    f.ask(R"({"op":"subscribe","topics":["t2"],"since":60})");
    CHECK(f.turn().empty());
    CHECK(f.conversation.wants_turn());
    CHECK(f.read_all().empty());
}

TEST_CASE("what may be missing is told where it is missing, with the reason") {
    FollowFixture f;
    f.deliver("t", "1");
    const std::string id(32, 'a');
    f.ask(R"({"op":"subscribe","topics":["t"],"since":")" + id + R"(/3"})");
    f.store.add("t", "expires", 1s);
    f.store.add("other", "expires", 1s);
    f.deliver("t", "2");
    f.store.run_for(5s);
    CHECK(payloads_in(f.turn()) == Texts{R"({"event":"gap","messages":0,"reason":"unknown_id"})",
                                         "1", R"({"event":"gap","messages":1,"reason":"dropped"})",
                                         "2"});
    CHECK(f.ask(R"({"op":"status"})")["api"]["missed"] == 1);
}

TEST_CASE("a plain subscriber reads from the store too, from now on") {
    FollowFixture f;
    f.deliver("t", "1");
    f.ask(R"({"op":"subscribe","topics":["t"],"runs":true})");
    REQUIRE(f.store.lan().try_publish(1, "2", "t", {1h}));
    f.deliver("t", "3");
    const std::string bytes = f.read_all();
    const Json line = Json::parse(bytes.substr(0, bytes.find('\n')));
    CHECK(line["messages"][0]["count"] == 2);
    CHECK(bytes.substr(bytes.find('\n') + 1) == "23");
}

TEST_CASE("a wrong since is answered with one sentence that says what is right") {
    FollowFixture f;
    const auto refusal = [&](const std::string& keys) {
        const Json reply = f.ask(R"({"op":"subscribe","topics":["t"],)" + keys + "}");
        CHECK(reply["error"]["code"] == "bad_request");
        CHECK_FALSE(f.conversation.subscriber().is_subscribed());
        return reply["error"]["message"].get<std::string>();
    };
    const std::string uid(32, '0');
    for (const std::string& id : {std::string("yesterday"), uid, uid + "/", uid + "/x", uid + "/-1",
                                  uid.substr(1) + "/0", uid + "00/0", "g" + uid.substr(1) + "/0"})
        CHECK_THAT(refusal(R"("since":")" + id + "\""), Catch::Contains("UID/INDEX"));
    CHECK_THAT(refusal(R"("since":-1.5)"), Catch::Contains("negative"));
    CHECK_THAT(refusal(R"("since":true)"), Catch::Contains("wrong type"));
    CHECK_THAT(refusal(R"("since":1e12)"), Catch::Contains("out of range"));
}

TEST_CASE("a connection that listens already cannot begin anew elsewhere, but gets more topics") {
    FollowFixture f;
    f.ask(R"({"op":"subscribe","topics":["a"]})");
    const Json reply = f.ask(R"({"op":"subscribe","topics":["b"],"since":5})");
    CHECK_THAT(reply["error"]["message"].get<std::string>(), Catch::Contains("first subscribe"));
    f.ask(R"({"op":"unsubscribe"})");
    f.ask(R"({"op":"subscribe","topics":["b"],"since":5})");
    CHECK(f.ask(R"({"op":"subscribe","topics":["a"]})")["ok"] == true);
    f.deliver("a", "1");
    f.deliver("b", "2");
    CHECK(payloads_in(f.read_all()) == Texts{"1", "2"});
}

TEST_CASE("a connection is ordered unless its first subscribe asks for no order") {
    FollowFixture f;
    f.ask(R"({"op":"subscribe","topics":["a"]})");
    CHECK(f.conversation.follower().is_ordered());
    CHECK(f.ask(R"({"op":"subscribe","topics":["b"],"ordered":false})")["ok"] == false);
    f.ask(R"({"op":"unsubscribe"})");
    f.ask(R"({"op":"subscribe","topics":["a"],"ordered":false})");
    CHECK(f.ask(R"({"op":"subscribe","topics":["b"]})")["ok"] == true);
    CHECK_FALSE(f.conversation.follower().is_ordered());
}

TEST_CASE("a reader that has gone, or sends no more, takes no part of others' turns") {
    FollowFixture f;
    {
        Conversation gone(f.hub, Peer{kAnn, kAnn, {}});
        gone.receive(bytes_of("{\"op\":\"subscribe\",\"topics\":[\"*\"],\"since\":1}\n"));
        CHECK(f.hub.feed().follower_count() == 1);
    }
    f.ask(R"({"op":"subscribe","topics":["*"],"since":1})");
    CHECK(f.hub.feed().follower_count() == 1);
    f.conversation.receive_end();
    CHECK(f.hub.feed().follower_count() == 0);
    f.deliver("t", "x");
    CHECK_FALSE(f.conversation.follower().can_follow());
}

}  // namespace hearsay::host
