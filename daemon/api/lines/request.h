#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "daemon/messaging/port/rights.h"

// One request line of the local API as a plain struct. docs/API.md is the specification.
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

// All there is to know of one operation: a row of api_operations().
struct ApiOperation {
    enum class Payloads { none, one, many };
    using ByNode = void (*)(const ApiCall&);
    using ByChannel = void (*)(ApiChannel&, const ApiRequest&);
    // It is answered on the connection itself, whichever channel it names.
    using ByConnection = void (*)(Conversation&, const ApiRequest&);

    std::string_view name;
    ApiRight right;  // for each topic or key of the request
    // The names in kApiKeys that it needs, and the others that it takes, with spaces between them.
    // It sees no other key: see take_foreign_keys().
    std::string_view needed_keys;
    std::string_view optional_keys;
    std::variant<ByNode, ByChannel, ByConnection> serve;
    // The file of the state directory that must be on disk before the reply; empty: none.
    // Publishing, named readers and runs see to that themselves.
    std::string_view saves = {};
    Payloads payloads = Payloads::none;
    bool is_sealed = false;

    bool needs(std::string_view key) const;
    bool takes(std::string_view key) const;
};
using ApiOperations = std::span<const ApiOperation>;

struct ApiRequest {
    const ApiOperation* op = nullptr;
    std::string id;                    // as JSON; empty: none
    std::vector<std::uint64_t> sizes;  // of the payloads that follow the line
    bool has_sizes = false;            // it said "sizes", not "size"
    std::optional<Duration> lifetime;
    std::optional<Duration> since;
    std::optional<Duration> keep;
    std::optional<Duration> timeout;
    std::optional<std::string> since_id;  // "since" as a string
    bool wait = true;
    bool batch = false;
    bool runs = false;
    bool ordered = false;
    bool alone = false;
    bool on = true;
    bool passing = false;
    bool sure = false;
    bool failed = false;
    bool while_connected = false;
    bool watch = false;
    bool payloads = false;
    bool brief = false;
    bool persist = false;
    bool sealed = false;
    std::optional<std::string> topic;
    std::optional<std::vector<std::string>> topics;
    std::optional<std::string> address;
    std::optional<std::string> member;
    std::optional<std::string> name;
    std::optional<std::string> message;
    std::optional<std::string> token;
    std::optional<std::string> step;
    std::optional<std::vector<std::string>> seeds;
    std::optional<std::vector<std::string>> tags;
    std::optional<std::vector<std::string>> roles;
    std::optional<std::string> keeper;
    std::optional<std::string> question;
    std::optional<std::string> key;
    std::optional<std::string> value;
    std::optional<std::vector<std::string>> to;
    std::optional<std::vector<std::string>> where;
    std::optional<std::vector<std::string>> except;
    std::optional<std::vector<std::string>> keys;
    std::optional<std::string> run;
    std::optional<std::string> state;
    std::optional<std::string> why;
    std::optional<std::string> cause;
    std::optional<std::vector<std::string>> command;
    std::optional<std::vector<std::string>> hosts;
    std::optional<std::vector<std::string>> labels;
    std::optional<std::uint64_t> exit_code;
    std::optional<std::vector<std::string>> problems;
    bool wait_reboot = false;
    std::optional<std::string> wait_healthy;
    std::optional<std::uint64_t> wait_timeout;
    std::optional<std::string> group;
    std::optional<std::uint64_t> limit;
    std::optional<std::uint64_t> attempts;
    std::optional<Duration> delay;
    std::optional<std::vector<std::string>> messages;
    std::optional<std::uint64_t> uid;
    std::optional<std::vector<std::string>> gids;
    std::optional<std::uint64_t> channel;
    std::optional<std::uint64_t> window;
    std::optional<std::uint64_t> bytes;
    bool one = false;
    bool retry = false;
    Bytes headers;        // encoded: daemon/gossip/told/headers.h
    std::string warning;  // for the reply: of keys that the line had, and `op` does not take

    bool operator==(const ApiRequest&) const = default;
};

// The keys of a line beside op, id, api, size, sizes and headers; one that takes two types has two
// rows.
struct ApiKey {
    using Time = std::optional<Duration>;
    using Number = std::optional<std::uint64_t>;
    using Text = std::optional<std::string>;
    using List = std::optional<std::vector<std::string>>;

    std::string_view name;
    std::variant<bool ApiRequest::*, Time ApiRequest::*, Text ApiRequest::*, List ApiRequest::*,
                 Number ApiRequest::*>
        field;
};
inline constexpr ApiKey kApiKeys[] = {
    {"topic", &ApiRequest::topic},
    {"topics", &ApiRequest::topics},
    {"lifetime", &ApiRequest::lifetime},
    {"wait", &ApiRequest::wait},
    {"batch", &ApiRequest::batch},
    {"on", &ApiRequest::on},
    {"address", &ApiRequest::address},
    {"member", &ApiRequest::member},
    {"name", &ApiRequest::name},
    {"token", &ApiRequest::token},
    {"step", &ApiRequest::step},
    {"seeds", &ApiRequest::seeds},
    {"tags", &ApiRequest::tags},
    {"runs", &ApiRequest::runs},
    {"since", &ApiRequest::since},
    {"since", &ApiRequest::since_id},
    {"ordered", &ApiRequest::ordered},
    {"roles", &ApiRequest::roles},
    {"passing", &ApiRequest::passing},
    {"keeper", &ApiRequest::keeper},
    {"sure", &ApiRequest::sure},
    {"keep", &ApiRequest::keep},
    {"message", &ApiRequest::message},
    {"alone", &ApiRequest::alone},
    {"timeout", &ApiRequest::timeout},
    {"failed", &ApiRequest::failed},
    {"while_connected", &ApiRequest::while_connected},
    {"watch", &ApiRequest::watch},
    {"question", &ApiRequest::question},
    {"key", &ApiRequest::key},
    {"value", &ApiRequest::value},
    {"to", &ApiRequest::to},
    {"keys", &ApiRequest::keys},
    {"payloads", &ApiRequest::payloads},
    {"brief", &ApiRequest::brief},
    {"where", &ApiRequest::where},
    {"except", &ApiRequest::except},
    {"persist", &ApiRequest::persist},
    {"sealed", &ApiRequest::sealed},
    {"run", &ApiRequest::run},
    {"state", &ApiRequest::state},
    {"why", &ApiRequest::why},
    {"cause", &ApiRequest::cause},
    {"command", &ApiRequest::command},
    {"hosts", &ApiRequest::hosts},
    {"labels", &ApiRequest::labels},
    {"exit", &ApiRequest::exit_code},
    {"problems", &ApiRequest::problems},
    {"wait_reboot", &ApiRequest::wait_reboot},
    {"wait_healthy", &ApiRequest::wait_healthy},
    {"wait_timeout", &ApiRequest::wait_timeout},
    {"group", &ApiRequest::group},
    {"limit", &ApiRequest::limit},
    {"attempts", &ApiRequest::attempts},
    {"delay", &ApiRequest::delay},
    {"messages", &ApiRequest::messages},
    {"uid", &ApiRequest::uid},
    {"gids", &ApiRequest::gids},
    {"channel", &ApiRequest::channel},
    {"window", &ApiRequest::window},
    {"bytes", &ApiRequest::bytes},
    {"one", &ApiRequest::one},
    {"retry", &ApiRequest::retry},
};

// Why a line is refused. `code` is one of docs/API.md.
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

// Publish lines as programs write them, without a document: any order of keys, plain strings,
// whole numbers. False: not such a line, `request` holds nothing useful; the other one decides.
bool parse_publish_fast(std::string_view line, ApiOperations operations, ApiRequest& request);
// Any line. What the fast one accepts this one reads the same way.
std::optional<ApiProblem> parse_api_request_slow(std::string_view line, ApiOperations operations,
                                                 ApiRequest& request);

// Puts the keys among `given` that the operation does not take back to their defaults, and names
// them in `request.warning`. They are no error, because releases up to 0.3.0 accepted them.
void take_foreign_keys(ApiRequest& request, const std::vector<std::string>& given);

// What an operation needs beyond being well-formed. Part of both of the above.
std::optional<ApiProblem> check_api_request(const ApiRequest& request);

}  // namespace hearsay::host
