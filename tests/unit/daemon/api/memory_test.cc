// The budget for programs, and the backlogs that share their bytes.
#include <deque>
#include <random>

#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"
#include "tests/unit/daemon/api/real_store.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kOneMiB = std::size_t{1} << 20;

// Charges for as long as there is room.
MemoryCharge take_all(MemoryAccount account, MemoryNeed need) {
    MemoryCharge charge(account);
    while (account.has_room(kOneMiB, need)) charge.set(charge.size() + kOneMiB);
    return charge;
}

TEST_CASE("one user alone gets half of the budget for backlogs, and more for prompt programs") {
    MemoryBudget budget(200 * kOneMiB);
    const MemoryAccount account = budget.account_of(1);
    CHECK(take_all(account, MemoryNeed::spare).size() == 30 * kOneMiB);
    CHECK_FALSE(budget.take_pressure());
    CHECK(take_all(account, MemoryNeed::prompt).size() == 134 * kOneMiB);
    const MemoryCharge held = take_all(account, MemoryNeed::backlog);
    CHECK(held.size() == 100 * kOneMiB);
    const MemoryCharge little(budget.account_of(2), kOneMiB);
    CHECK(budget.take_pressure().value_or(MemoryBudget::Share{}).user == 1);
    CHECK_FALSE(budget.take_pressure());
}

TEST_CASE("greedy users never pass the limit, and leave room for one that holds little") {
    MemoryBudget budget(200 * kOneMiB);
    std::vector<MemoryCharge> greedy;
    for (uid_t user = 1; user <= 20; ++user) {
        greedy.push_back(take_all(budget.account_of(user), MemoryNeed::prompt));
        CHECK(budget.used() <= budget.limit());
        if (user <= 4) CHECK(budget.account_of(99).has_room(12 * kOneMiB, MemoryNeed::backlog));
    }
    greedy.clear();
    CHECK(budget.used() == 0);
}

TEST_CASE("a daemon near its memory limit stops its large users, and serves the others") {
    MemoryBudget budget(std::uint64_t{48} << 20);
    const MemoryCharge held(budget.account_of(1), std::size_t{16} << 20);
    CHECK(budget.account_of(1).admits(1'000'000));
    budget.set_headroom(-1'000'000);
    CHECK(!budget.account_of(1).admits(100'000));
    CHECK(budget.account_of(2).admits(1'000'000));
}

TEST_CASE("a hundred backlogs hold one copy of a message, and each user pays for it once") {
    const std::size_t size = GENERATE(100U, 1000U, 100'000U, 1U << 20);
    MemoryBudget budget(1024 * kOneMiB);
    std::deque<ApiBacklog> backlogs;
    for (uid_t i = 0; i < 100; ++i) backlogs.emplace_back(8 * kOneMiB, budget.account_of(i % 2));
    const std::size_t count = 4 * kOneMiB / (size + 300);
    for (std::size_t i = 0; i < count; ++i) {
        const std::string line = std::to_string(i).append(290, ' ');
        const Bytes payload(size, static_cast<std::uint8_t>(i));
        for (ApiBacklog& backlog : backlogs) backlog.add_reply(line, payload);
    }
    // Each has its own first bytes, and an entry for each further message.
    CHECK(budget.used() < 12 * kOneMiB + 100 * (2 * ApiBacklog::kOwnBytesMax + 48 * count));
    CHECK(pending_text(backlogs.front()) == pending_text(backlogs.back()));
    backlogs.clear();
    CHECK(budget.used() == 0);
}

TEST_CASE("a backlog and its channel give out what went in, whatever is shared") {
    const auto seed = GENERATE(take(3, random(1U, 1'000'000U)));
    CAPTURE(seed);
    std::mt19937 bits(seed);
    MemoryBudget budget(1024 * kOneMiB);
    ApiBacklog carrier(64 * kOneMiB, budget.account_of(1));
    ApiBacklog channel(kOneMiB, budget.account_of(1), &carrier);
    std::string expected;
    std::string gathered;
    for (int round = 0; round < 1000; ++round) {
        // Texts differ only behind what is hashed, and some are equal.
        const std::string line(100 + bits() % 2, 'l');
        const std::string payload(bits() % 2 == 0 ? 10 : 50'000,
                                  static_cast<char>('a' + bits() % 3));
        if (const auto step = bits() % 6; step < 2) {
            carrier.add_reply(line, bytes_of(payload));
            expected.append(line).append(payload);
        } else if (step < 4) {
            channel.add_reply(line, bytes_of(payload));
            gathered.append(line).append(payload);
        } else if (step == 4) {
            channel.pass_on();
            expected += std::exchange(gathered, {});
        } else {
            const std::size_t count =
                bits() % 4 == 0 ? expected.size() : bits() % (expected.size() + 1);
            carrier.consume(count);
            expected.erase(0, count);
        }
        REQUIRE(carrier.size() == expected.size());
        REQUIRE((pending_text(carrier) == expected));
    }
}

TEST_CASE(
    "a reader that is behind has no room when its user has no memory, and one that keeps up has") {
    MemoryBudget budget(16 * kOneMiB);
    ApiBacklog stuck(64 * kOneMiB, budget.account_of(1));
    ApiBacklog prompt(64 * kOneMiB, budget.account_of(1));
    const Bytes payload(100'000);
    for (int i = 0; i < 200; ++i) {
        if (stuck.has_memory(0, payload.size())) stuck.add_reply(std::to_string(i), payload);
        stuck.end_writing();
        CHECK(prompt.has_memory(0, payload.size()));
    }
    CHECK(stuck.size() <= 8 * kOneMiB + payload.size());
}

TEST_CASE_METHOD(Fixture, "without memory a subscriber gets small messages, and large ones later") {
    RealStore store(target);
    ask(R"({"op":"subscribe","topics":["t"]})");
    MemoryCharge all(hub.memory().account_of(kAnn), static_cast<std::size_t>(hub.memory().limit()));
    store.add("t", "small");
    store.add("t", std::string(100'000, 'x'));
    conversation.flush();
    CHECK(take().ends_with("small"));
    CHECK_FALSE(conversation.wants_turn());
    all.set(0);
    CHECK(conversation.wants_turn());
    conversation.flush();
    CHECK(take().size() > 100'000);
}

TEST_CASE_METHOD(Fixture, "a large payload is read only once its user has memory for all of it") {
    MemoryCharge all(hub.memory().account_of(kAnn), static_cast<std::size_t>(hub.memory().limit()));
    send(R"({"op":"publish","topic":"t","size":1000000})"
         "\n");
    CHECK_FALSE(conversation.wants_input());
    all.set(0);
    REQUIRE(conversation.wants_input());
    send("x");
    all.set(static_cast<std::size_t>(hub.memory().limit()));
    CHECK(conversation.wants_input());
}

}  // namespace
}  // namespace hearsay::host
