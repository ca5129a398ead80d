#include "client/run_protocol.h"

#include <algorithm>
#include <array>

#include "base/utf8.h"
#include "client/json_scan.h"

namespace hearsay::client {
namespace {

std::string json_string(std::string_view text) {
    std::string quoted;
    append_json_text(quoted, text);
    return quoted;
}

// Another host wrote it.
std::string text_in(std::string_view head, std::string_view key) {
    const std::string text = json_text(json_member(head, key)).value_or("");
    return is_utf8(text) ? text : "";
}

std::string_view take_head(std::string_view& text) {
    const std::string_view head = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(head.size() + 1, text.size()));
    return head;
}

}  // namespace

bool is_run_id(std::string_view id) {
    return id.size() >= 6 && id.size() <= 40 &&
           id.find_first_not_of("0123456789abcdef/") == id.npos;
}

std::string bytes_of_base64(std::string_view text) {
    constexpr std::string_view kDigits =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    std::string bytes;
    std::size_t bits = 0;
    unsigned count = 0;
    for (const char digit : text.substr(0, text.find('='))) {
        bits = bits << 6 | kDigits.find(digit);
        if ((count += 6) >= 8) bytes += static_cast<char>(bits >> (count -= 8));
    }
    return bytes;
}

std::string RunOrder::text() const {
    std::string all = R"({"step":)" + json_string(step) + R"(,"run":)" + json_string(id) +
                      R"(,"timeout":)" + std::to_string(timeout_s) + "}\n";
    for (const std::string& word : words) all += word + '\0';
    return all;
}

std::optional<RunOrder> RunOrder::read(std::string_view text) {
    constexpr std::array kSteps{"look", "start", "wait", "stop"};
    const std::string_view head = take_head(text);
    RunOrder order{text_in(head, "step"), text_in(head, "run"),
                   json_number(json_member(head, "timeout")).value_or(0)};
    for (std::size_t end = 0; (end = text.find('\0')) != text.npos; text.remove_prefix(end + 1))
        order.words.emplace_back(text.substr(0, end));
    const bool is_good = text.empty() &&
                         std::count(kSteps.begin(), kSteps.end(), order.step) == 1 &&
                         (order.id.empty() || is_run_id(order.id)) &&
                         (order.step != "start" || !order.words.empty());
    return is_good ? std::optional(std::move(order)) : std::nullopt;
}

std::string RunReport::text() const {
    return R"({"status":)" + json_string(status) + R"(,"why":)" + json_string(why) + R"(,"exit":)" +
           (exit_code < 0 ? "null" : std::to_string(exit_code)) + R"(,"user":)" +
           json_string(user) + "}\n" + output;
}

std::optional<RunReport> RunReport::read(std::string_view text) {
    constexpr std::array kStatuses{"new", "running", "ok", "failed", "refused", "skipped"};
    const std::string_view head = take_head(text);
    const std::uint64_t code = json_number(json_member(head, "exit")).value_or(UINT64_MAX);
    RunReport report{text_in(head, "status"), text_in(head, "why"),
                     code <= 255 ? static_cast<int>(code) : -1, text_in(head, "user"),
                     std::string(text)};
    if (std::count(kStatuses.begin(), kStatuses.end(), report.status) == 0) return std::nullopt;
    return report;
}

}  // namespace hearsay::client
