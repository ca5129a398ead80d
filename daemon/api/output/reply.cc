#include "daemon/api/output/reply.h"

#include <algorithm>
#include <array>

#include "api/json/reader.h"
#include "api/json/writer.h"

namespace hearsay::host {
namespace {

// After these nothing was done, and the same request may succeed after a pause.
// tests/e2e/api/error_codes_test.py fails until API.md has a new code in one of its two tables.
constexpr auto kRetryableCodes = std::to_array<std::string_view>(
    {"busy", "clock_skewed", "leaving", "no_network", "no_responders", "too_many_clients"});

}  // namespace

ApiReply::ApiReply(std::string& out, std::string_view id, bool is_ok) : out_(out), json_(out) {
    if (id.empty())
        out_ += '{';
    else
        out_.append(R"({"id":)").append(id) += ',';
    json_.raw(is_ok ? R"("ok":true)" : R"("ok":false)");
}

void ApiReply::error(std::string_view code, std::string_view message) {
    json_.key("error").begin_object();
    json_.key("code").text(code).key("message").text(message);
    json_.key("retryable").flag(std::ranges::count(kRetryableCodes, code) > 0);
    json_.end_object();
}

void ApiReply::end() {
    json_.end_object();
    out_ += '\n';
}

void write_texts(JsonWriter& json, std::string_view key, const std::vector<std::string>& texts) {
    json.key(key).begin_array();
    for (const std::string& text : texts) json.text(text);
    json.end_array();
}

void write_warnings(JsonWriter& json, const std::vector<std::string>& warnings) {
    if (!warnings.empty()) write_texts(json, "warnings", warnings);
}

ApiError unsaved_error(const std::string& problem) {
    return {"not_saved", problem +
                             "; the change is in effect and hearsayd keeps trying to save it, but "
                             "until then a restart of this host can undo it"};
}

void add_warning(std::string& reply, std::string_view warning) {
    std::string text;
    append_json_string(text, warning);
    const std::string_view list = json_member(reply, "warnings");
    if (list.empty()) {
        reply.insert(reply.rfind('}'), R"(,"warnings":[)" + text + "]");
        return;
    }
    // cppcheck-suppress mismatchingContainers ; `list` is a view into `reply`
    const auto bracket = static_cast<std::size_t>(&list.back() - reply.data());
    reply.insert(bracket, list == "[]" ? text : "," + text);
}

void append_ok(std::string& out, std::string_view id) { ApiReply(out, id, true).end(); }

void append_error(std::string& out, std::string_view id, const ApiError& error) {
    ApiReply reply(out, id, false);
    reply.error(error.code, error.message);
    reply.end();
}

}  // namespace hearsay::host
