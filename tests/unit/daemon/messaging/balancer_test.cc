// The choice among responders by their measured times, on a virtual clock.
#include "daemon/messaging/requests/balancer.h"

#include "tests/catch.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

// Two responders, of which the first may be local.
struct TwoReplicas {
    // Makes calls one after the other, and returns how many the first responder has got.
    int call(int count, Duration first_takes, Duration second_takes) {
        int share = 0;
        for (int i = 0; i < count; ++i) {
            const std::size_t chosen = pick();
            const Duration took = chosen == 0 ? first_takes : second_takes;
            now += took;
            balancer.note_time(chosen, "", took);
            share += chosen == 0 ? 1 : 0;
        }
        return share;
    }
    std::size_t pick() { return balancer.pick(choices, ++turn % 2, "t", now); }

    std::array<Balancer<std::size_t>::Choice, 2> choices{{{0}, {1}}};
    Balancer<std::size_t> balancer;
    Instant now{24h};
    std::size_t turn = 0;
};

TEST_CASE("a slow replica gets only probes, and its share again once it is quick", "[balancer]") {
    TwoReplicas replicas;
    replicas.choices[0].is_local = GENERATE(false, true);
    const int share = replicas.call(2000, 302ms, 2ms);
    CHECK((share > 4 && share <= 20));
    replicas.call(600, 2ms, 2ms);
    CHECK(replicas.call(100, 2ms, 2ms) >= 50);
}

TEST_CASE("a replica that is somewhat slower gets a smaller share", "[balancer]") {
    const int share = TwoReplicas().call(300, 700ms, 400ms);
    CHECK((share > 30 && share < 120));
}

TEST_CASE("the local replica wins among equals, until it is busier", "[balancer]") {
    TwoReplicas replicas;
    replicas.choices[0].is_local = true;
    CHECK(replicas.call(1000, 11ms, 10ms) >= 980);
    for (int i = 0; i < 20; ++i) ++replicas.choices.at(replicas.pick()).open;
    CHECK(replicas.choices[1].open == 10);
}

TEST_CASE("a slow replica helps out a quick one that is saturated", "[balancer]") {
    TwoReplicas replicas;
    replicas.call(20, 10ms, 100ms);
    for (int i = 0; i < 100; ++i) ++replicas.choices.at(replicas.pick()).open;
    CHECK((replicas.choices[1].open >= 8 && replicas.choices[1].open <= 20));
}

TEST_CASE("a quick replica that begins to fail loses to a slow one", "[balancer]") {
    TwoReplicas replicas;
    replicas.call(20, 1ms, 300ms);
    int failures = 0;
    for (int i = 0; i < 100; ++i)
        if (replicas.pick() == 0) {
            replicas.balancer.note_failure(0, "", replicas.now);
            ++failures;
        }
    CHECK(failures <= 15);
}

}  // namespace
}  // namespace hearsay::host
