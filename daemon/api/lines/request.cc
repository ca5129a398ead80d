#include "daemon/api/lines/request.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <utility>

#include "api/reply.h"
#include "config/text/pattern_doubt.h"
#include "wire/limits.h"

namespace hearsay::host {
namespace {

// A scanner over one flat object. Everything it does not expect makes it give up.
class FlatScanner {
public:
    explicit FlatScanner(std::string_view line) : rest_(line) {}

    bool take(char c) {
        if (!next_is(c)) return false;
        rest_.remove_prefix(1);
        return true;
    }
    bool at_end() {
        skip_space();
        return rest_.empty();
    }
    bool next_is(char c) {
        skip_space();
        return !rest_.empty() && rest_[0] == c;
    }
    // A string of printable ASCII without escapes.
    bool plain_string(std::string_view& out) {
        if (!take('"')) return false;
        out = take_while([](char c) { return c >= 0x20 && c < 0x7f && c != '"' && c != '\\'; });
        return rest_.starts_with('"') && take('"');
    }
    // A number without sign, exponent or leading zero (RFC 8259 6), as it is written.
    bool plain_number(std::string_view& out) {
        skip_space();
        const char* const begin = rest_.data();
        const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
        const std::string_view whole = take_while(is_digit);
        if (whole.empty() || (whole.size() > 1 && whole[0] == '0')) return false;
        if (rest_.starts_with('.') && take('.') && take_while(is_digit).empty()) return false;
        out = {begin, rest_.data()};
        return true;
    }
    // Such a number without a fraction, below 2^53.
    bool whole_number(std::uint64_t& out) {
        std::string_view text;
        return plain_number(text) && convert(text, out) && out < std::uint64_t{1} << 53;
    }
    bool seconds(Duration& out) {
        std::string_view text;
        double value = 0;
        if (!plain_number(text) || !convert(text, value) || value > 1e6) return false;
        out = Duration(std::llround(value * 1e9));
        return true;
    }
    bool flag(bool& out) {
        skip_space();
        out = rest_.starts_with('t');
        const std::string_view word = out ? "true" : "false";
        if (!rest_.starts_with(word)) return false;
        rest_.remove_prefix(word.size());
        return true;
    }
    // `read_item` takes one from this scanner.
    template <typename ReadItem>
    bool list(ReadItem read_item) {
        if (!take('[')) return false;
        if (take(']')) return true;
        do {
            if (!read_item()) return false;
        } while (take(','));
        return take(']');
    }

private:
    template <typename Number>
    static bool convert(std::string_view text, Number& out) {
        const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), out);
        return error == std::errc() && stop == text.data() + text.size();
    }
    template <typename Fits>
    std::string_view take_while(Fits fits) {
        const std::string_view taken(rest_.begin(), std::ranges::find_if_not(rest_, fits));
        rest_.remove_prefix(taken.size());
        return taken;
    }
    void skip_space() {
        while (!rest_.empty() && (rest_[0] == ' ' || rest_[0] == '\t' || rest_[0] == '\r'))
            rest_.remove_prefix(1);
    }
    std::string_view rest_;
};

// The operation says which types the other keys have, and it may come last. This is a guess, which
// read_member() checks when it gets there. Null: there is none.
const ApiOperation* guess_operation(std::string_view line, ApiOperations operations) {
    constexpr std::string_view kKey = R"("op")";
    const std::size_t at = line.find(kKey);
    if (at == line.npos) return nullptr;
    FlatScanner scan(line.substr(at + kKey.size()));
    std::string_view name;
    if (!scan.take(':') || !scan.plain_string(name)) return nullptr;
    const auto found = std::ranges::find(operations, name, &ApiOperation::name);
    return found == operations.end() ? nullptr : &*found;
}

bool read_id(FlatScanner& scan, ApiRequest& request) {
    std::string_view text;
    std::uint64_t number = 0;
    if (!scan.next_is('"')) {
        if (!scan.whole_number(number)) return false;
        request.id = std::to_string(number);
        return true;
    }
    if (!scan.plain_string(text) || text.size() > kApiIdSizeMax) return false;
    request.id.assign(1, '"').append(text).append(1, '"');
    return true;
}

// Into `value`, which has the type of the key.
bool read_value(FlatScanner& scan, ApiValue& value) {
    if (auto* const flag = std::get_if<bool>(&value)) return scan.flag(*flag);
    if (auto* const time = std::get_if<Duration>(&value)) return scan.seconds(*time);
    if (auto* const number = std::get_if<std::uint64_t>(&value)) return scan.whole_number(*number);
    const auto read_text = [&scan](std::string& out) {
        std::string_view text;
        if (!scan.plain_string(text)) return false;
        out = text;
        return true;
    };
    if (auto* const text = std::get_if<std::string>(&value)) return read_text(*text);
    auto& texts = std::get<std::vector<std::string>>(value);
    return scan.list([&] { return read_text(texts.emplace_back()); });
}

bool has_key(const ApiRequest& request, std::string_view name) {
    return std::ranges::any_of(request.values, [&](const auto& one) { return one.first == name; });
}

// Which of the keys that leave no trace in a request the line has had.
struct SeenKeys {
    bool op = false;
    bool api = false;
};

// False also for a key that comes twice, or that the operation does not take.
bool read_member(FlatScanner& scan, std::string_view key, SeenKeys& seen, ApiRequest& request) {
    std::string_view text;
    std::uint64_t number = 0;
    const auto read_size = [&] { return scan.whole_number(request.sizes.emplace_back()); };
    if (key == "op")
        return !std::exchange(seen.op, true) && scan.plain_string(text) && text == request.op->name;
    if (key == "id") return request.id.empty() && read_id(scan, request);
    if (key == "api")
        return !std::exchange(seen.api, true) && scan.whole_number(number) && number == kApiVersion;
    if (key == "size" || key == "sizes") {
        if (!request.sizes.empty() || request.has_sizes) return false;
        request.has_sizes = key == "sizes";
        return request.has_sizes ? scan.list(read_size) : read_size();
    }
    static const ApiKey kChannel{"channel", std::uint64_t{0}};
    const std::vector<ApiKey>& keys = request.op->handler.keys;
    const auto listed = std::ranges::find(keys, key, &ApiKey::name);
    if (listed == keys.end() && key != kChannel.name) return false;
    const ApiKey& known = listed == keys.end() ? kChannel : *listed;
    if (has_key(request, key)) return false;
    return read_value(scan, request.values.emplace_back(known.name, known.fallback).second);
}

// The lists keep their memory from line to line.
void clear(ApiRequest& request) {
    request = {.sizes = std::move(request.sizes), .values = std::move(request.values)};
    request.sizes.clear();
    request.values.clear();
}

// For every operation that takes patterns. The first doubtful one is enough to show the mistake.
void warn_of_patterns(ApiRequest& request) {
    if (request.op->payloads != ApiOperation::Payloads::none) return;
    const std::string_view op = request.op->name;
    if (op == "unsubscribe") return;  // its subscription has had the warning
    if (has_key(request, "queue") || has_key(request, "group")) return;  // these refuse instead
    api::Texts patterns = request.value_or(op == "get" ? "keys" : "topics", api::Texts());
    if (op == "clients" || op == "network.allow" || op == "network.plan")
        patterns.push_back(request.value_or("topic", std::string()));
    for (const std::string& pattern : patterns) {
        request.pattern_warning = config::pattern_warning(pattern);
        if (!request.pattern_warning.empty()) return;
    }
}

}  // namespace

bool ApiOperation::takes(std::string_view key) const {
    if (key == "headers") return payloads != Payloads::none;
    return key == "channel" || std::ranges::count(handler.keys, key, &ApiKey::name) > 0;
}

std::optional<ApiProblem> check_api_request(const ApiRequest& request) {
    const auto bad = [&](std::string message) {
        return ApiProblem{request.id, "bad_request", std::move(message), false};
    };
    for (const ApiKey& key : request.op->handler.keys)
        if ((key.is_needed || (request.op->is_sealed && key.name == "to")) &&
            !has_key(request, key.name))
            return bad(std::string(request.op->name) + " needs \"" + std::string(key.name) + "\"");
    // A list that has turned out empty must not select every host. Sealing has its own refusal.
    if (const auto* const to = request.find<api::Texts>("to");
        to != nullptr && to->empty() && request.op->takes("except") && !request.op->is_sealed)
        return bad(R"("to" is empty; leave it out to select all hosts)");
    const bool takes_one = request.op->payloads == ApiOperation::Payloads::one;
    if (takes_one && (request.has_sizes || request.sizes.size() != 1))
        return bad(std::string(request.op->name) + " needs \"size\", the bytes of its payload");
    if (takes_one) return std::nullopt;
    if (request.op->payloads == ApiOperation::Payloads::none) {
        if (request.sizes.empty()) return std::nullopt;
        return bad(std::string(request.op->name) + " takes no payload");
    }
    if (request.sizes.empty())
        return bad("publish needs \"size\", the bytes of the payload, or \"sizes\", not empty");
    if (request.sizes.size() > kApiMessagesPerPublishMax)
        return bad("\"sizes\" has " + std::to_string(request.sizes.size()) +
                   " entries; at most 1024");
    return std::nullopt;
}

bool parse_api_request_fast(std::string_view line, ApiOperations operations, ApiRequest& request) {
    clear(request);
    request.op = guess_operation(line, operations);
    FlatScanner scan(line);
    if (request.op == nullptr || !scan.take('{')) return false;
    SeenKeys seen;
    do {
        std::string_view key;
        if (!scan.plain_string(key) || !scan.take(':') || !read_member(scan, key, seen, request))
            return false;
    } while (scan.take(','));
    // "sealed":true chooses another operation.
    return scan.take('}') && scan.at_end() && seen.op && !request.value_or("sealed", false) &&
           !check_api_request(request);
}

std::optional<ApiProblem> parse_api_request(std::string_view line, ApiOperations operations,
                                            ApiRequest& request) {
    if (!parse_api_request_fast(line, operations, request))
        if (auto problem = parse_api_request_slow(line, operations, request)) return problem;
    warn_of_patterns(request);
    return std::nullopt;
}

}  // namespace hearsay::host
