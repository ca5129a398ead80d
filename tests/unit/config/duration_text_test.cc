#include "config/text/duration.h"

#include <random>

#include "tests/catch.h"

namespace hearsay::config {
namespace {

using namespace std::chrono_literals;

UnitError duration_error(std::string_view text) {
    const auto parsed = parse_duration(text);
    INFO(text);
    REQUIRE_FALSE(parsed);
    return parsed.error();
}

UnitError size_error(std::string_view text) {
    const auto parsed = parse_size(text);
    INFO(text);
    REQUIRE_FALSE(parsed);
    return parsed.error();
}

TEST_CASE("every unit of a duration is understood", "[config][duration]") {
    CHECK(*parse_duration("7ns") == 7ns);
    CHECK(*parse_duration("7us") == 7us);
    CHECK(*parse_duration("250ms") == 250ms);
    CHECK(*parse_duration("5s") == 5s);
    CHECK(*parse_duration("2min") == 2min);
    CHECK(*parse_duration("1h") == 1h);
    CHECK(*parse_duration("1d") == 24h);
    CHECK(*parse_duration("0s") == 0s);
}

TEST_CASE("a duration may have a fraction", "[config][duration]") {
    CHECK(*parse_duration("1.5s") == 1500ms);
    CHECK(*parse_duration("0.25min") == 15s);
    CHECK(duration_error("0.5ns") == UnitError::too_fine);
    CHECK(duration_error("1.2345s") == UnitError::too_fine);
    CHECK(duration_error("1.s") == UnitError::not_a_number);
}

TEST_CASE("a duration is read as people write it", "[config][duration]") {
    for (const char* text : {"10m", "10 min", " 10min ", "10 MINUTES", "10\xc2\xa0min", "600 sec",
                             "600S", "10min 0s"}) {
        INFO(text);
        CHECK(*parse_duration(text) == 10min);
    }
    CHECK(*parse_duration(".5s") == 500ms);
    CHECK(*parse_duration("1,5 s") == 1500ms);
    CHECK(*parse_duration("1h30min") == 90min);
    CHECK(*parse_duration("1 h 30 m 5 s") == 90min + 5s);
    CHECK(*parse_duration("3\xc2\xb5s") == 3us);
}

TEST_CASE("a duration needs a number and a unit it knows", "[config][duration]") {
    CHECK(duration_error("") == UnitError::empty);
    CHECK(duration_error(" ") == UnitError::empty);
    CHECK(duration_error("s") == UnitError::not_a_number);
    CHECK(duration_error("-5s") == UnitError::not_a_number);
    CHECK(duration_error("5") == UnitError::no_unit);
    CHECK(duration_error("1h30") == UnitError::no_unit);
    CHECK(duration_error("5 parsecs") == UnitError::unknown_unit);
    CHECK(duration_error("30min 1h") == UnitError::unknown_unit);
    CHECK(duration_error("1,500ms") == UnitError::two_ways);
}

TEST_CASE("a duration beyond 292 years is too large", "[config][duration]") {
    CHECK(*parse_duration("9223372036854775807ns") == Duration::max());
    CHECK(duration_error("9223372036854775808ns") == UnitError::too_large);
    CHECK(duration_error("106752d") == UnitError::too_large);
    CHECK(duration_error("99999999999999999999999s") == UnitError::too_large);
}

TEST_CASE("a duration is written in the largest unit that is exact", "[config][duration]") {
    CHECK(format_duration(0s) == "0s");
    CHECK(format_duration(1500ms) == "1500ms");
    CHECK(format_duration(90s) == "90s");
    CHECK(format_duration(120s) == "2min");
    CHECK(format_duration(48h) == "2d");
    CHECK(format_duration(1ns) == "1ns");
}

TEST_CASE("every unit of a size is understood", "[config][size]") {
    CHECK(*parse_size("4096") == 4096);
    CHECK(*parse_size("7B") == 7);
    CHECK(*parse_size("100kB") == 100'000);
    CHECK(*parse_size("2MB") == 2'000'000);
    CHECK(*parse_size("3GB") == 3'000'000'000);
    CHECK(*parse_size("512KiB") == 512 * 1024);
    CHECK(*parse_size("64MiB") == 64 << 20);
    CHECK(*parse_size("4GiB") == 4ULL << 30);
}

TEST_CASE("a size is read as people write it", "[config][size]") {
    for (const char* text : {"64M", "64 MiB", "64mib", "64 m", "65536K"})
        CHECK(*parse_size(text) == 64 << 20);
    CHECK(*parse_size("100KB") == 100'000);
    CHECK(*parse_size("5 bytes") == 5);
}

TEST_CASE("a size may have a fraction of whole bytes", "[config][size]") {
    CHECK(*parse_size("1.5KiB") == 1536);
    CHECK(*parse_size("0.125MiB") == 128 * 1024);
    CHECK(size_error("0.5B") == UnitError::too_fine);
    CHECK(*parse_size("0.1KiB") == 102);
}

TEST_CASE("a point is doubted where it could separate thousands", "[config][size][duration]") {
    CHECK_THAT(point_doubt("1.000 MB"), Catch::Contains("write 1000 MB"));
    for (const char* text : {"0.125MiB", "1.5GiB", "1024.125MB", "1000MB"})
        CHECK(point_doubt(text).empty());
    CHECK_FALSE(duration_doubt("1.440min").empty());
    CHECK(duration_doubt("1.440s").empty());
}

TEST_CASE("a rate of jobs is what was typed, to a thousandth, or is refused", "[config]") {
    CHECK(*parse_job_rate("4/2d") == 2);
    CHECK(*parse_job_rate("0.125/s") == 10'800);
    CHECK(*parse_job_rate("1/7s") == 12'342);
    for (const char* text : {"3/2d", "1/5h", "1/2d"})
        CHECK(parse_job_rate(text).error() == UnitError::too_fine);
    for (const char* text : {"1.000/h", "1,000/h", "5/M"})
        CHECK(parse_job_rate(text).error() == UnitError::two_ways);
}

TEST_CASE("a size needs a number and a unit it knows", "[config][size]") {
    CHECK(size_error("") == UnitError::empty);
    CHECK(size_error("MiB") == UnitError::not_a_number);
    CHECK(size_error("64 acres") == UnitError::unknown_unit);
    CHECK(size_error("1.5") == UnitError::no_unit);
}

TEST_CASE("a size beyond 64 bits is too large", "[config][size]") {
    CHECK(*parse_size("18446744073709551615") == 18446744073709551615ULL);
    CHECK(size_error("18446744073709551616") == UnitError::too_large);
    CHECK(size_error("17179869184GiB") == UnitError::too_large);
}

TEST_CASE("a size is written in the largest unit that is exact", "[config][size]") {
    CHECK(format_size(0) == "0B");
    CHECK(format_size(1500) == "1500B");
    CHECK(format_size(64 << 20) == "64MiB");
    CHECK(format_size((64 << 20) + 1024) == "65537KiB");
}

TEST_CASE("what is written is read back as the same amount", "[config][duration][size]") {
    INFO("seed " << Catch::rngSeed());
    std::mt19937_64 random(Catch::rngSeed());
    for (int i = 0; i < 2'000; ++i) {
        const std::uint64_t amount = random() >> (1 + random() % 63);
        const Duration duration(static_cast<Duration::rep>(amount));
        REQUIRE(*parse_duration(format_duration(duration)) == duration);
        REQUIRE(*parse_size(format_size(amount)) == amount);
    }
}

}  // namespace
}  // namespace hearsay::config
