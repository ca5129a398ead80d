#include "daemon/gossip/statements/membership/past_records.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {
namespace {

// Node 1 has the neighbours 2 and 3. They offer member 5.
struct Offered : Stage {
    Offered() {
        add_link(2);
        add_link(3);
    }
    // Signed at the start of the test, by a clock that is so far ahead.
    static Batch presence(std::uint64_t version, Duration ahead = 0s) {
        Batch batch = Author(5).presence(kEpoch, version);
        batch.header.created_ms = kWallMs + static_cast<std::uint64_t>(ahead / 1ms);
        batch.header.flags = 0;
        Author(5).sign(batch);
        return batch;
    }
    // The link closes before the signature is checked, so nobody vouches for the record any more.
    void receive_unvouched(const Batch& batch, Now now) {
        receive(2, batch.chunk(), now);
        links.drop(link(2), "test");
        links.take_closed();
        run_checks(now);
        add_link(2, now);
    }
    std::optional<MemberState> state() const {
        const Member* const member = membership.find(node_of(5));
        return member == nullptr ? std::nullopt : std::optional(member->state);
    }
};

TEST_CASE("an old record that nobody vouches for makes nobody alive", "[past_records]") {
    Offered stage;
    const Duration age = GENERATE(1h, 23h, 25h, 24h * 365, -1h, -24h * 365);
    const Batch presence = Offered::presence(1, -age);
    stage.receive_unvouched(presence, after(0s));
    const bool is_listed = age > 0s && age < 24h;
    CHECK(stage.state() == (is_listed ? std::optional(MemberState::failed) : std::nullopt));
    CHECK(only<wire::Chunk>(stage.flush_to(3, after(0s))).empty());
    CHECK(stage.put.events.size() == (is_listed ? 1U : 0U));
    CHECK(stage.put.count(EventKind::member_recalled) == stage.put.events.size());
    if (is_listed) stage.membership.handle_timeout(kStart + 24h - age);
    CHECK_FALSE(stage.state());
    CHECK(stage.membership.has_expired({node_of(5), kEpoch, 1}));
}

TEST_CASE("a host with a wrong clock is alive by its next record", "[past_records]") {
    Offered stage;
    const Duration ahead = GENERATE(-1h, -24h * 365, 24h * 365);
    stage.receive_unvouched(Offered::presence(1, ahead), after(0s));
    stage.receive_unvouched(Offered::presence(2, ahead + 90s), after(90s));
    CHECK(stage.state() == MemberState::alive);
}

TEST_CASE("a host whose clock disagrees with its neighbours' lists the living at once",
          "[past_records]") {
    Offered stage;
    const Duration apart = GENERATE(-1h, 1h, -24h * 365, 24h * 365);
    const bool is_own_wrong = GENERATE(false, true);
    wire::Heartbeat heartbeat;
    heartbeat.wall_ms = kWallMs + static_cast<std::uint64_t>(apart / 1ms);
    stage.add_link(4);
    for (const unsigned number : {3U, 4U})
        stage.link(number).handle_heartbeat(heartbeat, after(0s));
    stage.receive_unvouched(Offered::presence(1, is_own_wrong ? apart : 0s), after(0s));
    CHECK(stage.state() == MemberState::alive);
}

TEST_CASE("a neighbour that vouches is believed whatever the date", "[past_records]") {
    Offered stage;
    stage.receive_and_check(2, Offered::presence(1, -24h * 365).chunk(), after(0s));
    CHECK(stage.state() == MemberState::alive);
}

TEST_CASE("a neighbour cannot hide a living member by calling its record past", "[past_records]") {
    Offered stage;
    const bool is_known = GENERATE(false, true);
    if (is_known) stage.receive_and_check(2, Offered::presence(1).chunk(), after(0s));
    const Batch newer = Offered::presence(2);
    REQUIRE(stage.membership.expect({23h, newer.chunk()}, kStart));
    stage.receive_and_check(3, newer.chunk(), after(0s));
    CHECK(stage.state() == (is_known ? MemberState::alive : MemberState::failed));
    if (const Member* const probed = stage.membership.take_recheck(kStart + 2s))
        stage.membership.note_proof(probed->id, kStart + 2s);
    CHECK(stage.state() == MemberState::alive);
    stage.check_invariants();
}

TEST_CASE("a past record is read as written, and refused when cut short", "[past_records]") {
    const Batch batch = Offered::presence(9);
    const Bytes bytes = encode_past_record(
        {batch.header, batch.uid, batch.signature, batch.built.root, batch.built.body}, 90s);
    const auto past = decode_past_record(bytes);
    REQUIRE(past);
    CHECK(past->age == 90s);
    CHECK(past->chunk.header.seq == 9);
    CHECK(std::ranges::equal(past->chunk.bytes, batch.built.body));
    for (std::size_t size = 0; size < bytes.size() - batch.built.body.size(); ++size)
        CHECK_FALSE(decode_past_record(ByteView(bytes).first(size)));
}

TEST_CASE("a fading map drops the oldest, by time and by count", "[past_records]") {
    FadingMap<int, int> map(10s, 3);
    for (int key = 0; key < 5; ++key) map.put(key, key, kStart + key * 1s);
    CHECK(map.size() == 3);
    CHECK(map.find(1) == nullptr);
    map.expire(kStart + 12s);
    CHECK(map.find(2) == nullptr);
    CHECK(*map.find(3) == 3);
}

}  // namespace
}  // namespace hearsay::gossip::ground
