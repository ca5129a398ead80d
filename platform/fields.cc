#include "platform/fields.h"

#include <cstdlib>

#include "api/json/writer.h"
#include "config/text/escape.h"

namespace hearsay::platform {

Fields& Fields::text(std::string_view key, std::string_view value) {
    return json(key, json_of(config::harmless(value)));
}

Fields& Fields::texts(std::string_view key, const std::vector<std::string>& values) {
    std::vector<std::string> strings;
    strings.reserve(values.size());
    for (const std::string& value : values) strings.push_back(config::harmless(value));
    return json(key, json_list_of(strings));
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
