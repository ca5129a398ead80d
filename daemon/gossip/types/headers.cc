#include "daemon/gossip/types/headers.h"

#include <algorithm>
#include <optional>

#include "base/byte_io.h"
#include "base/header_limits.h"
#include "base/utf8.h"

namespace hearsay::gossip {
namespace {

bool is_header_name(std::string_view name) {
    return !name.empty() && name.size() <= kHeaderNameSizeMax &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == name.npos;
}

// HTTP allows a tab. The C1 controls are C2 80 to C2 9F in UTF-8.
bool is_header_value(std::string_view value) {
    std::uint8_t before = 0;
    for (const std::uint8_t byte : bytes_of(value)) {
        if ((byte < 0x20 && byte != '\t') || byte == 0x7f || (before == 0xc2 && byte < 0xa0))
            return false;
        before = byte;
    }
    return is_utf8(value);
}

std::optional<Refusal> broken_rule(const Headers& headers) {
    const auto bad = [](const char* rule) { return Refusal{"bad_headers", rule}; };
    HeaderBudget budget;
    for (const auto& [name, value] : headers) {
        if (!budget.add(name, value)) return bad(HeaderBudget::kRule);
        if (!is_header_name(name))
            return bad("the name of a header has 1 to 64 letters, digits and - _ .");
        if (!is_header_value(value))
            return bad("the value of a header is UTF-8 text without control characters but tab");
        if (std::ranges::count(headers, name, &Headers::value_type::first) > 1)
            return bad("a header is given twice; upper and lower case are the same in names");
    }
    return std::nullopt;
}

}  // namespace

Result<Bytes, Refusal> encode_headers(Headers headers) {
    for (auto& header : headers)
        for (char& c : header.first)
            if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    if (auto rule = broken_rule(headers)) return *rule;
    Bytes bytes;
    ByteWriter writer(bytes);
    for (const auto& [name, value] : headers) {
        writer.u8(static_cast<std::uint8_t>(name.size()));
        writer.bytes(bytes_of(name));
        writer.u16(static_cast<std::uint16_t>(value.size()));
        writer.bytes(bytes_of(value));
    }
    return bytes;
}

Headers decode_headers(ByteView bytes) {
    Headers headers;
    HeaderBudget budget;
    for (ByteReader reader(bytes); !reader.rest().empty();) {
        const std::string_view name = text_of(reader.bytes(reader.u8()));
        const std::string_view value = text_of(reader.bytes(reader.u16()));
        if (!reader.ok() || !budget.add(name, value)) return {};
        headers.emplace_back(name, value);
    }
    return broken_rule(headers) ? Headers() : headers;
}

}  // namespace hearsay::gossip
