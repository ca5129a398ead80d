#pragma once

#include <string_view>

namespace hearsay {

// The size of the well-formed UTF-8 sequence at the start; 0: there is none.
inline std::size_t utf8_size(std::string_view text) {
    const auto at = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
    if (text.empty()) return 0;
    if (at(0) < 0x80) return 1;
    const std::size_t size = at(0) >= 0xf0 ? 4 : at(0) >= 0xe0 ? 3 : 2;
    if (at(0) < 0xc2 || at(0) > 0xf4 || text.size() < size) return 0;
    for (std::size_t i = 1; i < size; ++i)
        if ((at(i) & 0xc0) != 0x80) return 0;
    // Overlong forms, surrogates and what lies beyond Unicode (RFC 3629 4).
    if (at(0) == 0xe0 && at(1) < 0xa0) return 0;
    if (at(0) == 0xed && at(1) >= 0xa0) return 0;
    if (at(0) == 0xf0 && at(1) < 0x90) return 0;
    if (at(0) == 0xf4 && at(1) >= 0x90) return 0;
    return size;
}

inline bool is_utf8(std::string_view text) {
    while (!text.empty()) {
        const std::size_t size = utf8_size(text);
        if (size == 0) return false;
        text.remove_prefix(size);
    }
    return true;
}

}  // namespace hearsay
