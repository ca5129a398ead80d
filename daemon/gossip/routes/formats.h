#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "daemon/gossip/store/progress.h"

// What daemons say about routes; PROTOCOL.md has the bytes. Each decoder returns nullopt for
// what is malformed or out of bounds.
namespace hearsay::gossip {

// What a host reads. It is a value of that host, and only a hint for publishers.
struct Interest {
    // With the times, these fit a value.
    static constexpr std::size_t kPatternsMax = 24;
    static constexpr std::size_t kPatternBytesMax = 400;
    static constexpr std::size_t kFilterMax = 8;
    static constexpr std::size_t kFilterBytesMax = 160;

    struct Pattern {
        std::string text;
        std::uint32_t since_s = 0;  // Unix time; for this host itself, after a restart
        bool operator==(const Pattern&) const = default;
    };

    bool asks = false;  // it wants to know what the others read
    std::vector<Pattern> patterns{};
    // Of a configured leaf, which gets other topics only in addressed messages.
    std::vector<std::string> filter{"*"};

    // Whether it reads some topic that matches this pattern.
    bool reads(std::string_view pattern, bool is_addressed) const;
    bool operator==(const Interest&) const = default;
};
const std::string& interest_key();
std::string encode_interest(const Interest& interest);
std::optional<Interest> decode_interest(std::string_view text);

// What a publisher says about one of its routes, as a value that ends after the last message.
struct RouteStatement {
    static constexpr std::size_t kMembersMax = 8;
    static constexpr std::size_t kTopicsMax = 32;
    static constexpr std::size_t kTopicBytesMax = 600;

    std::uint64_t first = 1;               // lower numbers of its stream belong to an earlier route
    std::uint32_t lifetime_ms = 0;         // the longest of its batches
    std::vector<std::uint64_t> members{};  // first_bytes_of() each, without the publisher
    std::vector<std::string> topics{};     // patterns that cover all of its messages

    // On so many hosts its batches are meant to be, counting the publisher.
    static std::size_t copies_for(std::uint32_t lifetime_ms) {
        return lifetime_ms > 60'000 ? 3 : 2;
    }
    bool fits() const;
    bool operator==(const RouteStatement&) const = default;
};
std::string route_key(std::uint64_t epoch);
std::optional<std::uint64_t> epoch_in_route_key(std::string_view key);
std::string encode_route(const RouteStatement& route);
std::optional<RouteStatement> decode_route(std::string_view text);

// The payloads of letters about routes (Letter::is_about_routes).
struct RouteRequest {
    static constexpr std::size_t kRangesMax = 48;
    static constexpr std::uint32_t kNoAge = UINT32_MAX;

    StreamKey stream;
    std::uint32_t id = 0;  // 0: it is for all hosts, and asks only who has some of these numbers
    // Asks for the last number that is older than each.
    std::array<std::uint32_t, 2> ages_ms{kNoAge, kNoAge};
    std::vector<wire::NumberRange> wanted{};  // ascending
    bool operator==(const RouteRequest&) const = default;
};

// The finalizer of SplitMix64. Ranks and digests only have to be the same on all hosts, and to
// spread.
std::uint64_t scrambled(std::uint64_t bits);
// The digest of a set of numbers is the xor of those of its ranges, however it is cut into them.
std::uint64_t digest_of(wire::NumberRange numbers);

struct RouteReply {
    // The numbers up to this one were published at least so long ago.
    struct Dated {
        std::uint64_t number = 0;
        std::uint32_t age_ms = 0;
        bool operator==(const Dated&) const = default;
    };

    StreamKey stream;
    std::uint32_t id = 0;  // 0: its sender has batches that the receiver may want
    Dated head{};
    std::array<Dated, 2> dated{};
    std::uint64_t looked_to = 0;  // what it has of the wanted numbers up to here is on its way
    std::uint64_t last_sent = 0;
    bool is_final = false;   // what it does not have has expired
    std::uint64_t held = 0;  // the digest of the numbers that it has above dated[0], if asked for
    bool operator==(const RouteReply&) const = default;
};

using RouteLetter = std::variant<RouteRequest, RouteReply>;
Bytes encode_route_letter(const RouteLetter& letter);
std::optional<RouteLetter> decode_route_letter(ByteView bytes);

}  // namespace hearsay::gossip
