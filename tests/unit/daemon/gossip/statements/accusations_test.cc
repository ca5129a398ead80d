#include "daemon/gossip/statements/membership/membership.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

// Accusations, refutations and failures, as node 1 sees them.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::Batch;
using ground::kEpoch;
using ground::kStart;
using ground::node_of;
using ground::place;

// Members 2 to `last`, all unlinked.
struct Scene {
    explicit Scene(unsigned last = 8) : membership(ground.core, records, kStart) {
        for (unsigned i = 2; i <= last; ++i) accept(Author(i).presence(kEpoch, 1));
        membership.handle_timeout(kStart);
        membership.take_publications();
        ground.take();
    }
    void accept(const Batch& batch, Duration now = 0s) {
        REQUIRE(membership.accept({batch.header, batch.uid, batch.signature, batch.built.root,
                                   batch.built.body},
                                  after(now)));
        membership.check_invariants();
    }
    void accuse(unsigned accuser, unsigned target, Duration now = 0s, std::uint64_t version = 1) {
        accept(Author(accuser).suspect(++number, {node_of(target), kEpoch, version}), now);
    }
    // A link to `target` goes silent here.
    void lose(unsigned target, Duration now = 0s) {
        membership.handle_link_up(node_of(target), target % gossip::kLinksMax, place(target),
                                  kStart + now - 2s);
        membership.handle_link_down(node_of(target), target % gossip::kLinksMax, true,
                                    kStart + now);
    }
    void timeout(Duration now) { membership.handle_timeout(kStart + now); }
    MemberState state(unsigned target) { return membership.find(node_of(target))->state; }
    // What is published, but for refreshes.
    std::vector<Publication> news() {
        std::vector<Publication> result = membership.take_publications();
        std::erase_if(result, [](const Publication& one) { return !one.is_news; });
        return result;
    }

    ground::Ground ground;
    Records records;
    Membership membership;
    std::uint64_t number = 0;
};

TEST_CASE("a silent link is an accusation of the state the member was in", "[suspicion]") {
    Scene scene;
    scene.lose(2);
    const auto publications = scene.news();
    REQUIRE(publications.size() == 1);
    CHECK(publications[0].kind == wire::Kind::suspect);
    const auto suspect = decode_suspect(publications[0].body);
    REQUIRE(suspect);
    CHECK(suspect->target == node_of(2));
    CHECK(suspect->epoch == kEpoch);
    CHECK(suspect->version == 1);
    CHECK(scene.state(2) == MemberState::suspect);
    const ground::Put put = scene.ground.take();
    const Event* event = put.find(EventKind::member_suspected);
    REQUIRE(event != nullptr);
    CHECK(event->member == node_of(2));
    CHECK(event->other == node_of(1));
    CHECK(scene.membership.alive_count() == 8);  // suspects still live
}

TEST_CASE("a link closed in order accuses nobody", "[suspicion]") {
    Scene scene;
    scene.membership.handle_link_up(node_of(2), 2, place(2), kStart);
    scene.membership.handle_link_down(node_of(2), 2, false, kStart);
    CHECK(scene.news().empty());
    CHECK(scene.state(2) == MemberState::alive);
}

TEST_CASE("one accuser is not believed for 3 s", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.timeout(2'999ms);
    CHECK(scene.state(2) == MemberState::suspect);
    CHECK(scene.membership.next_deadline() == kStart + 3s);
    scene.timeout(3s);
    CHECK(scene.state(2) == MemberState::failed);
    const ground::Put put = scene.ground.take();
    const Event* event = put.find(EventKind::member_failed);
    REQUIRE(event != nullptr);
    CHECK(event->other == node_of(3));
    CHECK_FALSE(event->text.empty());
    CHECK(scene.membership.alive_count() == 7);
}

TEST_CASE("two accusers are believed after half a second", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.accuse(4, 2, 1s);
    scene.timeout(1'499ms);
    CHECK(scene.state(2) == MemberState::suspect);
    scene.timeout(1'500ms);
    CHECK(scene.state(2) == MemberState::failed);
    CHECK(scene.ground.take().count(EventKind::member_suspected) == 1);
}

TEST_CASE("a second accuser late in the 3 s does not prolong them", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.accuse(4, 2, 2'900ms);
    scene.timeout(3s);
    CHECK(scene.state(2) == MemberState::failed);
}

TEST_CASE("one who accuses twice is one accuser", "[suspicion]") {
    Scene scene;
    for (int i = 0; i < 10; ++i) scene.accuse(3, 2, 100ms * i);
    scene.timeout(2'999ms);
    CHECK(scene.state(2) == MemberState::suspect);
}

TEST_CASE("accusers are remembered up to a bound", "[suspicion]") {
    Scene scene(30);
    for (unsigned i = 3; i < 30; ++i) scene.accuse(i, 2);
    CHECK(scene.membership.find(node_of(2))->suspicion->accusations.size() ==
          Accusations::kAccusersMax);
}

TEST_CASE("where three live, one accuser is enough, and the third can still carry the answer",
          "[suspicion]") {
    Scene scene(3);
    scene.accuse(3, 2, 1s);
    scene.timeout(1400ms);
    CHECK(scene.state(2) == MemberState::suspect);
    scene.timeout(1500ms);
    CHECK(scene.state(2) == MemberState::failed);
    Scene larger(4);
    larger.accuse(3, 2, 1s);
    larger.timeout(1s);
    CHECK(larger.state(2) == MemberState::suspect);
}

TEST_CASE("a newer presence refutes, an older state's accusation is void", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.accept(Author(2).presence(kEpoch, 2), 200ms);
    CHECK(scene.state(2) == MemberState::alive);
    scene.accuse(4, 2, 300ms, 1);
    CHECK(scene.state(2) == MemberState::alive);
    scene.timeout(10s);
    CHECK(scene.state(2) == MemberState::alive);
    CHECK(scene.ground.take().count(EventKind::member_failed) == 0);
    scene.accuse(4, 2, 11s, 2);
    CHECK(scene.state(2) == MemberState::suspect);
}

TEST_CASE("accusers of a state that was refuted do not count for the next", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.accept(Author(2).presence(kEpoch, 2), 200ms);
    scene.accuse(4, 2, 300ms, 2);
    scene.timeout(2s);
    CHECK(scene.state(2) == MemberState::suspect);  // one accuser again
}

// A refresh spreads by record repair, an accusation floods.
TEST_CASE("the state that was accused refutes nothing when it comes later", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2, 0s, 2);
    scene.accuse(4, 2, 0s, 2);
    scene.accept(Author(2).presence(kEpoch, 2), 200ms);
    CHECK(scene.state(2) == MemberState::suspect);
    scene.timeout(500ms);
    REQUIRE(scene.state(2) == MemberState::failed);
    // Nor when it has failed, as a state before it was accused.
    scene.accuse(5, 2, 600ms, 4);
    scene.accept(Author(2).presence(kEpoch, 3), 700ms);
    scene.accept(Author(2).presence(kEpoch, 4), 800ms);
    CHECK(scene.state(2) == MemberState::failed);
    scene.accept(Author(2).presence(kEpoch, 5), 900ms);
    CHECK(scene.state(2) == MemberState::alive);
}

TEST_CASE("what a presence changes is told though it refutes nothing", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2, 0s, 2);
    scene.ground.take();
    scene.accept(Author(2).presence(kEpoch, 2, {"two", "", {}, {{"role", "db"}}}), 200ms);
    CHECK(scene.state(2) == MemberState::suspect);
    CHECK(scene.ground.take().count(EventKind::member_updated) == 1);
}

TEST_CASE("a presence that refutes nothing lapses all the same", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2, 0s, 2);
    const Bytes body = encode_presence({});
    scene.accept(Author(2).record(wire::Kind::presence, kEpoch, 2, body, 1'000), 200ms);
    scene.accuse(3, 4, 0s, 2);  // for comparison: one accuser alone takes longer
    scene.timeout(1s);
    CHECK(scene.state(2) == MemberState::suspect);
    scene.timeout(2s);
    CHECK(scene.state(2) == MemberState::failed);
    CHECK(scene.state(4) == MemberState::suspect);
}

TEST_CASE("a made-up state far ahead is not remembered", "[suspicion]") {
    Scene scene;
    const std::uint64_t ahead = 1 + OwnPresence::kVersionsAheadMax;
    scene.accuse(3, 2, 0s, ahead + 1);
    scene.accept(Author(2).presence(kEpoch, 2), 100ms);
    CHECK(scene.state(2) == MemberState::alive);
}

TEST_CASE("who is accused of a state ahead rises above it, if it is near", "[suspicion]") {
    Scene scene;
    const std::uint64_t version = scene.membership.own().version();
    scene.accuse(3, 1, 0s, version + OwnPresence::kVersionsAheadMax + 1);
    CHECK(scene.news().empty());
    scene.accuse(3, 1, 1s, version + OwnPresence::kVersionsAheadMax);
    const auto publications = scene.news();
    REQUIRE(publications.size() == 1);
    CHECK(publications[0].version == version + OwnPresence::kVersionsAheadMax + 1);
}

TEST_CASE("whom we hear ourselves nobody can accuse to us", "[suspicion]") {
    Scene scene;
    scene.membership.handle_link_up(node_of(2), 2, place(2), kStart);
    scene.accuse(3, 2, 900ms);
    CHECK(scene.state(2) == MemberState::alive);
    scene.membership.note_heard(2, kStart + 2s);
    scene.accuse(3, 2, 2'900ms);
    CHECK(scene.state(2) == MemberState::alive);
    scene.accuse(3, 2, 3'100ms);  // silent here too
    CHECK(scene.state(2) == MemberState::suspect);
}

TEST_CASE("an accusation made while we still hear the accused counts when we do not",
          "[suspicion]") {
    Scene scene;
    scene.membership.handle_link_up(node_of(2), 2, place(2), kStart);
    scene.accuse(3, 2, 900ms);
    CHECK(scene.state(2) == MemberState::alive);
    scene.membership.handle_link_down(node_of(2), 2, true, kStart + 1500ms);
    CHECK(scene.state(2) == MemberState::suspect);
    scene.timeout(1999ms);
    CHECK(scene.state(2) == MemberState::suspect);
    scene.timeout(2s);  // two accusers
    CHECK(scene.state(2) == MemberState::failed);
}

TEST_CASE("and when the link to the accused was closed in order, to make room", "[suspicion]") {
    Scene scene;
    scene.membership.handle_link_up(node_of(2), 2, place(2), kStart);
    scene.accuse(3, 2, 600ms);
    scene.accuse(4, 2, 600ms);
    CHECK(scene.state(2) == MemberState::alive);
    scene.membership.handle_link_down(node_of(2), 2, false, kStart + 900ms);
    CHECK(scene.state(2) == MemberState::suspect);
    scene.timeout(1400ms);
    CHECK(scene.state(2) == MemberState::failed);
}

TEST_CASE("an accuser who was refuted is not believed about that member for a minute",
          "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.accept(Author(2).presence(kEpoch, 2), 200ms);
    scene.accuse(3, 2, 10s, 2);
    CHECK(scene.state(2) == MemberState::alive);
    scene.accuse(3, 4, 10s);
    CHECK(scene.state(4) == MemberState::suspect);
    scene.accuse(3, 2, 60'200ms, 2);
    CHECK(scene.state(2) == MemberState::suspect);
}

TEST_CASE("who accuses more than a correct member can is not believed, nor was before",
          "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.accuse(3, 4, 1s);
    scene.accuse(5, 4, 1s);
    for (int i = 0; i < 130; ++i) scene.accuse(3, 7, 1s, 0);
    CHECK(scene.ground.counted(Counter::accusers_doubted) == 1);
    scene.accuse(3, 6, 1s);
    CHECK(scene.state(6) == MemberState::alive);
    scene.timeout(3s);
    CHECK(scene.state(2) == MemberState::alive);
    CHECK(scene.state(4) == MemberState::suspect);  // one accuser is left, and has 3 s like any
    scene.timeout(6s);
    CHECK(scene.state(4) == MemberState::failed);
}

TEST_CASE("who is no member accuses nobody", "[suspicion]") {
    Scene scene;
    scene.accuse(99, 2);
    CHECK(scene.state(2) == MemberState::alive);
}

TEST_CASE("a new link acquits", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 2);
    scene.membership.handle_link_up(node_of(2), 2, place(2), kStart + 1s);
    CHECK(scene.state(2) == MemberState::alive);
    scene.timeout(10s);
    CHECK(scene.state(2) == MemberState::alive);
}

TEST_CASE("strangers, the failed and the left are not accused", "[suspicion]") {
    Scene scene;
    scene.accuse(3, 99);
    CHECK(scene.membership.find(node_of(99)) == nullptr);
    scene.accept(Author(2).leave(kEpoch, 2));
    scene.accuse(3, 2, 0s, 2);
    scene.timeout(10s);
    CHECK(scene.state(2) == MemberState::left);
    scene.accuse(3, 4);
    scene.timeout(4s);
    REQUIRE(scene.state(4) == MemberState::failed);
    scene.ground.take();
    scene.accuse(5, 4, 5s);
    scene.timeout(20s);
    CHECK(scene.ground.take().events.empty());
}

TEST_CASE("this node accuses a member once in 10 s", "[suspicion]") {
    Scene scene;
    scene.lose(2);
    CHECK(scene.news().size() == 1);
    scene.lose(2, 9'999ms);
    CHECK(scene.news().empty());
    scene.lose(2, 10s);
    CHECK(scene.news().size() == 1);
}

TEST_CASE("where two have accused already a third adds no traffic", "[suspicion]") {
    Scene scene;
    scene.membership.handle_link_up(node_of(2), 2, place(2), kStart);
    scene.accuse(3, 2, 1'400ms);
    scene.accuse(4, 2, 1'400ms);
    scene.membership.handle_link_down(node_of(2), 2, true, kStart + 1'500ms);
    CHECK(scene.news().empty());
    CHECK(scene.membership.find(node_of(2))->suspicion->accusations.size() == 3);
}

TEST_CASE("among very many suspects one accuser of each is enough", "[suspicion]") {
    constexpr unsigned kFirst = 10;
    constexpr unsigned kLast = kFirst + Accusations::kManySuspects;
    Scene scene(kLast);
    const auto is_told = [&](unsigned target, Duration now) {
        scene.membership.handle_link_up(node_of(target), target, place(target), kStart + now - 2s);
        scene.accuse(3, target, now);
        scene.membership.handle_link_down(node_of(target), target, true, kStart + now);
        return !scene.news().empty();
    };
    CHECK(is_told(4, 2s));
    for (unsigned i = kFirst; i <= kLast; ++i) scene.accuse(i == kLast ? 3 : i + 1, i, 2s);
    CHECK_FALSE(is_told(5, 3s));
    scene.lose(6, 3s);
    CHECK(scene.news().size() == 1);
}

TEST_CASE("among very many suspects a second accusation of one is not passed on", "[suspicion]") {
    constexpr unsigned kFirst = 10;
    constexpr unsigned kLast = kFirst + Accusations::kManySuspects;
    Scene scene(kLast);
    const auto is_superfluous = [&](unsigned target, std::uint64_t version) {
        const Batch batch = Author(4).suspect(++scene.number, {node_of(target), kEpoch, version});
        return scene.membership.is_superfluous(
            {batch.header, batch.uid, batch.signature, batch.built.root, batch.built.body});
    };
    scene.accuse(3, 5);
    scene.lose(6);
    CHECK_FALSE(is_superfluous(5, 1));
    for (unsigned i = kFirst; i <= kLast; ++i) scene.accuse(i == kLast ? 3 : i + 1, i);
    CHECK(is_superfluous(5, 1));
    CHECK_FALSE(is_superfluous(5, 2));  // a state that is not known here
    CHECK_FALSE(is_superfluous(6, 1));  // only we accuse it, and may not have said so yet
    CHECK_FALSE(is_superfluous(7, 1));
}

TEST_CASE("accusations of this node are numbered apart", "[suspicion]") {
    Scene scene;
    scene.lose(2);
    const auto first = scene.news();
    scene.lose(3, 100ms);
    const auto second = scene.news();
    REQUIRE(first.size() == 1);
    REQUIRE(second.size() == 1);
    CHECK(first[0].version != second[0].version);
}

TEST_CASE("of several that go silent at once each is accused 100 ms after the other",
          "[suspicion]") {
    Scene scene;
    for (unsigned i = 2; i <= 4; ++i) scene.lose(i);
    CHECK(scene.news().size() == 1);
    CHECK(scene.membership.next_deadline() == kStart + 100ms);
    scene.timeout(99ms);
    CHECK(scene.news().empty());
    scene.timeout(100ms);
    CHECK(scene.news().size() == 1);
    scene.timeout(200ms);
    const auto last = scene.news();
    REQUIRE(last.size() == 1);
    CHECK(decode_suspect(last[0].body)->target == node_of(4));
    scene.timeout(300ms);
    CHECK(scene.news().empty());
}

TEST_CASE("whom two others accuse meanwhile, or who answers, is not accused any more",
          "[suspicion]") {
    Scene scene;
    for (unsigned i = 2; i <= 5; ++i) scene.lose(i);
    REQUIRE(scene.news().size() == 1);
    scene.accuse(6, 3, 50ms);
    scene.accuse(7, 3, 50ms);
    scene.accept(Author(4).presence(kEpoch, 2), 50ms);
    scene.timeout(100ms);
    const auto publications = scene.news();
    REQUIRE(publications.size() == 1);
    CHECK(decode_suspect(publications[0].body)->target == node_of(5));
}

TEST_CASE("an accusation of ourselves is refuted with a newer presence", "[suspicion]") {
    Scene scene;
    const std::uint64_t version = scene.membership.own().version();
    scene.accuse(3, 1, 0s, version);
    const auto publications = scene.news();
    REQUIRE(publications.size() == 1);
    CHECK(publications[0].kind == wire::Kind::presence);
    CHECK(publications[0].version == version + 1);
}

TEST_CASE("several accusers of one state get one answer", "[suspicion]") {
    Scene scene;
    const std::uint64_t version = scene.membership.own().version();
    for (unsigned i = 3; i < 8; ++i) scene.accuse(i, 1, 1ms * i, version);
    CHECK(scene.news().size() == 1);
    // The answer itself may be accused in its turn.
    scene.accuse(3, 1, 50ms, version + 1);
    CHECK(scene.news().size() == 1);
}

TEST_CASE("who has not heard our answer gets another, five a second at most", "[suspicion]") {
    Scene scene;
    const std::uint64_t version = scene.membership.own().version();
    scene.accuse(3, 1, 0s, version);
    REQUIRE(scene.news().size() == 1);
    scene.accuse(4, 1, 199ms, version);
    CHECK(scene.news().empty());
    scene.accuse(5, 1, 200ms, version);
    CHECK(scene.news().size() == 1);
    scene.accuse(6, 1, 10s, version + 100);  // of a state we never were in
    CHECK(scene.news().empty());
}

}  // namespace
}  // namespace hearsay::gossip
