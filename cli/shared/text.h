#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "config/text/duration.h"
#include "config/text/escape.h"

// How values look to people.
namespace hearsay::client {

using config::bytes_text;
using config::count_text;
using config::printable;
using config::shell_word;

// The error for something that was typed in another encoding.
std::string not_utf8_text(std::string_view typed);

// "0.4s", "45s", "12min", "5h", "9d": the largest unit that says something.
std::string age_text(double seconds);
// "3h 12min": two units.
std::string uptime_text(double seconds);
// "0.40ms", "12ms", "1.2s".
std::string rtt_text(double seconds);
// "+2ms", "-1.5s", "0ms".
std::string offset_text(double seconds);
// Broken between words into lines of so many columns, those after the first begin with `indent`
// spaces. What stands in `backticks` is a command and stays whole. 0 columns: as it is.
std::string wrapped(std::string_view text, std::size_t indent, std::size_t columns);
// In this host's time zone; the text itself when it is no RFC 3339 in UTC.
std::string clock_text(const std::string& time, const char* format = "%H:%M:%S");

enum class Color { none, bold, green, yellow, red, dim };

// Text that may be coloured. `is_on` is decided once, from --color, NO_COLOR and the terminal.
struct Painter {
    bool is_on = false;
    std::string operator()(Color color, std::string_view text) const;
};

// Columns aligned by their widest cell, two spaces between.
class Table {
public:
    explicit Table(std::vector<std::string> headers);
    void right_align(std::size_t column) { is_right_[column] = true; }
    // Cells left out are empty.
    void row(std::vector<std::string> cells, Color color_of_first = Color::none,
             std::size_t colored_column = 0);
    bool empty() const { return rows_.empty(); }
    std::string text(const Painter& paint) const;

private:
    struct Row {
        std::vector<std::string> cells;
        Color color;
        std::size_t colored_column;
    };
    std::string line(const Row& row, const std::vector<std::size_t>& widths,
                     const Painter& paint) const;

    std::vector<std::string> headers_;
    std::vector<bool> is_right_;
    std::vector<Row> rows_;
};

}  // namespace hearsay::client
