#include <map>

#include "addons/services/view/name_lines.h"
#include "addons/services/view/targets.h"
#include "api/json/reader.h"
#include "platform/fields.h"
#include "tests/catch.h"
#include "tests/support/json_list.h"

namespace hearsay::services {
namespace {

// What the daemon of the host `s` knows. Host X has 192.0.2.N and 2001:db8::N, N its place in
// "sab".
struct Network {
    struct Member {
        std::string state = "alive";
        std::int64_t epoch = 1;
        std::int64_t age = 100;
    };
    std::map<std::string, Member> members{{"s", {}}, {"a", {}}, {"b", {}}};
    std::map<std::pair<std::string, std::string>, std::string> values;

    void offer(const std::string& host, const std::string& more = "",
               const std::string& run = "1") {
        values[{host, "service/web"}] = R"({"port":80,"run":")" + run + '"' + more + "}";
        values[{host, "services"}] =
            Fields().text("run", run).number("epoch", members[host].epoch).object();
    }
    void stop_checker(const std::string& host) { values.erase({host, "services"}); }
    void withdraw(const std::string& host) { values.erase({host, "service/web"}); }

    NetworkState picture() const {
        std::vector<std::string> list;
        for (const auto& [id, member] : members) {
            const std::string number = std::to_string(std::string("sab").find(id) + 1);
            Fields fields = Fields().text("id", id).text("short", id).text("label", id);
            fields.text("state", member.state).number("epoch", member.epoch);
            fields.number("age", member.age).flag("self", id == "s");
            fields.flag("linked", id != "s" && member.state == "alive");
            fields.texts("addresses", {"192.0.2." + number, "2001:db8::" + number, "172.17.0.1"});
            list.push_back(fields.object());
        }
        NetworkState state;
        state.take_completeness(members.at("s").age > 0);
        state.take_members(
            api::read_leniently<api::Members>(Fields().json("members", json_list(list)).object()));
        for (const auto& [place, text] : values)
            state.take_value(api::read_leniently<api::Value>(Fields()
                                                                 .text("host", place.first)
                                                                 .text("key", place.second)
                                                                 .text("value", text)
                                                                 .object()));
        return state;
    }
};

const std::string kLinesOfA = "web a 192.0.2.2 80\nweb a 2001:db8::2 80\n";
const std::string kLinesOfB = "web b 192.0.2.3 80\nweb b 2001:db8::3 80\n";
const std::string kUnchecked = R"(,"why":"not checked yet","notice":60000)";

struct Names : Network {
    NameLines table;
    std::string lines(Span later = {}) { return table.update(picture(), moment_now() + later); }
};

TEST_CASE("offers: a name leads only to the addresses that the service listens on") {
    const auto lines_with = [](const std::string& more) {
        Names names;
        names.offer("a", more);
        return names.lines();
    };
    CHECK(lines_with("") == kLinesOfA);
    CHECK(lines_with(R"(,"listens":["0.0.0.0"],"address":"10.0.0.1")") == "web a 192.0.2.2 80\n");
    CHECK(lines_with(R"(,"listens":["::"])") == "web a 2001:db8::2 80\n");
    CHECK(lines_with(R"(,"listens":["198.51.100.7"])") == "web a 198.51.100.7 80\n");
    CHECK(lines_with(R"(,"listens":["127.0.0.1"])").empty());
    CHECK(lines_with(R"(,"listens":["172.17.0.1"])").empty());
    CHECK(lines_with(R"(,"address":"10.0.0.1","protocols":["udp"])") == "web a 10.0.0.1 80 udp\n");
}

TEST_CASE("offers: what a checker said before its host rebooted claims no health") {
    Network network;
    network.offer("a");
    network.members["a"].epoch = 2;
    CHECK(offers_in(network.picture()).at(0).why_not == "hearsay-services does not run there");
    network.offer("a");
    CHECK(offers_in(network.picture()).at(0).why_not.empty());
}

TEST_CASE_METHOD(Names, "names: the last instance stays for a while when its health is unknown") {
    offer("a");
    REQUIRE(lines() == kLinesOfA);
    Span grace = NameLines::kGrace;
    SECTION("its checker has stopped") { stop_checker("a"); }
    SECTION("its daemon has stopped") { members["a"].state = "left"; }
    SECTION("its first check is under way") {
        offer("a", kUnchecked, "2");
        grace += 60s;
    }
    SECTION("our daemon has restarted, and has yet to meet it") {
        values.clear();
        members.erase("a");
        members["s"].epoch = 2;
    }
    CHECK(lines() == kLinesOfA);
    CHECK(table.has_grace());
    CHECK(table.update(picture(), moment_now() + grace / 2) == kLinesOfA);
    CHECK(lines(grace + 1s).empty());
    CHECK_FALSE(table.has_grace());
}

TEST_CASE_METHOD(Names, "names: an instance that is known to be down goes at once") {
    offer("a");
    REQUIRE(lines() == kLinesOfA);
    SECTION("its check fails") { offer("a", R"(,"why":"exit 1")"); }
    SECTION("its host has failed") { members["a"].state = "failed"; }
    SECTION("it is withdrawn") { withdraw("a"); }
    SECTION("its host is forgotten") { members.erase("a"); }
    CHECK(lines().empty());
    offer("a", kUnchecked, "2");
    CHECK(lines().empty());
}

TEST_CASE_METHOD(Names, "names: an unknown instance yields to a healthy one") {
    offer("a");
    offer("b");
    REQUIRE(lines() == kLinesOfA + kLinesOfB);
    stop_checker("a");
    CHECK(lines() == kLinesOfB);
    stop_checker("b");
    CHECK(lines() == kLinesOfB);
    offer("a");
    CHECK(lines() == kLinesOfA);
}

TEST_CASE_METHOD(Names, "names: a new process goes on from the lines of the last one") {
    table.restore("\n" + kLinesOfA + "gone b 192.0.2.3 1\n");
    offer("a", kUnchecked);
    CHECK(lines() == kLinesOfA);
}

TEST_CASE_METHOD(Names, "names: other hosts' instances stay while this host catches up") {
    offer("s");
    offer("a");
    const std::string all = lines();
    members = {{"s", {"alive", 2, 0}}};
    values.clear();
    offer("s");
    NetworkState state = picture();
    state.take_completeness(false);
    CHECK(table.update(state, moment_now() + 7s) == all);
    CHECK(table.update(state, moment_now() + 35s) == all);
    CHECK(table.has_grace());
    CHECK(kLinesOfA + table.update(state, moment_now() + 46s) == all);
}

struct Scraped : Network {
    TargetList list;
    std::set<std::string> expected{"s", "a", "b"};

    // As "192.0.2.2:80=true ...", or "unknown".
    std::string targets() {
        list.update(picture(), expected, moment_now());
        if (!list.is_complete()) return "unknown";
        const std::string groups = Fields().json("all", list.json("web")).object();
        std::string text;
        for (const std::string_view group : list_at(groups, "all"))
            text += texts_at(group, "targets").at(0) + "=" +
                    text_at(json_member(group, "labels"), "__meta_hearsay_well");
        return text;
    }
};

TEST_CASE_METHOD(Scraped, "targets: one of an offline host stays until the host is forgotten") {
    offer("a");
    REQUIRE(targets() == "192.0.2.2:80=true");
    members["a"].state = "left";
    CHECK(targets() == "192.0.2.2:80=false");
    values.clear();  // they expire within an hour
    CHECK(targets() == "192.0.2.2:80=false");

    const std::string saved = list.saved();  // all hosts restart, and `a` stays off
    list = {};
    list.restore(saved);
    members = {{"s", {"alive", 2, 0}}};
    CHECK(targets() == "192.0.2.2:80=false");
    members["s"].age = 100;
    CHECK(targets() == "192.0.2.2:80=false");
    expected.erase("a");
    CHECK(targets().empty());
}

TEST_CASE_METHOD(Scraped, "targets: one goes when a running host has withdrawn it") {
    offer("a", R"(,"listens":["127.0.0.1"])");
    REQUIRE(targets() == "192.0.2.2:80=false");
    withdraw("a");
    members["a"].age = 0;  // its values may be on their way
    CHECK(targets() == "192.0.2.2:80=false");
    members["a"].age = 100;
    CHECK(targets().empty());
}

TEST_CASE_METHOD(Scraped, "targets: the list is unknown until the daemon has heard the others") {
    members = {{"s", {"alive", 1, 0}}};
    CHECK(targets() == "unknown");
    members["s"].age = 100;
    CHECK(targets() == "unknown");
    SECTION("it has met one") { members["a"] = {}; }
    SECTION("there are none") { expected = {"s"}; }
    CHECK(targets().empty());
}

}  // namespace
}  // namespace hearsay::services
