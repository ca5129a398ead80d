// The delivery guarantee as programs see it: real engines, subscriptions, groups and requests.
#include "tests/catch.h"
#include "tests/sim/programs/story.h"

namespace hearsay::sim {
namespace {

void tell_stories(Story::Routes routes, const char* tag) {
    constexpr std::uint64_t kSeedsForMarks = 24;
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 16);
    std::set<std::string> missing = Story::all_marks(routes);
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        Story story(seed, routes);
        story.tell();
        for (const auto& [rule, what] : story.breaches())
            FAIL_CHECK(rule << ": " << what << "; " << replay_hint(seed) << " " << tag);
        for (const std::string& mark : story.marks()) missing.erase(mark);
    }
    CAPTURE(missing);
    if (count >= kSeedsForMarks) CHECK(missing.empty());
}

}  // namespace

TEST_CASE("programs get what they were promised, whatever befalls their hosts", "[sim][programs]") {
    tell_stories(Story::Routes::none, "[programs]");
}

TEST_CASE("programs get the same when topics are routed", "[sim][routed]") {
    tell_stories(Story::Routes::random, "[routed]");
}

}  // namespace hearsay::sim
