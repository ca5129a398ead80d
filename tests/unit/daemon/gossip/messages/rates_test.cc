#include "daemon/gossip/messages/flood/rates.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip {
namespace {

TEST_CASE("after more publishers than have a bucket each is still heard, and still limited",
          "[flood][rates]") {
    using namespace std::chrono_literals;
    constexpr unsigned kLast = 9000;  // kPublisherSharesMax is 8,192
    config::Gossip config;
    config.limits.members = 2 * kLast;
    config.limits.publisher_rate = 2 * kLast;  // of the link too
    ground::Stage stage(config);
    const Link& link = stage.add_link(2);
    FloodRates rates(stage.core, stage.membership);
    const auto take_record_of = [&](unsigned number) {
        return rates.take(link, ground::Author(number).presence(ground::kEpoch, 2).header,
                          ground::kStart + 1s);
    };
    for (unsigned number = 3; number <= kLast; ++number) {
        stage.add_member(number);
        REQUIRE(take_record_of(number));
    }
    int taken = 0;
    while (taken < 1000 && take_record_of(3)) ++taken;
    CHECK(taken == FloodRates::kRecordBurst);  // its first bucket was given up
    CHECK(take_record_of(4));
}

}  // namespace
}  // namespace hearsay::gossip
