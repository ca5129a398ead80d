#include <bit>
#include <cstring>

#include "tests/sim/bandwidth/scenario.h"

// Each batch costs its publisher a signature and every host a check, so their number must not grow
// with that of the topics, whatever those are called and however the messages spread over them.
namespace hearsay::sim {
namespace {

enum class Topics { numbered, named, zipf };

// Without digits, no two names are of one family.
std::string random_topic(crypto::Random& random, Topics topics, std::size_t count) {
    // A bound that is itself spread evenly over the powers of two gives roughly Zipf's law.
    if (topics == Topics::zipf) count = 1 + (count >> random.below(std::bit_width(count)));
    std::size_t number = random.below(count);
    if (topics == Topics::numbered) return "t/" + std::to_string(number);
    std::string name = "t/a";
    for (; number > 0; number /= 26) name += static_cast<char>('a' + number % 26);
    return name;
}

// Of 10,000 messages a second, in the second second.
std::size_t batches_for(Topics topics, std::size_t count, std::uint8_t program = 0) {
    Scenario run(ethernet(2));
    crypto::Random random = plan_random("many", base_seed());
    const auto batches = [&] {
        return run.network.snapshot(0).counters[gossip::Counter::batches_published];
    };
    std::uint64_t before = 0;
    Bytes payload(32);
    for (std::uint64_t serial = 1; serial <= 20'000; ++serial) {
        std::memcpy(payload.data(), &serial, sizeof serial);
        run.network.publish(0, random_topic(random, topics, count), payload, {{}, {}, program});
        if (serial % 10 == 0) run.network.run_for(1ms);
        if (serial == 10'000) before = batches();
    }
    return Scenario::show("batches", batches() - before);
}

}  // namespace

TEST_CASE("many topics take one batch in a turn, and two if some are busier", "[sim][topics]") {
    const std::size_t turns = batches_for(Topics::numbered, 1);
    for (const std::size_t count : {40U, 10'000U}) {
        CAPTURE(turns, count);
        CHECK(batches_for(Topics::numbered, count) <= turns * 11 / 10);
        CHECK(batches_for(Topics::named, count) <= turns * 15 / 10);
        CHECK(batches_for(Topics::zipf, count) <= turns * 22 / 10);
        // A connection keeps its order, so parting its topics takes from the queue's budget.
        CHECK(batches_for(Topics::numbered, count, 1) <= turns * 11 / 10);
        CHECK(batches_for(Topics::zipf, count, 1) <= turns * 15 / 10);
    }
}

}  // namespace hearsay::sim
