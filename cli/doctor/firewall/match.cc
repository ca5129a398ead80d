#include "cli/doctor/firewall/match.h"

#include <algorithm>
#include <vector>

namespace hearsay::client {
namespace {

// What a packet has where an expression looks.
struct Seen {
    enum class Kind { absent, unknown, known } kind = Kind::unknown;
    std::vector<std::string> names;  // nft prints some values as words, and the same as numbers
    std::optional<Span> span;
};

Seen absent() { return {Seen::Kind::absent, {}, std::nullopt}; }
Seen named(std::string name, std::optional<std::uint64_t> number = std::nullopt) {
    return {Seen::Kind::known,
            {std::move(name)},
            number ? std::optional(span_of(*number)) : std::nullopt};
}
Seen within(Span span) { return {Seen::Kind::known, {}, span}; }

Seen seen_by_meta(const std::string& key, const Packet& packet) {
    if (key == "iifname" || key == "iif") return named(packet.interface);
    if (key == "oifname" || key == "oif") return named("", 0);
    if (key == "l4proto") return named("udp", 17);
    if (key == "nfproto") return packet.is_ipv6 ? named("ipv6", 10) : named("ipv4", 2);
    if (key == "protocol") return packet.is_ipv6 ? named("ip6", 0x86dd) : named("ip", 0x0800);
    if (key == "pkttype") return packet.is_multicast ? named("multicast", 2) : named("host", 0);
    return {};
}

// Of another protocol's header there is nothing in a datagram.
Seen seen_in_header(const Json& payload, const Packet& packet) {
    const std::string protocol = word_in(payload, "protocol");
    const std::string field = word_in(payload, "field");
    if (protocol == "udp" || protocol == "th") {
        if (field == "dport") return within(span_of(packet.port));
        // A host may listen on another port, and sends from it.
        if (field == "sport") return within({span_of(1024).first, span_of(65'535).last});
        return {};
    }
    if (protocol == "ip" || protocol == "ip6") {
        if ((protocol == "ip6") != packet.is_ipv6) return absent();
        if (field == "saddr") return within(packet.source);
        if (field == "daddr") return within(packet.destination);
        if (field == "protocol" || field == "nexthdr") return named("udp", 17);
        if (field == "version") return within(span_of(packet.is_ipv6 ? 6 : 4));
        return {};
    }
    if (protocol == "ether") return field == "type" ? seen_by_meta("protocol", packet) : Seen{};
    return protocol.empty() || protocol == "vlan" ? Seen{} : absent();
}

// Routing: the packet is for this host, and its LAN is reached where it came from.
Seen seen_by_route(const Json& fib, const Packet& packet) {
    const Json& flags = part_of(fib, "flags");
    const auto has = [&](const char* flag) {
        return flags == flag ||
               (flags.is_array() && std::find(flags.begin(), flags.end(), flag) != flags.end());
    };
    if (word_in(fib, "result") != "type")
        return has("saddr") ? Seen{Seen::Kind::known,
                                   {packet.interface},
                                   Span{span_of(1).first, span_of(UINT32_MAX).last}}
                            : Seen{};
    if (has("saddr")) return named("unicast", 1);
    return packet.is_multicast ? named("multicast", 5) : named("local", 2);
}

Seen seen_by_tracking(const std::string& key) {
    if (key == "state") return named("new", 8);
    if (key == "status") return named("none", 0);  // neither answered nor translated
    if (key == "direction") return named("original", 0);
    return {};
}

Seen seen_by(const Json& left, const Packet& packet) {
    if (!left.is_object() || left.empty()) return {};
    const std::string& kind = left.begin().key();
    const Json& what = left.begin().value();
    if (kind == "meta") return seen_by_meta(word_in(what, "key"), packet);
    if (kind == "payload") return seen_in_header(what, packet);
    if (kind == "ct") return seen_by_tracking(word_in(what, "key"));
    if (kind == "fib") return seen_by_route(what, packet);
    if (kind == "exthdr" || kind == "ip option" || kind == "tcp option" || kind == "sctp chunk")
        return absent();  // hearsayd sends none
    return {};
}

std::optional<Span> span_in(const Json& right) {
    if (right.is_number_unsigned()) return span_of(right.get<std::uint64_t>());
    if (right.is_string()) return span_of_address(right.get<std::string>());
    if (!right.is_object() || right.empty()) return std::nullopt;
    const Json& value = right.begin().value();
    if (right.begin().key() == "prefix" && part_of(value, "len").is_number_unsigned())
        return span_of_prefix(word_in(value, "addr"), value["len"].get<unsigned>());
    if (right.begin().key() != "range" || !value.is_array() || value.size() != 2)
        return std::nullopt;
    const auto first = span_in(value[0]);
    const auto last = span_in(value[1]);
    return first && last ? std::optional(Span{first->first, last->last}) : std::nullopt;
}

Truth is_within(const Span& span, const Span& bounds) {
    if (span.last < bounds.first || bounds.last < span.first) return Truth::no;
    return bounds.first <= span.first && span.last <= bounds.last ? Truth::yes : Truth::some;
}

// Interfaces may be given as "eth*".
bool is_named(const std::vector<std::string>& names, const std::string& pattern) {
    return std::any_of(names.begin(), names.end(), [&](const std::string& name) {
        if (!pattern.empty() && pattern.back() == '*')
            return name.compare(0, pattern.size() - 1, pattern, 0, pattern.size() - 1) == 0;
        return name == pattern;
    });
}

Truth is_one(const Seen& seen, const Json& right) {
    if (seen.kind == Seen::Kind::absent) return Truth::no;
    if (right.is_string() && seen.kind == Seen::Kind::known && !seen.names.empty())
        return is_named(seen.names, right.get<std::string>()) ? Truth::yes : Truth::no;
    if (seen.kind == Seen::Kind::unknown) return Truth::unknown;
    if (right.is_boolean()) return right.get<bool>() ? Truth::yes : Truth::no;  // exists, missing
    const auto bounds = span_in(right);
    return bounds && seen.span ? is_within(*seen.span, *bounds) : Truth::unknown;
}

// The values that an expression compares with: of a set, written out or named, or of flags.
const Json* elements_of(const Json& right, const NamedSets& sets, bool& is_missing) {
    if (right.is_array()) return &right;
    for (const char* kind : {"set", "|"})
        if (const Json& elements = part_of(right, kind); elements.is_array()) return &elements;
    if (!right.is_string() || right.get<std::string>().rfind('@', 0) != 0) return nullptr;
    const Json* const elements = sets(right.get<std::string>().substr(1));
    is_missing = elements == nullptr;
    return elements;
}

// "<" and its like.
std::optional<Truth> is_beside(const Seen& seen, const std::string& op, const Json& right) {
    if (op != "<" && op != ">" && op != "<=" && op != ">=") return std::nullopt;
    const auto bound = span_in(right);
    if (!bound || !seen.span) return Truth::unknown;
    Digits most;
    most.fill(0xff);
    const Truth is_at_least = is_within(*seen.span, {bound->first, most});
    const Truth is_at_most = is_within(*seen.span, {Digits{}, bound->last});
    if (op == ">=") return is_at_least;
    if (op == "<=") return is_at_most;
    return opposite(op == "<" ? is_at_least : is_at_most);
}

}  // namespace

const Json& part_of(const Json& object, const char* key) {
    static const Json none;
    if (!object.is_object()) return none;
    const auto found = object.find(key);
    return found == object.end() ? none : *found;
}

std::string word_in(const Json& object, const char* key) {
    const Json& word = part_of(object, key);
    return word.is_string() ? word.get<std::string>() : "";
}

Truth both(Truth a, Truth b) {
    if (a == Truth::no || b == Truth::no) return Truth::no;
    if (a == Truth::unknown || b == Truth::unknown) return Truth::unknown;
    return a == Truth::some || b == Truth::some ? Truth::some : Truth::yes;
}

Truth either(Truth a, Truth b) { return std::max(a, b); }

Truth opposite(Truth truth) {
    if (truth == Truth::yes) return Truth::no;
    return truth == Truth::no ? Truth::yes : truth;
}

Truth is_key(const Json& left, const Json& key, const Packet& packet, const NamedSets& sets) {
    bool is_missing = false;
    if (const Json* const elements = elements_of(key, sets, is_missing)) {
        Truth truth = Truth::no;
        for (const Json& each : *elements) truth = either(truth, is_key(left, each, packet, sets));
        return truth;
    }
    if (is_missing) return Truth::unknown;
    if (key == "*") return Truth::yes;  // what no other element has
    if (const Json& element = part_of(key, "elem"); !element.is_null())
        return is_key(left, part_of(element, "val"), packet, sets);
    const Json& fields = part_of(left, "concat");
    if (!fields.is_array()) return is_one(seen_by(left, packet), key);
    const Json& values = part_of(key, "concat");
    if (!values.is_array() || values.size() != fields.size()) return Truth::unknown;
    Truth truth = Truth::yes;
    for (std::size_t i = 0; i < fields.size(); ++i)
        truth = both(truth, is_key(fields[i], values[i], packet, sets));
    return truth;
}

Truth matches(const Json& match, const Packet& packet, const NamedSets& sets) {
    const Json& left = part_of(match, "left");
    const Json& right = part_of(match, "right");
    const std::string op = word_in(match, "op");
    const Seen seen = seen_by(left, packet);
    // "!=" too asks for the header first.
    if (seen.kind == Seen::Kind::absent) return Truth::no;
    if (const auto truth = is_beside(seen, op, right)) return *truth;
    const Truth truth = is_key(left, right, packet, sets);
    return op == "!=" ? opposite(truth) : truth;
}

}  // namespace hearsay::client
