#include "platform/fields.h"

#include <algorithm>
#include <cstdlib>

#include "client/json_scan.h"
#include "config/text/escape.h"

namespace hearsay::platform {
namespace {

std::string json_string(std::string_view text) {
    std::string result;
    client::append_json_text(result, config::harmless(text));
    return result;
}

}  // namespace

std::string text_at(std::string_view object, std::string_view key) {
    return client::json_text(client::json_member(object, key)).value_or("");
}

std::int64_t number_at(std::string_view object, std::string_view key) {
    const std::uint64_t number = client::json_number(client::json_member(object, key)).value_or(0);
    return static_cast<std::int64_t>(std::min(number, std::uint64_t{1} << 53));
}

bool flag_at(std::string_view object, std::string_view key) {
    return client::json_member(object, key) == "true";
}

std::vector<std::string_view> list_at(std::string_view object, std::string_view key) {
    std::vector<std::string_view> items;
    client::ListScanner list(client::json_member(object, key));
    for (std::string_view item; list.next(item);) items.push_back(item);
    return items;
}

std::vector<std::string> texts_at(std::string_view object, std::string_view key) {
    return texts_in(client::json_member(object, key));
}

std::vector<std::string> texts_in(std::string_view list) {
    std::vector<std::string> texts;
    client::ListScanner items(list);
    for (std::string_view item; items.next(item);)
        texts.push_back(client::json_text(item).value_or(""));
    return texts;
}

Fields& Fields::text(std::string_view key, std::string_view value) {
    return json(key, json_string(value));
}

Fields& Fields::texts(std::string_view key, const std::vector<std::string>& values) {
    std::vector<std::string> strings;
    for (const std::string& value : values) strings.push_back(json_string(value));
    return json(key, json_list(strings));
}

Fields& Fields::number(std::string_view key, std::int64_t value) {
    return json(key, std::to_string(value));
}

Fields& Fields::flag(std::string_view key, bool value) {
    return json(key, value ? "true" : "false");
}

Fields& Fields::json(std::string_view key, std::string_view value) {
    members_.append(members_.empty() ? "\"" : ",\"").append(key).append("\":").append(value);
    return *this;
}

std::string json_list(const std::vector<std::string>& values) {
    std::string list = "[";
    for (const std::string& value : values) list.append(list.size() > 1 ? "," : "").append(value);
    return list + "]";
}

std::string random_token() {
    std::uint64_t number = 0;
    arc4random_buf(&number, sizeof number);
    return std::to_string(number);
}

}  // namespace hearsay::platform
