#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"

// Messages to some hosts, questions and answers.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

Letter to(std::vector<std::string> words, Letter::Kind kind = Letter::Kind::message) {
    Letter letter;
    letter.kind = kind;
    letter.to = std::move(words);
    return letter;
}

TEST_CASE("letters are read as they were written, and damaged ones are not", "[letter]") {
    Letter question = to({"role=web", "@ops"}, Letter::Kind::question);
    question.patience_ms = 1500;
    Letter answer;
    answer.kind = Letter::Kind::answer;
    answer.asker.bytes[3] = 7;
    answer.question = {{}, 12};
    answer.outcome = Letter::Outcome::nobody;
    Letter reminder;
    reminder.kind = Letter::Kind::reminder;
    reminder.question = {{}, 12};
    reminder.silent = {1, 2};
    for (const Letter& letter : {to({}), question, answer, reminder}) {
        Bytes bytes = encode_letter(letter);
        CHECK(decode_letter(bytes) == letter);
        for (std::size_t size = 0; size < bytes.size(); ++size)
            CHECK_FALSE(decode_letter(ByteView(bytes).first(size)));
        bytes.push_back(2);  // of a later version
        CHECK(decode_letter(bytes) == letter);
        bytes[0] = 99;
        CHECK_FALSE(decode_letter(bytes));
    }
}

TEST_CASE("a host is meant by its key, a tag or a role", "[letter]") {
    crypto::NodeId id;
    id.bytes[0] = 1;
    const std::vector<config::Tag> tags{{"role", "web"}, {"note", "a=b"}};
    const std::vector<std::string> roles{"ops"};
    const Addressee host{id, tags, roles};
    const auto means = [&](std::vector<std::string> words) { return is_meant(host, words); };
    CHECK(means({}));
    CHECK(means({"role=db", "role=web"}));
    CHECK(means({"note=a=b"}));
    CHECK(means({"@ops"}));
    CHECK(means({crypto::to_text(id)}));
    CHECK_FALSE(means({"role=we"}));
    CHECK_FALSE(means({"rol=web"}));
    CHECK_FALSE(means({"role"}));
    CHECK_FALSE(means({"@web"}));
    CHECK_FALSE(means({"ops"}));
    CHECK_FALSE(means({crypto::to_text(crypto::NodeId{})}));
}

struct LetterLan : ground::Lan {
    LetterLan() {
        add(1);
        add(2, [](EngineSetup& setup) { setup.self.tags = {{"role", "web"}}; });
        add(3);
        REQUIRE(run_until([&] { return is_complete(); }));
        run_for(1s);
    }
    void send(unsigned from, std::string_view payload, Letter letter) {
        PublishOptions options;
        options.letter = std::move(letter);
        publish(from, payload, options);
    }
};

TEST_CASE("a message to some hosts comes to them and to nobody else", "[letter]") {
    LetterLan lan;
    lan.send(1, "for web", to({"role=web"}));
    lan.publish(1, "for all");
    lan.send(3, std::string(100'000, 'x'), to({"role=web"}));
    REQUIRE(lan.run_until([&] { return lan.payloads(2).size() == 3; }));
    lan.run_for(2s);
    CHECK(lan.payloads(1) == std::vector<std::string>{"for all"});
    CHECK(lan.payloads(3) == std::vector<std::string>{"for all"});
    auto came = lan.payloads(2);
    std::ranges::sort(came);
    CHECK(came == std::vector<std::string>{"for all", "for web", std::string(100'000, 'x')});
}

TEST_CASE("letters have numbers of their own, and are read again like messages", "[letter]") {
    LetterLan lan;
    lan.publish(1, "1");
    lan.send(1, "letter", to({"role=web"}));
    lan.run_for(50ms);  // or "2" would share the signature of "1"
    lan.publish(1, "2");
    REQUIRE(lan.run_until([&] { return lan.payloads(2).size() == 3; }));
    for (const auto& delivery : lan.put(2).deliveries)
        CHECK(delivery.facts.seq == (delivery.payload == "2" ? 2 : 1));
    Cursor place = lan.engine(2).begin_replay({std::nullopt, 10s, false}, lan.now());
    std::vector<std::string> again;
    std::size_t looks = 100;
    while (lan.engine(2).state_of(place) == ReplayState::readable && looks > 0)
        for (const Delivery& delivery : lan.engine(2).replay(place, {}, looks).messages)
            again.emplace_back(text_of(delivery.payload));
    std::ranges::sort(again);
    CHECK(again == std::vector<std::string>{"1", "2", "letter"});
}

TEST_CASE("a question reaches everybody, its answer the asker alone", "[letter]") {
    LetterLan lan;
    lan.send(1, "load?", to({}, Letter::Kind::question));
    REQUIRE(lan.run_until([&] { return lan.payloads(2).size() + lan.payloads(3).size() == 2; }));
    Letter answer;
    answer.kind = Letter::Kind::answer;
    answer.asker = lan.engine(1).snapshot(lan.now()).self;
    answer.question = lan.put(2).deliveries[0].facts.id;
    PublishOptions options;
    options.letter = answer;
    REQUIRE(lan.try_publish(2, "0.5", "", options));
    REQUIRE(lan.run_until([&] { return lan.payloads(1).size() == 2; }));
    lan.run_for(2s);
    CHECK(lan.payloads(3) == std::vector<std::string>{"load?"});
}

}  // namespace
}  // namespace hearsay::gossip
