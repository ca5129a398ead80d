#include "addons/services/checker/flap_damping.h"

#include <random>

#include "tests/catch.h"

namespace hearsay::services {
namespace {

TEST_CASE("a service that fails one check in three or fewer is healthy whenever it passes") {
    for (unsigned period = 3; period <= 20; ++period)
        for (unsigned phase = 0; phase < period; ++phase) {
            FlapDamping damping;
            for (unsigned check = 0; check < 200; ++check) {
                const bool passes = check % period != phase;
                const bool is_healthy = damping.note(passes);
                CAPTURE(period, phase, check);
                if (check >= 2 * FlapDamping::kWindow) REQUIRE(is_healthy == passes);
            }
        }
}

TEST_CASE("a service that fails a fifth of its checks at random is healthy most of the time") {
    std::mt19937 random(1);
    FlapDamping damping;
    int healthy = 0;
    for (int check = 0; check < 10'000; ++check) healthy += damping.note(random() % 5 != 0) ? 1 : 0;
    CHECK(healthy > 7'000);
}

TEST_CASE("a service that fails every other check stays out until it is steady") {
    FlapDamping damping;
    for (int check = GENERATE(0, 100); check > 0; --check) damping.note(true);
    for (std::size_t check = 0; check < 100; ++check) {
        const bool is_healthy = damping.note(check % 2 == 0);
        if (check >= FlapDamping::kWindow) REQUIRE_FALSE(is_healthy);
    }
    CHECK(damping.is_flapping());
    for (unsigned check = 1; check < FlapDamping::kPassesMax; ++check) damping.note(true);
    CHECK(damping.note(true));
}

TEST_CASE("one pass ends an outage of any length") {
    FlapDamping damping;
    damping.note(true);
    for (int check = 0; check < 100; ++check) REQUIRE_FALSE(damping.note(false));
    CHECK(damping.note(true));
}

}  // namespace
}  // namespace hearsay::services
