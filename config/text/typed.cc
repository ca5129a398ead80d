#include "config/text/typed.h"

#include <algorithm>

namespace hearsay::config {
namespace {

struct Substitute {
    std::string_view pasted;  // UTF-8
    std::string_view typed;
};

constexpr Substitute kSubstitutes[] = {
    {"\xc2\xa0", " "},      // no-break space
    {"\xe2\x80\x89", " "},  // thin space
    {"\xe2\x80\xaf", " "},  // narrow no-break space
    {"\xe2\x80\x8b", ""},   // zero-width space
    {"\xe2\x80\x8c", ""},   // zero-width non-joiner
    {"\xe2\x80\x8d", ""},   // zero-width joiner
    {"\xe2\x81\xa0", ""},   // word joiner
    {"\xef\xbb\xbf", ""},   // byte order mark
    {"\xe2\x80\x9c", "\""}, {"\xe2\x80\x9d", "\""}, {"\xe2\x80\x9e", "\""},
    {"\xc2\xab", "\""},     {"\xc2\xbb", "\""},     {"\xe2\x80\x98", "'"},
    {"\xe2\x80\x99", "'"},  {"\xe2\x80\x9a", "'"},  {"\xe2\x80\x90", "-"},  // hyphen
    {"\xe2\x80\x91", "-"},                                                  // no-break hyphen
    {"\xe2\x80\x93", "-"},                                                  // en dash
    {"\xe2\x80\x94", "-"},                                                  // em dash
    {"\xe2\x88\x92", "-"},                                                  // minus
};

bool is_blank(const Substitute& each) { return each.typed.empty() || each.typed == " "; }

// The substitute for the start of `text`, and how much of that it is for.
struct Found {
    const Substitute* by;  // null: it stays as it is
    std::size_t size;
};

Found substitute_for(std::string_view text) {
    const auto found = std::ranges::find_if(
        kSubstitutes, [&](const Substitute& each) { return text.starts_with(each.pasted); });
    if (found == std::end(kSubstitutes)) return {nullptr, 1};
    return {found, found->pasted.size()};
}

// ASCII of the width of Chinese letters, U+FF01 to U+FF5E; 0: something else.
char narrow_of(std::string_view text) {
    if (text.size() < 3 || !(text.starts_with("\xef\xbc") || text.starts_with("\xef\xbd")))
        return 0;
    const int place = (text[1] == '\xbd' ? 0x40 : 0) + (static_cast<unsigned char>(text[2]) & 0x3f);
    return place >= 1 && place <= 0x5e ? static_cast<char>(0x20 + place) : char{0};
}

}  // namespace

std::string as_typed(std::string_view text) {
    std::string result;
    while (!text.empty()) {
        if (const char narrow = narrow_of(text); narrow != 0) {
            result += narrow;
            text.remove_prefix(3);
            continue;
        }
        const auto [other, size] = substitute_for(text);
        result += other == nullptr ? text.substr(0, 1) : other->typed;
        text.remove_prefix(size);
    }
    return result;
}

std::string with_plain_spaces(std::string_view line) {
    std::string result;
    char quote = 0;
    while (!line.empty()) {
        const char c = line[0];
        const auto [other, size] = quote == 0 ? substitute_for(line) : Found{nullptr, 1};
        const bool is_spaced = other != nullptr && is_blank(*other);
        if (quote == 0 ? c == '"' || c == '\'' : c == quote) quote = quote == 0 ? c : char{0};
        result += is_spaced ? other->typed : line.substr(0, 1);
        line.remove_prefix(is_spaced ? size : 1);
    }
    return result;
}

std::string small_letters(std::string_view text) {
    std::string result(text);
    for (char& letter : result)
        if (letter >= 'A' && letter <= 'Z') letter = static_cast<char>(letter - 'A' + 'a');
    return result;
}

std::string_view trimmed(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t\r\n"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
}

}  // namespace hearsay::config
