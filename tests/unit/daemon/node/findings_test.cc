#include "daemon/node/findings.h"

#include "config/load.h"
#include "config/text/glob.h"
#include "daemon/api/answers/view.h"
#include "daemon/net/interfaces.h"
#include "daemon/node/delivery_findings.h"
#include "daemon/node/recent_rise.h"
#include "tests/catch.h"

using namespace hearsay;
using namespace hearsay::host;
using namespace std::chrono_literals;

namespace {

const Endpoint kOther = Endpoint::ipv4(10, 0, 0, 2, 4327);

// Of a host that is linked with one other on eth0, with nothing wrong.
NodeFacts healthy() {
    NodeFacts facts;
    facts.status.network = "office";
    facts.status.receive_buffer = config::Config().listen.receive_buffer;
    facts.snapshot.clock_offset_ms = 12;
    facts.interfaces = {{1, "lo", Endpoint::ipv4(127, 0, 0, 1, 0), 8, false},
                        {2, "eth0", Endpoint::ipv4(10, 0, 0, 1, 0), 24, true}};
    facts.discovery.ears = {{2, 20, 19, 2s}};
    facts.discovery.neighbours = {{kOther, 2, 90s}};
    return facts;
}

NodeFacts alone() {
    NodeFacts facts = healthy();
    facts.alone_for = 90s;
    facts.discovery = {};
    return facts;
}

using Codes = std::vector<std::string>;

Codes codes(const NodeFacts& facts, const config::Config& config = {}) {
    Codes result;
    for (const Finding& finding : find_problems(facts, config)) {
        CHECK_FALSE(finding.text.empty());
        CHECK_FALSE(finding.commands.empty());
        result.emplace_back(finding.code);
    }
    return result;
}

// The one finding there is, as a sentence.
std::string sentence(const NodeFacts& facts, const config::Config& config = {}) {
    const auto found = find_problems(facts, config);
    REQUIRE(found.size() == 1);
    return sentence_of(found[0]);
}

gossip::MemberSnapshot member(const std::string& name, std::uint8_t key,
                              gossip::MemberState state = gossip::MemberState::alive) {
    gossip::MemberSnapshot result;
    result.id.bytes[0] = key;
    result.name = name;
    result.state = state;
    return result;
}

}  // namespace

TEST_CASE("a healthy host has no findings", "[findings]") { CHECK(codes(healthy()).empty()); }

TEST_CASE("a finding is one sentence with its commands, and when to type them", "[findings]") {
    const Finding finding{"x", Severity::error, "it is off", {"look", "mend   # there"}};
    CHECK(sentence_of(finding) == "it is off: `look`, `mend` (there)");
}

TEST_CASE("without a network the two commands to choose from are named", "[findings]") {
    NodeFacts facts = healthy();
    facts.status.network.reset();
    CHECK(codes(facts) == Codes{"no_network"});
    CHECK_THAT(sentence(facts), Catch::Contains("`sudo hearsay network create NAME`") &&
                                    Catch::Contains("`sudo hearsay network join`"));
}

TEST_CASE("a twin is told first, before and after its address is known", "[findings]") {
    NodeFacts facts = alone();
    facts.has_duplicate = true;
    facts.duplicate_ago = 95s;
    CHECK(codes(facts) == Codes{"duplicate_identity", "alone"});
    facts.alone_for.reset();
    CHECK_THAT(sentence(facts), Catch::Contains("at an unknown address") &&
                                    Catch::Contains("in the last 95s") &&
                                    Catch::Contains("rm /var/lib/hearsay/identity"));
    facts.duplicate_ago = 5155ms;
    CHECK_THAT(sentence(facts), Catch::Contains("in the last 6s"));
    facts.duplicate_at = kOther;
    CHECK_THAT(sentence(facts), Catch::Contains("10.0.0.2:4327"));
}

TEST_CASE("being alone is told after a while, and a host without any way to others", "[findings]") {
    NodeFacts facts = alone();
    CHECK_THAT(sentence(facts), Catch::StartsWith("alone for 90s: no other host of the network"));
    config::Config config;
    config.discovery.beacon = false;
    CHECK(codes(facts, config) == Codes{"no_way", "alone"});
    facts.seeds = {{{"alpha", 4327}, {kOther}}};
    CHECK(codes(facts, config) == Codes{"alone"});
    facts.alone_for = 9s;
    CHECK(codes(facts, config).empty());
}

TEST_CASE("another network is a finding only for who is alone", "[findings]") {
    NodeFacts facts = alone();
    facts.discovery.wrong_network = {kOther, 5s};
    CHECK(codes(facts) == Codes{"wrong_network", "alone"});
    facts.discovery.wrong_network->age = 61s;
    CHECK(codes(facts) == Codes{"alone"});
    facts.discovery.wrong_network->age = 5s;
    facts.alone_for.reset();
    CHECK(codes(facts).empty());
}

TEST_CASE("another secret, and no codec in common, are told for ten minutes", "[findings]") {
    NodeFacts facts = healthy();
    facts.discovery.wrong_secret = {kOther, 599s};
    CHECK_THAT(sentence(facts), Catch::Contains("rotated"));
    facts.discovery.wrong_secret->age = 601s;
    CHECK(codes(facts).empty());
    facts.discovery.no_common_codec = {kOther, 599s};
    facts.their_codecs = "protobuf";
    facts.our_codecs = "flatbuffers";
    CHECK_THAT(
        sentence(facts),
        Catch::StartsWith("no link is possible with 10.0.0.2:4327, which "
                          "supports the codec protobuf, while this host supports flatbuffers"));
    // `config show` takes a file, no key.
    CHECK(find_problems(facts, {}).front().commands.front().starts_with(
        "sudo hearsay config show | grep codecs "));
    facts.discovery.no_common_codec->age = 601s;
    CHECK(codes(facts).empty());
}

TEST_CASE("clocks that are off are told with their direction, here and there", "[findings]") {
    NodeFacts facts = healthy();
    facts.snapshot.clock_offset_ms = 999;
    CHECK(codes(facts).empty());
    facts.snapshot.clock_offset_ms = 90'000;
    CHECK_THAT(sentence(facts), Catch::Contains("90s behind") && !Catch::Contains("published"));
    facts.snapshot.clock_offset_ms = -400'000;
    CHECK_THAT(sentence(facts),
               Catch::Contains("7min ahead of its neighbours', which is too far to publish"));
    facts.snapshot.members = {member("b", 2)};
    facts.snapshot.members[0].clock_offset_ms = -400'000;
    CHECK_THAT(sentence(facts), Catch::Contains("of its only neighbour are 7min apart"));
    facts.snapshot.members.clear();
    facts.snapshot.clock_offset_ms.reset();
    facts.discovery.wrong_clock = {kOther, 5s, -3'600'000};
    CHECK_THAT(sentence(facts), Catch::Contains("60min behind this host's"));
}

TEST_CASE("a beacon without an answer is a blocked port, or another one than ours", "[findings]") {
    NodeFacts facts = healthy();
    facts.discovery.heard = {{{}, kOther, 2s, 90s, false, true}};
    CHECK(codes(facts).empty());  // a member all the same
    gossip::HeardSnapshot& heard = facts.discovery.heard[0];
    heard.is_alive = false;
    facts.status.bound = {Endpoint::ipv4(0, 0, 0, 0, 5000)};
    CHECK(codes(facts) == Codes{"port_blocked"});
    CHECK_THAT(sentence(facts), Catch::Contains("udp port 5000 and host 10.0.0.2`"));
    NodeFacts banned = facts;
    banned.keeping.own = gossip::Standing::out;
    CHECK(codes(banned) == Codes{"banned"});
    heard.span = 3s;
    CHECK(codes(facts).empty());
    heard.span = 60s;
    heard.age = 40s;
    CHECK(codes(facts).empty());
}

TEST_CASE("a neighbour on the wire whose beacons do not come means multicast is blocked",
          "[findings]") {
    NodeFacts facts = healthy();
    facts.interfaces.push_back(facts.interfaces[1]);  // a second address
    facts.discovery.ears[0].last_heard = 300s;
    CHECK(codes(facts) == Codes{"multicast_blocked"});
    facts.discovery.ears.clear();
    CHECK(codes(facts) == Codes{"multicast_blocked"});
    config::Config config;
    config.discovery.beacon = false;
    CHECK(codes(facts, config).empty());
    facts.discovery.neighbours[0].age = 20s;  // it may have started just now
    CHECK(codes(facts).empty());
    facts.discovery.neighbours = {{kOther, 0, 90s}};
    CHECK(codes(facts).empty());
    facts.beacon_problem = "cannot receive beacons on interface 2: No buffer space available";
    CHECK(codes(facts) == Codes{"beacons_fail"});
    facts.beacon_problem = "";
    facts.missing_interfaces = {"wlan7"};
    CHECK(codes(facts) == Codes{"no_interface"});
}

TEST_CASE("interfaces that are configured and do not exist are known", "[findings]") {
    config::Discovery discovery;
    discovery.interfaces = {"lo", "hearsay-none"};
    CHECK(missing_interfaces(discovery) == std::vector<std::string>{"hearsay-none"});
    discovery.beacon = false;
    CHECK(missing_interfaces(discovery).empty());
}

TEST_CASE("seeds that are silent or unknown are found", "[findings]") {
    NodeFacts facts = healthy();
    const auto at = [](std::uint8_t last) { return Endpoint::ipv4(10, 0, 0, last, 4327); };
    facts.seeds = {
        {{"a", 4327}, {at(2)}}, {{"b", 4327}, {at(3)}}, {{"c", 4327}, {}}, {{"d", 4327}, {at(4)}}};
    facts.snapshot.links.emplace_back().at = at(2);
    facts.snapshot.candidates = {{at(3), "seed", 2, {}}, {at(4), "seed", 1, {}}};
    CHECK(codes(facts) == Codes{"seed_silent", "seed_unknown"});
}

TEST_CASE("a small receive buffer is advice until datagrams are dropped", "[findings]") {
    NodeFacts facts = healthy();
    facts.status.receive_buffer = 212'992;
    const Finding idle = find_problems(facts, {}).at(0);
    CHECK((idle.is_advice && idle.severity == Severity::notice));
    facts.dropped_lately = 1;
    const Finding dropping = find_problems(facts, {}).at(0);
    CHECK(dropping.code == "receive_buffer");
    CHECK((!dropping.is_advice && dropping.severity == Severity::error));
}

TEST_CASE("each trouble of the host has its finding", "[findings]") {
    NodeFacts facts = healthy();
    facts.status.receive_buffer = 212'992;
    CHECK_THAT(sentence(facts), Catch::Contains("`sudo sysctl -w net.core.rmem_max=4194304 &&"));
    facts = healthy();
    facts.dropped_lately = 17;
    CHECK_THAT(sentence(facts), Catch::Contains("dropped 17 datagrams"));
    facts = healthy();
    facts.disk_problem = "cannot write /x/epoch: No space left on device";
    CHECK_THAT(sentence(facts), Catch::Contains("No space left"));
}

TEST_CASE("what keeps no host from another is a notice, and stands last", "[findings]") {
    NodeFacts facts = healthy();
    facts.status.network_is_open = true;
    CHECK_THAT(sentence(facts), Catch::Contains("anyone on the LAN can join"));
    facts.exposed_network_file = "/x/network";
    facts.status.loop_lag_max = 700ms;
    facts.dropped_lately = 1;
    CHECK(codes(facts) == Codes{"drops", "open_network", "secret_exposed", "late"});
    const auto found = find_problems(facts, {});
    CHECK(found[0].severity == Severity::error);
    for (std::size_t i = 1; i < found.size(); ++i) CHECK(found[i].severity == Severity::notice);
}

TEST_CASE("failed members are named, the first three of them", "[findings]") {
    NodeFacts facts = healthy();
    const auto add = [&](const char* name, std::uint8_t key) {
        facts.snapshot.members.push_back(member(name, key, gossip::MemberState::failed));
    };
    add("a", 1);
    CHECK_THAT(sentence(facts), Catch::StartsWith("a has failed"));
    add("b", 2);
    add("c", 3);
    add("d", 4);
    add("e", 5);
    CHECK_THAT(sentence(facts), Catch::StartsWith("a, b, c and 2 more have failed"));
}

TEST_CASE("a neighbour whose clock is far from the median is odd, unless the median is",
          "[findings]") {
    NodeFacts facts = healthy();
    facts.snapshot.members = {member("a", 1), member("b", 2), member("c", 3), member("d", 4)};
    facts.snapshot.clock_offset_ms = 10;
    facts.snapshot.members[0].clock_offset_ms = 12;
    facts.snapshot.members[1].clock_offset_ms = -2500;
    facts.snapshot.members[2].clock_offset_ms = 1009;  // 999 from the others
    CHECK_THAT(sentence(facts),
               Catch::StartsWith("the clocks of these neighbours are wrong: b by 2.5s behind:"));
    facts.snapshot.clock_offset_ms = -2500;
    CHECK(codes(facts) == Codes{"clock"});
}

TEST_CASE("a shared name is told with who shares it and where", "[findings]") {
    NodeFacts facts = healthy();
    auto self = member("alpha", 200);
    self.is_self = true;
    auto other = member("alpha", 1);
    other.addresses = {Endpoint::ipv4(192, 0, 2, 9, 4327)};
    facts.snapshot.members = {self, other};
    const auto key = [](const auto& each) { return crypto::to_text(each.id).substr(0, 4); };
    CHECK_THAT(sentence(facts),
               Catch::StartsWith("2 members are called alpha: alpha#" + key(self) +
                                 " (this host), alpha#" + key(other) + " at 192.0.2.9:4327"));
    for (std::uint8_t i = 10; i < 26; ++i)
        facts.snapshot.members.push_back(member(std::string(1, static_cast<char>('a' + i / 2)), i));
    REQUIRE(codes(facts).size() == 4);
    CHECK_THAT(find_problems(facts, {}).back().text, Catch::StartsWith("6 more names are shared"));
}

TEST_CASE("losses and lasting limits of bandwidth name the host and the setting", "[findings]") {
    using Catch::Contains;
    NodeFacts facts = healthy();
    facts.snapshot.members = {member("self", 0), member("pi", 1), member("hub", 2)};
    const crypto::NodeId pi = facts.snapshot.members[1].id;
    const crypto::NodeId hub = facts.snapshot.members[2].id;
    gossip::DeliverySnapshot& delivery = facts.snapshot.delivery;
    delivery.slow_hosts = {{pi, hub, 73'000, 9s, false}, {{}, {}, 50'000, 9s, false}};
    delivery.congested_for = 9s;
    CHECK(codes(facts).empty());
    delivery.slow_hosts[0].duration = 10s;
    CHECK_THAT(sentence(facts), Contains("pi (73 kB/s, reported by hub)") &&
                                    Contains("flood.leaf") && !Contains("site_tag"));
    delivery.slow_hosts.push_back({hub, {}, 73'000, 10s, false});
    CHECK_THAT(sentence(facts), Contains("hub (73 kB/s)") && Contains("flood.site_tag"));
    delivery.slow_hosts = {{pi, {}, 9'000, 1s, true}};
    CHECK_THAT(sentence(facts), Contains("no longer waits for pi"));
    delivery.slow_hosts = {{{}, {}, 50'000, 10s, false}};
    delivery.congested_for = 10s;
    CHECK(codes(facts) == Codes{"slow_uplink", "congested"});
    delivery = {};
    delivery.losses = {{pi, 2, 90s}, {hub, 1, 20s}};
    CHECK_THAT(sentence(facts),
               Contains("3 batches of messages from hub, pi") && Contains("20s ago"));
}

TEST_CASE("a leaf without a hub and a host without its site tag are found", "[findings]") {
    NodeFacts facts = healthy();
    facts.snapshot.members = {member("self", 0)};
    config::Config config;
    config.flood.leaf = true;
    facts.snapshot.links.emplace_back().age = 9s;
    CHECK(codes(facts, config).empty());
    facts.snapshot.links[0].age = 10s;
    config.flood.site_tag = "dc";
    CHECK(codes(facts, config) == Codes{"no_site", "no_hub"});
    facts.snapshot.delivery.hubs.emplace_back();
    facts.snapshot.members[0].tags = {{"dc", "x"}};
    CHECK(codes(facts, config).empty());
}

TEST_CASE("hubs are short when they cannot give each leaf two places", "[findings]") {
    const auto codes_with = [](std::size_t hubs, std::size_t leaves) {
        NodeFacts facts = healthy();
        for (std::uint8_t i = 0; i < hubs + leaves; ++i) {
            auto& added = facts.snapshot.members.emplace_back(member("m" + std::to_string(i), i));
            added.is_leaf = i >= hubs;
        }
        CHECK(health_of(find_problems(facts, {})).sentences.empty());  // so `check` exits with 0
        return codes(facts);
    };
    CHECK(codes_with(2, 48).empty());
    CHECK(codes_with(2, 49) == Codes{"few_hubs"});
    CHECK(codes_with(3, 72).empty());
    CHECK(codes_with(1, 48).empty());
    CHECK(codes_with(1, 49) == Codes{"few_hubs"});
}

TEST_CASE("sites are suggested for several busy long links beside a short one", "[findings]") {
    const auto advises = [](std::initializer_list<Duration> round_trips, std::uint64_t bytes,
                            const char* site_tag = "") {
        NodeFacts facts = healthy();
        for (const Duration round_trip : round_trips) {
            gossip::LinkSnapshot& link = facts.snapshot.links.emplace_back();
            link.age = 100s;
            link.rtt_min = round_trip;
            link.bytes_received = bytes;
        }
        config::Config config;
        config.flood.site_tag = site_tag;
        return advice_on_sites(facts.snapshot, config.flood).has_value();
    };
    CHECK(advises({1ms, 30ms, 30ms}, 1'000'000));
    CHECK_FALSE(advises({1ms, 30ms, 30ms}, 1'000'000, "dc"));
    CHECK_FALSE(advises({1ms, 30ms, 30ms}, 50'000));
    CHECK_FALSE(advises({1ms, 1ms, 30ms}, 1'000'000));
    CHECK_FALSE(advises({30ms, 30ms, 30ms}, 1'000'000));
}

TEST_CASE("busy topics with few readers get the line that routes them", "[findings]") {
    gossip::Snapshot snapshot;
    config::Flood flood;
    CHECK_FALSE(advice_on_routes(snapshot, flood));
    snapshot.routing.advice = {{"images", 0, 0}, {"logs.*", 40, 1}, {"telemetry/*", 900, 2}};
    const Finding advice = advice_on_routes(snapshot, flood).value();
    CHECK(advice.code == "not_routed");
    CHECK(health_of({advice}).sentences.empty());
    CHECK_THAT(advice.text, Catch::Contains("telemetry/* (900/s, read by 2 other hosts), "
                                            "logs.* (40/s, read by 1 other host), "
                                            "images (under 1/s, read by no other host)"));

    // What a person gets who pastes the line.
    const auto pasted = [&] {
        const std::string command = advice_on_routes(snapshot, flood).value().commands.at(0);
        const auto loaded = config::load_text(
            "[flood]\n" + command.substr(command.find("routed = ")), "hearsay.toml");
        CHECK(loaded.problems.empty());
        return loaded.config.flood.routed;
    };
    using Patterns = std::vector<std::string>;
    CHECK(pasted() == Patterns{"telemetry/*", "logs.*", "images"});
    flood.routed = {"a\"b\\c", "log*", "telemetry/cpu"};
    CHECK(pasted() == Patterns{"a\"b\\c", "log*", "telemetry/cpu", "telemetry/*", "images"});
    while (flood.routed.size() < config::kLeafTopicsMax)
        flood.routed.push_back("sensors/" + std::to_string(flood.routed.size()));
    const Patterns before = std::exchange(flood.routed, pasted());
    CHECK_FALSE(advice_on_routes(snapshot, flood));
    for (const std::string& pattern : before)
        CHECK(std::ranges::any_of(flood.routed, [&](const std::string& own) {
            return config::glob_covers(own, pattern);
        }));
}

TEST_CASE("living members before 0.6.0 are one error, by the numbers of their version",
          "[findings]") {
    NodeFacts facts = healthy();
    std::uint8_t key = 0;
    for (const std::string version : {"0.1.0", "0.5.12", "0.6.0", "0.10.0", "1.0.0", "interop"})
        facts.snapshot.members.emplace_back(member("v" + version, ++key)).software =
            "hearsay " + version;
    facts.snapshot.members.emplace_back(member("off", ++key, gossip::MemberState::left)).software =
        "hearsay 0.5.0";
    CHECK(codes(facts) == Codes{"too_old"});
    CHECK(find_problems(facts, {}).front().severity == Severity::error);
    CHECK_THAT(sentence(facts), Catch::StartsWith("v0.1.0, v0.5.12 run a release before 0.6.0"));
}

TEST_CASE("a refused host is named as well as it is known, and no firewall is blamed",
          "[findings]") {
    NodeFacts facts = healthy();
    const crypto::NodeId id = member("", 7).id;
    facts.snapshot.refused_hosts = {{id, kOther}};
    facts.discovery.heard = {{id, kOther, 1s, 60s}};
    CHECK_THAT(sentence(facts),
               Catch::StartsWith(crypto::short_text(id) + " at 10.0.0.2:4327 runs a release"));
    facts.remembered_names[id] = "pi";
    CHECK_THAT(sentence(facts), Catch::StartsWith("pi runs a release"));
}

TEST_CASE("a stop names the topics of what it could not send", "[findings]") {
    CHECK(unsent_text({}).empty());
    CHECK(unsent_text({{"alarm", 1}}) ==
          "1 message was not sent, as no other host took it before this one stopped: alarm");
    CHECK(unsent_text({{"alarm", 1}, {"logs", 9}}).starts_with("10 messages were not sent"));
}

TEST_CASE("full tables that can cost messages are shown for ten minutes", "[findings]") {
    NodeFacts facts = healthy();
    facts.snapshot.kept.bytes_max = gossip::KeptUse::kBytesMax;
    facts.has_evicted_streams = facts.has_refused_kept = true;
    CHECK(codes(facts) == Codes{"streams_full"});
    facts.snapshot.kept.bytes = 2 * gossip::KeptUse::kShareBytes;
    CHECK(codes(facts) == Codes{"streams_full", "kept_refused"});
    RecentRise rise;
    rise.sample(1, Instant(1min));
    rise.sample(1, Instant(5min));
    CHECK(rise.has_risen(Instant(10min)));
    CHECK_FALSE(rise.has_risen(Instant(11min)));
}
