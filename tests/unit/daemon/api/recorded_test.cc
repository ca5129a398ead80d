// The replies that several programs read, for one fixed state in which every list has an entry.
// tests/e2e/command/replies_test.py serves the same file to the command.
// HEARSAY_RECORD=1 writes it anew.
#include <fstream>
#include <sstream>

#include "config/text/endpoint.h"
#include "config/text/range.h"
#include "tests/catch.h"
#include "tests/support/paths.h"
#include "tests/unit/daemon/api/fixture.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kRecordedMs = 1'769'850'000'250;

crypto::NodeId recorded_key(std::uint8_t number) {
    crypto::NodeId id;
    id.bytes.fill(number);
    return id;
}

Endpoint recorded_address(int number) {
    return *config::parse_endpoint("192.0.2." + std::to_string(number) + ":7947");
}

void fill_members(gossip::Snapshot& snapshot) {
    const std::array names{"alpha", "beta", "gamma", "delta"};
    for (std::uint8_t i = 0; i < 4; ++i) {
        gossip::MemberSnapshot& member = snapshot.members.emplace_back();
        member.id = recorded_key(i + 1);
        member.name = names[i];
        member.state = static_cast<gossip::MemberState>(i);
        member.is_self = i == 0;
        member.is_linked = member.is_leaf = i == 1;
        member.addresses = {recorded_address(i + 1)};
        member.tags = {{"app", i < 2 ? "web" : "db"}, {"note", "a \"b\" ü"}};
        member.software = "0.3.0";
        member.epoch = 40U + i;
        member.age = 90s + 250us;
        member.last_heard = 500ms;
    }
    snapshot.members[1].rtt = 50us;
    snapshot.members[1].clock_offset_ms = -12;
    snapshot.links = {{recorded_key(2), "beta", recorded_address(2), true, "flatbuffers", 1472, 80s,
                       20ms, 50us, -12, 101, 102, 103'000, 104'000, 5, 6, 7, true, true}};
    snapshot.candidates = {{recorded_address(9), "seed", 3, 4500ms}};
}

void fill_figures(gossip::Snapshot& snapshot) {
    snapshot.scan = {{*config::parse_range("192.0.2.0/24")}, 254, 200, 3, 1, false, 30s};
    snapshot.batches_stored = 11;
    snapshot.bytes_stored = 12;
    snapshot.streams = 13;
    snapshot.dedup_entries = 14;
    snapshot.verifications_pending = 15;
    snapshot.clock_offset_ms = -12;
    snapshot.kept.messages = 2;
    snapshot.kept.bytes = 3000;
    snapshot.kept.bytes_max = 4'000'000;
    snapshot.kept.own_messages = 1;
    snapshot.kept.own_bytes = 1000;
    snapshot.waiting = {gossip::WaitingSnapshot::Reason::link,
                        recorded_key(2),
                        {{"logs", 21, 2200, 3s}},
                        24'000,
                        1500ms};
    snapshot.delivery = {{{recorded_key(3), 8, 9s}},
                         {{recorded_key(2), recorded_key(2), 65'000, 12s, false}},
                         2500ms,
                         {recorded_key(2)}};
}

void fill_rules(gossip::KeepingSnapshot& keeping) {
    using enum gossip::Standing;
    using gossip::DecidedBy;
    using gossip::HasSecret;
    keeping.keeper = recorded_key(9);
    keeping.is_proven = keeping.is_keeper = keeping.is_closed = keeping.has_compared = true;
    keeping.needs_recovery_line = true;
    keeping.hosts = {{recorded_key(1),
                      "alpha",
                      in,
                      DecidedBy::keeper,
                      0,
                      {"ops"},
                      true,
                      true,
                      false,
                      HasSecret::same,
                      "alpha"},
                     {recorded_key(2),
                      "beta",
                      in,
                      DecidedBy::person,
                      kRecordedMs,
                      {"ops", "web"},
                      false,
                      true,
                      false,
                      HasSecret::no,
                      "beta"},
                     {recorded_key(3), "gamma", in, DecidedBy::invitation, kRecordedMs, {}},
                     {recorded_key(5), "", waiting, DecidedBy::nobody, 0, {}},
                     {recorded_key(6), "thief", out, DecidedBy::person, kRecordedMs, {}}};
    keeping.rules = {{"deploy/*", {"ops"}}};
    keeping.invitations = {{recorded_key(7), {"web"}, kRecordedMs, kRecordedMs + 86'400'000, true}};
    keeping.claims = {{recorded_key(8), {recorded_key(2)}}};
}

void fill_node(FakeTarget& target, Now now) {
    NodeStatus& status = target.node_status;
    status.id = target.node_snapshot.self = recorded_key(1);
    status.name = "alpha";
    status.version = "0.3.0";
    status.bound = {recorded_address(1)};
    status.network = "home";
    status.network_id = "0123456789abcdef";
    status.network_secrets = 2;
    status.started = now.monotonic - 900s;
    status.started_wall = {kRecordedMs};
    status.receive_buffer = 16;
    status.receive_dropped = 17;
    status.loop_lag_max = 1800us;
    status.sockets.send_dropped = 18;
    status.sockets.send_failed = 19;
    target.configuration.flood.leaf = true;
    target.configuration.flood.topics = {"alarm/*"};
    target.node_trust = {true, "bob"};
    fill_members(target.node_snapshot);
    fill_figures(target.node_snapshot);
    fill_rules(target.node_keeping);
    target.node_facts.keeping = target.node_keeping;
    target.remembered = {{target.node_snapshot.members[2], true}};
    target.remembered[0].member.id = recorded_key(10);
    target.remembered[0].member.name = "beta";
    target.remembered[0].member.tags = {{"app", "web"}};
    target.own_values["color"] = {recorded_key(2), "color",         "blue\n", 1,
                                  kRecordedMs,     kRecordedMs + 5, true,     true};
}

}  // namespace

TEST_CASE("replies are byte for byte those that were recorded") {
    Fixture f;
    Conversation root{f.hub, Peer{0, 0, {}}};
    fill_node(f.target, f.now);
    gossip::KeptMessage message{{}, recorded_key(1), 40, 1, kRecordedMs, 86'400'000, "alpha",
                                "news", {}, bytes_of("hello")};
    message.letter.to = {"app=db"};
    message.letter.user = "ann";
    f.target.node_kept = {{&message, false, false, true}};
    f.hub.sample_rates();
    f.now.monotonic += 3s;
    f.target.node_snapshot.counters.add(gossip::Counter::bytes_sent, 1000);
    f.target.node_snapshot.counters.add(gossip::Counter::refused_bad_ack, 4);
    const auto ask = [&](const std::string& request) {
        root.resume();
        root.receive(bytes_of(request + "\n"));
        return f.take(root);
    };
    ask(R"({"op":"health.report","name":"files","key":"1","problems":["full: no room"]})");
    ask(R"({"op":"run.record","run":"abcdef","command":["echo","a b"],"to":["beta"],"hosts":[")" +
        crypto::to_text(recorded_key(2)) +
        R"("],"labels":["beta"],"state":"failed","exit":3,"why":"ended with 3"})");

    std::string replies;
    for (const char* const request :
         {R"({"op":"status"})", R"({"op":"members"})", R"({"op":"links"})",
          R"({"op":"network.rules"})", R"({"op":"network.keeper"})", R"({"op":"network.show"})",
          R"({"op":"get"})", R"({"op":"kept","payloads":true})",
          R"({"op":"select","to":["app=web","app=new"],"lifetime":7200})",
          R"({"op":"recipients","to":["@ops"]})", R"({"op":"runs"})",
          R"({"op":"runs","run":"abcdef","payloads":true})"})
        replies += std::string(request) + "\n" + ask(request);
    gossip::Delivery delivery;
    delivery.topic = "news";
    delivery.payload = bytes_of("hello");
    f.hub.handle_delivery(delivery);
    replies += R"({"op":"topics"})"
               "\n" +
               ask(R"({"op":"topics"})");
    // The capacity of a buffer depends on the standard library.
    const std::size_t memory = replies.find(R"("memory":)");
    replies.replace(memory, replies.find(',', memory) - memory, R"("memory":4096)");

    const std::string path = vector_path("api/replies.txt");
    if (std::getenv("HEARSAY_RECORD") != nullptr) std::ofstream(path) << replies;
    std::ifstream recorded(path);
    std::istringstream now(replies);
    for (std::string expected, line; std::getline(now, line);) {
        std::getline(recorded, expected);
        CHECK(line == expected);
    }
}

}  // namespace hearsay::host
