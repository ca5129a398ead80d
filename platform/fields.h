#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/json/reader.h"

// Small objects of JSON, for requests and values.
namespace hearsay::platform {

class Fields {
public:
    // What is no UTF-8, and control characters, become '?'.
    Fields& text(std::string_view key, std::string_view value);
    Fields& texts(std::string_view key, const std::vector<std::string>& values);
    Fields& number(std::string_view key, std::int64_t value);
    Fields& flag(std::string_view key, bool value);
    Fields& json(std::string_view key, std::string_view value);
    std::string object() const { return "{" + members_ + "}"; }

private:
    std::string members_;
};

std::string json_list(const std::vector<std::string>& values);

// Tells one run of a program from all others.
std::string random_token();

}  // namespace hearsay::platform
