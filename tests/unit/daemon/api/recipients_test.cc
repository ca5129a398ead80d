#include "tests/catch.h"
#include "tests/unit/daemon/api/accounts_fixture.h"

// Which host a word means, and what happens to sealed messages inside the daemon's API.
namespace hearsay::host {
namespace {

struct RecipientsFixture : AccountsFixture {
    gossip::MemberSnapshot& member(const crypto::NodeId& id) {
        return *std::ranges::find(target.node_snapshot.members, id, &gossip::MemberSnapshot::id);
    }
    gossip::KeepingSnapshot::Host& listed(const crypto::NodeId& id) {
        return *std::ranges::find(target.node_keeping.hosts, id,
                                  &gossip::KeepingSnapshot::Host::id);
    }
    // Offline, and no longer among the members.
    void forget(const crypto::NodeId& id) {
        member(id).state = gossip::MemberState::failed;
        target.remembered.push_back({member(id), false});
        std::erase_if(target.node_snapshot.members, [&](const auto& one) { return one.id == id; });
    }

    // The key that the word leads to, or the code of the refusal.
    std::string find(const std::string& word, KnownHosts::Use use) {
        warnings.clear();
        const KnownHosts known(target);
        const auto [host, error] = known.find(word, use, warnings);
        return host != nullptr ? crypto::to_text(host->member.id)
                               : std::string(error ? error->code : "nobody");
    }
    std::string sealed_for(const std::string& word) {
        const Json reply = as("ann").ask(Json{{"op", "recipients"}, {"to", {word}}}.dump());
        return reply.contains("error") ? reply["error"]["code"] : reply["recipients"][0]["id"];
    }

    std::vector<std::string> warnings;
};

using Use = KnownHosts::Use;

TEST_CASE("a host that waits for admission has no name but to be accepted or banned", "[names]") {
    RecipientsFixture f;
    const crypto::NodeId real = f.add_member("db1", "db1");
    const crypto::NodeId waiting = f.add_member("db1");
    f.listed(waiting).standing = gossip::Standing::waiting;
    f.member(waiting).tags = {{"app", "db"}};
    for (const Use use : {Use::live, Use::kept, Use::grant})
        CHECK(f.find("db1", use) == crypto::to_text(real));
    CHECK(f.find("db1", Use::accept) == crypto::to_text(waiting));
    CHECK(f.warnings.size() == 1);
    CHECK(f.find("db1", Use::ban) == "ambiguous_member");
    CHECK(f.find(crypto::to_text(waiting), Use::live) == "no_such_member");
    CHECK(f.find(crypto::short_text(waiting), Use::grant) == crypto::to_text(waiting));
    CHECK(select_hosts(KnownHosts(f.target), Use::live, {{"app=db"}}).hosts.empty());

    f.forget(real);
    CHECK(f.find("db1", Use::live) == crypto::to_text(real));
    CHECK(f.find("db1", Use::kept) == crypto::to_text(real));
    CHECK(f.find("db1", Use::grant) == crypto::to_text(real));
}

TEST_CASE("a living namesake wins with a warning, unless it has renamed itself", "[names]") {
    RecipientsFixture f;
    const crypto::NodeId real = f.add_member("db1", "db1");
    f.forget(real);
    const bool is_renamed = GENERATE(false, true);
    const crypto::NodeId other = f.add_member("db1", is_renamed ? "laptop" : "db1");
    for (const Use use : {Use::kept, Use::grant}) {
        CHECK(f.find("db1", use) == crypto::to_text(is_renamed ? real : other));
        REQUIRE(f.warnings.size() == 1);
        CHECK_THAT(f.warnings[0], Catch::Contains(crypto::short_text(real)) &&
                                      Catch::Contains(crypto::short_text(other)));
    }
    CHECK(f.find("db1", Use::live) == crypto::to_text(is_renamed ? real : other));
    const Json granted = f.as("root").ask(R"({"op":"network.role","member":"db1","name":"ops"})");
    CHECK(granted["warnings"].size() == 1);
    CHECK(f.find(crypto::short_text(other), Use::kept) == crypto::to_text(other));
    CHECK(f.warnings.empty());
}

TEST_CASE("a role is revoked from the namesake that has it", "[names]") {
    RecipientsFixture f;
    const crypto::NodeId old = f.add_member("db1", "db1");
    f.listed(old).roles = {"ops"};
    f.forget(old);
    f.listed(f.add_member("db1", "db1")).roles = {"db"};
    const std::string revoke = R"({"op":"network.role","member":"db1","name":"ops","on":false})";
    CHECK(f.as("root").ask(revoke)["member"] == crypto::to_text(old));
}

TEST_CASE("nothing is sealed by name for the key that a reinstalled host had", "[sealed]") {
    RecipientsFixture f;
    const crypto::NodeId old = f.add_member("db1", "db1");
    f.forget(old);
    f.add_member("db1", "laptop");
    CHECK(f.sealed_for("db1") == crypto::to_text(old));
    f.add_member("db1");
    CHECK(f.sealed_for("db1") == "ambiguous_member");
    CHECK(f.sealed_for(crypto::short_text(old)) == crypto::to_text(old));
}

TEST_CASE("a name that is the beginning of another host's key means that host", "[names]") {
    RecipientsFixture f;
    const crypto::NodeId real = f.add_member("db1");
    f.forget(real);
    f.add_member(crypto::short_text(real));
    CHECK(f.find(crypto::short_text(real), Use::kept) == crypto::to_text(real));
    CHECK(f.sealed_for(crypto::short_text(real)) == crypto::to_text(real));
    std::string capitals = crypto::short_text(real);
    for (char& c : capitals) c = static_cast<char>(std::toupper(c));
    f.add_member(capitals);
    CHECK(f.find(capitals, Use::kept) == crypto::to_text(real));
    CHECK(f.sealed_for(capitals) == crypto::to_text(real));

    f.listed(real).standing = gossip::Standing::out;
    const Json banned = f.as("ann").ask(Json{{"op", "recipients"}, {"to", {capitals}}}.dump());
    CHECK_THAT(banned["error"]["message"].get<std::string>(), Catch::Contains("network unban"));
}

TEST_CASE("a message is sealed only for keys, roles and names that the keeper signed", "[sealed]") {
    RecipientsFixture f;
    const crypto::NodeId web = f.add_member("web1");
    const crypto::NodeId db = f.add_member("db1", "db1");
    f.add_member("db1", "laptop");
    f.listed(db).roles = {"ops"};
    CHECK(f.sealed_for("db1") == crypto::to_text(db));
    CHECK(f.sealed_for("@ops") == crypto::to_text(db));
    CHECK(f.sealed_for("alpha") == crypto::to_text(f.target.node_status.id));
    CHECK(f.sealed_for(crypto::short_text(web)) == crypto::to_text(web));
    for (const std::string& word : std::vector<std::string>{
             "web1", "DB1", "app=web", "ops", "@nobody", crypto::to_text(web).substr(0, 15),
             "web1#" + crypto::short_text(web)})
        CHECK(f.sealed_for(word) == "bad_recipient");
    CHECK(f.sealed_for("nosuch") == "no_such_member");
    CHECK(f.as("ann").refusal(R"({"op":"ask.sealed","topic":"t","to":[],"size":0})") ==
          "bad_recipient");

    f.add_member("db1", "db1");
    CHECK(f.sealed_for("db1") == "ambiguous_member");
    f.listed(db).standing = gossip::Standing::out;
    CHECK(f.sealed_for("@ops") == "bad_recipient");
    CHECK(f.sealed_for(crypto::to_text(db)) == "no_such_member");
}

TEST_CASE("payloads are sealed away from the loop, one after the other", "[sealed]") {
    RecipientsFixture f;
    const crypto::NodeId db = f.add_member("db1", "db1");
    f.add_member("db2", "db2");
    auto& ann = f.as("ann");
    const std::string large((1 << 20) - 1, 'x');  // too large once it is sealed
    ann.ask(Json{{"op", "publish.sealed"},
                 {"topic", "t"},
                 {"to", {"db1", "db2"}},
                 {"sizes", {6, large.size(), 6}}}
                .dump(),
            "marker" + large + "marker");
    CHECK(f.target.published.empty());
    CHECK_FALSE(ann.conversation.wants_input());
    for (int i = 0; i < 3; ++i) f.finish_aside();
    REQUIRE(f.target.published.size() == 2);
    for (const auto& published : f.target.published) {
        CHECK(published.payload.find("marker") == std::string::npos);
        CHECK(gossip::is_for({db, {}, {}}, *published.letter));
        f.hub.handle_event(FakeTarget::accepted(published.ticket));
    }
    const Json reply = ann.take().at(0);
    CHECK(reply["accepted"] == 2);
    CHECK(reply["error"]["code"] == "payload_too_large");
    CHECK(reply["recipients"].size() == 2);
    CHECK(ann.conversation.wants_input());

    ann.ask(R"({"op":"publish.sealed","topic":"t","to":["db1"],"size":0})");
    f.clients.clear();  // it is gone before that is done
    f.finish_aside();
    CHECK(f.target.published.size() == 2);
}

TEST_CASE("sealed text goes to root and to named readers, and leaves others a gap", "[sealed]") {
    RecipientsFixture f;
    f.api().topics = {{"db/*", {"bob"}, {}}};
    gossip::Letter sealed;
    sealed.is_sealed = true;
    const auto seen_by = [&](const std::string& user, const std::string& topic) {
        auto& client = f.as(user);
        client.ask(R"({"op":"subscribe","topics":[")" + topic + "\"]}");
        f.arrive(topic, "marker", sealed);
        const Json line = client.take().at(0);
        return line["event"] == "gap" ? line["reason"] : line["payload"];
    };
    CHECK(seen_by("root", "t") == "marker");
    CHECK(seen_by("bob", "db/x") == "marker");
    CHECK(seen_by("bob", "t") == "sealed");
    CHECK(seen_by("bob", "hearsay/files") == "sealed");
    CHECK(seen_by(kFilesUser, "hearsay/files") == "marker");
    f.api().runners = {"bob"};
    CHECK(seen_by("bob", "hearsay/run") == "marker");
    CHECK(seen_by("bob", "hearsay/ran/1") == "marker");
}

TEST_CASE("the report on a sealed run is sealed, also for handlers that do not ask", "[sealed]") {
    RecipientsFixture f;
    gossip::Letter order;
    order.is_sealed = GENERATE(false, true);
    auto& handlers = f.as("root");
    handlers.ask(R"({"op":"subscribe","topics":["hearsay/run"]})");
    f.arrive("hearsay/run", "{}", order);
    const std::string topic = "hearsay/ran/" + handlers.take().at(0)["id"].get<std::string>();
    handlers.ask(Json{{"op", "publish"}, {"topic", topic}, {"to", {"alpha"}}, {"size", 6}}.dump(),
                 "marker");
    f.finish_aside();
    CHECK(f.target.published.at(0).letter->is_sealed == order.is_sealed);
    CHECK((f.target.published.at(0).payload == "marker") != order.is_sealed);
}

TEST_CASE("the answer to a sealed question is sealed, also when it is repeated", "[sealed]") {
    RecipientsFixture f;
    const std::string listen = R"({"op":"answer","topics":["t"]})";
    auto& ann = f.as("ann");
    ann.ask(listen);
    f.arrive("t", "marker", AccountsFixture::question(true));
    CHECK(ann.take().empty());
    CHECK(f.target.published.at(0).letter->outcome == gossip::Letter::Outcome::failed);

    auto& root = f.as("root");
    root.ask(listen);
    f.arrive("t", "marker", AccountsFixture::question(true));
    const Json asked = root.take().at(0);
    CHECK(asked["sealed"] == true);
    root.ask(Json{{"op", "reply"}, {"question", asked["question"]}, {"size", 6}}.dump(), "marker");
    f.finish_aside();
    gossip::Letter reminder;
    reminder.kind = gossip::Letter::Kind::reminder;
    reminder.question.index = f.arrivals;
    f.arrive("", "", reminder);
    REQUIRE(f.target.published.size() == 3);
    for (const auto& answer : std::span(f.target.published).last(2)) {
        CHECK(answer.letter->is_sealed);
        CHECK(answer.payload.find("marker") == std::string::npos);
    }
}

}  // namespace
}  // namespace hearsay::host
