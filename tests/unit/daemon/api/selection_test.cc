#include "daemon/messaging/hosts/selection.h"

#include "config/text/host_pattern.h"
#include "crypto/hash.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/accounts_fixture.h"

// Which hosts the words of a request select, and how they are written into a letter.
namespace hearsay::host {
namespace {

using Words = std::vector<std::string>;

struct SelectionFixture : AccountsFixture {
    SelectionFixture() { api().administrators = api().keepers = {"ann"}; }

    gossip::MemberSnapshot& add(const std::string& name, std::vector<config::Tag> tags = {},
                                const std::string& signed_name = "") {
        add_member(name, signed_name);
        gossip::MemberSnapshot& member = target.node_snapshot.members.back();
        member.tags = std::move(tags);
        return member;
    }
    Json request(const char* op, const std::string& members) {
        Json line = Json::parse("{" + members + "}");
        line["op"] = op;
        return as("ann").ask(line.dump());
    }
    // The names, or the code of the refusal.
    std::string select(const std::string& members) {
        reply = request("select", members);
        if (reply.contains("error")) return reply["error"]["code"];
        std::string names;
        for (const Json& host : reply["hosts"])
            names += (names.empty() ? "" : " ") + host["name"].get<std::string>();
        return names;
    }
    // As it arrives.
    gossip::Letter publish(const std::string& members) {
        request("publish", R"("topic":"t","size":0,)" + members);
        REQUIRE(!target.published.empty());
        hub.handle_event(FakeTarget::accepted(target.published.back().ticket));
        reply = clients.back().take().at(0);
        return gossip::decode_letter(encode_letter(*target.published.back().letter)).value();
    }

    Json reply;
};

TEST_CASE("ranges are written out as ClusterShell does", "[selection]") {
    CHECK(config::expand_ranges("web[08-10]", 9) == Words{"web08", "web09", "web10"});
    CHECK(config::expand_ranges("r[1,9-10]n[1]*", 9) == Words{"r1n1*", "r9n1*", "r10n1*"});
    CHECK(config::expand_ranges("w[4294967295]", 1) == Words{"w4294967295"});
    for (const char* const word : {"w[", "w]", "w[]", "w[1-]", "w[-1]", "w[2-1]", "w[a-c]", "w[1,]",
                                   "w[[1]]", "w[0-9]", "w[1-4][1-3]", "w[0-4294967295]"})
        CHECK_FALSE(config::expand_ranges(word, 9));
}

TEST_CASE("offline hosts that the years have gathered do not keep the living from being selected",
          "[selection]") {
    SelectionFixture f;
    f.add("db1");
    f.add("web1");
    for (std::uint64_t day = 1; day <= 8000; ++day) {
        RememberedHost& pod = f.target.remembered.emplace_back();
        std::ranges::copy(crypto::uid_of(bytes_of(std::to_string(day))).bytes,
                          pod.member.id.bytes.begin());
        pod.member.name = "pod" + std::to_string(day);
        pod.member.state = gossip::MemberState::left;
        pod.last_day = day;
    }
    const std::string names = f.select(R"("except":["db1"])") + " ";
    CHECK(f.reply["hosts"].size() == 3072);
    CHECK(f.reply["warnings"].size() == 1);
    CHECK_THAT(names, Catch::Contains("web1 ") && Catch::Contains("pod8000 ") &&
                          !Catch::Contains("pod4000 "));
    CHECK(f.select(R"("to":["pod1"])") == "pod1");
}

TEST_CASE("to is a union, where a condition and except an exception", "[selection]") {
    SelectionFixture f;
    f.add("db1", {{"role", "db"}, {"env", "test"}});
    f.add("Web01.example.com", {{"role", "web"}, {"env", "prod"}});
    f.add("web02", {{"role", "web"}, {"env", "test"}});
    f.target.node_keeping.hosts.back().roles = {"ops"};
    CHECK(f.select("") == "alpha db1 Web01.example.com web02");
    CHECK(f.select(R"("to":["web*","db1"])") == "db1 Web01.example.com web02");
    CHECK(f.select(R"("to":["role=web"],"where":["env=test"])") == "web02");
    CHECK(f.select(R"("to":["role=web","&env=test"])") == "web02");
    CHECK(f.select(R"("where":["env=test","@ops"])") == "web02");
    CHECK(f.select(R"("to":["*","!env=prod"],"except":["ops","a*"])") == "db1");
    CHECK(f.select(R"("except":["web[01-02]"])") == "alpha db1");

    CHECK(f.select(R"("except":["env=prdo"])") == "no_such_member");
    CHECK(f.select(R"("to":["web[02-03]","role=bd"],"except":["env=prdo","env=prdo"])") == "web02");
    CHECK(f.reply["unmatched"] == Json{"web03", "role=bd", "!env=prdo"});
    CHECK(f.reply["warnings"] == Json{"no host matches web03"});
    CHECK_THAT(f.reply["mistake"].get<std::string>(),
               Catch::StartsWith("no host matches role=bd;"));
    CHECK(f.select(R"("to":["wbe1","db1"],"except":["bd1"])") == "no_such_member");
    CHECK_THAT(f.reply["error"]["message"].get<std::string>(), Catch::Contains("wbe1, bd1"));
    CHECK(f.select(R"("except":[""])") == "no_such_member");
    CHECK(f.select(R"("to":["w[1-4000]","x[1-97]"])") == "bad_request");
}

TEST_CASE("a selection without a host sends nothing", "[selection]") {
    SelectionFixture f;
    for (const std::string words :
         {R"("to":["www*"])", R"("where":["a=b"])", R"("except":["*"])"}) {
        CHECK(f.select(words).empty());
        for (const std::string lifetime : {"60", "7200"}) {
            const std::string keys = R"("topic":"t","size":0,"lifetime":)" + lifetime + ",";
            const Json reply = f.request("publish", keys + words);
            CHECK(reply["error"]["code"] == "no_such_member");
        }
    }
    CHECK(f.target.published.empty());
}

TEST_CASE("an exception covers namesakes, and hosts whose tags are unknown", "[selection]") {
    SelectionFixture f;
    f.add("twin");
    f.add("twin");
    f.add("").state = gossip::MemberState::left;
    f.select(R"("except":["twin"])");
    CHECK(f.reply["hosts"].size() == 1);
    CHECK(f.reply["warnings"].size() == 1);
}

TEST_CASE("the hosts beyond a letter's 16 words are in its tail", "[selection]") {
    SelectionFixture f;
    for (std::size_t i = 0; i < 40; ++i) f.add("web" + std::to_string(i), {{"env", "test"}});
    f.add("web99", {{"env", "prod"}});
    const gossip::Letter letter = f.publish(R"("to":["web*"],"except":["env=prod"])");
    for (const gossip::MemberSnapshot& host : f.target.node_snapshot.members)
        CHECK(gossip::is_for({host.id, host.tags, {}}, letter) ==
              (host.name != "alpha" && host.name != "web99"));
    CHECK(f.reply["hosts"] == 40);

    // A tag reaches them all.
    CHECK(f.publish(R"("to":["env=test","web*"])").to.front() == "env=test");
}

TEST_CASE("a durable message is refused if it cannot name a host that it should wait for",
          "[selection]") {
    SelectionFixture f;
    RememberedHost& absent = f.target.remembered.emplace_back();
    absent.is_secondhand = true;
    absent.member.id.bytes[0] = 77;
    absent.member.name = "spare";
    absent.member.state = gossip::MemberState::failed;
    absent.member.tags = {{"rack", "0"}};
    Json racks;
    for (std::size_t i = 0; i < gossip::Letter::kWordsMax + 1; ++i) {
        f.add("web" + std::to_string(i), {{"rack", std::to_string(i)}});
        racks.push_back("rack=" + std::to_string(i));
    }
    const Json reply = f.request("select", R"("lifetime":86400,"to":)" + racks.dump());
    CHECK_THAT(reply["error"]["message"].get<std::string>(), Catch::Contains("wait for spare"));
    racks.erase(racks.size() - 1);
    CHECK(f.request("select", R"("lifetime":86400,"to":)" + racks.dump())["ok"] == true);
}

TEST_CASE("a kept message carries a name only if one host has it", "[selection]") {
    SelectionFixture f;
    const crypto::NodeId web = f.add("web1").id;
    const crypto::NodeId db = f.add("db1").id;
    f.add("twin");
    f.add("twin");
    const std::string to = R"("to":["web1","twin*",")" + crypto::to_text(db) + "\"]";
    const gossip::Letter letter = f.publish(to + R"(,"lifetime":7200)");
    CHECK(letter.named == std::vector<gossip::Letter::Named>{{web, "web1"}});
    CHECK(f.publish(to).named.empty());

    // Cut anywhere, the letter is refused or for no more hosts than before.
    const Bytes bytes = encode_letter(letter);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        if (const auto cut = gossip::decode_letter(ByteView(bytes).first(size)))
            REQUIRE((cut->to == letter.to && cut->named.empty()));
}

TEST_CASE("the word of a selected host finds it after it has been renamed", "[selection]") {
    SelectionFixture f;
    gossip::MemberSnapshot& host = f.add("web1");
    f.select(R"("to":["web1"])");
    host.name = "db1";
    CHECK(f.select(R"("to":[)" + f.reply["hosts"][0]["word"].dump() + "]") == "db1");
}

TEST_CASE("a pattern seals only for signed names, and can be narrowed", "[selection]") {
    SelectionFixture f;
    f.add("web1", {}, "web1");
    f.add("web2", {{"env", "prod"}}, "web2");
    f.add("web3");
    const Json reply = f.request("recipients", R"("to":["web*"],"except":["env=prod"])");
    REQUIRE(reply["recipients"].size() == 1);
    CHECK(reply["recipients"][0]["label"] == "web1");
    CHECK(f.request("recipients", R"("to":["web[1-3]"])")["error"]["code"] == "bad_recipient");
    CHECK(f.request("recipients", R"("to":["!web2"])")["error"]["code"] == "bad_recipient");
}

TEST_CASE("a host without hearsay-handlers says why it takes no run", "[selection]") {
    SelectionFixture f;
    f.arrive("hearsay/run", "{}", AccountsFixture::question());
    f.arrive("t", "{}", AccountsFixture::question());
    CHECK(f.target.published.at(0).payload == "no_run_table");
    CHECK(f.target.published.at(1).payload.empty());
}

TEST_CASE("tags are stored until they are removed", "[selection]") {
    SelectionFixture f;
    f.target.node_tags = f.target.configuration.node.tags = {{"site", "a"}};
    CHECK(f.request("tags.set", R"("tags":["role=web"])")["persistent"] ==
          Json{{"role", "web"}});
    CHECK(f.request("tags.remove", R"("tags":["site"])")["error"]["code"] ==
          "bad_tag");
    f.request("tags.set", R"("tags":["site=b"],"persist":true)");
    CHECK(f.target.stored_tags.size() == 2);
    f.request("tags.set", R"("tags":["site=a"],"persist":true)");
    CHECK(f.request("tags.remove", R"("tags":["role"])")["persistent"].empty());
}

}  // namespace
}  // namespace hearsay::host
