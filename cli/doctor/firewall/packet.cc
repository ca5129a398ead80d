#include "cli/doctor/firewall/packet.h"

#include <arpa/inet.h>

#include <algorithm>

namespace hearsay::client {

Span span_of(std::uint64_t number) {
    Span span;
    for (std::size_t i = span.first.size(); i > 8; --i, number >>= 8)
        span.first[i - 1] = static_cast<std::uint8_t>(number);
    span.last = span.first;
    return span;
}

std::optional<Span> span_of_address(const std::string& text) {
    Span span;
    if (inet_pton(AF_INET, text.c_str(), span.first.data() + 12) != 1 &&
        inet_pton(AF_INET6, text.c_str(), span.first.data()) != 1)
        return std::nullopt;
    span.last = span.first;
    return span;
}

std::optional<Span> span_of_prefix(const std::string& address, unsigned size) {
    auto span = span_of_address(address);
    const unsigned bits = address.find(':') == std::string::npos ? 32 : 128;
    if (!span || size > bits) return std::nullopt;
    for (unsigned bit = 128 - bits + size; bit < 128; ++bit) {
        const auto mask = static_cast<std::uint8_t>(0x80U >> (bit % 8));
        span->first[bit / 8] &= static_cast<std::uint8_t>(~mask);
        span->last[bit / 8] |= mask;
    }
    return span;
}

}  // namespace hearsay::client
