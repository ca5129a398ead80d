#include "config/text/duration.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <limits>
#include <optional>
#include <span>

#include "config/text/typed.h"

namespace hearsay::config {
namespace {

struct Unit {
    std::string_view name;
    std::uint64_t factor;
};

constexpr std::uint64_t kSecond = 1'000'000'000;
constexpr std::array<Unit, 7> kDurationUnits{{{"d", 86'400 * kSecond},
                                              {"h", 3'600 * kSecond},
                                              {"min", 60 * kSecond},
                                              {"s", kSecond},
                                              {"ms", 1'000'000},
                                              {"us", 1'000},
                                              {"ns", 1}}};
constexpr std::array<Unit, 9> kSizeUnits{{{"TiB", 1ULL << 40},
                                          {"GiB", 1 << 30},
                                          {"MiB", 1 << 20},
                                          {"KiB", 1 << 10},
                                          {"TB", 1'000'000'000'000},
                                          {"GB", 1'000'000'000},
                                          {"MB", 1'000'000},
                                          {"kB", 1'000},
                                          {"B", 1}}};

// In bytes. Networks count bits in powers of 1000.
constexpr std::array<Unit, 6> kBitUnits{{{"Gibit", 1 << 27},
                                         {"Mibit", 1 << 17},
                                         {"Kibit", 1 << 7},
                                         {"Gbit", 125'000'000},
                                         {"Mbit", 125'000},
                                         {"kbit", 125}}};

// What else people call the units above.
struct Spelling {
    std::string_view usual;  // in small letters
    std::string_view ours;
};

constexpr Spelling kDurationSpellings[] = {
    {"m", "min"},  {"mins", "min"}, {"minute", "min"},   {"minutes", "min"},  {"sec", "s"},
    {"secs", "s"}, {"second", "s"}, {"seconds", "s"},    {"msec", "ms"},      {"millis", "ms"},
    {"hr", "h"},   {"hrs", "h"},    {"hour", "h"},       {"hours", "h"},      {"day", "d"},
    {"days", "d"}, {"usec", "us"},  {"\xc2\xb5s", "us"}, {"\xce\xbcs", "us"},
};
// A letter alone is a power of 1024, as it is for dd, systemd and most others.
constexpr Spelling kSizeSpellings[] = {
    {"k", "KiB"},   {"m", "MiB"},    {"g", "GiB"},    {"t", "TiB"},    {"byte", "B"},
    {"bytes", "B"}, {"kbyte", "kB"}, {"mbyte", "MB"}, {"gbyte", "GB"},
};
constexpr Spelling kBitSpellings[] = {{"kbits", "kbit"}, {"mbits", "Mbit"}, {"gbits", "Gbit"}};

constexpr std::uint64_t kDurationMax = std::numeric_limits<Duration::rep>::max();
constexpr std::size_t kFractionDigitsMax = 3;

// The digits in front of `text`, which is moved past them.
std::string_view take_digits(std::string_view& text) {
    const std::size_t size = std::min(text.find_first_not_of("0123456789"), text.size());
    const std::string_view digits = text.substr(0, size);
    text.remove_prefix(size);
    return digits;
}

// False when `value * factor + more` would pass `most`; `value` is then unchanged.
bool multiply_add(std::uint64_t& value, std::uint64_t factor, std::uint64_t more,
                  std::uint64_t most) {
    if (more > most || value > (most - more) / factor) return false;
    value = value * factor + more;
    return true;
}

// Digits after the point, counted in the unit's smallest part: "5" of 1,000 is 500. Three digits
// of the largest unit, a day in nanoseconds, are 999 * 8.64e13, well below 2^63.
Result<std::uint64_t, UnitError> fraction_of(std::string_view digits, std::uint64_t factor) {
    std::uint64_t numerator = 0;
    std::uint64_t denominator = 1;
    for (const char digit : digits) {
        numerator = numerator * 10 + static_cast<std::uint64_t>(digit - '0');
        denominator *= 10;
    }
    // 1.1GiB is no whole number of bytes, and is rounded down.
    if (factor == 1 && numerator != 0) return UnitError::too_fine;
    return numerator * factor / denominator;
}

// Case tells no two units apart.
const Unit* find_unit(std::string_view text, std::span<const Unit> units,
                      std::span<const Spelling> spellings) {
    std::string name = small_letters(text);
    const auto spelling = std::ranges::find(spellings, name, &Spelling::usual);
    if (spelling != spellings.end()) name = small_letters(spelling->ours);
    const auto found = std::ranges::find_if(
        units, [&](const Unit& unit) { return small_letters(unit.name) == name; });
    return found == units.end() ? nullptr : &*found;
}

// "1.5 min" at the start of `text`, which is moved past it, on top of `value`. What comes after it
// has a smaller unit than `below`, which becomes that of this one.
std::optional<UnitError> take_part(std::string_view& text, std::span<const Unit> units,
                                   std::span<const Spelling> spellings, std::uint64_t most,
                                   std::uint64_t& below, std::uint64_t& value) {
    const std::string_view whole = take_digits(text);
    std::string_view fraction;
    const bool is_comma = text.starts_with(',');
    if (is_comma || text.starts_with('.')) {
        text.remove_prefix(1);
        fraction = take_digits(text);
        if (fraction.empty()) return UnitError::not_a_number;
        if (is_comma && fraction.size() == 3) return UnitError::two_ways;
        if (fraction.size() > kFractionDigitsMax) return UnitError::too_fine;
    }
    if (whole.empty() && fraction.empty()) return UnitError::not_a_number;
    text = trimmed(text);
    if (text.empty()) return UnitError::no_unit;
    const std::size_t size = std::min(text.find_first_of(" 0123456789.,"), text.size());
    const Unit* const unit = find_unit(text.substr(0, size), units, spellings);
    if (unit == nullptr || unit->factor >= below) return UnitError::unknown_unit;
    text = trimmed(text.substr(size));
    below = unit->factor;
    std::uint64_t amount = 0;
    for (const char digit : whole)
        if (!multiply_add(amount, 10, static_cast<std::uint64_t>(digit - '0'), most))
            return UnitError::too_large;
    const auto parts = fraction_of(fraction, unit->factor);
    if (!parts) return parts.error();
    if (!multiply_add(amount, unit->factor, *parts, most)) return UnitError::too_large;
    if (!multiply_add(value, 1, amount, most)) return UnitError::too_large;
    return std::nullopt;
}

Result<std::uint64_t, UnitError> parse(std::string_view pasted, std::span<const Unit> units,
                                       std::span<const Spelling> spellings, std::uint64_t most) {
    const std::string typed = as_typed(pasted);
    std::string_view text = trimmed(typed);
    if (text.empty()) return UnitError::empty;
    std::uint64_t below = std::numeric_limits<std::uint64_t>::max();
    std::uint64_t value = 0;
    while (!text.empty())
        if (const auto error = take_part(text, units, spellings, most, below, value)) return *error;
    return value;
}

std::string scaled(double value, double step, const std::array<const char*, 5>& units) {
    std::size_t unit = 0;
    while (value >= step && unit + 1 < units.size()) {
        value /= step;
        ++unit;
    }
    std::array<char, 64> number;
    std::snprintf(number.data(), number.size(), "%.*f", unit == 0 ? 0 : 1, value);
    return std::string(number.data()) + units[unit];
}

}  // namespace

Result<Duration, UnitError> parse_duration(std::string_view text) {
    const auto value = parse(text, kDurationUnits, kDurationSpellings, kDurationMax);
    if (!value) return value.error();
    return Duration(static_cast<Duration::rep>(*value));
}

std::string format_duration(Duration duration) {
    const auto value = static_cast<std::uint64_t>(duration.count());
    if (value == 0) return "0s";
    for (const Unit& unit : kDurationUnits)
        if (value % unit.factor == 0)
            return std::to_string(value / unit.factor) + std::string(unit.name);
    return {};  // not reached: everything is a whole number of nanoseconds
}

Result<std::uint64_t, UnitError> parse_size(std::string_view text) {
    constexpr std::uint64_t kMost = std::numeric_limits<std::uint64_t>::max();
    text = trimmed(text);
    const bool is_plain = !text.empty() && text.find_first_not_of("0123456789") == text.npos;
    return parse(is_plain ? std::string(text) + "B" : text, kSizeUnits, kSizeSpellings, kMost);
}

Result<std::uint64_t, UnitError> parse_rate(std::string_view text) {
    const std::string typed(trimmed(as_typed(text)));
    std::string amount = typed;
    for (const std::string_view per_second : {"/s", "/ s", "/sec", "/second", "ps"})
        if (small_letters(typed).ends_with(per_second))
            amount = trimmed(std::string_view(typed).substr(0, typed.size() - per_second.size()));
    // Mb/s and Mbps are bits. Without the time, Mb has always been read as a size.
    if (amount != typed && amount.ends_with('b')) amount += "it";
    const auto from_bits = parse(amount, kBitUnits, kBitSpellings, UINT64_MAX);
    const auto bytes = from_bits ? from_bits : parse_size(amount);
    // Rounded down to 0, it would mean no limit.
    if (bytes && *bytes == 0 && amount.find_first_of("123456789") != amount.npos)
        return UnitError::too_fine;
    return bytes;
}

Result<std::uint64_t, UnitError> parse_job_rate(std::string_view text) {
    constexpr std::array<Unit, 1> kThousandths{{{"jobs", 1000}}};
    constexpr std::uint64_t kCountMax = 1'000'000'000'000;  // a double has it to a ten-thousandth
    const std::string typed = as_typed(text);
    const std::size_t slash = std::min(typed.find('/'), typed.size());
    const auto count = parse(typed.substr(0, slash) + "jobs", kThousandths, {}, 1000 * kCountMax);
    if (!count) return count.error();
    std::string time(slash == typed.size() ? "s"
                                           : trimmed(std::string_view(typed).substr(slash + 1)));
    if (time.find_first_of(".0123456789") != 0) time.insert(0, "1");
    const auto period = parse_duration(time);
    if (!period) return period.error();
    if (!point_doubt(typed).empty() || !duration_doubt(time).empty()) return UnitError::two_ways;
    if (*count == 0) return std::uint64_t{0};
    // The addend makes up for rounding, where the result is a whole number.
    const double per_day = static_cast<double>(*count) * 86'400e6 /
                               static_cast<double>(std::max<Duration::rep>(period->count(), 1)) +
                           1e-4;
    if (std::floor(per_day) < per_day * 0.999) return UnitError::too_fine;
    if (per_day > static_cast<double>(kCountMax)) return UnitError::too_large;
    return static_cast<std::uint64_t>(per_day);
}

std::string_view job_rate_problem(UnitError error) {
    if (error == UnitError::two_ways)
        return "can be read in two ways; write no separator of thousands, and min or d in the "
               "place of M, as in 1000/h or 1.5/min";
    if (error == UnitError::too_fine)
        return "is not a whole number of jobs a day, which is how a queue counts; write a rate "
               "such as 1/d, 2/d or 5/h";
    return "is not a rate from 1/d to 1000000/s, such as 10/s or 100/min; 0 removes the limit";
}

std::string format_job_rate(std::uint64_t per_day) {
    for (const Unit unit : {Unit{"s", 86'400}, Unit{"min", 1440}, Unit{"h", 24}})
        if (per_day % unit.factor == 0)
            return std::to_string(per_day / unit.factor) + "/" + std::string(unit.name);
    return std::to_string(per_day) + "/d";
}

// Much of the world writes a thousand as 1.000.
std::string point_doubt(std::string_view text) {
    const std::string typed(trimmed(as_typed(text)));
    std::string_view rest = typed;
    const std::string whole(take_digits(rest));
    if (whole.empty() || whole.size() > 3 || whole.starts_with('0') || !rest.starts_with('.'))
        return "";
    rest.remove_prefix(1);
    const std::string fraction(take_digits(rest));
    if (fraction.size() != 3) return "";
    return "the point in \"" + typed + "\" could separate thousands or decimals; write " + whole +
           fraction + std::string(rest) + ", or use fewer decimals or a smaller unit";
}

std::string rate_doubt(std::string_view text) {
    const std::string typed(trimmed(as_typed(text)));
    const std::size_t unit_at = typed.find_last_of(" 0123456789") + 1;
    const std::string written = typed.substr(unit_at);
    if (!parse_rate(typed)) return "";
    if (written.ends_with("BPS"))
        return "\"" + typed +
               "\" is read as bytes a second; write B/s for bytes, or bit/s for bits";
    if (written.find("b/") != written.npos && written == small_letters(written))
        return "\"" + typed + "\" is read as bits a second; write \"" +
               typed.substr(0, typed.find('/')) + "it\", or a capital B for bytes";
    const Unit* const unit = find_unit(written, kSizeUnits, {});
    if (!typed.ends_with('b') || !parse_size(typed) || unit == nullptr) return "";
    const std::string bytes = typed.substr(0, unit_at) + std::string(unit->name);
    const std::string bits = bytes.substr(0, bytes.size() - 1) + "bit";
    return "\"" + typed + "\" is read as bytes a second, not bits; write \"" + bytes + "/s\"" +
           (parse_rate(bits) ? ", or \"" + bits + "\" for bits" : "");
}

std::string duration_doubt(std::string_view text) {
    const std::string typed(trimmed(as_typed(text)));
    const auto duration = parse_duration(typed);
    const bool is_bare_m = typed.find_first_not_of(" 0123456789.,") + 1 == typed.size();
    if (!duration) return "";
    if (is_bare_m && typed.ends_with('M'))
        return "\"" + typed + "\" is read as minutes, not months; write " +
               format_duration(*duration) + ", or days, as 30d";
    // Programs print seconds with three decimals.
    const std::string unit = typed.substr(typed.find_last_of(" 0123456789") + 1);
    const Unit* const last = find_unit(unit, kDurationUnits, kDurationSpellings);
    return last != nullptr && last->factor == kSecond ? "" : point_doubt(typed);
}

std::string format_size(std::uint64_t bytes) {
    for (const Unit& unit : std::span(kSizeUnits).first(4))
        if (bytes != 0 && bytes % unit.factor == 0)
            return std::to_string(bytes / unit.factor) + std::string(unit.name);
    return std::to_string(bytes) + "B";
}

std::string count_text(double count) { return scaled(count, 1000, {"", "k", "M", "G", "T"}); }

std::string bytes_text(double bytes) {
    return scaled(bytes, 1024, {"B", "KiB", "MiB", "GiB", "TiB"});
}

std::string_view to_text(UnitError error) {
    switch (error) {
        case UnitError::empty:
            return "is empty";
        case UnitError::not_a_number:
            return "is not a number with a unit";
        case UnitError::no_unit:
            return "has no unit";
        case UnitError::unknown_unit:
            return "has an unknown unit";
        case UnitError::two_ways:
            return "has a comma, which could separate thousands or decimals";
        case UnitError::too_fine:
            return "is too precise";
        case UnitError::too_large:
            return "is too large";
    }
    return {};
}

}  // namespace hearsay::config
