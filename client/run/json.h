#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/json_scan.h"

// Reading replies and writing requests, on top of client/json_scan.h.
namespace hearsay::client::runs {

inline std::string text_at(std::string_view object, std::string_view key) {
    return json_text(json_member(object, key)).value_or("");
}

inline std::uint64_t number_at(std::string_view object, std::string_view key) {
    return json_number(json_member(object, key)).value_or(0);
}

inline bool flag_at(std::string_view object, std::string_view key) {
    return json_member(object, key) == "true";
}

inline std::vector<std::string_view> list_at(std::string_view object, std::string_view key) {
    std::vector<std::string_view> values;
    ListScanner list(json_member(object, key));
    for (std::string_view one; list.next(one);) values.push_back(one);
    return values;
}

inline std::vector<std::string> texts_at(std::string_view object, std::string_view key) {
    std::vector<std::string> texts;
    for (const std::string_view one : list_at(object, key))
        texts.push_back(json_text(one).value_or(""));
    return texts;
}

// Precondition of both: the texts are UTF-8.
inline std::string json_of(std::string_view text) {
    std::string json;
    append_json_text(json, text);
    return json;
}

inline std::string json_list_of(const std::vector<std::string>& texts) {
    std::string json;
    for (const std::string& text : texts) json += (json.empty() ? "" : ",") + json_of(text);
    return "[" + json + "]";
}

}  // namespace hearsay::client::runs
