#include "daemon/node/node.h"

#include <fstream>

#include "crypto/network.h"
#include "crypto/random.h"
#include "daemon/loop/loop.h"
#include "daemon/node/findings.h"
#include "os/log.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

using namespace hearsay;
using namespace hearsay::host;
using namespace std::chrono_literals;

namespace {

// A node on loopback that sends no beacons.
struct Fixture {
    Fixture() {
        REQUIRE(crypto::initialise());
        config.node.state_dir = folder / "state";
        config.node.name = "alpha";
        config.listen.addresses = {"127.0.0.1"};
        config.listen.port = 0;
        config.discovery.beacon = false;
        config.log.level = config::LogLevel::error;
        open();
    }
    void open() {
        node.reset();
        node = std::make_unique<Node>(loop, config, folder / "hearsay.toml");
    }
    void write_config(const std::string& text) {
        std::ofstream(folder / "hearsay.toml")
            << "[node]\nname = \"alpha\"\nstate_dir = \"" << config.node.state_dir
            << "\"\n[listen]\naddresses = [\"127.0.0.1\"]\nport = 0\n[log]\nlevel = \"error\"\n"
            << text;
    }

    TemporaryFolder folder;
    config::Config config;
    Loop loop;
    std::unique_ptr<Node> node;
};

std::string open_token(const std::string& name) {
    return crypto::encode_token(crypto::Network::open(name));
}

}  // namespace

TEST_CASE("a fresh node is in no network and says what to do", "[host][node]") {
    Fixture f;
    const NodeStatus status = f.node->status();
    REQUIRE(status.name == "alpha");
    REQUIRE_FALSE(status.network);
    REQUIRE(status.bound.size() == 1);
    REQUIRE(status.bound[0].port != 0);
    const auto findings = find_problems(f.node->facts(), f.node->config());
    REQUIRE(findings.at(0).code == "no_network");
    REQUIRE(f.node->summary() == "in no network");
}

TEST_CASE("without a network a snapshot has only self", "[host][node]") {
    Fixture f;
    const auto snapshot = f.node->snapshot();
    REQUIRE(snapshot.members.size() == 1);
    REQUIRE(snapshot.members[0].is_self);
    REQUIRE(snapshot.members[0].name == "alpha");
    REQUIRE(snapshot.links.empty());
}

TEST_CASE("without a network every command that needs one says so", "[host][node]") {
    Fixture f;
    gossip::PublishTicket ticket = 0;
    const auto refusal = f.node->publish("t", bytes_of("x"), {}, ticket);
    REQUIRE(refusal);
    REQUIRE(refusal == refusals::kNoNetwork);
    REQUIRE(f.node->connect({"127.0.0.1", 1}) == refusals::kNoNetwork);
    REQUIRE(f.node->disconnect({}) == refusals::kNoNetwork);
    REQUIRE(f.node->leave_network() == refusals::kNoNetwork);
    REQUIRE(f.node->rotate_network(Node::Rotation::add) == refusals::kNoNetwork);
    REQUIRE(f.node->network_token().error() == refusals::kNoNetwork);
}

TEST_CASE("addresses that lead nowhere are refused when they are given", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    const std::uint16_t port = f.node->status().bound.at(0).port;
    REQUIRE(f.node->connect({"127.0.0.1", port}) == refusals::kOwnAddress);
    REQUIRE_FALSE(f.node->connect({"127.0.0.2", port}));
    REQUIRE(f.node->connect({"fe80::1", 4327}) == refusals::kNoScope);
    REQUIRE(f.node->connect({"224.0.0.1", 4327}) == refusals::kBadAddress);
}

TEST_CASE("a network that was created is there after a restart", "[host][node]") {
    Fixture f;
    const auto id = f.node->status().id;
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    const std::string token = *f.node->network_token();
    REQUIRE(f.node->status().network == "office");
    f.open();
    REQUIRE(f.node->status().network == "office");
    REQUIRE(*f.node->network_token() == token);
    REQUIRE(f.node->status().id == id);
}

TEST_CASE("names of networks are checked", "[host][node]") {
    Fixture f;
    REQUIRE(f.node->create_network("Not A Name", {}, "") == refusals::kBadName);
    REQUIRE(f.node->open_network("") == refusals::kBadName);
    REQUIRE_FALSE(f.node->status().network);
}

TEST_CASE("a node joins by token, once", "[host][node]") {
    Fixture f;
    REQUIRE(f.node->join_network("hearsay1-nonsense", {}) == refusals::kBadToken);
    REQUIRE_FALSE(f.node->join_network(open_token("fair"), {}));
    REQUIRE(f.node->status().network == "fair");
    REQUIRE(f.node->status().network_is_open);
    REQUIRE(f.node->join_network(open_token("other"), {}) == refusals::kAlreadyInNetwork);
    REQUIRE(f.node->create_network("other", {}, "") == refusals::kAlreadyInNetwork);
    REQUIRE(f.node->status().network == "fair");
}

TEST_CASE("a network's secrets rotate step by step", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    const std::string first = *f.node->network_token();
    REQUIRE(f.node->rotate_network(Node::Rotation::promote) == refusals::kNoSecondSecret);
    REQUIRE_FALSE(f.node->rotate_network(Node::Rotation::add));
    REQUIRE(f.node->status().network_secrets == 2);
    REQUIRE_FALSE(f.node->rotate_network(Node::Rotation::add));
    REQUIRE(f.node->rotate_network(Node::Rotation::add) == refusals::kTooManySecrets);
    REQUIRE_FALSE(f.node->rotate_network(Node::Rotation::promote));
    REQUIRE_FALSE(f.node->rotate_network(Node::Rotation::finish));
    REQUIRE(f.node->status().network_secrets == 1);
    REQUIRE(*f.node->network_token() != first);
}

TEST_CASE("a rotated token is taken by a node of the same network", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    const std::string first = *f.node->network_token();
    REQUIRE_FALSE(f.node->rotate_network(Node::Rotation::add));
    REQUIRE_FALSE(f.node->join_network(first, {}));
    REQUIRE(f.node->status().network_secrets == 1);
}

TEST_CASE("an open network's secret cannot be rotated", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->open_network("fair"));
    REQUIRE(f.node->rotate_network(Node::Rotation::add) == refusals::kNetworkIsOpen);
}

TEST_CASE("while a network is being left it takes nothing more", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    REQUIRE_FALSE(f.node->leave_network());
    gossip::PublishTicket ticket = 0;
    REQUIRE(f.node->publish("t", bytes_of("x"), {}, ticket) == refusals::kNoNetwork);
    REQUIRE(f.node->connect({"127.0.0.1", 1}) == refusals::kNoNetwork);
}

TEST_CASE("a network that was left is gone, and another can be entered", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->open_network("fair"));
    REQUIRE_FALSE(f.node->leave_network());
    REQUIRE_FALSE(f.node->status().network);
    REQUIRE(f.node->open_network("other") == refusals::kLeavingNetwork);
    while (f.node->open_network("other") == refusals::kLeavingNetwork) f.loop.run_once();
    REQUIRE(f.node->status().network == "other");
    REQUIRE_FALSE(std::filesystem::exists(f.folder / "state/settled"));
}

TEST_CASE("a stop saves what was settled and ends the loop", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->open_network("fair"));
    f.node->stop();
    f.loop.run();  // would hang
    REQUIRE(std::filesystem::exists(f.folder / "state/settled"));
    REQUIRE(std::filesystem::exists(f.folder / "state/members"));
    f.open();  // read, and gone
    REQUIRE_FALSE(std::filesystem::exists(f.folder / "state/settled"));
}

TEST_CASE("a stop without a network ends the loop at once", "[host][node]") {
    Fixture f;
    f.node->stop();
    f.loop.run();
    REQUIRE_FALSE(std::filesystem::exists(f.folder / "state/settled"));
}

TEST_CASE("when its state cannot be written a network is not entered", "[host][node]") {
    Fixture f;
    std::filesystem::create_directories(f.folder / "state/network.new/occupied");
    REQUIRE(f.node->create_network("office", {}, "") == refusals::kCannotWriteState);
    REQUIRE_FALSE(f.node->status().network);
}

TEST_CASE("a full disk does not keep a node from its network", "[host][node]") {
    Fixture f;
    std::filesystem::create_directories(f.folder / "state/epoch.new/occupied");
    std::filesystem::create_directories(f.folder / "state/members.new/occupied");
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    const auto findings = find_problems(f.node->facts(), f.node->config());
    REQUIRE(std::any_of(findings.begin(), findings.end(), [](const Finding& finding) {
        return finding.code == "disk" && finding.text.find("/epoch") != std::string::npos;
    }));
}

TEST_CASE("a reload changes what can change and names what cannot", "[host][node]") {
    Fixture f;
    f.write_config(
        "[discovery]\nbeacon = false\n[flood]\nlifetime = \"5s\"\n[limits]\nlinks = 3\n");
    const ReloadResult result = f.node->reload();
    REQUIRE(result.is_ok);
    REQUIRE(result.changed == std::vector<std::string>{"flood.lifetime"});
    REQUIRE(result.needs_restart == std::vector<std::string>{"limits.links"});
    REQUIRE(f.node->config().flood.lifetime == 5s);
    REQUIRE(f.node->config().limits.links == 64);
}

TEST_CASE("a bad file changes nothing and tells every problem", "[host][node]") {
    Fixture f;
    f.write_config("[flood]\nlifetime = \"5\"\n[limits]\nlinks = 0\n");
    const ReloadResult result = f.node->reload();
    REQUIRE_FALSE(result.is_ok);
    REQUIRE(result.problems.size() == 2);
    REQUIRE(f.node->config().flood.lifetime == 60s);
}

TEST_CASE("a file that has gone changes nothing", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->reload().is_ok);
    REQUIRE(f.node->config().node.name == "alpha");
}

TEST_CASE("persistent tags outlast a reload with other tags", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->set_tags({{"role", "db"}}, {{"role", "db"}}));
    f.write_config("[node.tags]\nrole = \"web\"\nsite = \"a\"\n");
    REQUIRE(f.node->reload().is_ok);
    REQUIRE(f.node->tags() == std::vector<config::Tag>{{"role", "db"}, {"site", "a"}});
}

TEST_CASE("tags that are set without a network are there when one is entered", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->set_tags({{"role", "db"}}, {}));
    REQUIRE(f.node->snapshot().members[0].tags == f.node->tags());
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    REQUIRE(f.node->snapshot().members[0].tags == f.node->tags());
}

TEST_CASE("tags beyond what a presence carries are refused whole", "[host][node]") {
    Fixture f;
    std::vector<config::Tag> tags;
    for (int i = 0; i < 5; ++i) tags.push_back({"k" + std::to_string(i), std::string(128, 'v')});
    REQUIRE(f.node->set_tags(tags, {}) == refusals::kTagsTooLarge);
    REQUIRE(f.node->tags().empty());
    tags.pop_back();
    REQUIRE_FALSE(f.node->set_tags(tags, {}));
}

TEST_CASE("who is no neighbour cannot be pinged", "[host][node]") {
    Fixture f;
    REQUIRE_FALSE(f.node->ping({}));
    REQUIRE_FALSE(f.node->create_network("office", {}, ""));
    REQUIRE_FALSE(f.node->ping({}));
}
