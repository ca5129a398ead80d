#include "daemon/gossip/core/rate_limit.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <map>
#include <random>

#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr Instant kStart{1h};
constexpr crypto::ShortHashKey kKey{7};

bool is_near(double value, double expected) { return std::abs(value - expected) < 1e-6; }

TEST_CASE("a bucket grants its burst at once and then its rate", "[rate]") {
    TokenBucket bucket(10, 5);
    for (int i = 0; i < 5; ++i) CHECK(bucket.take(1, kStart));
    CHECK_FALSE(bucket.take(1, kStart));
    CHECK_FALSE(bucket.take(1, kStart + 99ms));
    CHECK(bucket.take(1, kStart + 100ms));
    CHECK_FALSE(bucket.take(1, kStart + 100ms));
}

TEST_CASE("a burst buys exactly itself at rates that do not divide a second", "[rate]") {
    for (const double rate : {3.0, 7.0, 0.3, 1e9 / 3, 4e9}) {
        TokenBucket bucket(rate, 60);
        for (int i = 0; i < 60; ++i) REQUIRE(bucket.take(1, kStart));
        CHECK_FALSE(bucket.take(1, kStart));
    }
}

TEST_CASE("a take is all or nothing", "[rate]") {
    TokenBucket bucket(1, 10);
    CHECK(bucket.take(6, kStart));
    CHECK_FALSE(bucket.take(5, kStart));
    CHECK(bucket.take(4, kStart));
}

TEST_CASE("an idle bucket holds its burst and no more", "[rate]") {
    TokenBucket bucket(1'000, 3);
    CHECK(bucket.take(3, kStart));
    CHECK(is_near(bucket.level(kStart + 24h), 3));
    CHECK_FALSE(bucket.take(4, kStart + 24h));
    CHECK(bucket.take(3, kStart + 24h));
}

TEST_CASE("more than the burst is never granted", "[rate]") {
    TokenBucket bucket(1'000, 3);
    CHECK_FALSE(bucket.take(3.01, kStart));
    CHECK_FALSE(bucket.take(1e300, kStart + 1000h));
    CHECK_FALSE(bucket.take(std::numeric_limits<double>::infinity(), kStart));
}

TEST_CASE("nothing is granted always", "[rate]") {
    TokenBucket bucket(1, 0);
    CHECK(bucket.take(0, kStart));
    CHECK(bucket.take(-5, kStart));
    CHECK_FALSE(bucket.take(0.001, kStart + 1h));
    CHECK(bucket.level(kStart) == 0);
}

TEST_CASE("time that runs backwards grants nothing twice", "[rate]") {
    TokenBucket bucket(10, 10);
    CHECK(bucket.take(10, kStart + 1s));
    CHECK_FALSE(bucket.take(1, kStart));
    CHECK_FALSE(bucket.take(1, kStart + 1s));
    CHECK(bucket.take(1, kStart + 1s + 100ms));
}

TEST_CASE("what is given back can be taken, up to the burst", "[rate]") {
    TokenBucket bucket(1, 4);
    CHECK(bucket.take(4, kStart));
    bucket.give_back(2);
    CHECK(bucket.take(2, kStart));
    bucket.give_back(1e12);
    CHECK(is_near(bucket.level(kStart), 4));
}

TEST_CASE("a changed rate keeps what is held, cut to the burst", "[rate]") {
    TokenBucket bucket(10, 100);
    CHECK(bucket.take(40, kStart));
    bucket.configure(1'000, 100);
    CHECK(is_near(bucket.level(kStart), 60));
    CHECK(is_near(bucket.level(kStart + 10ms), 70));
    bucket.configure(1, 5);
    CHECK(is_near(bucket.level(kStart), 5));
}

TEST_CASE("rates beyond reason are brought within it", "[rate]") {
    const double infinite = std::numeric_limits<double>::infinity();
    for (const double rate : {0.0, -1.0, std::nan(""), infinite, 1e-300, 1e300}) {
        TokenBucket bucket(rate, 2);
        CHECK(bucket.take(2, kStart));
        CHECK_FALSE(bucket.take(2, kStart));
        CHECK(bucket.take(2, kStart + 2001s));
    }
    TokenBucket endless(1e-9, infinite);
    CHECK(endless.take(50, Instant::max()));
}

TEST_CASE("rounding never adds to the rate", "[rate]") {
    for (const double rate : {1e10, 7e9, 3e9, 1.1e8}) {
        TokenBucket bucket(rate, rate);
        CHECK(bucket.take(rate, kStart));
        const double level = bucket.level(kStart + 500ms);
        CHECK(level <= rate / 2);
        CHECK(level > rate / 2 * 0.9998);
    }
}

// Goal: rounding never adds up, however small the steps. Method: a million takes of a rate whose
// price is no whole number, against the product of rate and time.
TEST_CASE("a million small takes do not drift", "[rate]") {
    constexpr double kRate = 70'000.3;
    TokenBucket bucket(kRate, 10);
    std::uint64_t granted = 0;
    Instant now = kStart;
    for (int i = 0; i < 1'000'000; ++i, now += 7'001ns)
        if (bucket.take(1, now)) ++granted;
    const double seconds = std::chrono::duration<double>(now - kStart).count();
    CHECK(static_cast<double>(granted) <= kRate * seconds + 10);
    CHECK(static_cast<double>(granted) >= (kRate * seconds) * 0.9998 - 1);
}

// The obvious slow bucket: a level in long double.
TEST_CASE("a bucket behaves like a level that rises", "[rate][model]") {
    const std::uint64_t seed = Catch::rngSeed();
    INFO("replay with --rng-seed " << seed);
    std::mt19937_64 random(seed);
    for (const double rate : {0.5, 30.0, 1e6, 1.25e8}) {
        const double burst = rate * 2 + 1;
        TokenBucket bucket(rate, burst);
        long double level = burst;
        Instant now = kStart;
        for (int step = 0; step < 3'000; ++step) {
            const Duration elapsed{static_cast<Duration::rep>(random() % 1'000'000'000)};
            now += elapsed;
            level = std::min<long double>(
                burst, level + static_cast<long double>(rate) *
                                   std::chrono::duration<long double>(elapsed).count());
            const auto amount = static_cast<double>(random() % 1'000) / 700 * rate;
            const bool is_close = std::abs(level - amount) < burst * 1e-3;
            const bool is_granted = bucket.take(amount, now);
            if (!is_close) REQUIRE(is_granted == (amount <= level));
            if (is_granted) level -= amount;
            REQUIRE(std::abs(bucket.level(now) - static_cast<double>(level)) < burst * 1e-3);
        }
    }
}

Endpoint ipv6(std::initializer_list<std::uint8_t> start, std::uint8_t last) {
    Endpoint endpoint;
    std::copy(start.begin(), start.end(), endpoint.address.begin());
    endpoint.address[15] = last;
    endpoint.port = 4327;
    return endpoint;
}

TEST_CASE("a source has its burst, then its rate", "[rate][sources]") {
    SourceBuckets sources({.rate_per_second = 20, .burst = 100}, kKey);
    const Endpoint source = Endpoint::ipv4(10, 0, 0, 1, 4327);
    for (int i = 0; i < 100; ++i) CHECK(sources.take(source, kStart));
    CHECK_FALSE(sources.take(source, kStart));
    CHECK_FALSE(sources.take(source, kStart + 49ms));
    CHECK(sources.take(source, kStart + 50ms));
    CHECK_FALSE(sources.take(source, kStart + 50ms));
    CHECK(sources.take(source, kStart + 10s));
}

TEST_CASE("refusals do not prolong a refusal", "[rate][sources]") {
    SourceBuckets sources({.rate_per_second = 10, .burst = 1}, kKey);
    const Endpoint source = Endpoint::ipv4(10, 0, 0, 1, 4327);
    CHECK(sources.take(source, kStart));
    for (int i = 0; i < 1'000; ++i) CHECK_FALSE(sources.take(source, kStart + 50ms));
    CHECK(sources.take(source, kStart + 100ms));
}

TEST_CASE("changing the port does not change the source", "[rate][sources]") {
    SourceBuckets sources({.burst = 1}, kKey);
    CHECK(sources.take(Endpoint::ipv4(10, 0, 0, 1, 1), kStart));
    CHECK_FALSE(sources.take(Endpoint::ipv4(10, 0, 0, 1, 2), kStart));
}

TEST_CASE("one flooding source leaves the others their buckets", "[rate][sources]") {
    SourceBuckets sources({.burst = 2}, kKey);
    const Endpoint flooder = Endpoint::ipv4(10, 0, 0, 1, 4327);
    while (sources.take(flooder, kStart)) {
    }
    int refused = 0;
    for (std::uint8_t host = 2; host < 200; ++host)
        if (!sources.take(Endpoint::ipv4(10, 0, 0, host, 4327), kStart)) ++refused;
    CHECK(refused <= 2);  // 198 sources, each with odds of 1 in 4,096
}

TEST_CASE("a /64 is one source, and its neighbour another", "[rate][sources]") {
    SourceBuckets sources({}, kKey);
    const std::initializer_list<std::uint8_t> prefix{0x20, 1, 0xd, 0xb8, 0, 0, 0, 1};
    const std::initializer_list<std::uint8_t> other{0x20, 1, 0xd, 0xb8, 0, 0, 0, 2};
    CHECK(sources.bucket_of(ipv6(prefix, 1)) == sources.bucket_of(ipv6(prefix, 99)));
    CHECK(sources.bucket_of(ipv6(prefix, 1)) != sources.bucket_of(ipv6(other, 1)));
    // Hosts of our own LAN count one by one.
    CHECK(sources.bucket_of(ipv6(prefix, 1), true) != sources.bucket_of(ipv6(prefix, 99), true));
}

TEST_CASE("link-local hosts are told apart, by interface too", "[rate][sources]") {
    SourceBuckets sources({}, kKey);
    Endpoint host = ipv6({0xfe, 0x80}, 1);
    host.scope = 2;
    Endpoint elsewhere = host;
    elsewhere.scope = 3;
    CHECK(sources.bucket_of(host) == sources.bucket_of(host.with_port(9)));
    CHECK(sources.bucket_of(host) != sources.bucket_of(elsewhere));
    CHECK(sources.bucket_of(host) != sources.bucket_of(ipv6({0xfe, 0x80}, 2)));
}

TEST_CASE("the scope of a global address is no second source", "[rate][sources]") {
    SourceBuckets sources({}, kKey);
    Endpoint host = ipv6({0x20, 1}, 1);
    const std::size_t bucket = sources.bucket_of(host);
    host.scope = 5;
    CHECK(sources.bucket_of(host) == bucket);
}

TEST_CASE("which sources share a bucket depends on the key", "[rate][sources]") {
    SourceBuckets one({.buckets = 16}, kKey);
    SourceBuckets two({.buckets = 16}, crypto::ShortHashKey{8});
    int moved = 0;
    for (std::uint8_t host = 0; host < 100; ++host) {
        const Endpoint source = Endpoint::ipv4(10, 0, 0, host, 1);
        CHECK(one.bucket_of(source) < 16);
        if (one.bucket_of(source) != two.bucket_of(source)) ++moved;
    }
    CHECK(moved > 70);
}

TEST_CASE("every bucket is used about alike", "[rate][sources]") {
    SourceBuckets sources({.buckets = 64}, kKey);
    std::map<std::size_t, int> uses;
    for (std::uint32_t i = 0; i < 64'000; ++i)
        ++uses[sources.bucket_of(Endpoint::ipv4(10, static_cast<std::uint8_t>(i >> 16),
                                                static_cast<std::uint8_t>(i >> 8),
                                                static_cast<std::uint8_t>(i), 1))];
    REQUIRE(uses.size() == 64);
    for (const auto& [bucket, count] : uses) {
        CHECK(count > 800);
        CHECK(count < 1'200);
    }
}

TEST_CASE("hosts of one /64 that know the secret count one by one", "[sources]") {
    SourceBuckets sources({.rate_per_second = 20, .burst = 100}, kKey);
    const Instant now = Instant{} + 1h;
    const auto host = [](std::uint8_t number) {
        Endpoint at;
        at.address = {0x20, 0x01, 0x0d, 0xb8};
        at.address[15] = number;
        at.port = 4327;
        return at;
    };
    for (unsigned round = 0; round < 3; ++round)
        for (unsigned number = 1; number < 200; ++number) {
            REQUIRE(sources.take(host(static_cast<std::uint8_t>(number)), now));
            sources.note_member(host(static_cast<std::uint8_t>(number)), now);
        }
    unsigned taken = 0;  // one of them goes on
    for (; sources.take(host(1), now); ++taken) sources.note_member(host(1), now);
    CHECK(taken == 97);
    CHECK(sources.take(host(2), now));
    unsigned strangers = 0;
    while (sources.take(host(201), now)) ++strangers;
    CHECK(strangers <= 100);
}

}  // namespace
}  // namespace hearsay::gossip
