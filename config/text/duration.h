#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/time.h"

// Durations and sizes as people write them: "10min", "10 m", "1.5 hours", "1h 30min", in letters of
// either case. The one place that reads them, for the configuration and the command line.
namespace hearsay::config {

enum class UnitError {
    empty,
    not_a_number,  // does not begin with a digit, or is no number at all
    no_unit,       // a number alone, or at the end
    unknown_unit,  // a number and something else
    two_ways,      // "1,500ms"
    too_fine,      // a fraction of a nanosecond or of a byte
    too_large,     // beyond what the value can hold
};

// Units: ns us ms s min h d, and what else they are called. At most 3 digits after the point.
Result<Duration, UnitError> parse_duration(std::string_view text);
// The shortest exact form: the largest unit of which it is a whole number. "0s" for zero.
// Precondition: not negative.
std::string format_duration(Duration duration);

// "64MiB", "100kB", "4096" (bytes). Units: B kB MB GB TB (powers of 1000), KiB MiB GiB TiB (of
// 1024), and K M G T, which are those of 1024.
Result<std::uint64_t, UnitError> parse_size(std::string_view text);
// Bytes a second: a size, also as "10MB/s"; or bits, as "80Mbit", "80Mbit/s", "80Mb/s", "80Mbps".
Result<std::uint64_t, UnitError> parse_rate(std::string_view text);
// Jobs a day, from "10/s", "600/min", "0.5/s" or "100/15min". A number alone counts a second. A
// fraction of a job a day is dropped if it is at most a thousandth of the rate, and is otherwise
// `too_fine`. "1.000/h" and "5/M" can be read in `two_ways`.
Result<std::uint64_t, UnitError> parse_job_rate(std::string_view text);
// What is wrong with such a rate and what to write, as the rest of a sentence that begins with it.
std::string_view job_rate_problem(UnitError error);
// For the shortest time in which it is a whole number of jobs: "10/s", "90/min".
std::string format_job_rate(std::uint64_t per_day);
// The largest power of 1024 of which it is a whole number, else plain bytes: "64MiB", "1500B".
std::string format_size(std::uint64_t bytes);

// For what is valid but often meant otherwise, "10Mb", "1M" and "1.000MB": what to write. Else
// empty. A command refuses such a value. A configuration file gets a warning, since a daemon has to
// start with the file that an earlier release has accepted.
std::string point_doubt(std::string_view text);
std::string rate_doubt(std::string_view text);
std::string duration_doubt(std::string_view text);

// Rounded: "17", "12.3k", "4.5M".
std::string count_text(double count);
// "512B", "12.3KiB".
std::string bytes_text(double bytes);

// What is wrong, in the words of a message: "has no unit".
std::string_view to_text(UnitError error);

}  // namespace hearsay::config
