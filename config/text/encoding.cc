#include "config/text/encoding.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/utf8.h"

namespace hearsay::config {
namespace {

constexpr char32_t kByteOrderMark = 0xfeff;
constexpr char32_t kReplacement = 0xfffd;  // for half a surrogate pair

bool is_high(char32_t unit) { return unit >= 0xd800 && unit < 0xdc00; }
bool is_low(char32_t unit) { return unit >= 0xdc00 && unit < 0xe000; }

void append_utf8(std::string& out, char32_t point) {
    const auto tail = [&](int shift) {
        out += static_cast<char>(0x80 | ((point >> shift) & 0x3f));
    };
    if (point < 0x80) {
        out += static_cast<char>(point);
    } else if (point < 0x800) {
        out += static_cast<char>(0xc0 | (point >> 6));
        tail(0);
    } else if (point < 0x10000) {
        out += static_cast<char>(0xe0 | (point >> 12));
        tail(6);
        tail(0);
    } else {
        out += static_cast<char>(0xf0 | (point >> 18));
        tail(12);
        tail(6);
        tail(0);
    }
}

// What 0x80 to 0x9f are in Windows-1252; 0: nothing.
constexpr std::array<char32_t, 32> kWestern{
    0x20ac, 0,      0x201a, 0x0192, 0x201e, 0x2026, 0x2020, 0x2021, 0x02c6, 0x2030, 0x0160,
    0x2039, 0x0152, 0,      0x017d, 0,      0,      0x2018, 0x2019, 0x201c, 0x201d, 0x2022,
    0x2013, 0x2014, 0x02dc, 0x2122, 0x0161, 0x203a, 0x0153, 0,      0x017e, 0x0178};

// A byte that is no UTF-8.
std::string foreign_text(char byte) {
    std::string text(kForeign);
    const auto point = static_cast<unsigned char>(byte);
    const char32_t western = point < 0xa0 ? kWestern.at(point - 0x80) : point;
    if (western != 0) append_utf8(text, western);
    return text;
}

char32_t unit_at(std::string_view bytes, std::size_t at, Utf16 order) {
    const char32_t first = static_cast<unsigned char>(bytes[at]);
    const char32_t second = static_cast<unsigned char>(bytes[at + 1]);
    return order == Utf16::little ? first | second << 8U : first << 8U | second;
}

}  // namespace

std::optional<Utf16> utf16_of(std::string_view bytes) {
    if (bytes.starts_with("\xff\xfe")) return Utf16::little;
    if (bytes.starts_with("\xfe\xff")) return Utf16::big;
    if (bytes.size() < 4) return std::nullopt;
    const auto is_zero = [&](std::size_t at) { return bytes[at] == '\0'; };
    if (!is_zero(0) && is_zero(1) && !is_zero(2) && is_zero(3)) return Utf16::little;
    if (is_zero(0) && !is_zero(1) && is_zero(2) && !is_zero(3)) return Utf16::big;
    return std::nullopt;
}

std::string take_utf16(std::string& bytes, Utf16 order) {
    std::string text;
    std::size_t at = 0;
    while (at + 2 <= bytes.size()) {
        char32_t point = unit_at(bytes, at, order);
        std::size_t size = 2;
        if (is_high(point)) {
            if (at + 4 > bytes.size()) break;
            const char32_t low = unit_at(bytes, at + 2, order);
            if (is_low(low)) {
                point = 0x10000 + ((point - 0xd800) << 10) + (low - 0xdc00);
                size = 4;
            }
        }
        if (is_high(point) || is_low(point)) point = kReplacement;
        if (point != kByteOrderMark) append_utf8(text, point);
        at += size;
    }
    bytes.erase(0, at);
    return text;
}

std::string without_marks(std::string_view text) {
    std::string result;
    while (!text.empty()) {
        const std::size_t mark = std::min(text.find(kForeign), text.size());
        result += text.substr(0, mark);
        text.remove_prefix(std::min(mark + kForeign.size(), text.size()));
    }
    return result;
}

std::string text_of_file(std::string_view bytes) {
    std::string text;
    if (const auto order = utf16_of(bytes)) {
        std::string rest(bytes);
        text = take_utf16(rest, *order);
    } else {
        if (bytes.starts_with(kUtf8Mark)) bytes.remove_prefix(kUtf8Mark.size());
        while (!bytes.empty()) {
            const std::size_t size = utf8_size(bytes);
            text += size == 0 ? foreign_text(bytes[0]) : std::string(bytes.substr(0, size));
            bytes.remove_prefix(std::max<std::size_t>(size, 1));
        }
    }
    // The line ends of old Macs, which some editors still write.
    if (text.find('\n') == text.npos) std::ranges::replace(text, '\r', '\n');
    return text;
}

}  // namespace hearsay::config
