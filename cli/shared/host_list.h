#pragma once

#include <string>
#include <string_view>
#include <vector>

// Lists of hosts as people write and save them.
namespace hearsay::client {

// The parts between `separators`, without empty ones. A comma inside [ ] belongs to its range.
std::vector<std::string> split_host_words(std::string_view text, std::string_view separators);

// The words of --to in a file: one a line, or several names apart by spaces, commas or semicolons.
// `#` begins a comment, except in NAME#KEY. Any encoding and line end of config::text_of_file().
// Throws Stop with the line of a mistake; `path` is for that message.
std::vector<std::string> parse_host_list(std::string_view bytes, const std::string& path);
// "-": standard input.
std::vector<std::string> read_host_list(const std::string& path);

}  // namespace hearsay::client
