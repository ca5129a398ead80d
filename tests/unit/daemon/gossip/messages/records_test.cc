#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

// What becomes of presences and accusations in the flood.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::Batch;
using ground::kEpoch;
using ground::only;
using ground::Stage;

// Linked with 2, 3 and 4; 5 is a member.
struct Scene : Stage {
    Scene() {
        add_member(5);
        for (const unsigned number : {2U, 3U, 4U}) add_link(number);
        collect();
    }
    std::vector<wire::Chunk> chunks_to(unsigned number, Duration elapsed = 0s) {
        return only<wire::Chunk>(flush_to(number, after(elapsed)));
    }
    Author author{5};
};

TEST_CASE("a presence is believed, kept and passed on once", "[flood]") {
    Scene scene;
    const Author newcomer(8);
    const Batch batch = newcomer.presence(1, 1, {"eight", "", {ground::place(8)}, {}});
    scene.receive_and_check(2, batch.chunk(), after(0s));
    REQUIRE(scene.membership.find(newcomer.id()) != nullptr);
    CHECK(scene.membership.find(newcomer.id())->presence().name == "eight");
    CHECK(scene.records.find(newcomer.id())->uid == batch.uid);
    CHECK(scene.put.count(EventKind::member_joined) == 2);  // with 5
    CHECK(scene.chunks_to(4).size() == 1);
    scene.receive_and_check(3, batch.chunk(), after(0s));
    CHECK(scene.chunks_to(4).empty());
    CHECK(scene.put.deliveries.empty());
}

TEST_CASE("a record can be sent long after it has left the store", "[flood]") {
    Scene scene;
    scene.intake.handle_timeout(after(100s).monotonic);
    REQUIRE(scene.store.size() == 0);
    const Record& record = *scene.records.find(scene.author.id());
    const std::array members{scene.author.id()};
    wire::Want want;
    want.records = members;
    scene.repair.handle_want(scene.link(3), want, after(100s).monotonic);
    const auto chunks = scene.chunks_to(3, 100s);
    REQUIRE(chunks.size() == 1);
    CHECK(chunks[0].header.kind == wire::Kind::presence);
    CHECK(chunks[0].signature == record.signature);
    // Once it has lapsed it is not sent, as the neighbour would take it as vouched for.
    scene.acknowledge(3, after(100s));
    scene.repair.handle_want(scene.link(3), want, after(1h).monotonic);
    CHECK(scene.chunks_to(3, 1h).empty());
    scene.check_invariants();
}

TEST_CASE("who has told an accusation is not sent it", "[flood]") {
    Scene scene;
    scene.add_member(7);
    scene.chunks_to(4);
    const Suspect suspect{ground::node_of(7), kEpoch,
                          scene.membership.find(ground::node_of(7))->version};
    const Batch first = Author(11).suspect(1, suspect);
    scene.receive_and_check(2, first.chunk(), after(0s));
    scene.receive_and_check(2, Author(12).suspect(1, suspect).chunk(), after(0s));
    scene.receive(4, first.chunk(), after(0s));
    const auto sent = scene.chunks_to(4);
    REQUIRE(sent.size() == 1);
    CHECK(sent[0].header.publisher == ground::node_of(12));
}

TEST_CASE("who links again is told the accusations of the last seconds", "[flood]") {
    Scene scene;
    const Bytes body = encode_suspect({ground::node_of(3), kEpoch, 1});
    const Batch batch = scene.author.record(wire::Kind::suspect, kEpoch, 1, body);
    scene.receive_and_check(2, batch.chunk(), after(0s));
    scene.spread.handle_link_up(scene.add_link(9, after(9s)));
    const auto told = scene.chunks_to(9, 9s);
    REQUIRE(told.size() == 1);
    CHECK(told[0].signature == batch.signature);
    scene.spread.handle_link_up(scene.link(2));
    CHECK(scene.chunks_to(2, 9s).empty());  // it told us
    scene.intake.handle_timeout(after(10s).monotonic);
    scene.spread.handle_link_up(scene.add_link(10, after(10s)));
    CHECK(scene.chunks_to(10, 10s).empty());
}

TEST_CASE("of very many accusations the newest are told", "[flood]") {
    Scene scene;
    for (std::uint64_t i = 1; i <= Spread::kAccusationsMax + 1; ++i)
        scene.intake.publish_record({wire::Kind::suspect, kEpoch, i,
                                    encode_suspect({ground::node_of(3), kEpoch, i}), true, 10'000},
                                   after(0s));
    Link& link = scene.add_link(9);
    scene.spread.handle_link_up(link);
    CHECK(link.chunks_queued() == Spread::kAccusationsMax);
}

}  // namespace
}  // namespace hearsay::gossip
