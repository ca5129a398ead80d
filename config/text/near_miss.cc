#include "config/text/near_miss.h"

#include <algorithm>
#include <vector>

#include "config/text/glob.h"
#include "config/text/host_pattern.h"
#include "config/text/suggest.h"
#include "config/text/typed.h"

namespace hearsay::config {
namespace {

constexpr std::size_t kAbbreviationMin = 3;
constexpr std::size_t kExpandedNamesMax = 4096;

bool is_small_letter(char letter) { return letter >= 'a' && letter <= 'z'; }

// In small letters: "Web-01a" is "web", "-01", "a".
std::vector<std::string> runs_of(std::string_view text) {
    std::vector<std::string> runs;
    for (const char letter : small_letters(trimmed(text))) {
        if (runs.empty() || is_small_letter(letter) != is_small_letter(runs.back()[0]))
            runs.emplace_back();
        runs.back() += letter;
    }
    return runs;
}

// Whether `shorter` is `longer` without one letter; with `is_doubled`, without one of two alike.
bool lacks_one_letter(std::string_view shorter, std::string_view longer, bool is_doubled) {
    if (shorter.size() + 1 != longer.size()) return false;
    const auto at =
        static_cast<std::size_t>(std::ranges::mismatch(shorter, longer).in2 - longer.begin());
    return shorter.substr(at) == longer.substr(at + 1) &&
           (!is_doubled || (at > 0 && longer[at] == longer[at - 1]));
}

bool is_slip(std::string_view typed, std::string_view meant) {
    if (!is_small_letter(typed[0]) || !is_small_letter(meant[0]))
        return edit_distance(typed, meant) == 0;  // "-" for "_"
    if (typed == meant) return true;
    if (typed.size() == meant.size())
        return std::ranges::is_permutation(typed, meant) && edit_distance(typed, meant) == 1 &&
               typed != "no" && typed != "on";
    // Words of one and two letters are all different, such as "e" and "eu".
    return std::max(typed.size(), meant.size()) > 2 &&
           (lacks_one_letter(typed, meant, false) || lacks_one_letter(meant, typed, true));
}

// Without punctuation and leading zeros, and with "o" for a zero between letters.
std::string bare(std::string_view text) {
    const std::vector<std::string> runs = runs_of(text);
    std::string result;
    for (std::size_t i = 0; i < runs.size(); ++i) {
        if (runs[i] == "0" && i > 0 && i + 1 < runs.size()) {
            result += 'o';
            continue;
        }
        // Punctuation within a number stays: 1.10 is not 11.0.
        const std::string& run = runs[i];
        const std::size_t first = run.find_first_not_of("-_.,;:'\"/ 0");
        const std::size_t last = run.find_last_not_of("-_.,;:'\"/ ");
        if (first != run.npos)
            result += run.substr(first, last + 1 - first);
        else if (last != run.npos)
            result += '0';
    }
    return result;
}

bool matches_any(const std::string& pattern, const std::set<std::string>& names) {
    for (const std::string& glob :
         expand_ranges(pattern, kExpandedNamesMax).value_or(std::vector<std::string>()))
        for (const std::string& name : names)
            if (glob_matches(glob, small_letters(name))) return true;
    return false;
}

}  // namespace

std::optional<std::string> near_miss_of(std::string_view word, const std::set<std::string>& texts) {
    const std::vector<std::string> typed = runs_of(word);
    for (const std::string& text : texts)
        if (bare(word) == bare(text) || std::ranges::equal(typed, runs_of(text), is_slip))
            return text;
    return std::nullopt;
}

bool abbreviates_tag(std::string_view word, std::string_view tag) {
    const std::size_t value_at = tag.find('=') + 1;
    if (!word.starts_with(tag.substr(0, value_at))) return false;
    const auto stands_for = [](const std::string& typed, const std::string& meant) {
        return typed == meant || (is_small_letter(typed[0]) && typed.size() >= kAbbreviationMin &&
                                  meant.starts_with(typed));
    };
    return word != tag && std::ranges::equal(runs_of(word.substr(value_at)),
                                             runs_of(tag.substr(value_at)), stands_for);
}

std::optional<std::string> near_miss_of_pattern(std::string_view pattern,
                                                const std::set<std::string>& names) {
    for (const std::string& name : names)
        if (pattern.find('[') == pattern.npos && glob_matches(bare(pattern), bare(name)))
            return name;
    std::set<std::string> vocabulary;
    for (const std::string& name : names)
        for (std::string& run : runs_of(name)) vocabulary.insert(std::move(run));
    const std::vector<std::string> typed = runs_of(pattern);
    for (std::size_t slip = 0; slip < typed.size(); ++slip)
        for (const std::string& run : vocabulary) {
            if (!is_slip(typed[slip], run)) continue;
            std::string corrected;
            for (std::size_t i = 0; i < typed.size(); ++i) corrected += i == slip ? run : typed[i];
            if (matches_any(corrected, names)) return corrected;
        }
    return std::nullopt;
}

}  // namespace hearsay::config
