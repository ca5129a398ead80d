#include "daemon/gossip/store/progress.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

namespace hearsay::gossip::ground {
namespace {

TEST_CASE("milestones stay few and true, and keep the last before a pause", "[gaps]") {
    Ground ground;
    Progress progress(ground.core, 10);
    const StreamKey key{node_of(5), kEpoch};
    // A message a second, with a pause of ten minutes after the 100th.
    const auto published = [](std::uint64_t number) {
        return kStart + std::chrono::seconds(number) + (number > 100 ? 10min : 0min);
    };
    progress.note_claim(key, 200, published(200), published(200));
    for (std::uint64_t number = 1; number <= 200; ++number)
        progress.note_milestone(key, {number, published(number)});

    const auto& milestones = progress.find(key)->milestones;
    REQUIRE(milestones.size() == Progress::kMilestonesMax);
    CHECK(std::ranges::is_sorted(milestones, {}, &Progress::Milestone::number));
    for (const auto& [number, at] : milestones) CHECK(at == published(number));
    CHECK(std::ranges::count(milestones, 100U, &Progress::Milestone::number) == 1);
    CHECK(milestones.back().number == 200);
}

TEST_CASE("an old batch that looks new does not reopen what has come since", "[gaps]") {
    Ground ground;
    Progress progress(ground.core, 10);
    const StreamKey key{node_of(5), kEpoch};
    progress.note_verified(key, 21, kStart, kStart);
    progress.account(key, {1, 21});
    progress.note_verified(key, 5, kStart + 10s, kStart + 10s);
    CHECK(progress.find(key)->head == 21);
    CHECK_FALSE(progress.find(key)->first_hole());
}

TEST_CASE("no age withholds a batch that overtakes the statement of its new route", "[gaps]") {
    Ground ground;
    Progress progress(ground.core, 10);
    progress.has_met = [](const crypto::NodeId&, Instant) { return true; };
    progress.note_claim({node_of(5), kEpoch}, 1, kStart, kStart);
    progress.note_all_heads(true);
    const StreamKey route{node_of(5), kEpoch | std::uint64_t{2} << wire::kRouteShift};
    CHECK(progress.route_start(route, kStart) == UINT64_MAX);  // this host is still joining

    const Instant later = kStart + 1min;
    progress.note_claim(route, 1, kStart - 1min, later);
    CHECK(progress.route_start(route, later) == 0);
    progress.clear_route_start(route);
    CHECK(progress.route_start(route, later) == UINT64_MAX);
    progress.set_route_start(route, 1);
    progress.set_route_start(route, 7);
    CHECK(progress.route_start(route, later) == 1);
}

}  // namespace
}  // namespace hearsay::gossip::ground
