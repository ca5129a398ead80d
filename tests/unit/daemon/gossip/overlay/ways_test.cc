#include "daemon/gossip/overlay/ways.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip {
namespace {

Endpoint on_lan(std::uint8_t host) { return Endpoint::ipv4(192, 168, 56, host, 4327); }
Endpoint on_bridge(std::uint8_t subnet) { return Endpoint::ipv4(172, subnet, 0, 1, 4327); }

// Node 1, whose first interface is a container bridge that no other host has.
struct Multihomed {
    Multihomed() : ground(1, {}), membership(ground.core, records, ground::kStart) {
        membership.own().set_addresses({on_bridge(18), on_lan(1)}, ground::kStart);
    }

    void add(unsigned number, std::vector<Endpoint> addresses) {
        Presence said;
        said.addresses = std::move(addresses);
        const ground::Batch presence = ground::Author(number).presence(ground::kEpoch, 1, said);
        REQUIRE(membership.accept({presence.header, presence.uid, presence.signature,
                                   presence.built.root, presence.built.body},
                                  ground::after({})));
    }
    void link(unsigned number, const Endpoint& at) {
        membership.handle_link_up(ground::node_of(number), number, at, ground::kStart);
    }
    void unlink(unsigned number) {
        membership.handle_link_down(ground::node_of(number), number, false, ground::kStart);
    }
    Endpoint own_address() const { return Ways(membership).to_self().at(0); }
    Endpoint address_of(unsigned number) const {
        return Ways(membership).to(membership.all().at(ground::node_of(number))).at(0);
    }

    ground::Ground ground;
    Records records;
    Membership membership;
};

TEST_CASE("addresses keep their order when the last link closes", "[ways]") {
    Multihomed node;
    // The bridges share a /24, so only the link tells which subnet leads anywhere.
    node.add(2, {on_lan(2)});
    node.add(3, {Endpoint::ipv4(172, 18, 0, 3, 4327), on_lan(3)});
    node.link(2, on_lan(2));
    CHECK(node.own_address() == on_lan(1));
    CHECK(node.address_of(3) == on_lan(3));
    node.unlink(2);
    CHECK(node.own_address() == on_lan(1));
    CHECK(node.address_of(3) == on_lan(3));
}

TEST_CASE("before any member was reached, a subnet with other members comes first", "[ways]") {
    Multihomed node;
    CHECK(node.own_address() == on_bridge(18));
    node.add(2, {on_bridge(19), Endpoint::ipv4(172, 19, 0, 2, 4327), on_lan(2)});
    CHECK(node.own_address() == on_lan(1));
    CHECK(node.address_of(2) == on_lan(2));
}

TEST_CASE("an open link counts more than a closed one", "[ways]") {
    Multihomed node;
    const Endpoint container = Endpoint::ipv4(172, 18, 0, 2, 4327);
    node.add(2, {container});
    node.link(2, container);
    node.unlink(2);
    CHECK(node.own_address() == on_bridge(18));
    node.add(3, {on_lan(3)});
    node.link(3, on_lan(3));
    CHECK(node.own_address() == on_lan(1));
}

}  // namespace
}  // namespace hearsay::gossip
