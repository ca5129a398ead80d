#include "daemon/messaging/hosts/labels.h"

#include "daemon/messaging/hosts/members.h"
#include "tests/catch.h"

namespace hearsay::host {
namespace {

gossip::MemberSnapshot member(const std::string& name, std::uint8_t first,
                              gossip::MemberState state = gossip::MemberState::alive) {
    gossip::MemberSnapshot result;
    result.id.bytes[0] = first;
    result.name = name;
    result.state = state;
    return result;
}

gossip::Snapshot snapshot_of(std::vector<gossip::MemberSnapshot> members) {
    gossip::Snapshot snapshot;
    snapshot.members = std::move(members);
    return snapshot;
}

std::string key(const gossip::MemberSnapshot& member, std::size_t size) {
    return crypto::to_text(member.id).substr(0, size);
}

}  // namespace

TEST_CASE("a name nobody shares is its own label") {
    const auto snapshot = snapshot_of({member("alpha", 1), member("beta", 2), member("", 3)});
    const auto labels = labels_of(snapshot);
    CHECK(labels.at(snapshot.members[0].id) == "alpha");
    CHECK(labels.at(snapshot.members[1].id) == "beta");
    CHECK(labels.at(snapshot.members[2].id).empty());
}

TEST_CASE("members of one name are told apart by four characters of their keys") {
    const auto snapshot = snapshot_of({member("alpha", 1), member("alpha", 200), member("x", 3)});
    const auto labels = labels_of(snapshot);
    CHECK(labels.at(snapshot.members[0].id) == "alpha#" + key(snapshot.members[0], 4));
    CHECK(labels.at(snapshot.members[1].id) == "alpha#" + key(snapshot.members[1], 4));
    CHECK(labels.at(snapshot.members[2].id) == "x");
}

TEST_CASE("keys that begin alike are shown for as long as they do") {
    auto one = member("alpha", 7);
    auto other = member("alpha", 7);
    one.id.bytes[4] = 1;
    other.id.bytes[4] = 200;
    const auto labels = labels_of(snapshot_of({one, other}));
    CHECK(labels.at(one.id) != labels.at(other.id));
    CHECK(labels.at(one.id) == "alpha#" + key(one, labels.at(one.id).size() - 6));
    CHECK(labels.at(one.id).size() > std::string("alpha#1234").size());
}

TEST_CASE("a failed member keeps its label but does not share its name any more") {
    const auto snapshot =
        snapshot_of({member("alpha", 1), member("alpha", 200, gossip::MemberState::failed)});
    CHECK(labels_of(snapshot).at(snapshot.members[0].id).starts_with("alpha#"));
    CHECK(find_shared_names(snapshot).empty());
}

TEST_CASE("names that several living members share are found, self first") {
    auto self = member("alpha", 200);
    self.is_self = true;
    const auto shared =
        find_shared_names(snapshot_of({self, member("alpha", 1), member("beta", 2),
                                       member("alpha", 3, gossip::MemberState::suspect)}));
    REQUIRE(shared.size() == 1);
    CHECK(shared[0].name == "alpha");
    REQUIRE(shared[0].members.size() == 3);
    CHECK(shared[0].members[0] == self.id);
}

TEST_CASE("a member is found by whatever people call its host") {
    auto beta = member("beta", 1);
    beta.addresses = {Endpoint::ipv4(192, 0, 2, 9, 4327)};
    const auto gamma = member("gamma.example.org", 2);
    const auto snapshot = snapshot_of({beta, gamma, member("Beta2", 3), member("beta2", 4)});
    const auto found = [&](const char* text) {
        crypto::NodeId id;
        INFO(text);
        CHECK_FALSE(find_member(snapshot, text, id));
        return id;
    };
    for (const char* const text :
         {"BETA", "beta.example.org", "beta.", "192.0.2.9", "192.0.2.9:4327"})
        CHECK(found(text) == beta.id);
    for (const char* const text : {"gamma", "Gamma.Example.org."}) CHECK(found(text) == gamma.id);
    CHECK(found("beta2") == snapshot.members[3].id);  // as it is written comes first
    crypto::NodeId id;
    CHECK(find_member(snapshot, "BETA2", id)->code == "ambiguous_member");
    for (const char* const text : {"gamma.example.net", "192.0.2.8", "192.0.2.9:1", "bet", "."})
        CHECK(find_member(snapshot, text, id)->code == "no_such_member");
}

TEST_CASE("the host that lives is meant, not the member it was before it was installed anew") {
    const auto gone = member("alpha", 1, gossip::MemberState::failed);
    const auto snapshot = snapshot_of({gone, member("alpha", 2)});
    crypto::NodeId id;
    CHECK_FALSE(find_member(snapshot, "alpha", id));
    CHECK(id == snapshot.members[1].id);
    CHECK_FALSE(find_member(snapshot, labels_of(snapshot).at(gone.id), id));
    CHECK(id == gone.id);
}

TEST_CASE("a member is found by the label it is shown with") {
    const auto snapshot = snapshot_of({member("alpha", 1), member("alpha", 200)});
    crypto::NodeId id;
    for (const auto& wanted : snapshot.members) {
        CHECK_FALSE(find_member(snapshot, labels_of(snapshot).at(wanted.id), id));
        CHECK(id == wanted.id);
    }
    CHECK(find_member(snapshot, "alpha", id)->code == "ambiguous_member");
    CHECK(find_member(snapshot, "alpha#", id)->code == "no_such_member");
    CHECK(find_member(snapshot, "#" + key(snapshot.members[0], 4), id)->code == "no_such_member");
    CHECK(find_member(snapshot, "beta#" + key(snapshot.members[0], 4), id)->code ==
          "no_such_member");
}

}  // namespace hearsay::host
