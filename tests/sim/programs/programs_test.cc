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

}  // namespace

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
