#include "api/json/writer.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>

#include "base/utf8.h"

namespace hearsay {
namespace {

constexpr std::string_view kHexDigits = "0123456789abcdef";
constexpr std::string_view kReplacement = "\xef\xbf\xbd";  // U+FFFD

bool is_plain(unsigned char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; }

void append_escaped(std::string& out, unsigned char c) {
    switch (c) {
        case '"':
            out += "\\\"";
            return;
        case '\\':
            out += "\\\\";
            return;
        case '\n':
            out += "\\n";
            return;
        case '\r':
            out += "\\r";
            return;
        case '\t':
            out += "\\t";
            return;
        default:
            break;
    }
    out += "\\u00";
    out += kHexDigits[c >> 4];
    out += kHexDigits[c & 15];
}

// Appends one character that is not plain; returns its size in bytes.
std::size_t append_special(std::string& out, std::string_view rest) {
    const auto lead = static_cast<unsigned char>(rest[0]);
    if (lead < 0x80) {
        append_escaped(out, lead);
        return 1;
    }
    const std::size_t size = utf8_size(rest);
    if (size == 2 && lead == 0xc2 && static_cast<unsigned char>(rest[1]) < 0xa0) {
        append_escaped(out, static_cast<unsigned char>(rest[1]));  // a C1 control
        return size;
    }
    out += size == 0 ? kReplacement : rest.substr(0, size);
    return std::max<std::size_t>(size, 1);
}

// Into the `width` characters at `at`.
void write_padded(char* at, unsigned number, unsigned width) {
    for (unsigned i = width; i-- > 0; number /= 10) at[i] = static_cast<char>('0' + number % 10);
}

}  // namespace

void append_json_string(std::string& out, std::string_view text) {
    out += '"';
    while (!text.empty()) {
        const auto special = std::find_if_not(text.begin(), text.end(), [](char c) {
            return is_plain(static_cast<unsigned char>(c));
        });
        const auto plain_size = static_cast<std::size_t>(special - text.begin());
        out += text.substr(0, plain_size);
        text.remove_prefix(plain_size);
        if (!text.empty()) text.remove_prefix(append_special(out, text));
    }
    out += '"';
}

std::string json_of(std::string_view text) {
    std::string json;
    append_json_string(json, text);
    return json;
}

std::string json_list_of(const std::vector<std::string>& texts) {
    std::string list;
    JsonWriter json(list);
    json.begin_array();
    for (const std::string& text : texts) json.text(text);
    json.end_array();
    return list;
}

void append_number(std::string& out, std::uint64_t number) {
    std::array<char, 24> digits;
    const auto end = std::to_chars(digits.data(), digits.data() + digits.size(), number).ptr;
    out.append(digits.data(), end);
}

void append_seconds(std::string& out, Duration duration) {
    const std::int64_t us = duration.count() / 1000;
    if (us < 0) out += '-';
    const std::uint64_t size =
        us < 0 ? 0 - static_cast<std::uint64_t>(us) : static_cast<std::uint64_t>(us);
    append_number(out, size / 1'000'000);
    const auto fraction = static_cast<unsigned>(size % 1'000'000);
    if (fraction == 0) return;
    auto text = std::to_array(".000000");
    write_padded(&text[1], fraction, 6);
    const std::string_view digits = text.data();
    out += digits.substr(0, digits.find_last_not_of('0') + 1);
}

void append_time(std::string& out, WallTime time) {
    constexpr std::uint64_t kMsMax = 253'402'300'799'999;  // 9999-12-31T23:59:59.999Z
    const std::uint64_t ms = std::min(time.ms, kMsMax);
    const std::chrono::sys_days day{std::chrono::days(ms / 86'400'000)};
    const std::chrono::year_month_day date{day};
    const auto in_day = static_cast<unsigned>(ms % 86'400'000);
    auto text = std::to_array(R"("0000-00-00T00:00:00.000Z")");
    write_padded(&text[1], static_cast<unsigned>(static_cast<int>(date.year())), 4);
    write_padded(&text[6], static_cast<unsigned>(date.month()), 2);
    write_padded(&text[9], static_cast<unsigned>(date.day()), 2);
    write_padded(&text[12], in_day / 3'600'000, 2);
    write_padded(&text[15], in_day / 60'000 % 60, 2);
    write_padded(&text[18], in_day / 1'000 % 60, 2);
    write_padded(&text[21], in_day % 1'000, 3);
    out.append(text.data(), text.size() - 1);
}

std::string utc_text(std::uint64_t unix_ms) {
    std::string quoted;
    append_time(quoted, {unix_ms});
    return quoted.substr(1, quoted.size() - 2);
}

std::optional<std::string> utc_text_if_set(std::uint64_t unix_ms) {
    return unix_ms == 0 ? std::nullopt : std::optional(utc_text(unix_ms));
}

// ---- JsonWriter

void JsonWriter::before_value() {
    if (needs_comma_) out_ += ',';
    needs_comma_ = true;
}

JsonWriter& JsonWriter::open(char bracket) {
    before_value();
    out_ += bracket;
    needs_comma_ = false;
    return *this;
}

JsonWriter& JsonWriter::close(char bracket) {
    out_ += bracket;
    needs_comma_ = true;
    return *this;
}

JsonWriter& JsonWriter::key(std::string_view name) {
    before_value();
    append_json_string(out_, name);
    out_ += ':';
    needs_comma_ = false;
    return *this;
}

JsonWriter& JsonWriter::text(std::string_view value) {
    before_value();
    append_json_string(out_, value);
    return *this;
}

JsonWriter& JsonWriter::number(std::uint64_t value) {
    before_value();
    append_number(out_, value);
    return *this;
}

JsonWriter& JsonWriter::seconds_or_null(std::optional<Duration> value) {
    return value ? seconds(*value) : null();
}

JsonWriter& JsonWriter::seconds(Duration value) {
    before_value();
    append_seconds(out_, value);
    return *this;
}

JsonWriter& JsonWriter::time(WallTime value) {
    before_value();
    append_time(out_, value);
    return *this;
}

JsonWriter& JsonWriter::raw(std::string_view json) {
    before_value();
    out_ += json;
    return *this;
}

}  // namespace hearsay
