#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

namespace hearsay::client {

// A number or an address, as bytes in network order with zeros before them.
using Digits = std::array<std::uint8_t, 16>;

struct Span {
    Digits first{};
    Digits last{};
};

Span span_of(std::uint64_t number);
// "10.0.0.1", "fe80::1"; none: it is no address.
std::optional<Span> span_of_address(const std::string& text);
// All addresses that share the first `size` bits.
std::optional<Span> span_of_prefix(const std::string& address, unsigned size);

// A datagram as the packet filter sees it: the first one, to hearsayd, from any host of one LAN.
struct Packet {
    std::string interface;  // where it comes in
    bool is_ipv6 = false;
    bool is_multicast = false;
    Span source;  // the whole LAN: what a rule says of a part of it is true of some hosts only
    Span destination;
    std::uint16_t port = 0;
};

}  // namespace hearsay::client
