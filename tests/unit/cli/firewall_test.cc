#include "cli/doctor/firewall/ruleset.h"

#include <fstream>
#include <sstream>

#include "cli/doctor/firewall.h"
#include "cli/doctor/firewall/xtables.h"
#include "tests/catch.h"
#include "tests/support/paths.h"

// The rule sets in firewalls/ are what ufw, firewalld and nft have written: firewalls/make.sh.
namespace hearsay::client {
namespace {

std::string firewall_text(const std::string& name) {
    std::ifstream file(source_path("tests/unit/cli/firewalls/" + name));
    std::ostringstream text;
    text << file.rdbuf();
    REQUIRE_FALSE(text.str().empty());
    return text.str();
}

Json written_by(const std::string& program) {
    return Json::parse(firewall_text(program + ".json"));
}

Json written_by_ufw() {
    Json ruleset = written_by("ufw");
    translate_xtables(ruleset, "ip", firewall_text("ufw.save"));
    return ruleset;
}

// From a host on eth0 (10.0.0.0/24) or eth1 (10.0.1.0/24).
Packet packet_to(int port, const std::string& interface = "eth0") {
    const std::string lan = interface == "eth0" ? "10.0.0." : "10.0.1.";
    return {interface,
            false,
            false,
            *span_of_prefix(lan + "1", 24),
            *span_of_address(lan + "1"),
            static_cast<std::uint16_t>(port)};
}

Fate fate_at(const Firewall& firewall, int port, const std::string& interface = "eth0") {
    CAPTURE(port, interface);
    return firewall.passage_of(packet_to(port, interface)).fate;
}

Fate fate_in(const std::string& rules) {
    return fate_at(Firewall(Json::parse(R"({"nftables":[)" + rules + "]}")), 4327);
}

// What is told of a host on eth0 that listens on this port.
std::vector<Finding> findings_at(const Json& ruleset, int port) {
    LocalFacts local;
    local.ruleset = ruleset;
    return judge_firewall(
        {{"port", port},
         {"interfaces", {{{"name", "eth0"}, {"beacons", true}, {"addresses", {"10.0.0.1/24"}}}}}},
        local, false);
}

std::string remedy_at(const Json& ruleset, int port) {
    const auto findings = findings_at(ruleset, port);
    REQUIRE(findings.size() == 1);
    CHECK(findings[0].code == "port_blocked");
    CHECK_FALSE(findings[0].is_note);
    REQUIRE(findings[0].commands.size() == 1);
    return findings[0].commands[0];
}

}  // namespace

TEST_CASE("what ufw lets in is let in: ranges, subnets, interfaces, limits", "[firewall]") {
    const Firewall ufw(written_by_ufw());
    CHECK(fate_at(ufw, 4327) == Fate::passes);
    CHECK(fate_at(ufw, 4327, "eth1") == Fate::passes);
    CHECK(fate_at(ufw, 5000) == Fate::passes);
    CHECK(fate_at(ufw, 5000, "eth1") == Fate::blocked);
    CHECK(fate_at(ufw, 5001) == Fate::passes);
    CHECK(fate_at(ufw, 5001, "eth1") == Fate::blocked);
    CHECK(fate_at(ufw, 5002) == Fate::some);
    CHECK(fate_at(ufw, 5003) == Fate::passes);
}

TEST_CASE("what ufw denies first, or does not speak of, is blocked", "[firewall]") {
    const Firewall ufw(written_by_ufw());
    const Passage denied = ufw.passage_of(packet_to(5004));
    CHECK(denied.fate == Fate::blocked);
    CHECK(denied.chain == "ip filter ufw-user-input");
    CHECK(denied.handle != 0);
    const Passage other = ufw.passage_of(packet_to(9999));
    CHECK(other.fate == Fate::blocked);
    CHECK(other.chain == "ip filter INPUT");
    CHECK(other.handle == 0);
}

TEST_CASE("a match of iptables of which nft tells the name alone is no verdict", "[firewall]") {
    const Json told = written_by("ufw");
    CHECK(has_xtables(told));
    CHECK(fate_at(Firewall(told), 4327) == Fate::unclear);
    CHECK_FALSE(has_xtables(written_by("firewalld")));
}

TEST_CASE("beacons are judged by their group", "[firewall]") {
    Packet beacon = packet_to(4327);
    beacon.is_multicast = true;
    beacon.destination = *span_of_address("239.255.43.27");
    CHECK(Firewall(written_by_ufw()).passage_of(beacon).fate == Fate::passes);
    CHECK(Firewall(written_by("firewalld")).passage_of(beacon).fate == Fate::passes);
    CHECK(Firewall(written_by("example")).passage_of(beacon).fate == Fate::blocked);
}

TEST_CASE("zones of firewalld are told apart by interface and by source", "[firewall]") {
    const Firewall firewalld(written_by("firewalld"));
    CHECK(fate_at(firewalld, 4327) == Fate::passes);
    CHECK(fate_at(firewalld, 4328) == Fate::blocked);
    // Half of it is in the zone trusted, the other half in drop, or in the default zone.
    CHECK(fate_at(firewalld, 4327, "eth1") == Fate::some);
    CHECK(fate_at(firewalld, 4327, "eth2") == Fate::passes);
    CHECK(fate_at(firewalld, 4328, "eth2") == Fate::some);
    CHECK(firewalld.passage_of(packet_to(4328)).chain == "inet firewalld filter_IN_public");
}

TEST_CASE("a last rule that drops all blocks, whatever the policy", "[firewall]") {
    const Firewall example(written_by("example"));
    const Passage passage = example.passage_of(packet_to(4327));
    CHECK(passage.fate == Fate::blocked);
    CHECK(passage.hook_chain == "inet filter input");
    CHECK(passage.handle == 8);
    CHECK(fate_at(example, 4327, "lo") == Fate::passes);
}

TEST_CASE("sets, intervals, wildcards, maps of verdicts and jumps are followed", "[firewall]") {
    const Firewall sets(written_by("sets"));
    CHECK(fate_at(sets, 4327) == Fate::blocked);
    CHECK(fate_at(sets, 5000) == Fate::passes);
    CHECK(fate_at(sets, 5000, "eth1") == Fate::blocked);
    CHECK(fate_at(sets, 5001, "eth1") == Fate::passes);
    CHECK(fate_at(sets, 5001, "wlan0") == Fate::blocked);
    CHECK(fate_at(sets, 5002) == Fate::blocked);
    CHECK(fate_at(sets, 5002, "eth1") == Fate::passes);
    CHECK(fate_at(sets, 5003) == Fate::passes);
    CHECK(fate_at(sets, 5003, "eth1") == Fate::blocked);
    CHECK(fate_at(sets, 5004) == Fate::passes);
    CHECK(fate_at(sets, 5005) == Fate::blocked);
    CHECK(fate_at(sets, 5008) == Fate::passes);
    CHECK(fate_at(sets, 5008, "eth1") == Fate::blocked);
    CHECK(fate_at(sets, 5011) == Fate::some);
    CHECK(fate_at(sets, 5012) == Fate::unclear);  // depends on a mark
    CHECK(fate_at(sets, 60'000) == Fate::blocked);
    CHECK(fate_at(sets, 60'001) == Fate::blocked);
    CHECK(fate_at(sets, 60'002) == Fate::blocked);  // before the input hook
    CHECK(fate_at(sets, 60'003) == Fate::passes);
}

TEST_CASE("every chain of the hook must let a packet pass", "[firewall]") {
    const auto chain = [](const std::string& table, const std::string& policy) {
        return R"({"chain":{"family":"inet","table":")" + table +
               R"(","name":"input","type":"filter","hook":"input","prio":0,"policy":")" + policy +
               R"("}})";
    };
    const std::string accept =
        R"({"rule":{"family":"inet","table":"a","chain":"input","handle":2,)"
        R"("expr":[{"accept":null}]}})";
    CHECK(fate_in(chain("a", "accept")) == Fate::passes);
    CHECK(fate_in(chain("a", "drop") + "," + accept) == Fate::passes);
    CHECK(fate_in(chain("a", "drop") + "," + accept + "," + chain("b", "drop")) == Fate::blocked);
}

TEST_CASE("what is no ruleset blocks nothing", "[firewall]") {
    for (const char* text : {"null", "[]", "{}", R"({"nftables":3})", R"({"nftables":[1,{}]})",
                             R"({"nftables":[{"chain":4},{"rule":{"expr":[3,{"match":1}]}}]})",
                             R"({"nftables":[{"rule":{"expr":[{"match":{"op":"==","left":3,)"
                             R"("right":4327}}]}}]})"})
        CHECK(fate_at(Firewall(Json::parse(text)), 4327) == Fate::passes);
}

TEST_CASE("the remedy is that of the program which keeps the rules, and for the port in use",
          "[firewall]") {
    CHECK(findings_at(written_by_ufw(), 4327).empty());
    CHECK(findings_at(written_by("firewalld"), 4327).empty());
    CHECK(remedy_at(written_by_ufw(), 5004) == "sudo ufw prepend allow 5004/udp");
    CHECK(remedy_at(written_by("firewalld"), 4328) ==
          "sudo firewall-cmd --permanent --zone=public --add-port=4328/udp && "
          "sudo firewall-cmd --reload");
    CHECK(remedy_at(written_by("example"), 4327) ==
          "sudo nft insert rule inet filter input udp dport 4327 accept");
}

TEST_CASE("beacons may be blocked where the port is not", "[firewall]") {
    const auto findings = findings_at(written_by("sets"), 5000);
    REQUIRE(findings.size() == 1);
    CHECK(findings[0].code == "multicast_blocked");
    CHECK(findings[0].commands[0] == "sudo nft insert rule inet host input udp dport 4327 accept");
}

TEST_CASE("what depends on the sender, or cannot be told, is a note", "[firewall]") {
    auto findings = findings_at(written_by_ufw(), 5002);
    REQUIRE(findings.size() == 1);
    CHECK(findings[0].is_note);
    CHECK(findings[0].text.find("some hosts only") != std::string::npos);
    LocalFacts stranger;
    stranger.ruleset_problem = "only root may read its rules";
    findings = judge_firewall({{"port", 4327}}, stranger, true);
    REQUIRE(findings.size() == 1);
    CHECK(findings[0].is_note);
}

}  // namespace hearsay::client
