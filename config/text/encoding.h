#pragma once

#include <optional>
#include <string>
#include <string_view>

// Text files are UTF-8. Other encodings are refused, and never converted.
namespace hearsay::config {

// Returns the text without a byte order mark. Its lines end with \n or \r\n: in a text that has no
// \n at all, each \r becomes one.
std::string normalized_text(std::string_view text);

// Returns the number, from 1, of the first line that is not UTF-8. A zero byte counts as such,
// because UTF-16 without a byte order mark would otherwise pass.
std::optional<unsigned> first_line_not_utf8(std::string_view text);

// For input that may hold any bytes: whether it begins as UTF-16 does, with a byte order mark or
// with two letters that each have a zero byte.
bool begins_as_utf16(std::string_view bytes);

}  // namespace hearsay::config
