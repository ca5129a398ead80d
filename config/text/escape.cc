#include "config/text/escape.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "base/utf8.h"

namespace hearsay::config {
namespace {

std::string escaped_byte(char c) {
    if (c == '\n') return "\\n";
    if (c == '\r') return "\\r";
    if (c == '\t') return "\\t";
    std::array<char, 8> buffer;
    std::snprintf(buffer.data(), buffer.size(), "\\x%02x", static_cast<unsigned char>(c));
    return buffer.data();
}

// A terminal may obey the C1 controls too, U+0080 to U+009F.
bool is_control_character(std::string_view character) {
    return character < " " || (character >= "\x7f" && character < "\xc2\xa0");
}

std::string replace_unsafe(std::string_view text, std::string (*replacement)(std::string_view)) {
    std::string result;
    while (!text.empty()) {
        const std::size_t size = utf8_size(text);
        const std::string_view character = text.substr(0, std::max<std::size_t>(size, 1));
        // U+2028 to U+202E break a line or reorder it, and U+2066 to U+2069 reorder it.
        const bool reorders = (character >= "\xe2\x80\xa8" && character < "\xe2\x80\xaf") ||
                              (character > "\xe2\x81\xa5" && character < "\xe2\x81\xaa");
        if (size == 0 || is_control_character(character) || reorders)
            result += replacement(character);
        else
            result += character;
        text.remove_prefix(character.size());
    }
    return result;
}

}  // namespace

std::string printable(std::string_view text) {
    return replace_unsafe(text, [](std::string_view bytes) {
        std::string escaped;
        for (const char byte : bytes) escaped += escaped_byte(byte);
        return escaped;
    });
}

std::string harmless(std::string_view text) {
    return replace_unsafe(text, [](std::string_view) { return std::string("?"); });
}

bool is_plain_text(std::string_view text) {
    while (!text.empty()) {
        const std::size_t size = utf8_size(text);
        if (size == 0 || is_control_character(text.substr(0, size))) return false;
        text.remove_prefix(size);
    }
    return true;
}

std::string shell_word(const std::string& word) {
    constexpr std::string_view kPlain =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/._-:@%+=,";
    if (!word.empty() && word.find_first_not_of(kPlain) == std::string::npos) return word;
    std::string quoted;
    for (const char c : word) quoted += c == '\'' ? "'\\''" : std::string(1, c);
    return "'" + printable(quoted) + "'";
}

}  // namespace hearsay::config
