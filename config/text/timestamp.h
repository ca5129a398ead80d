#pragma once

#include <cstdint>
#include <optional>
#include <string>

// Times as the local API writes them: RFC 3339 in UTC, "2026-01-31T09:15:02.125Z".
namespace hearsay::config {

// Milliseconds since 1970.
std::optional<std::uint64_t> parse_timestamp(const std::string& text);
std::string time_text(std::int64_t ms);

}  // namespace hearsay::config
