#pragma once

#include <string_view>
#include <vector>

#include "api/json/reader.h"

namespace hearsay {

inline std::vector<std::string_view> list_at(std::string_view object, std::string_view key) {
    std::vector<std::string_view> items;
    ListScanner list(json_member(object, key));
    for (std::string_view item; list.next(item);) items.push_back(item);
    return items;
}

}  // namespace hearsay
