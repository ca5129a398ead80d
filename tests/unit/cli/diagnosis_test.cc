#include "cli/doctor/diagnosis.h"

#include "tests/catch.h"

namespace hearsay::client {
namespace {

// Of a host that is linked with one other on eth0, with nothing wrong.
Json healthy() {
    return Json::parse(R"({
        "network":{"name":"office","open":false,"secrets":1},"uptime":100,"alone_for":null,
        "port":4327,"datagram_size":1200,"state_dir":"/var/lib/hearsay",
        "receive_buffer":{"wanted":4194304,"granted":4194304,"dropped_lately":0},"send_failed":0,
        "beacon":{"on":true,"interval":5,"chosen":[],"problem":""},
        "interfaces":[
            {"name":"lo","beacons":false,"addresses":["127.0.0.1/8"],"beacons_sent":0,
             "beacons_heard":0,"last_heard":null},
            {"name":"eth0","beacons":true,"addresses":["10.0.0.1/24"],"beacons_sent":20,
             "beacons_heard":19,"last_heard":2}],
        "heard":[{"id":"b","short":"b","address":"10.0.0.2:4327","age":2,"for":90,"linked":true,
                  "alive":true}],
        "links":[{"address":"10.0.0.2:4327","interface":"eth0","age":90}],
        "seeds":[],"scan":null,
        "turned_away":{"wrong_network":null,"wrong_secret":null,"wrong_clock":null,
                       "no_common_codec":null},
        "codecs":{"ours":"flatbuffers","theirs":""},
        "clock":{"offset":0.002,"skew_max":300},"duplicate":null,"disk_problem":"",
        "findings":[]})");
}

Json finding(const char* code, const char* severity = "error") {
    return {{"code", code}, {"severity", severity}, {"text", "it is off"}, {"commands", {"mend"}}};
}

LocalFacts local() {
    LocalFacts facts;
    facts.devices = {{"lo", true, true, true, false, 65'536},
                     {"eth0", true, true, false, true, 1500}};
    return facts;
}

std::vector<std::string> codes(const Json& facts, const LocalFacts& here = local()) {
    std::vector<std::string> result;
    for (const Finding& finding : diagnose(facts, here)) {
        CHECK_FALSE(finding.text.empty());
        CHECK_FALSE(finding.commands.empty());
        result.push_back(finding.code);
    }
    return result;
}

using Codes = std::vector<std::string>;

}  // namespace

TEST_CASE("a healthy host has no findings", "[doctor]") { CHECK(codes(healthy()).empty()); }

TEST_CASE("chosen interfaces that are down, or cannot multicast are found", "[doctor]") {
    Json facts = healthy();
    facts["beacon"]["chosen"] = {"eth0"};
    CHECK(codes(facts).empty());
    LocalFacts here = local();
    here.devices[1].is_up = false;
    CHECK(codes(facts, here) == Codes{"interface_down"});
    here.devices[1] = {"eth0", true, false, false, true, 1500};
    CHECK(codes(facts, here) == Codes{"interface_down"});
    here.devices[1] = {"eth0", true, true, false, false, 1500};
    CHECK(codes(facts, here) == Codes{"no_multicast"});
    facts["interfaces"].erase(1);
    here.devices[1] = {"eth0", true, true, false, true, 1500};
    CHECK(codes(facts, here) == Codes{"interface_down"});  // it has no address
}

TEST_CASE("a host none of whose interfaces carries beacons is told why", "[doctor]") {
    Json facts = healthy();
    facts["interfaces"][1]["beacons"] = false;
    facts["links"] = Json::array();
    LocalFacts here = local();
    CHECK(codes(facts, here) == Codes{"no_interface"});
    here.devices[1].can_multicast = false;
    CHECK(codes(facts, here) == Codes{"no_multicast"});
    facts["beacon"]["on"] = false;
    CHECK(codes(facts, here).empty());
}

TEST_CASE("interfaces that carry small packets only are found", "[doctor]") {
    LocalFacts here = local();
    here.devices[1].mtu = 1228;
    CHECK(codes(healthy(), here).empty());
    here.devices[1].mtu = 1227;
    CHECK(codes(healthy(), here) == Codes{"mtu"});
}

TEST_CASE("what the daemon has found is told with what was found here", "[doctor]") {
    Json facts = healthy();
    facts["findings"] = {finding("clock"), finding("open_network", "notice")};
    LocalFacts here = local();
    here.devices[1].mtu = 1000;
    const auto found = diagnose(facts, here);
    REQUIRE(codes(facts, here) == Codes{"clock", "open_network", "mtu"});
    CHECK_FALSE(found[0].is_note);
    CHECK(found[0].commands == std::vector<std::string>{"mend"});
    CHECK(found[1].is_note);
}

TEST_CASE("being alone is told where nothing explains it", "[doctor]") {
    Json facts = healthy();
    facts["findings"] = {finding("alone"), finding("drops"), finding("open_network", "notice")};
    CHECK(codes(facts) == Codes{"alone", "drops", "open_network"});
    facts["findings"].push_back(finding("seed_silent", "warning"));
    CHECK(codes(facts) == Codes{"drops", "open_network", "seed_silent"});
}

}  // namespace hearsay::client
