// Readers with a name: what they confirmed comes no more, whatever happens to the daemon.
#include "daemon/messaging/durable/readers.h"

#include <cstring>
#include <set>

#include "daemon/gossip/messages/delivery/delivery_log.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;
using Texts = std::vector<std::string>;

struct NamedFixture : Fixture {
    RealStore store{target};
    std::optional<Conversation> reader;

    void deliver(const std::string& topic, const std::string& payload) {
        store.add(topic, payload);
    }
    Json subscribe(const std::string& keys) {
        reader.emplace(hub, Peer{kAnn, kAnn, {}});
        reader->receive(bytes_of(R"({"op":"subscribe","topics":["t"],)" + keys + "}\n"));
        return reply_after_saving();
    }
    // The payloads of what comes, and the id of the last of them.
    Texts read() {
        Texts payloads;
        while (reader->follower().can_follow()) {
            reader->follower().follow();
            std::string bytes = take(*reader);
            for (std::string_view rest = bytes; !rest.empty();) {
                const Json line = Json::parse(rest.substr(0, rest.find('\n')));
                rest.remove_prefix(rest.find('\n') + 1);
                if (line["event"] == "gap") payloads.push_back("gap");
                if (line["event"] != "message") continue;
                last = line["id"];
                payloads.emplace_back(rest.substr(0, line["size"]));
                rest.remove_prefix(line["size"]);
            }
        }
        return payloads;
    }
    Json confirm(const std::string& id) {
        reader->receive(bytes_of(R"({"op":"confirm","message":")" + id + "\"}\n"));
        return reply_after_saving();
    }
    Json reply_after_saving() {
        hub.feed().confirmations().begin_saving();
        hub.feed().confirmations().answer("");
        return Json::parse(take(*reader));
    }
    std::string last;
};

}  // namespace

TEST_CASE("what was not confirmed comes again to the next reader of the name, the rest does not") {
    NamedFixture f;
    f.deliver("t", "before");
    REQUIRE(f.subscribe(R"("name":"jobs")")["ok"] == true);
    for (const char* text : {"1", "2", "3"}) f.deliver("t", text);
    CHECK(f.read() == Texts{"1", "2", "3"});
    f.deliver("t", "4");
    const std::string third = f.last;
    CHECK(f.read() == Texts{"4"});
    CHECK(f.confirm(third)["ok"] == true);
    CHECK(f.confirm(third)["ok"] == true);  // an answer that was lost is asked for again
    f.reader.reset();
    f.deliver("t", "5");
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read() == Texts{"4", "5"});
}

TEST_CASE("a damaged file of places is noticed") {
    NamedFixture f;
    f.subscribe(R"("name":"jobs")");
    const Bytes file = f.hub.feed().readers().encode(f.now.wall);
    NamedReaders restarted;
    CHECK_FALSE(restarted.decode(ByteView(file).first(file.size() - 1), f.now.wall));
    CHECK(restarted.size() == 0);
    CHECK(restarted.decode(file, f.now.wall));
    CHECK(restarted.size() == 1);
}

TEST_CASE("a stopped reader gets a gap for what has expired, if it was for that reader") {
    const std::string topic = GENERATE("t", "other");
    // With so many later batches the store no longer knows the names of the expired ones.
    const std::size_t later = GENERATE(std::size_t{0}, 2 * gossip::DeliveryLog::kRemembered + 1000);
    NamedFixture f;
    f.subscribe(R"("name":"jobs")");
    f.reader.reset();
    for (int i = 0; i < 100; ++i) {
        f.store.add(topic, "expires", 60s);
        f.store.add("other", "stays between them");
    }
    f.store.run_for(64s);
    for (std::size_t i = 0; i < later; ++i) f.store.add("logs", "", 1s);
    f.deliver("t", "last");
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read() == (topic == "t" ? Texts{"gap", "last"} : Texts{"last"}));
}

TEST_CASE("a reader that confirms nothing is sent no more than it may have") {
    NamedFixture f;
    f.subscribe(R"("name":"jobs")");
    for (std::size_t i = 0; i < NamedReader::kUnconfirmedMax + 500; ++i) f.deliver("t", "x");
    CHECK(f.read().size() == NamedReader::kUnconfirmedMax);
    f.confirm(f.last);
    CHECK(f.read().size() == 500);
}

TEST_CASE("one that takes long holds up nothing, and comes again alone") {
    NamedFixture f;
    f.subscribe(R"("name":"jobs")");
    f.deliver("t", "slow");
    f.read();
    const std::string slow = f.last;
    for (std::size_t i = 0; i < NamedReader::kUnconfirmedMax + 500; ++i) {
        f.deliver("t", "x");
        REQUIRE(f.read().size() == 1);
        f.confirm(f.last + R"(","alone":true,"name":"jobs)");
    }
    f.reader.reset();
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read() == Texts{"slow"});
    CHECK(f.last == slow);
}

TEST_CASE("one program at a time reads under a name, and what is wrong is said") {
    NamedFixture f;
    CHECK(f.subscribe(R"("name":"")")["error"]["code"] == "bad_name");
    CHECK(f.subscribe(R"("name":"two words")")["error"]["code"] == "bad_name");
    f.subscribe(R"("name":"jobs")");
    CHECK(f.ask(R"({"op":"subscribe","topics":["t"],"name":"jobs"})")["error"]["code"] ==
          "name_taken");
    CHECK(f.confirm("nonsense")["error"]["code"] == "no_such_message");
    CHECK(f.ask(R"({"op":"confirm","message":"x"})")["error"]["code"] == "bad_request");
    CHECK(f.ask(R"({"op":"confirm"})")["error"]["code"] == "bad_request");
}

TEST_CASE("names are bounded: who was away longest leaves, and nobody who reads") {
    Fixture f;
    NamedReaders& readers = f.hub.feed().readers();
    ApiError why;
    WallTime now = f.now.wall;
    const auto read = [&](uid_t user, const std::string& name) {
        ++now.ms;
        NamedReader* const reader = readers.enter(user, name, now, why);
        if (reader != nullptr) reader->resume(false);
        return reader;
    };
    NamedReader* const roots = read(0, "r3");
    roots->leave({}, now);
    for (std::size_t i = 0; i < NamedReaders::kShareMax; ++i)
        REQUIRE(read(kAnn, "r" + std::to_string(i)) != nullptr);
    CHECK(read(kAnn, "new") == nullptr);
    CHECK(why.code == "too_many_readers");
    readers.find(kAnn, "r3")->leave({}, now);
    CHECK(read(kAnn, "new") != nullptr);
    CHECK(readers.find(kAnn, "r3") == nullptr);
    // Whatever one user does, another's place stays, until there are too many in all.
    CHECK(readers.find(0, "r3") == roots);
    for (uid_t user = 1; readers.size() < NamedReaders::kCountMax; ++user) read(user, "x");
    CHECK(read(999, "y") != nullptr);
    CHECK(readers.find(0, "r3") == nullptr);
    CHECK(read(998, "y") == nullptr);
}

TEST_CASE("the names of handlers have a limit of their own, and are all read back") {
    NamedReaders readers;
    ApiError why;
    const auto add = [&](const std::string& name) { return readers.enter(0, name, {1}, why); };
    for (std::size_t i = 0; i < NamedReaders::kShareMax; ++i) add("r" + std::to_string(i));
    for (std::size_t i = 0; i < NamedReaders::kHandlersMax; ++i)
        add("handlers." + std::to_string(i))->resume(true);
    CHECK(add("handlers.more") == nullptr);
    CHECK(add("other") != nullptr);
    NamedReaders restored;
    REQUIRE(restored.decode(readers.encode({1}), {1}));
    CHECK(restored.size() == NamedReaders::kShareMax + NamedReaders::kHandlersMax);
}

TEST_CASE("a place that nobody reads is kept for a while, in which the daemon runs") {
    Fixture f;
    NamedReaders& readers = f.hub.feed().readers();
    ApiError why;
    WallTime now = f.now.wall;
    const auto add = [&](const char* name, Duration keep) {
        NamedReader* const reader = readers.enter(kAnn, name, now, why);
        reader->resume(false);
        reader->saved().keep = keep;
        reader->leave({}, now);
    };
    add("short", 60s);
    add("long", NamedReaders::kKeep);
    now.ms += 61'000;
    Bytes file = readers.encode(now);
    CHECK(readers.find(kAnn, "short") == nullptr);
    REQUIRE(readers.find(kAnn, "long") != nullptr);
    add("short", 60s);
    file = readers.encode(now);
    now.ms += 3'600'000;  // the daemon was away
    REQUIRE(readers.decode(file, now));
    CHECK(readers.enter(kAnn, "other", now, why) != nullptr);
    CHECK(readers.find(kAnn, "short") != nullptr);
    now.ms += 61'000;
    readers.encode(now);
    CHECK(readers.find(kAnn, "short") == nullptr);
}

TEST_CASE("ranges are as a set of numbers") {
    NumberRanges ranges;
    std::set<std::uint64_t> slow;
    std::uint64_t seed = 7;
    for (int i = 0; i < 3000; ++i) {
        seed = seed * 6364136223846793005 + 1442695040888963407;
        const std::uint64_t number = 1 + (seed >> 33) % 100;
        ranges.add({number, number});
        slow.insert(number);
        for (std::uint64_t n = 0; n <= 101; ++n) REQUIRE(ranges.contains(n) == slow.contains(n));
    }
    CHECK(ranges.all() == std::vector<NumberRanges::Range>{{1, 100}});
}

namespace {

// Offers a batch of one message, which the reader finishes. Whether it was sent.
bool is_sent(NamedReader& reader, std::uint64_t seq, std::uint32_t lifetime_ms = 60'000) {
    gossip::Delivery message = delivery("t", "x");
    wire::BatchHeader header;
    header.epoch = message.epoch;
    header.seq = message.seq = seq;
    message.lifetime_ms = lifetime_ms;
    if (reader.has_finished(gossip::ReplayBatch{header, message.id.uid})) return false;
    reader.note_sent(message, {.messages = {&message, 1}});
    return reader.confirm(message.id, false);
}

}  // namespace

TEST_CASE("a leaf's sparse numbers come once across a crash, and lower ones still come") {
    Fixture f;
    ApiError why;
    NamedReader& before = *f.hub.feed().readers().enter(kAnn, "jobs", f.now.wall, why);
    for (std::uint64_t seq = 10; seq <= 80'000; seq += 10) REQUIRE(is_sent(before, seq));
    CHECK(is_sent(before, 5));
    NamedReaders restarted;
    REQUIRE(restarted.decode(f.hub.feed().readers().encode(f.now.wall), f.now.wall));
    NamedReader& after = *restarted.find(kAnn, "jobs");
    CHECK_FALSE(is_sent(after, 5));
    for (std::uint64_t seq = 10; seq <= 80'000; seq += 5)
        REQUIRE(is_sent(after, seq) == (seq % 10 != 0));
}

TEST_CASE("partly finished batches displace no publisher's numbers") {
    NamedReader reader;
    REQUIRE(is_sent(reader, 1, 1000));
    gossip::Delivery message = delivery("t", "x");
    message.lifetime_ms = 60'000;
    for (std::size_t i = 0; i <= NamedReader::kStreamsMax; ++i) {
        std::memcpy(message.id.uid.bytes.data(), &i, sizeof i);
        const std::array batch{message, message};
        reader.note_sent(batch[0], {.messages = batch});
        REQUIRE(reader.confirm(message.id, true));
    }
    CHECK(reader.saved().streams.size() == NamedReader::kStreamsMax);
    CHECK_FALSE(is_sent(reader, 1));
}

TEST_CASE("a reader forgets the numbers that expire first, not the lowest") {
    NamedReader reader;
    REQUIRE(is_sent(reader, 1, 3'600'000));
    for (std::uint64_t i = 2; i <= NamedReader::kRangesMax + NamedReader::kTrimInterval; ++i)
        is_sent(reader, 2 * i);
    const NumberRanges& finished = reader.saved().streams.begin()->second.finished;
    CHECK(finished.all().size() == NamedReader::kRangesMax);
    reader.forget_expired({delivery("", "").created.ms + 1'800'000});
    CHECK(finished.all().size() == 1);
    CHECK_FALSE(is_sent(reader, 1));
}

TEST_CASE("a gap comes again with the unconfirmed message behind it, and then no more") {
    NamedFixture f;
    f.subscribe(R"("name":"jobs")");
    f.store.add("t", "expires", 1s);
    f.store.run_for(5s);
    f.deliver("t", "1");
    CHECK(f.read() == Texts{"gap", "1"});
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read() == Texts{"gap", "1"});
    f.confirm(f.last);
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read().empty());
}

TEST_CASE("a reader that ends with the message before a gap gets the gap next time") {
    NamedFixture f;
    f.subscribe(R"("name":"jobs")");
    f.deliver("t", "1");
    f.store.add("t", "expires", 1s);
    f.store.run_for(5s);
    CHECK(f.read() == Texts{"1", "gap"});
    f.confirm(f.last);
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read() == Texts{"gap"});
    f.subscribe(R"("name":"jobs")");  // it may have failed before it read that
    CHECK(f.read() == Texts{"gap"});
    f.now.wall.ms += Backlog::kGapReadTime / 1ms;
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read().empty());
}

TEST_CASE("a name that changes its order gets no gap for what it has confirmed") {
    NamedFixture f;
    f.subscribe(R"("name":"jobs","since":60,"ordered":false)");
    f.store.add("t", "1", 1s);
    REQUIRE(f.read() == Texts{"1"});
    f.confirm(f.last);
    f.store.run_for(5s);
    f.deliver("t", "2");
    f.subscribe(R"("name":"jobs","ordered":true)");
    CHECK(f.read() == Texts{"2"});
}

TEST_CASE("short-lived readers evict no lasting place, and an evicted reader gets a gap") {
    const bool are_short_lived = GENERATE(true, false);
    NamedFixture f;
    f.subscribe(R"("name":"jobs")");
    f.deliver("t", "1");
    for (std::size_t i = 0; i < NamedReaders::kShareMax; ++i) {
        ++f.now.wall.ms;
        f.subscribe(R"("name":"r)" + std::to_string(i) +
                    (are_short_lived ? R"(","keep":60)" : "\""));
    }
    f.subscribe(R"("name":"jobs")");
    CHECK(f.read() == Texts{are_short_lived ? "1" : "gap"});
}

}  // namespace hearsay::host
