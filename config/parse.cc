#include "config/parse.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "config/correct.h"
#include "config/keys.h"
#include "config/text/encoding.h"
#include "config/text/toml.h"
#include "config/text/typed.h"

namespace hearsay::config {
namespace {

// More mistakes than this are not told apart: each costs another reading of the text.
constexpr unsigned kMendedMax = 16;

// toml++ destroys nested tables by recursion, and each dot may nest one deeper: 130,000 overflow a
// stack of 8 MiB. The longest list of seeds has under 1,000 dots.
constexpr std::ptrdiff_t kDotsMax = 4096;
// Lines with so few are not counted, since a long file has many. They cannot add up: the library
// allows 256 values within each other, and each of those has one key.
constexpr std::ptrdiff_t kDotsInPlainLineMax = 16;

bool may_nest_too_deeply(std::string_view text) {
    std::ptrdiff_t dots = 0;
    while (!text.empty()) {
        const std::string_view line = text.substr(0, text.find('\n'));
        if (const auto count = std::ranges::count(line, '.'); count > kDotsInPlainLineMax)
            dots += count;
        text.remove_prefix(std::min(line.size() + 1, text.size()));
    }
    return dots > kDotsMax;
}

// Line `number` of a text, from 1, without its end.
std::string_view line_of(std::string_view text, unsigned number) {
    for (; number > 1; --number) text.remove_prefix(std::min(text.find('\n'), text.size() - 1) + 1);
    return text.substr(0, text.find('\n'));
}

// The words of the library within a sentence of ours, on one line.
std::string plain(std::string_view words) {
    constexpr std::string_view kFirst = "Error ";
    if (words.starts_with(kFirst)) words.remove_prefix(kFirst.size());
    std::string text;
    for (const char c : words) text += static_cast<unsigned char>(c) < 0x20 || c == 0x7f ? ' ' : c;
    if (!text.empty() && text[0] >= 'A' && text[0] <= 'Z')
        text[0] = static_cast<char>(text[0] - 'A' + 'a');
    return text;
}

// "[node]" of " [node] # comment"; empty when the line begins no section.
std::string_view header_of(std::string_view line) {
    line = trimmed(line);
    const std::size_t end = line.find(']');
    return line.starts_with('[') && end != line.npos ? line.substr(0, end + 1) : "";
}

// The name of the section in which the line stands; empty before the first.
std::string_view section_at(std::string_view text, unsigned number) {
    std::string_view section;
    for (unsigned line = 1; line < number; ++line) {
        const std::size_t end = text.find('\n');
        const std::string_view header = header_of(text.substr(0, end));
        if (!header.empty()) section = trimmed(header.substr(1, header.size() - 2));
        text.remove_prefix(end + 1);  // there is one: a line follows
    }
    return section;
}

// What stands behind the name, without a comment.
std::string_view value_in(std::string_view line, std::size_t sign) {
    const std::string_view value = line.substr(sign + 1);
    const bool is_string = value.find_first_of("\"'") != value.npos;
    return trimmed(is_string ? value : value.substr(0, value.find('#')));
}

std::string with_small_flag(std::string line) {
    const std::size_t sign = line.find('=');
    if (sign == line.npos) return line;
    const std::string_view value = value_in(line, sign);
    const std::string flag = small_letters(value);
    if (flag == "true" || flag == "false")
        line.replace(static_cast<std::size_t>(value.data() - line.data()), flag.size(), flag);
    return line;
}

// For a text without its quotes, in which the library sees a misspelt number or flag.
std::string quotes_hint(std::string_view line, std::size_t column) {
    const auto quotes_in = [](std::string_view text) {
        return std::ranges::count(text, '"') + std::ranges::count(text, '\'');
    };
    const std::string_view said = line.substr(0, line.find(" #"));
    if (const std::string typed = as_typed(said); quotes_in(typed) > quotes_in(said))
        return "; use straight quotes, not curly ones: " + plain(trimmed(typed));
    const std::size_t sign = line.substr(0, column).find_last_of("=[,");
    if (sign == line.npos) return {};
    const std::string_view rest = line.substr(sign + 1);
    const std::string_view word = trimmed(rest.substr(0, rest.find_first_of(",]}#")));
    const bool has_letter =
        std::ranges::any_of(small_letters(word), [](char c) { return c >= 'a' && c <= 'z'; });
    if (!has_letter || word.find_first_of("\"'") != word.npos) return {};
    return "; put text in quotes: " + toml_string(word);
}

class Reading {
public:
    Reading(std::string text, const std::string& file, std::vector<Problem>& problems)
        : text_(std::move(text)), file_(file), problems_(problems) {}

    std::vector<toml::table> run() {
        std::vector<toml::table> parts;
        for (unsigned mended = 0; mended <= kMendedMax;) {
            try {
                parts.push_back(toml::parse(text_, file_));
                if (rest_.empty()) break;
                text_ = std::exchange(rest_, {});
            } catch (const toml::parse_error& error) {  // the library is built to throw
                if (!mend(error, mended++ == kMendedMax)) break;
            }
        }
        return parts;
    }

private:
    // Whether to read on. What is wrong has then been told and taken out.
    bool mend(const toml::parse_error& error, bool is_last) {
        const unsigned line = error.source().begin.line;
        const bool is_repeat = error.description().find("cannot redefine") != std::string::npos;
        if (!is_last && !is_repeat && (make_plain() || correct(line))) return true;
        // The rest of a value of which the first line was blanked.
        if (repeated_ != 0 && line == repeated_ + 1 && !is_repeat) return false;
        if (!is_repeat || is_last) {
            report_syntax(error);
            return false;
        }
        if (header_of(line_of(text_, line)).empty())
            report_repeat(line);
        else
            part_at(line);
        return true;
    }

    // Puts right, in all lines, what means the same to everybody but the library: spaces that only
    // look like one, characters that do not look like anything, True and FALSE, and the fences
    // around what was copied from a document.
    bool make_plain() {
        std::string plain;
        std::string_view rest = text_;
        while (!rest.empty()) {
            const std::size_t size = std::min(rest.find('\n'), rest.size() - 1) + 1;
            const std::string_view line = rest.substr(0, size);
            const bool is_fence = trimmed(line).starts_with("```");
            plain += is_fence ? "\n" : with_small_flag(with_plain_spaces(line));
            rest.remove_prefix(size);
        }
        const bool has_changed = plain != text_;
        text_ = std::move(plain);
        return has_changed;
    }

    // A line of which it is clear what it should be.
    bool correct(unsigned number) {
        const std::string line = as_typed(line_of(text_, number));
        const std::size_t sign = line.find_first_of("=:");
        if (sign == line.npos) return false;
        const std::string_view name = trimmed(std::string_view(line).substr(0, sign));
        const std::string_view section = section_at(text_, number);
        const Key* const key = section.empty() ? find_key(name) : find_key(section, name);
        const std::string hint = key == nullptr ? "" : line_hint(*key, value_in(line, sign));
        if (hint.empty()) return false;
        report(number, key->path(), "this line is not TOML" + hint);
        blank(number);
        return true;
    }

    // The section that begins there a second time, and what follows, are read on their own.
    void part_at(unsigned number) {
        const std::string_view header = header_of(line_of(text_, number));
        unsigned first = 1;
        while (first < number && header_of(line_of(text_, first)) != header) ++first;
        report(number, shown(header.substr(1, header.size() - 2)),
               first == number ? "given twice in this file"
                               : "this section appears twice; move its keys up to line " +
                                     std::to_string(first) + ", where it begins");
        const auto begin = static_cast<std::size_t>(line_of(text_, number).data() - text_.data());
        rest_ = std::string(number - 1, '\n') + text_.substr(begin);  // on the same lines
        text_.resize(begin);
    }

    void report_syntax(const toml::parse_error& error) {
        const toml::source_position at = error.source().begin;
        problems_.push_back({file_, at.line, at.column, "",
                             "not TOML: " + plain(error.description()) +
                                 quotes_hint(line_of(text_, at.line), at.column) +
                                 "; the rest of this file was not checked"});
    }

    void report_repeat(unsigned number) {
        const std::string_view line = line_of(text_, number);
        const std::string_view section = section_at(text_, number);
        report(number,
               (section.empty() ? "" : shown(section) + ".") +
                   shown(trimmed(line.substr(0, line.find('=')))),
               "given twice in this file");
        blank(number);
        repeated_ = number;
    }

    void report(unsigned number, std::string key, std::string what) {
        const std::size_t indent = line_of(text_, number).find_first_not_of(" \t");
        problems_.push_back(
            {file_, number, static_cast<unsigned>(indent + 1), std::move(key), std::move(what)});
    }

    void blank(unsigned number) {
        const std::string_view line = line_of(text_, number);
        std::fill_n(text_.begin() + (line.data() - text_.data()), line.size(), ' ');
    }

    std::string text_;
    std::string rest_;  // to be read when text_ has been
    const std::string& file_;
    std::vector<Problem>& problems_;
    unsigned repeated_ = 0;  // the line of the last key given twice
};

}  // namespace

std::string shown(std::string_view key) {
    const bool is_plain = key.size() <= 64 && toml_key(key) == key;
    return is_plain ? std::string(key) : in_quotes(key);
}

std::vector<toml::table> parse(std::string_view bytes, const std::string& file,
                               std::vector<Problem>& problems) {
    std::string text = normalized_text(bytes);
    if (const auto line = first_line_not_utf8(text)) {
        problems.push_back({file, *line, 1, "", "this line is not UTF-8; save the file as UTF-8"});
        return {};
    }
    if (may_nest_too_deeply(text)) {
        problems.push_back({file, 0, 0, "", "has more than 4096 dots; that is nested too deeply"});
        return {};
    }
    return Reading(std::move(text), file, problems).run();
}

}  // namespace hearsay::config
