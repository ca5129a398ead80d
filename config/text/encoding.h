#pragma once

#include <optional>
#include <string>
#include <string_view>

// What programs save text in: UTF-8 with or without a byte order mark, UTF-16 of either order (what
// Windows calls Unicode), and one byte a character.
namespace hearsay::config {

inline constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";  // the byte order mark in UTF-8

enum class Utf16 { little, big };

// Told by the byte order mark in front; by the zeros of the first letters, where there is none.
std::optional<Utf16> utf16_of(std::string_view bytes);

// Takes the whole characters off the front of `bytes` and gives them as UTF-8, without a byte order
// mark. What is half there stays.
std::string take_utf16(std::string& bytes, Utf16 order);

// U+FDD0, which Unicode keeps free for uses like this one.
inline constexpr std::string_view kForeign = "\xef\xb7\x90";

// A file as UTF-8, lines ended by \n or \r\n, without byte order mark. A byte that is no UTF-8
// becomes kForeign and what it is in Windows-1252. Of a letter only its author knows whether that
// is true; quotation marks, dashes and spaces are the same in all one-byte encodings of Windows.
std::string text_of_file(std::string_view bytes);
// As if all of it had been in Windows-1252.
std::string without_marks(std::string_view text);

}  // namespace hearsay::config
