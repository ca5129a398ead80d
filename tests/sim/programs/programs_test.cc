// The delivery guarantee as programs see it: real engines, subscriptions, groups and requests.
#include "tests/catch.h"
#include "tests/sim/load/check_shares.h"
#include "tests/sim/load/workload.h"
#include "tests/sim/programs/planted.h"
#include "tests/sim/programs/story.h"

namespace hearsay::sim {
namespace {

// Counts how many planted faults the judge catches. It misses those that an exemption covers.
class PlantedCounts {
public:
    void plant_in(const History& history, std::uint64_t seed) {
        constexpr int kEachFault = 3;
        crypto::Random random = plan_random("planted", seed);
        for (const PlantedFault& fault : PlantedFault::all()) {
            Count& count = counts_[fault.name];
            for (int i = 0; i < kEachFault; ++i)
                if (const auto is_caught = fault.is_caught(history, random))
                    ++(*is_caught ? count.caught : count.missed);
        }
    }
    void check() const {
        for (const auto& [name, count] : counts_) {
            std::cout << "Planted " << name << ": " << count.caught << " caught, " << count.missed
                      << " missed\n";
            CAPTURE(name);
            // It catches two in three lost jobs, and more of the rest. The margin is for chance.
            CHECK(2 * count.caught > count.missed);
        }
    }

private:
    struct Count {
        std::size_t caught = 0;
        std::size_t missed = 0;
    };
    std::map<std::string, Count> counts_;
};

void tell_stories(Story::Routes routes, const char* tag, const std::vector<CostLimit>& limits) {
    constexpr std::uint64_t kSeedsForMarks = 24;
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 16);
    std::set<std::string> missing = Story::all_marks(routes);
    ExemptionCounts exemptions;
    Costs costs;
    PlantedCounts planted;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        Story story(seed, routes);
        story.tell();
        for (const auto& [rule, what] : story.breaches())
            FAIL_CHECK(rule << ": " << what << "; " << replay_hint(seed) << " " << tag);
        for (const std::string& mark : story.marks()) missing.erase(mark);
        exemptions += story.exemptions();
        check_costs(costs += story.costs(), seed - base_seed() + 1, limits);
        // This tests the judge, and takes almost as long as the story.
        if (seed < base_seed() + kSeedsForMarks) planted.plant_in(story.history(), seed);
    }
    check_shares(exemptions, count >= kSeedsForMarks);
    if (count < kSeedsForMarks) return;
    planted.check();
    CAPTURE(missing);
    CHECK(missing.empty());
}

void tell_story(std::uint64_t seed, Story::Routes routes) {
    Story story(seed, routes);
    story.tell();
    for (const auto& [rule, what] : story.breaches()) FAIL_CHECK(rule << ": " << what);
}

}  // namespace

TEST_CASE("a job that a restarted host with a fast clock runs again is flagged",
          "[sim][programs][flood]") {
    tell_story(900059, Story::Routes::none);
}

TEST_CASE("a new reader gets no gap for what only its host's routes had wanted", "[sim][routed]") {
    tell_story(900022, Story::Routes::random);
}

TEST_CASE("a reader that resumes amid its repeats after an unknown id still gets the flag",
          "[sim][programs][flood]") {
    tell_story(239, Story::Routes::none);
}

TEST_CASE("a new name gets its past although the clock is set back before it has read that",
          "[sim][programs][flood]") {
    tell_story(446, Story::Routes::none);
}

TEST_CASE("a host that joins a working group gets no gap for a route's past", "[sim][routed]") {
    tell_story(107, Story::Routes::all);
}

TEST_CASE("a new reader gets no gap for what had expired when another one resumed",
          "[sim][routed]") {
    tell_story(1001272, Story::Routes::random);
}

TEST_CASE("an automatic leaf withholds no batch that a list of filtered ones has overtaken",
          "[sim][programs][flood]") {
    tell_story(1002167, Story::Routes::none);
}

TEST_CASE("two first hosts keep a group's cut when their clocks are put right", "[sim][routed]") {
    tell_story(1002253, Story::Routes::random);
}

TEST_CASE("a job stays done when the clock is set forward", "[sim][routed]") {
    tell_story(1001172, Story::Routes::all);
}

TEST_CASE("a resumed name gets the flag where a misdated route has hidden the order",
          "[sim][routed]") {
    tell_story(1001467, Story::Routes::random);
}

TEST_CASE("ids are known again once a clock that was ahead after a crash is put right",
          "[sim][routed]") {
    tell_story(1003081, Story::Routes::random);
}

TEST_CASE("after a crash a name gets the flag behind a short-lived message of the other stream",
          "[sim][programs][flood]") {
    tell_story(1004070, Story::Routes::none);
}

TEST_CASE("an automatic leaf gives a reader its past after the publisher's clock was corrected",
          "[sim][programs][flood]") {
    tell_story(1005114, Story::Routes::none);
}

TEST_CASE("a job is reported in time although its host stopped with a clock that was ahead",
          "[sim][routed]") {
    tell_story(1005303, Story::Routes::random);
}

TEST_CASE("a publisher that restarts with its clock ahead hides no loss from before its stop",
          "[sim][programs][flood]") {
    tell_story(1006178, Story::Routes::none);
}

TEST_CASE("a name gets the routed messages from its host's crash although both clocks are behind",
          "[sim][routed]") {
    tell_story(GENERATE(1007069U, 1007083U), Story::Routes::random);
}

TEST_CASE("a host whose clock has been set back joins a group and does its first jobs",
          "[sim][programs][flood]") {
    tell_story(1007186, Story::Routes::none);
}

TEST_CASE("no host does a job from the millisecond before its group began",
          "[sim][programs][flood]") {
    tell_story(GENERATE(305U, 410U, 1002200U), Story::Routes::none);
}

TEST_CASE("a host that begins a group again after a crash leaves the older cut as it is",
          "[sim][programs][flood]") {
    tell_story(GENERATE(164U, 1004012U), Story::Routes::none);
}

TEST_CASE("a job that expires just after a new worker's host has read it gives no gap",
          "[sim][programs][flood]") {
    tell_story(57, Story::Routes::none);
}

TEST_CASE("the network falls quiet while a route's copies wait for room", "[sim][routed]") {
    tell_story(250, Story::Routes::all);
}

TEST_CASE("later batches that overtake each other do not prolong an ordered reader's wait",
          "[sim][routed]") {
    tell_story(1010081, Story::Routes::random);
}

TEST_CASE("a started job is flagged if it returns after a clock that was ahead has ended it",
          "[sim][routed]") {
    tell_story(1010084, Story::Routes::all);
}

TEST_CASE("programs get what they were promised, whatever befalls their hosts",
          "[sim][programs][flood]") {
    tell_stories(Story::Routes::none, "[programs]", {{24, {{70, 2000, 800, 20}}}});
}

TEST_CASE("programs get the same when all their topics are routed", "[sim][routed]") {
    tell_stories(Story::Routes::all, "[routed]", {{24, {{70, 1400, 600, 20}}}});
}

TEST_CASE("programs get the same when random topics are routed", "[sim][routed]") {
    tell_stories(Story::Routes::random, "[routed]", {{24, {{30, 650, 160, 20}}}});
}

}  // namespace hearsay::sim
