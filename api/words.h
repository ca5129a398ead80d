#pragma once

#include <array>
#include <cstddef>
#include <string_view>

// Enums that travel as words. Each has a function words_of() with its words in order. The last is
// "unknown", which stands for every word of a later release.
namespace hearsay::api {

template <typename Enum>
concept HasWords = requires(Enum value) {
    words_of(value);
};

template <HasWords Enum>
constexpr const char* name_of(Enum value) {
    return words_of(value)[static_cast<std::size_t>(value)];
}

template <HasWords Enum>
constexpr Enum from_word(std::string_view word) {
    constexpr auto kWords = words_of(Enum{});
    static_assert(kWords.size() == static_cast<std::size_t>(Enum::unknown) + 1);
    for (std::size_t i = 0; i < kWords.size(); ++i)
        if (word == kWords[i]) return static_cast<Enum>(i);
    return Enum::unknown;
}

}  // namespace hearsay::api
