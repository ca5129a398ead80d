#include "daemon/gossip/routes/formats.h"

#include <charconv>

#include "base/byte_io.h"
#include "config/text/acl.h"
#include "config/text/glob.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint8_t kRouteRequest = 1;
constexpr std::uint8_t kRouteReply = 2;

// Cuts off and returns what stands before the first separator, or all.
std::string_view cut_at(std::string_view& text, char separator) {
    const std::string_view first = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(first.size() + 1, text.size()));
    return first;
}

template <typename Number>
bool read_decimal(std::string_view text, Number& number) {
    const char* const end = text.data() + text.size();
    const auto read = std::from_chars(text.data(), end, number);
    return read.ec == std::errc() && read.ptr == end;
}

// A pattern with a control character matches no topic, and would break its line.
void append_pattern_line(std::string& text, const std::string& head, const std::string& pattern) {
    if (wire::is_valid_topic(pattern)) text.append("\n").append(head).append(pattern);
}

void write_dated(ByteWriter& writer, const RouteReply::Dated& dated) {
    writer.u64(dated.number);
    writer.u32(dated.age_ms);
}

RouteReply::Dated read_dated(ByteReader& reader) { return {reader.u64(), reader.u32()}; }

}  // namespace

bool Interest::reads(std::string_view pattern, bool is_addressed) const {
    const auto overlaps = [&](const std::string& own) {
        return config::globs_overlap(own, pattern);
    };
    return std::ranges::any_of(patterns, overlaps, &Pattern::text) &&
           (is_addressed || std::ranges::any_of(filter, overlaps));
}

const std::string& interest_key() {
    static const std::string kKey = std::string(config::kAclRoutingPrefix) + "reads";
    return kKey;
}

std::string encode_interest(const Interest& interest) {
    std::string text = interest.asks ? "1" : "0";
    for (const Interest::Pattern& one : interest.patterns)
        append_pattern_line(text, std::to_string(one.since_s) + " ", one.text);
    for (const std::string& pattern : interest.filter) append_pattern_line(text, "f ", pattern);
    return text;
}

std::optional<Interest> decode_interest(std::string_view text) {
    Interest interest{cut_at(text, '\n') == "1", {}, {}};
    while (!text.empty()) {
        std::string_view line = cut_at(text, '\n');
        const std::string_view head = cut_at(line, ' ');
        if (!wire::is_valid_topic(line)) return std::nullopt;
        std::uint32_t since_s = 0;
        if (head == "f")
            interest.filter.emplace_back(line);
        else if (read_decimal(head, since_s))
            interest.patterns.push_back({std::string(line), since_s});
        else
            return std::nullopt;
    }
    const bool fits = interest.patterns.size() <= Interest::kPatternsMax &&
                      interest.filter.size() <= Interest::kFilterMax;
    return fits ? std::optional(std::move(interest)) : std::nullopt;
}

bool RouteStatement::fits() const {
    std::size_t bytes = 0;
    for (const std::string& pattern : topics) bytes += pattern.size();
    return members.size() <= kMembersMax && topics.size() <= kTopicsMax && bytes <= kTopicBytesMax;
}

std::string route_key(std::uint64_t epoch) {
    return std::string(config::kAclRoutingPrefix) + std::to_string(epoch);
}

std::optional<std::uint64_t> epoch_in_route_key(std::string_view key) {
    std::uint64_t epoch = 0;
    const bool is_route = config::is_routing_key(key) &&
                          read_decimal(key.substr(config::kAclRoutingPrefix.size()), epoch) &&
                          wire::route_of(epoch) != 0 && route_key(epoch) == key;
    return is_route ? std::optional(epoch) : std::nullopt;
}

std::string encode_route(const RouteStatement& route) {
    std::string text = std::to_string(route.first) + " " + std::to_string(route.lifetime_ms);
    for (const std::uint64_t member : route.members)
        text.append(" ").append(std::to_string(member));
    for (const std::string& pattern : route.topics) append_pattern_line(text, "", pattern);
    return text;
}

std::optional<RouteStatement> decode_route(std::string_view text) {
    RouteStatement route;
    std::string_view numbers = cut_at(text, '\n');
    if (!read_decimal(cut_at(numbers, ' '), route.first) ||
        !read_decimal(cut_at(numbers, ' '), route.lifetime_ms))
        return std::nullopt;
    while (!numbers.empty())
        if (!read_decimal(cut_at(numbers, ' '), route.members.emplace_back())) return std::nullopt;
    while (!text.empty())
        if (!wire::is_valid_topic(route.topics.emplace_back(cut_at(text, '\n'))))
            return std::nullopt;
    const bool is_valid = route.fits() && !route.topics.empty() && route.first > 0 &&
                          route.first <= Progress::kNumberMax &&
                          route.lifetime_ms <= wire::kLifetimeMsMax;
    return is_valid ? std::optional(std::move(route)) : std::nullopt;
}

std::uint64_t scrambled(std::uint64_t bits) {
    bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
    return bits ^ bits >> 31;
}

std::uint64_t digest_of(wire::NumberRange numbers) {
    return scrambled(numbers.first - 1) ^ scrambled(numbers.last);
}

Bytes encode_route_letter(const RouteLetter& letter) {
    Bytes bytes;
    ByteWriter writer(bytes);
    const auto write_head = [&](std::uint8_t kind, const auto& one) {
        writer.u8(kind);
        writer.bytes(one.stream.publisher.view());
        writer.u64(one.stream.epoch);
        writer.u32(one.id);
    };
    if (const auto* const request = std::get_if<RouteRequest>(&letter)) {
        write_head(kRouteRequest, *request);
        for (const std::uint32_t age_ms : request->ages_ms) writer.u32(age_ms);
        writer.u8(static_cast<std::uint8_t>(request->wanted.size()));
        for (const wire::NumberRange& range : request->wanted) {
            writer.u64(range.first);
            writer.u64(range.last);
        }
        return bytes;
    }
    const auto& reply = std::get<RouteReply>(letter);
    write_head(kRouteReply, reply);
    write_dated(writer, reply.head);
    for (const RouteReply::Dated& dated : reply.dated) write_dated(writer, dated);
    writer.u64(reply.looked_to);
    writer.u64(reply.last_sent);
    writer.u8(reply.is_final ? 1 : 0);
    writer.u64(reply.held);
    return bytes;
}

// What follows the known fields is of a later version.
std::optional<RouteLetter> decode_route_letter(ByteView bytes) {
    ByteReader reader(bytes);
    const std::uint8_t kind = reader.u8();
    const StreamKey stream{reader.fixed<crypto::NodeId>(), reader.u64()};
    const std::uint32_t id = reader.u32();
    if (wire::route_of(stream.epoch) == 0) return std::nullopt;
    if (kind == kRouteReply) {
        const RouteReply reply{stream,
                               id,
                               read_dated(reader),
                               {read_dated(reader), read_dated(reader)},
                               reader.u64(),
                               reader.u64(),
                               reader.u8() != 0,
                               reader.u64()};
        const bool is_valid = reader.ok() && reply.head.number <= Progress::kNumberMax &&
                              reply.looked_to <= Progress::kNumberMax;
        return is_valid ? std::optional<RouteLetter>(reply) : std::nullopt;
    }
    RouteRequest request{stream, id, {reader.u32(), reader.u32()}};
    const std::size_t count = reader.u8();
    if (kind != kRouteRequest || count > RouteRequest::kRangesMax) return std::nullopt;
    for (std::uint64_t before = 0; request.wanted.size() < count;) {
        const wire::NumberRange range{reader.u64(), reader.u64()};
        if (range.first <= before || range.last < range.first || range.last > Progress::kNumberMax)
            return std::nullopt;
        before = request.wanted.emplace_back(range).last;
    }
    return reader.ok() ? std::optional<RouteLetter>(std::move(request)) : std::nullopt;
}

}  // namespace hearsay::gossip
