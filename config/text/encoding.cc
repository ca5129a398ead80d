#include "config/text/encoding.h"

#include <algorithm>

#include "base/utf8.h"

namespace hearsay::config {

std::string normalized_text(std::string_view text) {
    constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
    std::string result(text.substr(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0));
    if (result.find('\n') == result.npos) std::ranges::replace(result, '\r', '\n');
    return result;
}

std::optional<unsigned> first_line_not_utf8(std::string_view text) {
    for (unsigned number = 1; !text.empty(); ++number) {
        const std::string_view line = text.substr(0, text.find('\n'));
        if (!is_utf8(line) || line.find('\0') != line.npos) return number;
        text.remove_prefix(std::min(line.size() + 1, text.size()));
    }
    return std::nullopt;
}

bool begins_as_utf16(std::string_view bytes) {
    if (bytes.starts_with("\xff\xfe") || bytes.starts_with("\xfe\xff")) return true;
    const auto is_zero = [&](std::size_t at) { return bytes[at] == '\0'; };
    return bytes.size() >= 4 && is_zero(0) != is_zero(1) && is_zero(0) == is_zero(2) &&
           is_zero(1) == is_zero(3);
}

}  // namespace hearsay::config
