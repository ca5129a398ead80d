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

bool is_slip(std::string_view one, std::string_view other) {
    if (!is_small_letter(one[0]) || !is_small_letter(other[0]))
        return edit_distance(one, other) == 0;  // "-" for "_"
    if (one.size() > other.size()) std::swap(one, other);
    if (one == other) return true;
    if (one.size() >= kAbbreviationMin && other.starts_with(one)) return true;
    // Two letters are all different words, such as "eu" and "es", unless they are swapped.
    if (other.size() == 2)
        return one.size() == 2 && one[0] == other[1] && one[1] == other[0] && one != "no" &&
               one != "on";
    return other.size() > 2 && edit_distance(one, other) == 1;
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
