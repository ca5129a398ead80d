#include "config/correct.h"

#include <algorithm>

#include "config/assign.h"
#include "config/text/toml.h"
#include "config/text/typed.h"
#include "config/toml_value.h"
#include "config/validate.h"

namespace hearsay::config {
namespace {

// Longer values are not worth a suggestion, nor the time to try it.
constexpr std::size_t kRawSizeMax = 1000;

bool is_good(const Key& key, const std::string& value) {
    Config config;
    std::vector<Problem> problems;
    try {
        const toml::table table = toml::parse("x = " + value);
        const toml::node* const node = table.get("x");
        if (table.size() != 1 || !assign(key, value_of(*node), "", config, problems)) return false;
    } catch (const toml::parse_error&) {
        return false;
    }
    return problems.empty() && std::ranges::none_of(validate(config), [&](const Violation& each) {
               return each.key == key.path() && each.related.empty();
           });
}

// Without the brackets and quotes that may stand around it.
std::string_view bare(std::string_view text, std::string_view around) {
    const std::size_t begin = std::min(text.find_first_not_of(around), text.size());
    text.remove_prefix(begin);
    return trimmed(text.substr(0, text.find_last_not_of(around) + 1));
}

std::vector<std::string> entries(std::string_view text) {
    std::string_view parting = text.find_first_of(",;") == text.npos ? " \t" : ",;";
    std::vector<std::string> result;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find_first_of(parting), text.size());
        const std::string_view entry = bare(text.substr(0, end), " \t\"'");
        if (!entry.empty()) result.emplace_back(entry);
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return result;
}

std::string list_of(std::string_view text) {
    std::string result;
    for (const std::string& entry : entries(text))
        result += (result.empty() ? "" : ", ") + toml_string(entry);
    return "[" + result + "]";
}

// "role = web" as "role=web": spaces may part entries.
std::string without_spaces_at_signs(std::string_view text) {
    std::string result;
    for (const char c : text) {
        const bool is_space = c == ' ' || c == '\t';
        if (is_space && (result.ends_with('=') || result.ends_with(':'))) continue;
        if (c == '=' || c == ':') result.resize(result.find_last_not_of(" \t") + 1);
        result += c;
    }
    return result;
}

std::string tags_of(std::string_view text) {
    std::string result;
    for (const std::string& entry : entries(without_spaces_at_signs(text))) {
        const std::size_t sign = entry.find_first_of("=:");
        if (sign == entry.npos) return {};
        result += (result.empty() ? " " : ", ") + toml_key(bare(entry.substr(0, sign), " \"'")) +
                  " = " + toml_string(bare(entry.substr(sign + 1), " \"'"));
    }
    return "{" + result + " }";
}

std::string flag_of(std::string_view text) {
    const std::string word = small_letters(text);
    if (word == "true" || word == "yes" || word == "on" || word == "1") return "true";
    return word == "false" || word == "no" || word == "off" || word == "0" ? "false" : "";
}

std::string number_of_digits(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of('0'), text.size() - 1));
    return std::string(text);
}

// What may have been meant. Most will not be read, and then are not told.
std::string likely(const Key& key, std::string_view raw) {
    const std::string_view word = bare(raw, " \t\"'");
    if (word.empty()) return {};
    const bool is_number = word.find_first_not_of("0123456789") == word.npos;
    switch (key.kind) {
        case Kind::flag:
            return flag_of(word);
        case Kind::count:
            return is_number ? number_of_digits(word) : "";
        case Kind::duration:
            return toml_string(std::string(word) + (is_number ? "s" : ""));
        case Kind::size:
        case Kind::text:
        case Kind::level:
            return toml_string(word);
        case Kind::names:
        case Kind::hosts:
        case Kind::ranges:
            return list_of(bare(raw, " \t[]"));
        case Kind::tags:
            return tags_of(bare(raw, " \t[]{}"));
        case Kind::topics:
            return {};
    }
    return {};
}

}  // namespace

std::string line_hint(const Key& key, std::string_view raw) {
    if (raw.size() > kRawSizeMax) return {};
    const std::string typed = as_typed(raw);
    const std::string value = likely(key, typed);
    if (value.empty() || !is_good(key, value)) return {};
    return " (did you mean " + std::string(key.name) + " = " + value + "?)";
}

std::string raw_text(const Value& value) {
    if (value.type == ValueType::string) return value.text;
    if (value.type == ValueType::integer) return std::to_string(value.integer);
    if (value.type == ValueType::boolean) return value.flag ? "true" : "false";
    std::string text;
    for (const Value& item : value.items) text += (text.empty() ? "" : ", ") + raw_text(item);
    return value.type == ValueType::list ? text : "";
}

}  // namespace hearsay::config
