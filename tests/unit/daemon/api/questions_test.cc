#include "daemon/api/lines/message.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"

// Questions, answers and values over connections of the local API.
namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

struct QuestionFixture : Fixture {
    Conversation program{hub, Peer{kAnn, kAnn, {}}};
    gossip::Letter letter;
    bool is_signed = true;

    // What comes in: one line and its payload each.
    std::vector<std::pair<Json, std::string>> events(Conversation& from) {
        std::string bytes = take(from);
        std::vector<std::pair<Json, std::string>> result;
        for (std::string_view rest = bytes; !rest.empty();) {
            const std::size_t end = rest.find('\n');
            Json line = Json::parse(rest.substr(0, end));
            rest.remove_prefix(end + 1);
            const std::size_t size = line.value("size", std::size_t{0});
            result.emplace_back(std::move(line), std::string(rest.substr(0, size)));
            rest.remove_prefix(size);
        }
        return result;
    }
    // Somebody asks, with this number.
    void question(std::uint32_t number, std::string_view topic, std::string_view payload = "") {
        letter = {};
        letter.kind = gossip::Letter::Kind::question;
        letter.patience_ms = 5'000;
        gossip::Delivery delivery;
        delivery.id.index = number;
        delivery.publisher.bytes[0] = 9;
        delivery.topic = topic;
        delivery.payload = bytes_of(payload);
        delivery.letter = &letter;
        delivery.is_signed = is_signed;
        hub.handle_delivery(delivery);
        if (hub.has_letters()) hub.serve_letters();
    }
    static std::string id(std::uint32_t number) {
        return std::string(32, '0') + "/" + std::to_string(number);
    }
    void say(Conversation& as, std::string_view line) { as.receive(bytes_of(line)); }
};

TEST_CASE("where no program answers the asker is told at once", "[questions]") {
    QuestionFixture fixture;
    fixture.question(1, "load");
    REQUIRE(fixture.target.published.size() == 1);
    const auto& answer = fixture.target.published[0];
    REQUIRE(answer.letter);
    CHECK(answer.letter->outcome == gossip::Letter::Outcome::nobody);
    CHECK(answer.letter->question.index == 1);
    CHECK(answer.letter->asker.bytes[0] == 9);
}

TEST_CASE("a program answers once, and not too late", "[questions]") {
    QuestionFixture fixture;
    fixture.say(fixture.program, "{\"op\":\"answer\",\"topics\":[\"lo*\"]}\n");
    fixture.take(fixture.program);
    fixture.question(1, "load", "now?");
    const auto asked = fixture.events(fixture.program);
    REQUIRE(asked.size() == 1);
    CHECK(asked[0].first["event"] == "question");
    CHECK(asked[0].first["question"] == QuestionFixture::id(1));
    CHECK(asked[0].first["topic"] == "load");
    CHECK(asked[0].second == "now?");
    const std::string reply = R"({"op":"reply","question":")" + QuestionFixture::id(1) +
                              R"(","size":3})"
                              "\n0.5";
    fixture.say(fixture.program, reply);
    REQUIRE(fixture.target.published.size() == 1);
    CHECK(fixture.target.published[0].payload == "0.5");
    CHECK(fixture.target.published[0].letter->outcome == gossip::Letter::Outcome::answered);
    fixture.say(fixture.program, reply);
    CHECK(fixture.events(fixture.program).back().first["error"]["code"] == "no_such_question");

    fixture.question(2, "load");
    fixture.now.monotonic += 6s;
    fixture.hub.serve_letters();
    fixture.say(fixture.program, R"({"op":"reply","question":")" + QuestionFixture::id(2) +
                                     R"(","size":0})"
                                     "\n");
    CHECK(fixture.events(fixture.program).back().first["error"]["code"] == "no_such_question");
    CHECK(fixture.target.published.size() == 1);
}

TEST_CASE("what a program leaves unanswered goes to the next, or is told", "[questions]") {
    QuestionFixture fixture;
    {
        Conversation first(fixture.hub, Peer{kAnn, kAnn, {}});
        fixture.say(first, "{\"op\":\"answer\",\"topics\":[\"load\"]}\n");
        fixture.question(1, "load");
        fixture.say(fixture.program, "{\"op\":\"answer\",\"topics\":[\"load\"]}\n");
        fixture.take(fixture.program);
    }
    REQUIRE(fixture.events(fixture.program).size() == 1);
    fixture.program.receive_end();
    fixture.hub.serve_letters();
    REQUIRE(fixture.target.published.size() == 1);
    CHECK(fixture.target.published[0].letter->outcome == gossip::Letter::Outcome::failed);
}

TEST_CASE("a question without a signature never reaches hearsay-handlers", "[questions]") {
    QuestionFixture fixture;
    const std::string answer = R"({"op":"answer","topics":["load"],"limit":1})"
                               "\n";
    fixture.say(fixture.program, answer);
    fixture.question(1, "load");
    fixture.is_signed = false;
    fixture.question(2, "load");
    fixture.is_signed = true;
    fixture.question(3, "load");
    CHECK_FALSE(fixture.target.needs_signed_questions);
    fixture.ask(R"({"op":"client.name","name":"hearsay-handlers"})");
    fixture.send(R"({"op":"answer","topics":["load"]})"
                 "\n");
    CHECK(fixture.target.needs_signed_questions);
    fixture.program.receive_end();
    fixture.hub.serve_letters();
    std::set<std::string> handed;
    for (const auto& [line, payload] : fixture.events(fixture.conversation))
        if (line.contains("question")) handed.insert(line["question"].get<std::string>());
    CHECK(handed == std::set{QuestionFixture::id(1), QuestionFixture::id(3)});
    REQUIRE(fixture.target.published.size() == 1);
    CHECK(fixture.target.published[0].letter->question.index == 2);
    CHECK(fixture.target.published[0].letter->is_unstarted);
    fixture.conversation.receive_end();
    CHECK_FALSE(fixture.target.needs_signed_questions);
}

TEST_CASE("in short lines a number always stands for the host of its last peer event",
          "[questions]") {
    PeerNumbers numbers(1);
    std::map<std::size_t, Json> known;
    std::mt19937 bits(1);
    std::size_t events = 0;
    constexpr std::size_t kRounds = 6000;
    for (std::size_t round = 0; round < kRounds; ++round) {
        crypto::NodeId host;
        const auto which = bits() % (round % 2 == 0 ? 3 : 3 * PeerNumbers::kCountMax);
        host.bytes[0] = static_cast<std::uint8_t>(which);
        host.bytes[1] = static_cast<std::uint8_t>(which >> 8);
        const std::string name = "n" + std::to_string(round / 500);
        std::string line;
        const std::size_t number = numbers.introduce(host, name, name, {}, line);
        if (bits() % 50 == 0) {
            numbers.repeat(host);
            continue;
        }
        if (!line.empty()) known[number] = Json::parse(line), ++events;
        REQUIRE(number <= PeerNumbers::kCountMax);
        REQUIRE(known[number]["host"] == crypto::to_text(host));
        REQUIRE(known[number]["name"] == name);
    }
    CHECK(events < kRounds * 6 / 10);
}

TEST_CASE("an answer over 1 MiB is refused, and the asker hears it", "[questions]") {
    QuestionFixture fixture;
    fixture.say(fixture.program, "{\"op\":\"answer\",\"topics\":[\"load\"]}\n");
    fixture.question(1, "load");
    fixture.take(fixture.program);
    fixture.say(fixture.program, R"({"op":"reply","question":")" + QuestionFixture::id(1) +
                                     R"(","size":1048577})"
                                     "\n");
    fixture.say(fixture.program, std::string(1'048'577, 'x'));
    CHECK(fixture.events(fixture.program).back().first["error"]["code"] == "payload_too_large");
    fixture.hub.serve_letters();
    REQUIRE(fixture.target.published.size() == 1);
    CHECK(fixture.target.published[0].letter->outcome == gossip::Letter::Outcome::failed);
}

TEST_CASE("values are set, got, watched and unset over a connection", "[questions]") {
    QuestionFixture fixture;
    CHECK(fixture.ask(R"({"op":"set","key":"db/primary","value":"db3"})")["ok"] == true);
    CHECK(fixture.ask(R"({"op":"set","key":"x","value":"refuse"})")["error"]["code"] ==
          "bad_value");
    CHECK(fixture.ask(R"({"op":"unset","key":"y"})")["error"]["code"] == "no_such_value");
    CHECK(fixture.ask(R"({"op":"get","keys":["x*"]})")["values"].empty());
    const Json got = fixture.ask(R"({"op":"get","keys":["db/*"],"watch":true})");
    REQUIRE(got["values"].size() == 1);
    CHECK(got["values"][0]["value"] == "db3");
    CHECK(got["values"][0]["until"].is_null());

    const auto change = [&] {
        gossip::Event event;
        event.kind = gossip::EventKind::value_changed;
        fixture.hub.handle_event(event);
        REQUIRE(fixture.hub.has_letters());
        fixture.hub.serve_letters();
        return fixture.events(fixture.conversation);
    };
    fixture.say(fixture.program,
                R"({"op":"set","key":"db/primary","value":"db4","while_connected":true})"
                "\n");
    fixture.say(fixture.program, R"({"op":"set","key":"other","value":"1"})"
                                 "\n");
    auto told = change();
    REQUIRE(told.size() == 1);
    CHECK(told[0].first["value"] == "db4");
    CHECK(change().empty());
    fixture.hub.values().remove(fixture.program.output());
    fixture.hub.serve_letters();
    CHECK(fixture.target.own_values.size() == 1);
    told = change();
    REQUIRE(told.size() == 1);
    CHECK(told[0].first["value"].is_null());
}

TEST_CASE("whoever has not answered is reminded, and says it again", "[questions]") {
    QuestionFixture fixture;
    for (std::size_t i = 0; i < 150; ++i) {
        gossip::MemberSnapshot member;
        member.id.bytes[0] = static_cast<std::uint8_t>(i + 1);
        fixture.target.node_snapshot.members.push_back(member);
    }
    fixture.send("{\"op\":\"ask\",\"topic\":\"load\",\"size\":0}\n");
    fixture.accept(1);
    CHECK(fixture.events(fixture.conversation)[0].first["hosts"] == 150);
    fixture.now.monotonic += 125ms;
    fixture.hub.serve_letters();
    CHECK(fixture.target.published.size() == 1);
    fixture.now.monotonic += 125ms;
    fixture.hub.serve_letters();
    REQUIRE(fixture.target.published.size() == 2);
    gossip::Letter reminder = *fixture.target.published[1].letter;
    CHECK(reminder.kind == gossip::Letter::Kind::reminder);
    CHECK(reminder.silent.size() == gossip::Letter::kSilentMax);

    fixture.question(7, "nobody answers this");
    REQUIRE(fixture.target.published.size() == 3);
    CHECK_FALSE(fixture.target.published[2].letter->is_again);
    reminder.question = fixture.target.published[2].letter->question;
    gossip::Delivery delivery;
    delivery.letter = &reminder;
    fixture.hub.handle_delivery(delivery);
    CHECK_FALSE(fixture.hub.has_letters());  // it is not that host's question
    delivery.publisher.bytes[0] = 9;
    fixture.hub.handle_delivery(delivery);
    fixture.hub.serve_letters();
    REQUIRE(fixture.target.published.size() == 4);
    CHECK(fixture.target.published[3].letter->is_again);
}

TEST_CASE("a host that was not asked neither answers nor gets the answer", "[questions]") {
    QuestionFixture fixture;
    gossip::MemberSnapshot asked;
    asked.id.bytes[0] = 1;
    fixture.target.node_snapshot.members.push_back(asked);
    fixture.send("{\"op\":\"ask\",\"topic\":\"load\",\"size\":0}\n");
    fixture.accept(1);
    const std::string id = fixture.events(fixture.conversation).at(0).first["question"];
    const auto arrive = [&](gossip::Letter::Kind kind, gossip::MessageId question, int from) {
        gossip::Letter letter;
        letter.kind = kind;
        letter.question = question;
        gossip::Delivery delivery;
        delivery.publisher.bytes[0] = static_cast<std::uint8_t>(from);
        delivery.letter = &letter;
        fixture.hub.handle_delivery(delivery);
        fixture.hub.serve_letters();
    };
    const gossip::MessageId own = message_id_from(id).value_or(gossip::MessageId{});
    arrive(gossip::Letter::Kind::answer, own, 5);
    CHECK(fixture.events(fixture.conversation).empty());
    arrive(gossip::Letter::Kind::answer, own, 1);
    CHECK(fixture.events(fixture.conversation).at(0).first["event"] == "answer");

    fixture.question(7, "nobody answers this");
    arrive(gossip::Letter::Kind::reminder, {{}, 7}, 5);
    CHECK(fixture.target.published.back().letter->asker.bytes[0] == 9);
}

// Asks hosts that may end while the request waits to be sent.
struct EndingHosts : QuestionFixture {
    explicit EndingHosts(std::uint8_t count) {
        // They may not announce their responders, so each is tried.
        target.node_keeping.rules = {{api::kRespondersKey, {"nobody"}}};
        for (std::uint8_t number = 1; number <= count; ++number) {
            gossip::MemberSnapshot member;
            member.id.bytes[0] = number;
            target.node_snapshot.members.push_back(member);
        }
    }
    crypto::NodeId first() const { return target.node_snapshot.members[0].id; }
    void tell(gossip::EventKind kind, const crypto::NodeId& host) {
        gossip::Event event;
        event.kind = kind;
        event.member = host;
        hub.handle_event(event);
        now.monotonic += 1ms;
    }
    void request(bool is_for_one, bool may_retry = false) {
        const Json line{{"op", "ask"},
                        {"topic", "load"},
                        {"size", 0},
                        {"one", is_for_one},
                        {"retry", may_retry}};
        send(line.dump() + "\n");
        hub.serve_letters();
        REQUIRE(target.published.size() == 1);
    }
    std::vector<std::string> statuses() {
        hub.serve_letters();
        std::vector<std::string> found;
        for (const auto& [line, payload] : events(conversation))
            if (line.value("event", "") == "answer") found.push_back(line["status"]);
        return found;
    }
};

TEST_CASE("a host that has ended when the request is sent is gone at once", "[questions]") {
    using enum gossip::EventKind;
    struct Story {
        std::vector<gossip::EventKind> events;
        bool is_gone = false;
    };
    const std::vector<Story> stories{{{}, false},
                                     {{member_failed}, true},
                                     {{member_left}, true},
                                     {{banned}, true},
                                     {{member_failed, member_joined}, false},
                                     {{member_left, member_joined}, false},
                                     {{banned, admitted}, false},
                                     {{banned, member_joined}, true},
                                     {{banned, member_failed, admitted}, true},
                                     {{member_left, member_joined, member_failed}, true}};
    const bool is_for_one = GENERATE(false, true);
    for (std::size_t number = 0; number < stories.size(); ++number) {
        CAPTURE(is_for_one, number);
        EndingHosts hosts(1);
        hosts.tell(member_failed, hosts.first());  // before the selection, so it does not count
        hosts.request(is_for_one);
        for (const gossip::EventKind kind : stories[number].events) hosts.tell(kind, hosts.first());
        hosts.accept(1);
        CHECK(hosts.statuses() ==
              std::vector<std::string>(stories[number].is_gone ? 1 : 0, "gone"));
    }
}

TEST_CASE("a request is retried at once if its host ended before it was sent", "[questions]") {
    EndingHosts hosts(2);
    hosts.request(true, true);
    const auto chosen = hosts.target.published[0].recipients;
    hosts.tell(gossip::EventKind::member_failed, chosen.at(0));
    hosts.accept(1);
    CHECK(hosts.statuses().empty());
    REQUIRE(hosts.target.published.size() == 2);
    CHECK(hosts.target.published[1].recipients != chosen);
}

TEST_CASE("whom it is linked with a daemon says itself, to all who may read", "[questions]") {
    QuestionFixture fixture;
    gossip::LinkSnapshot link;
    link.id.bytes[0] = 5;
    fixture.target.node_snapshot.links = {link};
    fixture.question(1, "hearsay/links");
    REQUIRE(fixture.target.published.size() == 1);
    CHECK(fixture.target.published[0].payload == crypto::short_text(link.id));
    fixture.target.configuration.api.publishers = {"somebody"};
    fixture.send(R"({"op":"ask","topic":"hearsay/links","size":0})"
                 "\n");
    fixture.send(R"({"op":"ask","topic":"load","size":0})"
                 "\n");
    CHECK(fixture.target.published.size() == 2);
    CHECK(fixture.reply()["error"]["code"] == "forbidden");
}

TEST_CASE("what waits for programs has a bound, and the asker is told", "[questions]") {
    QuestionFixture fixture;
    fixture.say(fixture.program, "{\"op\":\"answer\",\"topics\":[\"load\"]}\n");
    const std::string large((1 << 20) - Answering::kQuestionOverhead, 'x');
    // The program reads none: eight fill its connection, and the others their queue.
    const auto count = static_cast<std::uint32_t>(8 + (Answering::kQueueBytesMax >> 20));
    for (std::uint32_t number = 0; number < count; ++number)
        fixture.question(number, "load", large);
    CHECK(fixture.target.published.empty());
    fixture.question(count, "load", large);
    REQUIRE(fixture.target.published.size() == 1);
    CHECK(fixture.target.published[0].letter->outcome == gossip::Letter::Outcome::failed);
    CHECK(fixture.target.published[0].letter->is_unstarted);

    fixture.take(fixture.program);
    fixture.now.monotonic += 10ms;
    fixture.hub.serve_letters();
    CHECK(fixture.events(fixture.program).at(0).first["question"] == QuestionFixture::id(8));
}

TEST_CASE("only its asker cancels a question, and only a reply frees its place", "[questions]") {
    QuestionFixture fixture;
    fixture.say(fixture.program, "{\"op\":\"answer\",\"topics\":[\"load\"],\"limit\":1}\n");
    for (std::uint32_t number = 1; number <= 3; ++number) fixture.question(number, "load");
    CHECK(fixture.events(fixture.program).size() == 2);
    const auto cancel = [&](std::uint32_t number, std::uint8_t publisher) {
        gossip::Letter letter;
        letter.kind = gossip::Letter::Kind::reminder;
        letter.is_cancel = true;
        letter.question.index = number;
        gossip::Delivery delivery;
        delivery.publisher.bytes[0] = publisher;
        delivery.letter = &letter;
        fixture.hub.handle_delivery(delivery);
        return fixture.events(fixture.program);
    };
    CHECK(cancel(1, 8).empty());
    CHECK(cancel(3, 8).empty());
    CHECK(cancel(2, 9).empty());
    const auto told = cancel(1, 9);
    REQUIRE(told.size() == 1);
    CHECK(told[0].first["event"] == "cancelled");
    fixture.say(fixture.program,
                R"({"op":"reply","size":0,"question":")" + QuestionFixture::id(1) + "\"}\n");
    const auto next = fixture.events(fixture.program);
    CHECK(next.at(0).first["question"] == QuestionFixture::id(3));
    CHECK(next.at(1).first["error"]["code"] == "no_such_question");
    CHECK(fixture.target.published.empty());
}

TEST_CASE("a program that ends within its answer is told of", "[questions]") {
    QuestionFixture fixture;
    {
        Conversation program(fixture.hub, Peer{kAnn, kAnn, {}});
        fixture.say(program, "{\"op\":\"answer\",\"topics\":[\"load\"]}\n");
        fixture.question(1, "load");
        fixture.say(program, R"({"op":"reply","question":")" + QuestionFixture::id(1) +
                                 R"(","size":3})"
                                 "\n0");
    }
    fixture.hub.serve_letters();
    REQUIRE(fixture.target.published.size() == 1);
    CHECK(fixture.target.published[0].letter->outcome == gossip::Letter::Outcome::failed);
}

}  // namespace
}  // namespace hearsay::host
