// Reads JSON with a library, and builds no document: the events of the parser go straight into the
// request, so depth and memory are bounded by the line.
#include <algorithm>
#include <cmath>
#include <nlohmann/json.hpp>

#include "api/json/writer.h"
#include "config/text/suggest.h"
#include "daemon/api/lines/request.h"
#include "daemon/gossip/types/headers.h"

namespace hearsay::host {
namespace {

using Json = nlohmann::json;
using Texts = std::vector<std::string>;

constexpr std::uint64_t kSizeMax = (std::uint64_t{1} << 53) - 1;
constexpr double kSecondsMax = 1e9;
constexpr std::string_view kCommonKeys[] = {"op", "id", "api", "size", "sizes", "headers"};
constexpr const char* kOutOfBounds = " is out of range";

std::string in_quotes(std::string_view text) {
    std::string out;
    append_json_string(out, text.substr(0, 64));
    return out;
}

// Promise: after a whole object, `request`, `problem` and `size_problem` say everything about it.
class RequestBuilder final : public nlohmann::json_sax<Json> {
public:
    RequestBuilder(ApiOperations operations, ApiRequest& target)
        : operations_(operations), request_(target) {}

    // As if it were not there.
    bool null() override {
        if (depth_ != 1) return wrong_type();
        has_null_size_ = has_null_size_ || key_ == "size" || key_ == "sizes";
        return true;
    }
    bool boolean(bool value) override {
        if (depth_ != 1) return wrong_type();
        if (bool* const flag = field<bool>()) {
            *flag = value;
            return true;
        }
        return wrong_type();
    }
    bool number_integer(number_integer_t value) override {
        if (depth_ != 1 || key_ != "id") return wrong_type();
        request_.id = std::to_string(value);
        return true;
    }
    bool number_unsigned(number_unsigned_t value) override { return whole(value); }
    bool number_float(number_float_t value, const string_t&) override {
        auto* const duration = depth_ == 1 ? field<Duration>() : nullptr;
        // Some languages write 9 as 9.0.
        const bool is_whole = value >= 0 && value <= kSizeMax && std::trunc(value) == value;
        if (duration == nullptr)
            return is_whole ? whole(static_cast<std::uint64_t>(value)) : wrong_type();
        if (!(std::abs(value) < kSecondsMax)) return wrong(in_quotes(key_) + kOutOfBounds);
        *duration = Duration(std::llround(value * 1e9));
        return true;
    }
    bool string(string_t& value) override;
    bool binary(binary_t&) override { return false; }
    bool start_object(std::size_t) override {
        is_in_headers_ = depth_ == 1 && key_ == "headers";
        if (depth_ > 0 && !is_in_headers_) wrong_type();
        return deeper();
    }
    bool end_object() override;
    bool start_array(std::size_t) override;
    bool end_array() override { return shallower(); }
    bool key(string_t& name) override;
    bool parse_error(std::size_t, const std::string&, const nlohmann::detail::exception&) override {
        return false;
    }

    // After the parser has stopped; `is_whole`: what it returned.
    std::optional<ApiProblem> verdict(bool is_whole);

private:
    bool deeper() {
        is_in_list_ = is_in_list_ && depth_ == 1;
        is_too_deep_ = ++depth_ > kApiDepthMax;
        return !is_too_deep_;
    }
    bool shallower() {
        is_in_list_ = false;
        --depth_;
        return true;
    }
    bool whole(std::uint64_t value);
    bool size(std::uint64_t value);
    bool wrong(std::string message) {
        if (message_.empty()) message_ = std::move(message);
        return true;
    }
    bool wrong_type();
    bool wrong_headers(std::string message);
    // The first key of that name of any operation, as "op" may come last. Null: there is none.
    // With a `type` it also has that type.
    const ApiKey* find_key(std::string_view name, const ApiValue* type = nullptr) const;
    // Adds a value for the key that is being read. Null: it takes no such type.
    template <typename T>
    T* field() {
        const ApiValue empty = T{};
        const ApiKey* const known = find_key(key_, &empty);
        if (known == nullptr) return nullptr;
        return &std::get<T>(request_.values.emplace_back(known->name, empty).second);
    }
    std::string suggest_key() const;
    void refuse_foreign_keys();
    void set_op(std::string_view name);
    void choose_sealed_form();

    ApiOperations operations_;
    ApiRequest& request_;
    std::size_t depth_ = 0;
    bool is_too_deep_ = false;
    bool is_in_list_ = false;  // of sizes or of strings, at depth 2
    bool is_in_headers_ = false;
    gossip::Headers headers_;
    bool is_bad_size_ = false;
    bool has_size_ = false;
    bool has_null_size_ = false;
    bool has_op_ = false;
    std::string key_;                // at depth 1
    std::vector<std::string> seen_;  // at most what fits a line
    std::string_view code_ = "bad_request";
    std::string message_;  // of the first problem
};

const ApiKey* RequestBuilder::find_key(std::string_view name, const ApiValue* type) const {
    for (const ApiOperation& op : operations_)
        for (const ApiKey& known : op.handler.keys)
            if (known.name == name && (type == nullptr || known.fallback.index() == type->index()))
                return &known;
    return nullptr;
}

std::string RequestBuilder::suggest_key() const {
    std::vector<std::string_view> names(std::begin(kCommonKeys), std::end(kCommonKeys));
    for (const ApiOperation& op : operations_)
        for (const ApiKey& known : op.handler.keys) names.push_back(known.name);
    return config::did_you_mean(key_, names);
}

bool RequestBuilder::key(string_t& name) {
    if (is_in_headers_) headers_.emplace_back(name, "");
    if (depth_ != 1) return true;  // or inside a value that is refused anyway
    key_ = name;
    if (std::ranges::count(kCommonKeys, key_) == 0 && find_key(key_) == nullptr)
        // Only the first problem is told, and a suggestion for each of thousands takes long.
        return wrong(in_quotes(key_) + " is not a key of a request" +
                     (message_.empty() ? suggest_key() : ""));
    // Which of two sizes the sender will follow cannot be told.
    if (std::find(seen_.begin(), seen_.end(), key_) != seen_.end()) {
        is_bad_size_ = is_bad_size_ || key_ == "size" || key_ == "sizes";
        return wrong(in_quotes(key_) + " is given twice");
    }
    seen_.push_back(key_);
    return true;
}

bool RequestBuilder::wrong_type() {
    if (depth_ == 0) return false;  // not an object
    is_bad_size_ = is_bad_size_ || key_ == "size" || key_ == "sizes";
    if (key_ == "id") request_.id.clear();
    if (key_ == "headers")
        return wrong_headers("\"headers\" is an object whose values are strings");
    return wrong(in_quotes(key_) + " is of the wrong type");
}

bool RequestBuilder::wrong_headers(std::string message) {
    if (message_.empty()) code_ = "bad_headers";
    return wrong(std::move(message));
}

bool RequestBuilder::end_object() {
    if (std::exchange(is_in_headers_, false)) {
        auto encoded = gossip::encode_headers(std::exchange(headers_, {}));
        if (encoded)
            request_.headers = std::move(*encoded);
        else
            wrong_headers(std::string(encoded.error().sentence));
    }
    return shallower();
}

bool RequestBuilder::size(std::uint64_t value) {
    if (value > kSizeMax) return wrong_type();
    request_.sizes.push_back(value);
    return true;
}

bool RequestBuilder::whole(std::uint64_t value) {
    if (is_in_list_ && key_ == "sizes") return size(value);
    if (depth_ != 1) return wrong_type();
    if (key_ == "size") {
        has_size_ = true;
        return size(value);
    }
    if (key_ == "id") {
        request_.id = std::to_string(value);
        return true;
    }
    if (auto* const duration = field<Duration>()) {
        if (value >= std::uint64_t{1'000'000'000}) return wrong(in_quotes(key_) + kOutOfBounds);
        *duration = std::chrono::seconds(value);
        return true;
    }
    if (auto* const number = field<std::uint64_t>()) {
        *number = value;
        return true;
    }
    if (key_ != "api") return wrong_type();
    if (value == kApiVersion || !message_.empty()) return true;
    code_ = "unsupported_api";
    return wrong("this daemon speaks version 1 of the API");
}

void RequestBuilder::set_op(std::string_view name) {
    has_op_ = true;
    if (const auto op = std::ranges::find(operations_, name, &ApiOperation::name);
        op != operations_.end()) {
        request_.op = &*op;
        return;
    }
    if (!message_.empty()) return;
    std::vector<std::string_view> names;
    for (const ApiOperation& op : operations_) names.push_back(op.name);
    code_ = "unknown_op";
    wrong(in_quotes(name) + " is not an operation" + config::did_you_mean(name, names));
}

bool RequestBuilder::string(string_t& value) {
    if (is_in_headers_) {
        headers_.back().second = std::move(value);
        return true;
    }
    if (is_in_list_ && key_ != "sizes") {
        std::get<Texts>(request_.values.back().second).push_back(std::move(value));
        return true;
    }
    if (depth_ != 1) return wrong_type();
    if (key_ == "op") {
        set_op(value);
    } else if (key_ == "id") {
        if (value.size() > kApiIdSizeMax) return wrong("\"id\" is longer than 64 bytes");
        request_.id.clear();
        append_json_string(request_.id, value);
    } else if (auto* const text = field<std::string>()) {
        *text = std::move(value);
    } else {
        return wrong_type();
    }
    return true;
}

bool RequestBuilder::start_array(std::size_t) {
    if (depth_ == 1 && key_ == "sizes") {
        request_.has_sizes = true;
    } else if (depth_ != 1 || field<Texts>() == nullptr) {
        wrong_type();
        return depth_ > 0 && deeper();
    }
    is_in_list_ = true;
    return deeper();
}

// "sealed":true is another spelling of `publish.sealed` and `ask.sealed`.
void RequestBuilder::choose_sealed_form() {
    const std::string name = std::string(request_.op->name) + ".sealed";
    const auto form = std::ranges::find(operations_, name, &ApiOperation::name);
    if (form != operations_.end()) request_.op = &*form;
}

// A key of another operation would be ignored, although its sender counts on it.
void RequestBuilder::refuse_foreign_keys() {
    const ApiOperation& op = *request_.op;
    const auto refuse = [&](std::string_view name) {
        std::string taken;
        for (const ApiKey& key : op.handler.keys)
            if (const std::string quoted = in_quotes(key.name); !taken.ends_with(quoted))
                taken += (taken.empty() ? "" : ", ") + quoted;
        wrong(std::string(op.name) + " does not take " + in_quotes(name) +
              ", so nothing was done; it takes " + (taken.empty() ? "no keys" : taken));
    };
    if (!request_.headers.empty() && !op.takes("headers")) refuse("headers");
    for (const auto& given : request_.values) {
        const auto is_given = [&](const ApiKey& key) {
            return key.name == given.first && key.fallback.index() == given.second.index();
        };
        if (!op.takes(given.first))
            refuse(given.first);
        else if (given.first != "channel" && std::ranges::none_of(op.handler.keys, is_given))
            wrong(in_quotes(given.first) + " is of the wrong type");
    }
}

std::optional<ApiProblem> RequestBuilder::verdict(bool is_whole) {
    if (is_too_deep_) return ApiProblem{"", "too_deep", "the line is nested deeper than 8", false};
    if (!is_whole) return ApiProblem{"", "bad_json", "the line is not a JSON object", false};
    const bool lacks_size = has_null_size_ && !has_size_ && !request_.has_sizes;
    if (is_bad_size_ || lacks_size || (has_size_ && request_.has_sizes))
        return ApiProblem{
            request_.id, "bad_size",
            "\"size\" is one whole number of bytes, \"sizes\" a list of them, and a line has one "
            "of the two; closing the connection, because the rest cannot be parsed",
            true};
    if (!message_.empty()) return ApiProblem{request_.id, code_, message_, false};
    if (!has_op_) return ApiProblem{request_.id, "bad_request", "\"op\" is missing", false};
    if (request_.value_or("sealed", false)) choose_sealed_form();
    refuse_foreign_keys();
    if (!message_.empty()) return ApiProblem{request_.id, code_, message_, false};
    return check_api_request(request_);
}

}  // namespace

std::optional<ApiProblem> parse_api_request_slow(std::string_view line, ApiOperations operations,
                                                 ApiRequest& request) {
    request = ApiRequest{};
    RequestBuilder builder(operations, request);
    const bool is_whole = Json::sax_parse(line.begin(), line.end(), &builder);
    auto problem = builder.verdict(is_whole);
    // A line that was not read counts as one without payload or channel.
    if (problem && !is_whole) request = ApiRequest{};
    return problem;
}

}  // namespace hearsay::host
