// An exhaustive search of the comparison that sets `out_of_order`.
#include <map>

#include "daemon/gossip/types/batch_place.h"
#include "tests/catch.h"

namespace hearsay::gossip::signing_search {
namespace {

constexpr std::uint64_t kRun = 1'800'000'000'000;
constexpr std::array<std::uint64_t, 4> kStreams{kRun, kRun | wire::kLetterEpoch,
                                                kRun | std::uint64_t{1} << wire::kRouteShift,
                                                kRun | std::uint64_t{2} << wire::kRouteShift};
// Between two batches the clock stands, goes on for longer than streams are named, or is set back.
constexpr std::array<std::int64_t, 3> kClockSteps{0, 20'000, -60'000};
constexpr unsigned kBatches = 5;

using Signed = std::pair<std::uint64_t, BatchPlace>;

// Names other streams as PROTOCOL.md says, and as few as it allows.
std::vector<Signed> sign(unsigned choices) {
    std::vector<Signed> batches;
    std::map<std::uint64_t, std::uint64_t> last;
    std::map<std::uint64_t, std::uint64_t> latest_ms;
    std::uint64_t now_ms = kRun;
    for (unsigned i = 0; i < kBatches; ++i) {
        const std::uint64_t epoch = kStreams.at(choices % kStreams.size());
        choices /= static_cast<unsigned>(kStreams.size());
        if (i > 0) {
            now_ms += static_cast<std::uint64_t>(kClockSteps.at(choices % kClockSteps.size()));
            choices /= static_cast<unsigned>(kClockSteps.size());
        }
        BatchPlace place{++last[epoch], 0, now_ms};
        for (const auto& [other, seq] : last) {
            if (other == epoch) continue;
            if (wire::route_of(epoch) == 0 && wire::route_of(other) == 0)
                place.flags = flags_for_following(seq, seq);
            else if (latest_ms[other] >= now_ms)
                place.follows.push_back({other, seq});
        }
        latest_ms[epoch] = std::max(latest_ms[epoch], now_ms);
        batches.emplace_back(epoch, std::move(place));
    }
    return batches;
}

TEST_CASE("five batches in four streams compare as they were signed, however the clock steps",
          "[order]") {
    std::size_t ways = kStreams.size();
    for (unsigned i = 1; i < kBatches; ++i) ways *= kStreams.size() * kClockSteps.size();
    std::size_t wrong = 0;
    for (unsigned choices = 0; choices < ways; ++choices) {
        const std::vector<Signed> batches = sign(choices);
        for (std::size_t i = 0; i < kBatches; ++i)
            for (std::size_t j = 0; j < kBatches; ++j)
                if (is_signed_before({batches[i].first, &batches[i].second},
                                     {batches[j].first, &batches[j].second}) != (i < j) &&
                    wrong++ == 0)
                    FAIL_CHECK("batches " << i << " and " << j << " of the way " << choices);
    }
    CHECK(wrong == 0);
}

}  // namespace
}  // namespace hearsay::gossip::signing_search
