#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "daemon/messaging/port/rights.h"

// One request line of the local API as a plain struct. docs/reference/API.md is the specification.
namespace hearsay::host {

inline constexpr std::uint64_t kApiVersion = 1;
inline constexpr std::size_t kApiLineSizeMax = std::size_t{64} << 10;
inline constexpr std::size_t kApiDepthMax = 8;
inline constexpr std::size_t kApiIdSizeMax = 64;
inline constexpr std::size_t kApiMessagesPerPublishMax = 1024;

struct ApiCall;
struct ApiRequest;
class ApiChannel;
class Conversation;

using ApiValue = std::variant<bool, Duration, std::uint64_t, std::string, std::vector<std::string>>;

// A key that an operation takes beside op, id, api, size, sizes and headers. One that takes two
// types is listed twice.
struct ApiKey {
    std::string_view name;
    ApiValue fallback;  // of its type; what a flag is when it is not given
    bool is_needed = false;
};

// All there is to know of one operation: a row of api_operations().
struct ApiOperation {
    enum class Payloads { none, one, many };
    using ByNode = void (*)(const ApiCall&);
    using ByChannel = void (*)(ApiChannel&, const ApiRequest&);
    // It is answered on the connection itself, whichever channel it names.
    using ByConnection = void (*)(Conversation&, const ApiRequest&);
    struct Handler {
        std::variant<ByNode, ByChannel, ByConnection> serve;
        std::vector<ApiKey> keys = {};  // those of its TypedRequest
    };

    std::string_view name;
    ApiRight right;  // for each topic or key of the request
    Handler handler;
    // The file of the state directory that must be on disk before the reply; empty: none.
    // Publishing, named readers and runs see to that themselves.
    std::string_view saves = {};
    Payloads payloads = Payloads::none;
    bool is_sealed = false;  // then it needs "to"

    bool takes(std::string_view key) const;
};
using ApiOperations = std::span<const ApiOperation>;

// What all requests have. A handler reads the rest through a TypedRequest.
struct ApiRequest {
    const ApiOperation* op = nullptr;
    std::string id{};                    // as JSON; empty: none
    std::vector<std::uint64_t> sizes{};  // of the payloads that follow the line
    bool has_sizes = false;              // it said "sizes", not "size"
    Bytes headers{};                     // encoded: daemon/gossip/types/headers.h
    std::string pattern_warning{};  // for the reply: of a pattern that was probably not meant
    std::vector<std::pair<std::string_view, ApiValue>> values{};  // of the keys that `op` takes

    // For what is done to every request, such as rights and the audit trail. Null: not given.
    template <typename T>
    const T* find(std::string_view key) const {
        for (const auto& [name, value] : values)
            if (name == key) return std::get_if<T>(&value);
        return nullptr;
    }
    template <typename T>
    T value_or(std::string_view key, T fallback) const {
        const T* const value = find<T>(key);
        return value == nullptr ? fallback : *value;
    }
    bool operator==(const ApiRequest&) const = default;
};

// Why a line is refused. `code` is one of docs/reference/API.md.
struct ApiProblem {
    std::string id;         // as JSON; empty: none, or it could not be read
    std::string_view code;  // a literal
    std::string message;
    bool is_fatal = false;  // where the next line begins is not known

    bool operator==(const ApiProblem&) const = default;
};

// Reads a line without its newline into `request`, whose storage is reused. nullopt: it is good.
// On a problem that is not fatal `request.sizes` still tells what follows the line.
std::optional<ApiProblem> parse_api_request(std::string_view line, ApiOperations operations,
                                            ApiRequest& request);

// Lines as programs write them, without a library: one flat object with plain strings and numbers.
// False: not such a line, `request` holds nothing useful; the other one decides.
bool parse_api_request_fast(std::string_view line, ApiOperations operations, ApiRequest& request);
// Any line. What the fast one accepts this one reads the same way.
std::optional<ApiProblem> parse_api_request_slow(std::string_view line, ApiOperations operations,
                                                 ApiRequest& request);

// What an operation needs beyond being well-formed. Part of both of the above.
std::optional<ApiProblem> check_api_request(const ApiRequest& request);

}  // namespace hearsay::host
