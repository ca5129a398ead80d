#include "config/text/host_pattern.h"

#include <algorithm>
#include <charconv>
#include <cstdint>

namespace hearsay::config {
namespace {

std::optional<std::uint32_t> range_bound(std::string_view digits) {
    std::uint32_t number = 0;
    const char* const end = digits.data() + digits.size();
    const auto [stop, error] = std::from_chars(digits.data(), end, number);
    if (error != std::errc() || stop != end) return std::nullopt;
    return number;
}

// Of "1,03-05".
std::optional<std::vector<std::string>> numbers_in(std::string_view list, std::size_t count_max) {
    std::vector<std::string> numbers;
    while (true) {
        const std::string_view range = list.substr(0, list.find(','));
        const std::string_view from = range.substr(0, range.find('-'));
        const auto first = range_bound(from);
        const auto last = from == range ? first : range_bound(range.substr(from.size() + 1));
        if (!first || !last || *last < *first || *last - *first >= count_max - numbers.size())
            return std::nullopt;
        for (std::uint64_t number = *first; number <= *last; ++number) {
            const std::string digits = std::to_string(number);
            numbers.push_back(std::string(from.size() - std::min(from.size(), digits.size()), '0') +
                              digits);
        }
        if (range == list) return numbers;
        list.remove_prefix(range.size() + 1);
    }
}

}  // namespace

bool is_host_pattern(std::string_view word) {
    return !word.starts_with('@') && word.find('=') == std::string_view::npos &&
           word.find_first_of("*?[]") != std::string_view::npos;
}

bool has_wildcard(std::string_view word) {
    return word.find_first_of("*?") != std::string_view::npos;
}

std::optional<std::vector<std::string>> expand_ranges(std::string_view word,
                                                      std::size_t count_max) {
    if (count_max == 0) return std::nullopt;
    std::vector<std::string> words{""};
    while (true) {
        const std::string_view plain = word.substr(0, word.find_first_of("[]"));
        for (std::string& each : words) each += plain;
        word.remove_prefix(plain.size());
        if (word.empty()) return words;
        const std::size_t close = word.find(']');
        if (close == 0 || close == std::string_view::npos) return std::nullopt;
        const auto numbers = numbers_in(word.substr(1, close - 1), count_max / words.size());
        if (!numbers) return std::nullopt;
        std::vector<std::string> longer;
        longer.reserve(words.size() * numbers->size());
        for (const std::string& each : words)
            for (const std::string& number : *numbers) longer.push_back(each + number);
        words = std::move(longer);
        word.remove_prefix(close + 1);
    }
}

}  // namespace hearsay::config
