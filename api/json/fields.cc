#include "api/json/fields.h"

#include <charconv>
#include <cmath>

namespace hearsay::api {
namespace {

constexpr double kSecondsMax = 9e9;  // more would not fit a Duration

template <typename T>
FieldResult assign(std::optional<T> read, T& value) {
    if (!read) return FieldProblem{};
    value = std::move(*read);
    return std::nullopt;
}

}  // namespace

FieldResult read_field(std::string_view json, std::string& value) {
    return assign(json_text(json), value);
}

FieldResult read_field(std::string_view json, bool& value) {
    const bool is_flag = json == "true" || json == "false";
    return assign(is_flag ? std::optional(json == "true") : std::nullopt, value);
}

FieldResult read_field(std::string_view json, std::uint64_t& value) {
    return assign(json_number(json), value);
}

FieldResult read_field(std::string_view json, double& value) {
    double number = 0;
    const char* const end = json.data() + json.size();
    const auto [stop, error] = std::from_chars(json.data(), end, number);
    const bool is_number = error == std::errc() && stop == end && std::isfinite(number);
    return assign(is_number ? std::optional(number) : std::nullopt, value);
}

FieldResult read_field(std::string_view json, Duration& value) {
    double seconds = 0;
    if (FieldResult problem = read_field(json, seconds)) return problem;
    seconds = std::clamp(seconds, -kSecondsMax, kSecondsMax);
    value = std::chrono::microseconds(std::llround(seconds * 1e6));
    return std::nullopt;
}

FieldResult read_field(std::string_view json, JobRate& value) {
    double jobs = 0;
    if (FieldResult problem = read_field(json, jobs)) return problem;
    value = JobRate::from_per_second(std::clamp<double>(jobs, 0, JobRate::kPerSecondMax));
    return std::nullopt;
}

FieldReader::FieldReader(std::string_view object) : object_(object) {
    ObjectScanner scanner(object);
    for (std::string_view key, value; scanner.next(key, value);) members_.emplace_back(key, value);
    if (!scanner.is_whole()) problem_.emplace();
}

std::string_view FieldReader::find(std::string_view key) const {
    for (const auto& [name, value] : members_)
        if (name == key) return value;
    return {};
}

void FieldReader::note(std::string_view key, FieldResult problem) {
    if (problem) keep_first(problem_, "." + std::string(key), std::move(problem));
}

void FieldReader::keep_first(FieldResult& first, const std::string& step, FieldResult next) {
    if (!first && next) first = FieldProblem{step + next->path, next->is_missing};
}

// To the thousandth, in the way seconds are written.
void FieldWriter::write(double value) {
    const double thousandths = std::clamp(value, -kSecondsMax, kSecondsMax) * 1e3;
    json_.seconds(std::chrono::milliseconds(static_cast<std::int64_t>(thousandths)));
}

// Seconds are written to six places too.
void FieldWriter::write(JobRate value) {
    json_.seconds(std::chrono::microseconds(std::llround(value.per_second() * 1e6)));
}

}  // namespace hearsay::api
