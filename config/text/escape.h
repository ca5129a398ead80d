#pragma once

#include <string>
#include <string_view>

// Other people's text, made safe for a terminal, a log or a shell.
namespace hearsay::config {

// One line: control characters, those that reorder text, and bytes that are not UTF-8 become \n,
// \r, \t or \xNN.
std::string printable(std::string_view text);
// The same characters become '?', so the text never grows.
std::string harmless(std::string_view text);
// Returns whether the text is UTF-8 without control characters. This judges names that are stored
// or sent, so unlike the two functions above it must never become stricter.
bool is_plain_text(std::string_view text);
// Printable, and quoted if a shell needs that.
std::string shell_word(const std::string& word);

}  // namespace hearsay::config
