#include "cli/shared/text.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <ctime>

#include "config/text/timestamp.h"

namespace hearsay::client {
namespace {

std::string format(const char* pattern, double value) {
    std::array<char, 64> buffer;
    std::snprintf(buffer.data(), buffer.size(), pattern, value);
    return buffer.data();
}

std::string whole(double value, const char* unit) { return format("%.0f", value) + unit; }

// In characters, which terminals show in one column each; wide ones are rare in names.
std::size_t width(std::string_view text) {
    return static_cast<std::size_t>(std::count_if(text.begin(), text.end(), [](char c) {
        return (static_cast<unsigned char>(c) & 0xc0) != 0x80;
    }));
}

}  // namespace

std::string not_utf8_text(std::string_view typed) {
    return "\"" + printable(typed) +
           "\" is not UTF-8 text: type it in a terminal whose locale is UTF-8 (see `locale`)";
}

std::string wrapped(std::string_view text, std::size_t indent, std::size_t columns) {
    std::string result;
    std::size_t column = indent;
    while (!text.empty()) {
        std::size_t end = 0;
        for (bool is_command = false; end < text.size(); ++end) {
            if (text[end] == '`') is_command = !is_command;
            if (text[end] == ' ' && !is_command) break;
        }
        const std::size_t size = width(text.substr(0, end));
        const bool is_first = column == indent;
        const bool is_new_line = !is_first && columns > 0 && column + 1 + size > columns;
        result += is_new_line ? "\n" + std::string(indent, ' ') : is_first ? "" : " ";
        result += text.substr(0, end);
        column = (is_new_line ? indent : column + (is_first ? 0 : 1)) + size;
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return result;
}

std::string age_text(double seconds) {
    if (seconds < 10) return format("%.1fs", seconds);
    if (seconds < 120) return whole(seconds, "s");
    if (seconds < 7200) return whole(seconds / 60, "min");
    if (seconds < 172'800) return whole(seconds / 3600, "h");
    return whole(seconds / 86'400, "d");
}

std::string uptime_text(double seconds) {
    const auto minutes = static_cast<std::uint64_t>(std::max(seconds, 0.0)) / 60;
    const auto part = [](std::uint64_t value, const char* unit) {
        return std::to_string(value) + unit;
    };
    if (minutes == 0) return age_text(seconds);
    if (minutes < 60) return part(minutes, "min");
    if (minutes < 1440) return part(minutes / 60, "h ") + part(minutes % 60, "min");
    return part(minutes / 1440, "d ") + part(minutes / 60 % 24, "h");
}

std::string rtt_text(double seconds) {
    if (seconds >= 1) return format("%.1fs", seconds);
    return format(seconds < 0.01 ? "%.2fms" : "%.0fms", seconds * 1000);
}

std::string offset_text(double seconds) {
    const double size = std::abs(seconds);
    const std::string sign = size < 0.0005 ? "" : seconds < 0 ? "-" : "+";
    return sign + (size < 1 ? format("%.0fms", size * 1000) : age_text(size));
}

std::string clock_text(const std::string& time, const char* format) {
    const auto ms = config::parse_timestamp(time);
    if (!ms) return printable(time);
    const auto seconds = static_cast<std::time_t>(*ms / 1000);
    std::tm local{};
    localtime_r(&seconds, &local);
    std::array<char, 32> buffer;
    std::strftime(buffer.data(), buffer.size(), format, &local);
    return buffer.data();
}

std::string Painter::operator()(Color color, std::string_view text) const {
    if (!is_on || color == Color::none) return std::string(text);
    const char* code = "1";
    switch (color) {
        case Color::none:
        case Color::bold:
            break;
        case Color::green:
            code = "32";
            break;
        case Color::yellow:
            code = "33";
            break;
        case Color::red:
            code = "31";
            break;
        case Color::dim:
            code = "2";
            break;
    }
    return std::string("\x1b[") + code + "m" + std::string(text) + "\x1b[0m";
}

// ---- Table

Table::Table(std::vector<std::string> headers)
    : headers_(std::move(headers)), is_right_(headers_.size(), false) {}

void Table::row(std::vector<std::string> cells, Color color, std::size_t colored_column) {
    cells.resize(headers_.size());
    rows_.push_back({std::move(cells), color, colored_column});
}

std::string Table::line(const Row& row, const std::vector<std::size_t>& widths,
                        const Painter& paint) const {
    std::string text;
    std::size_t pad_before = 0;
    for (std::size_t i = 0; i < row.cells.size(); ++i) {
        const std::size_t padding = widths[i] - width(row.cells[i]);
        if (row.cells[i].empty() && !is_right_[i]) {
            pad_before += padding + 2;
            continue;
        }
        text += std::string(pad_before + (is_right_[i] ? padding : 0), ' ');
        text += i == row.colored_column ? paint(row.color, row.cells[i]) : row.cells[i];
        pad_before = (is_right_[i] ? 0 : padding) + 2;
    }
    return text + "\n";
}

std::string Table::text(const Painter& paint) const {
    std::vector<std::size_t> widths;
    for (std::size_t i = 0; i < headers_.size(); ++i) {
        widths.push_back(width(headers_[i]));
        for (const Row& row : rows_) widths[i] = std::max(widths[i], width(row.cells[i]));
    }
    // A colour of its own would upset nobody's columns: it is put around the whole line.
    std::string head = line({headers_, Color::none, 0}, widths, paint);
    head.pop_back();
    std::string out = paint(Color::bold, head) + "\n";
    for (const Row& row : rows_) out += line(row, widths, paint);
    return out;
}

}  // namespace hearsay::client
