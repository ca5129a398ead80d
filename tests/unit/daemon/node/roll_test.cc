#include "daemon/node/roll.h"

#include <random>

#include "tests/catch.h"

namespace hearsay::host {
namespace {

constexpr std::uint64_t kRollDayMs = 86'400'000;

bool nobody_is_unlisted(const crypto::NodeId&) { return false; }

Roll roll_of_three() {
    gossip::Snapshot snapshot;
    for (std::uint8_t number = 1; number <= 3; ++number) {
        gossip::MemberSnapshot& member = snapshot.members.emplace_back();
        member.id.bytes[0] = number;
        member.name = "bench" + std::to_string(number);
        member.tags = {{"role", "bench"}};
    }
    Roll roll;
    roll.note(snapshot, nobody_is_unlisted, {kRollDayMs});
    return roll;
}

TEST_CASE("a host that is off is expected until it is forgotten or banned", "[roll]") {
    Roll roll(roll_of_three().encode());
    roll.note({}, [](const crypto::NodeId& id) { return id.bytes[0] == 1; }, {31 * kRollDayMs});
    const auto absent = roll.with_absent({}).members;
    REQUIRE(absent.size() == 2);
    CHECK(absent[0].name == "bench2");
    CHECK(absent[0].is_gone());
    CHECK(absent[0].tags.at(0).value == "bench");
    roll.note({}, nobody_is_unlisted, {1000 * kRollDayMs});
    CHECK(roll.with_absent({}).members.size() == 2);
}

TEST_CASE("a roll remembers that its host was alone, in a byte that is no host", "[roll]") {
    Roll roll = roll_of_three();
    CHECK_FALSE(Roll(roll.encode()).is_alone());
    roll.set_alone(true);
    const Roll restored(roll.encode());
    CHECK(restored.is_alone());
    CHECK(restored.all().size() == 3);
    roll.note({}, [](const crypto::NodeId&) { return true; }, {kRollDayMs});
    CHECK(roll.encode().empty());
}

// So many hosts, numbered from `first`, that are alive together.
gossip::Snapshot pods(std::size_t first, std::size_t count) {
    gossip::Snapshot snapshot;
    for (std::size_t number = first; number < first + count; ++number) {
        gossip::MemberSnapshot& member = snapshot.members.emplace_back();
        member.id.bytes[0] = static_cast<std::uint8_t>(number >> 8);
        member.id.bytes[1] = static_cast<std::uint8_t>(number);
        member.name = "pod" + std::to_string(number);
    }
    return snapshot;
}

bool has_pod(const Roll& roll, std::size_t number) {
    return std::ranges::any_of(roll.all(), [&](const RememberedHost& host) {
        return host.member.name == "pod" + std::to_string(number);
    });
}

TEST_CASE("a roll that the years have filled takes the newest hosts, seen or told", "[roll]") {
    Roll full;
    Roll told;
    std::uint64_t day = 20'000;
    for (std::size_t first = 0; first <= Roll::kCountMax; first += 512, ++day) {
        full.note(pods(first, 512), nobody_is_unlisted, {day * kRollDayMs});
        for (const Bytes& part : full.offline_since(0, {}))
            told.learn(part, nobody_is_unlisted, {day * kRollDayMs});
    }
    CHECK(full.all().size() == Roll::kCountMax);
    CHECK(told.all().size() == Roll::kSecondhandMax);
    for (const Roll* roll : {&full, &told}) {
        CHECK(has_pod(*roll, Roll::kCountMax + 511));
        CHECK_FALSE(has_pod(*roll, 0));
    }
}

gossip::MemberSnapshot bench1_as(std::uint8_t key, gossip::MemberState state) {
    gossip::MemberSnapshot member;
    member.id.bytes[0] = key;
    member.name = "bench1";
    member.state = state;
    return member;
}

TEST_CASE("the roll learns a host whose tag has a character that reorders text", "[roll]") {
    gossip::Snapshot snapshot;
    snapshot.members = {bench1_as(1, gossip::MemberState::left)};
    snapshot.members[0].tags = {{"site", "\xe2\x80\xaaoslo\xe2\x80\xac"}};
    Roll seen;
    Roll told;
    const WallTime now{20'000 * kRollDayMs};
    seen.note(snapshot, nobody_is_unlisted, now);
    for (const Bytes& part : seen.offline_since(0, {})) told.learn(part, nobody_is_unlisted, now);
    CHECK(told.all().size() == 1);
}

TEST_CASE("the roll keeps the last tags of a host, and that it left", "[roll]") {
    Roll roll = roll_of_three();
    gossip::Snapshot snapshot;
    snapshot.members = {bench1_as(1, gossip::MemberState::left)};
    snapshot.members[0].tags = {{"role", "web"}};
    roll.note(snapshot, nobody_is_unlisted, {kRollDayMs});
    const auto saved = Roll(roll.encode()).all();
    CHECK(saved[0].member.tags.at(0).value == "web");
    CHECK(saved[0].member.state == gossip::MemberState::left);
    CHECK(saved[1].member.state == gossip::MemberState::failed);
}

TEST_CASE("hosts of an earlier release's roll are inherited for a week, a replaced one for good",
          "[roll]") {
    Roll earlier = roll_of_three();
    gossip::Snapshot snapshot;
    snapshot.members = {bench1_as(4, gossip::MemberState::alive)};
    earlier.note(snapshot, nobody_is_unlisted, {kRollDayMs});
    const auto inherited = [](const Roll& roll) {
        return std::ranges::count_if(Roll(roll.encode()).all(), &RememberedHost::is_inherited);
    };
    CHECK(inherited(earlier) == 0);
    Bytes saved = earlier.encode();
    constexpr std::size_t kFlagsAt = 40;
    const std::size_t entry_size = roll_of_three().encode().size() / 3;
    for (std::size_t at = kFlagsAt; at < saved.size(); at += entry_size) saved[at] &= 0x7f;
    Roll roll(saved);
    const std::set<crypto::NodeId> owners{bench1_as(1, gossip::MemberState::failed).id};
    for (const auto& [day, count] : {std::pair{20U, 4}, {27U, 4}, {28U, 1}, {1000U, 1}}) {
        roll.note(snapshot, nobody_is_unlisted, {day * kRollDayMs}, {}, owners);
        CHECK(inherited(roll) == count);
    }
    roll.note(snapshot, nobody_is_unlisted, {1000 * kRollDayMs});
    CHECK(inherited(roll) == 0);
}

TEST_CASE("a replaced key is dropped after 30 days, counted with a clock that is set", "[roll]") {
    Roll roll = roll_of_three();
    gossip::Snapshot snapshot;
    snapshot.members = {bench1_as(9, gossip::MemberState::alive)};
    roll.note(snapshot, nobody_is_unlisted, {kRollDayMs});
    roll.note(snapshot, nobody_is_unlisted, {20'000 * kRollDayMs});
    CHECK(roll.all().size() == 4);
    roll.note(snapshot, nobody_is_unlisted, {20'031 * kRollDayMs});
    CHECK(roll.all().size() == 3);
}

TEST_CASE("of two hosts that ran under one name, neither replaces the other", "[roll]") {
    Roll roll = roll_of_three();
    gossip::Snapshot snapshot;
    snapshot.members = {bench1_as(9, gossip::MemberState::alive),
                        bench1_as(1, gossip::MemberState::failed)};
    snapshot.members[0].age = std::chrono::seconds(60);
    const bool has_overlapped = GENERATE(false, true);
    snapshot.members[1].last_heard = std::chrono::seconds(has_overlapped ? 10 : 70);
    roll.note(snapshot, nobody_is_unlisted, {kRollDayMs});
    Roll restarted(roll.encode());
    snapshot.members.pop_back();
    restarted.note(snapshot, nobody_is_unlisted, {kRollDayMs});
    CHECK(restarted.all().front().is_replaced != has_overlapped);
}

TEST_CASE("a replaced host is remembered but not expected, and no impostor replaces it", "[roll]") {
    Roll roll = roll_of_three();
    gossip::Snapshot snapshot;
    gossip::MemberSnapshot& namesake = snapshot.members.emplace_back();
    namesake.id.bytes[0] = 9;
    namesake.name = "bench1";
    roll.note(snapshot, nobody_is_unlisted, {kRollDayMs}, {namesake.id});
    CHECK(roll.with_absent({}).members.size() == 4);
    roll.note(snapshot, nobody_is_unlisted, {kRollDayMs});
    const Roll saved(roll.encode());
    CHECK(saved.with_absent({}).members.size() == 3);
    CHECK(saved.all().front().is_replaced);
}

TEST_CASE("a roll has the three flags that hosts of 0.6.0 need of an offline host", "[roll]") {
    constexpr std::size_t kFlagsPlace = crypto::NodeId::kSize + sizeof(std::uint64_t);
    CHECK((roll_of_three().encode().at(kFlagsPlace) & 0x13) == 0x13);
}

TEST_CASE("what is read of a damaged roll is written as it was read", "[roll]") {
    const Bytes whole = roll_of_three().encode();
    std::mt19937 random(1);
    for (int i = 0; i < 1000; ++i) {
        Bytes bytes = whole;
        bytes[random() % bytes.size()] = static_cast<std::uint8_t>(random());
        bytes.resize(random() % (bytes.size() + 10));
        const Bytes read = Roll(bytes).encode();
        REQUIRE(read.size() <= bytes.size());
        REQUIRE(Roll(read).encode() == read);
    }
}

}  // namespace
}  // namespace hearsay::host
