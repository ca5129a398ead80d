#include "daemon/gossip/overlay/sweep.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::kEpoch;
using ground::kStart;
using ground::node_of;
using ground::place;

constexpr Duration kProbeTime = Sweep::kTries * Sweep::kTryPause;
constexpr unsigned kBystander = 99;  // a neighbour that is no member

// Members 2 to `last`, alive, at their places, without a link to node 1.
struct Scene {
    explicit Scene(unsigned last = 9, std::uint16_t flags = 0)
        : store(1 << 20, ground.core.hash_key),
          links(ground.core, store),
          desk(ground.core),
          handshakes(ground.core, desk),
          membership(ground.core, records, kStart),
          sweep(ground.core, links, membership, handshakes),
          flags_of_all(flags) {
        for (unsigned i = 2; i <= last; ++i) {
            announce(i, 1);
            ring.push_back(i);
        }
        std::ranges::sort(ring, {}, [](unsigned number) {
            return std::pair(node_of(number) < node_of(1), node_of(number));
        });
        link_to(kBystander);
        ground.take();
    }
    void accept(const ground::Batch& batch) {
        REQUIRE(membership.accept(
            {batch.header, batch.uid, batch.signature, batch.built.root, batch.built.body},
            after(now)));
        membership.check_invariants();
    }
    void announce(unsigned number, std::uint64_t version) {
        Presence presence;
        presence.name = "node" + std::to_string(number);
        presence.addresses = {place(number)};
        ground::Batch batch = Author(number).presence(kEpoch, version, presence);
        batch.header.flags |= flags_of_all;
        accept(batch);
    }
    Link& link_to(unsigned number) {
        bool is_new = false;
        Link& link = *links.establish(ground::make_session(ground, number, true, kEpoch).near,
                                      kStart + now, is_new);
        membership.handle_link_up(node_of(number), link.slot(), place(number), kStart + now);
        return link;
    }
    void depart() { sweep.handle_departure(kStart + now); }
    // As a host would: only when something is due. Those in `answers` prove a key at once.
    void run_for(Duration duration) {
        const Duration end = now + duration;
        for (std::size_t turns = 0; sweep.next_deadline(); ++turns) {
            const Duration due = std::max(*sweep.next_deadline() - kStart, now);
            if (due > end) break;
            REQUIRE(turns < 10'000);  // it does not spin
            now = due;
            if (hears) links.for_each([&](Link& link) { link.note_received(1, kStart + now); });
            sweep.handle_timeout(kStart + now);
            for (const auto& sent : ground.take().sent) {
                ++hellos[sent.to];
                if (const auto found = answers.find(sent.to); found != answers.end())
                    sweep.handle_identity({sent.to, node_of(found->second)}, kStart + now);
            }
        }
        now = end;
    }
    void let_live(unsigned number) { answers[place(number)] = number; }
    MemberState state_of(unsigned number) { return membership.find(node_of(number))->state; }
    bool is_accused(unsigned number) { return state_of(number) != MemberState::alive; }

    ground::Ground ground{1};
    ChunkStore store;
    Links links;
    VerifyDesk desk;
    Handshakes handshakes;
    Records records;
    Membership membership;
    Sweep sweep;
    std::uint16_t flags_of_all;
    std::vector<unsigned> ring;  // the members in the order in which node 1 walks them
    Duration now{};
    bool hears = true;
    std::map<Endpoint, unsigned> answers;
    std::map<Endpoint, unsigned> hellos;
};

TEST_CASE("a departure costs one probe where the next member lives", "[sweep]") {
    Scene scene;
    CHECK(scene.sweep.next_deadline() == std::nullopt);
    scene.let_live(scene.ring[0]);
    scene.depart();
    scene.run_for(20s);
    CHECK(scene.hellos == std::map<Endpoint, unsigned>{{place(scene.ring[0]), 1}});
    CHECK_FALSE(scene.is_accused(scene.ring[0]));
    CHECK(scene.sweep.next_deadline() == std::nullopt);
}

TEST_CASE("a sweep accuses all before the next living member", "[sweep]") {
    Scene scene(40);
    const std::size_t first_living = GENERATE(1U, 6U, 30U);
    for (std::size_t i = first_living; i < scene.ring.size(); ++i) scene.let_live(scene.ring[i]);
    scene.depart();
    scene.run_for(Sweep::kSweepDelay + 5 * Sweep::kStepPause + kProbeTime);
    for (std::size_t i = 0; i < scene.ring.size(); ++i)
        CHECK(scene.is_accused(scene.ring[i]) == (i < first_living));
    CHECK(scene.hellos[place(scene.ring[0])] == Sweep::kTries);
    CHECK(scene.hellos.size() <= 2 * first_living + 1);
}

TEST_CASE("after several departures a sweep goes on to the second living member", "[sweep]") {
    Scene scene;
    scene.let_live(scene.ring[0]);
    scene.depart();
    scene.depart();
    scene.run_for(5s);
    CHECK(scene.is_accused(scene.ring[1]));
}

TEST_CASE("a sweep does not end at a leaf", "[sweep]") {
    Scene scene(9, wire::kFlagLeaf);
    for (const unsigned number : scene.ring) scene.let_live(number);
    scene.depart();
    scene.run_for(5s);
    CHECK(scene.hellos.size() == scene.ring.size());
}

TEST_CASE("another key at a member's address does not vouch for it", "[sweep]") {
    Scene scene;
    scene.answers[place(scene.ring[0])] = 77;
    scene.let_live(scene.ring[1]);
    scene.depart();
    scene.run_for(Sweep::kSweepDelay + Sweep::kTryPause);
    CHECK(scene.is_accused(scene.ring[0]));
    CHECK_FALSE(scene.is_accused(scene.ring[1]));
}

TEST_CASE("a neighbour is not probed, and ends a sweep if it is heard", "[sweep]") {
    Scene scene;
    scene.link_to(scene.ring[0]);
    scene.depart();
    scene.run_for(20s);
    CHECK(scene.hellos.empty());
}

TEST_CASE("a node that hears no neighbour accuses nobody until it does", "[sweep]") {
    Scene scene;
    scene.run_for(2s);
    scene.hears = false;
    scene.depart();
    scene.run_for(4s);
    for (const unsigned number : scene.ring) CHECK_FALSE(scene.is_accused(number));
    scene.hears = true;
    scene.run_for(kProbeTime + Sweep::kTryPause);
    for (const unsigned number : scene.ring) CHECK(scene.is_accused(number));
}

TEST_CASE("a leaf with a hub does not sweep", "[sweep]") {
    Scene scene;
    scene.ground.core.config.flood.leaf = true;
    auto hub = ground::make_session(scene.ground, 98, true, kEpoch).near;
    bool is_new = false;
    scene.links.establish(std::move(hub), kStart, is_new);
    REQUIRE(scene.links.acts_as_leaf());
    scene.depart();
    scene.run_for(10s);
    CHECK(scene.hellos.empty());
}

TEST_CASE("a member that cannot be dialled is accused once a minute at most", "[sweep]") {
    Scene scene;
    const unsigned hidden = scene.ring[0];
    scene.let_live(scene.ring[1]);
    std::vector<Duration> accused_at;
    for (std::uint64_t version = 2; scene.now < 150s; scene.run_for(1s)) {
        if (scene.now % 6s == 0s) scene.depart();
        if (!scene.is_accused(hidden)) continue;
        accused_at.push_back(scene.now);
        scene.announce(hidden, version++);
    }
    REQUIRE(accused_at.size() == 3);
    CHECK(accused_at[1] - accused_at[0] >= Accusations::kNotBelievedFor - 1s);
}

TEST_CASE("a failure report only causes a probe", "[sweep]") {
    Scene scene;
    const bool is_just_learnt = GENERATE(false, true);
    if (!is_just_learnt) scene.run_for(Membership::kHearsayTime);
    scene.let_live(2);
    scene.announce(4, 2);
    for (const unsigned number : {2U, 3U, 4U})
        scene.membership.handle_failure_report({node_of(number), kEpoch, 1}, kStart + scene.now);
    CHECK_FALSE(scene.is_accused(3));
    scene.run_for(3 * Accusations::kRecheckAfter + kProbeTime);
    CHECK_FALSE(scene.is_accused(2));
    CHECK(scene.state_of(3) == (is_just_learnt ? MemberState::failed : MemberState::suspect));
    CHECK_FALSE(scene.hellos.contains(place(4)));  // the report is older than its presence
}

TEST_CASE("a refuted accuser gets the member probed, unless it refutes again", "[sweep]") {
    Scene scene;
    for (const unsigned member : {2U, 4U}) {
        scene.accept(Author(3).suspect(member, {node_of(member), kEpoch, 1}));
        scene.announce(member, 2);
        scene.accept(Author(3).suspect(10 + member, {node_of(member), kEpoch, 2}));
    }
    scene.announce(4, 3);
    scene.run_for(kProbeTime);
    CHECK_FALSE(scene.is_accused(2));
    scene.run_for(3 * Accusations::kRecheckAfter);
    CHECK(scene.is_accused(2));
    CHECK(scene.hellos == std::map<Endpoint, unsigned>{{place(2), Sweep::kTries}});
}

TEST_CASE("a member that refutes our accusation is rechecked once", "[sweep]") {
    Scene scene;
    scene.membership.accuse(node_of(2), kStart, Silence::link);
    scene.announce(2, 2);
    scene.run_for(Accusations::kAccuseAgainAfter);
    CHECK(scene.hellos.empty());
    scene.run_for(3s);
    CHECK(scene.is_accused(2));
    scene.announce(2, 3);
    CHECK(scene.sweep.next_deadline() == std::nullopt);
}

TEST_CASE("a datagram on a link cancels a recheck", "[sweep]") {
    Scene scene;
    scene.accept(Author(3).suspect(1, {node_of(2), kEpoch, 1}));
    scene.announce(2, 2);
    scene.membership.handle_link_up(node_of(2), 2, place(2), kStart);
    scene.accept(Author(3).suspect(2, {node_of(2), kEpoch, 2}));
    CHECK(scene.sweep.next_deadline().has_value());
    scene.membership.note_heard(2, kStart);
    CHECK(scene.sweep.next_deadline() == std::nullopt);
}

TEST_CASE("a probe begins again when this node has stalled", "[sweep]") {
    Scene scene;
    scene.membership.accuse(node_of(2), kStart, Silence::link);
    scene.announce(2, 2);
    for (int i = 0; i < 200 && scene.hellos.empty(); ++i) scene.run_for(100ms);
    scene.sweep.note_slept();
    scene.run_for(5s);
    CHECK(scene.is_accused(2));
    CHECK(scene.hellos[place(2)] == 1 + Sweep::kTries);
}

TEST_CASE("who may have lost its last link in order is probed", "[sweep]") {
    Scene scene;
    const auto close = [&](unsigned number, bool is_surplus, bool has_other_links) {
        scene.sweep.handle_link_down(
            {0, node_of(number), place(number), "", false, is_surplus, has_other_links}, kStart);
    };
    for (const unsigned number : {3U, 4U, 5U}) scene.let_live(number);
    close(2, false, false);
    close(3, false, false);
    close(4, true, false);
    close(5, true, true);
    scene.run_for(Sweep::kWatchTime);
    CHECK(scene.is_accused(2));
    CHECK(scene.hellos == std::map<Endpoint, unsigned>{
                              {place(2), Sweep::kTries}, {place(3), 8}, {place(4), 1}});
    CHECK(scene.sweep.next_deadline() == std::nullopt);
}

}  // namespace
}  // namespace hearsay::gossip
