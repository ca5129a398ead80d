#include <iostream>

#include "tests/catch.h"
#include "tests/sim/chaos/chaos.h"

namespace hearsay::sim {
namespace {

// Generous against the slowest backoff, far below what an operator would call broken.
constexpr Duration kConvergeLimit = 60s;

// Fewer seeds need not have met everything.
constexpr std::uint64_t kSeedsForMarks = 200;

// What random plans do not reach, and where it is proven instead.
const std::set<std::string> kExcused{
    "refused_no_common_codec",  // one codec is all there is: handshakes_test.cc
    "candidates_evicted",       // 4,096 places: overlay_test.cc
    "pending_evicted",          // 256 half-open handshakes: handshakes_hostile_test.cc
    "streams_evicted",          // lets old messages come again, as documented: identity_test.cc
    "streams_given_up",         // 4,096 holes below the window: holes_test.cc
    "queue_dropped",            // 16,384 chunks: link_test.cc
    "refused_not_in",           // nobody keeps these networks: keeper_test.cc
    "refused_no_role",
    "refused_admission",
    "refused_bad_decision",
    "refused_values",     // nobody sets any here: board_test.cc
    "refused_kept",       // nobody keeps any here: kept_test.cc
    "refused_sealed",     // nobody seals any here: sealed_test.cc
    "refused_unsigned",   // nobody asks here: programs/requests_test.cc
    "refused_want_rate",  // 50,000 chunks a second: hostile_test.cc
};

void survive_chaos(std::uint64_t seed, Marks& marks) {
    INFO(replay_hint(seed));
    Chaos chaos(seed);
    chaos.rage();
    chaos.calm();
    const bool has_converged =
        chaos.network().run_until([&] { return chaos.has_converged(); }, kConvergeLimit);
    INFO(chaos.describe());
    CHECK(has_converged);
    chaos.note_marks(marks);
}

// Seeds are dealt out to two cases, so that two cores can share them.
void run_chaos(std::uint64_t share) {
    const std::uint64_t first = base_seed();
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 200);
    std::cout << "chaos with every other seed from " << first + share << " to " << first + count - 1
              << "\n";
    Marks marks;
    for (std::uint64_t seed = first + share; seed < first + count; seed += 2)
        CHECK_NOTHROW(survive_chaos(seed, marks));
    if (count < kSeedsForMarks) return;
    auto expected = Marks::expected_of_network(kExcused);
    expected.merge(Chaos::faults());
    for (const std::string& what : marks.missing(expected)) {
        FAIL_CHECK("never happened: " << what);
    }
}

}  // namespace

// Goal: whatever happens, the ledger's rules hold, and once it stops everyone agrees on who is
// there and has every message that some process still held.
// Method: random plans; a phase in which anything may happen, then a quiet one.
TEST_CASE("after chaos everyone has everything once, even seeds", "[sim][chaos][even]") {
    run_chaos(0);
}

TEST_CASE("after chaos everyone has everything once, odd seeds", "[sim][chaos][odd]") {
    run_chaos(1);
}

TEST_CASE("repeats are flagged although the clock is put right during a stop after the crash",
          "[sim]") {
    Marks marks;
    survive_chaos(685, marks);
}

// For a change that is to leave all behaviour as it is: the lines before and after it are the same.
TEST_CASE("the event hashes of ten fault plans", "[.hashes]") {
    std::set<std::uint64_t> hashes;
    for (std::uint64_t seed = 1; seed <= 10; ++seed) {
        Chaos chaos(seed);
        chaos.rage();
        chaos.calm();
        REQUIRE(chaos.network().run_until([&] { return chaos.has_converged(); }, kConvergeLimit));
        CHECK(hashes.insert(chaos.network().event_hash()).second);
        std::cout << "seed " << seed << ": " << chaos.network().event_hash() << "\n";
    }
}

}  // namespace hearsay::sim
