#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

// Small objects of JSON, read and written. What is missing or of another type is empty or zero:
// any member may have written it.
namespace hearsay::platform {

std::string text_at(std::string_view object, std::string_view key);
// At most 2^53, so that sums of some do not overflow.
std::int64_t number_at(std::string_view object, std::string_view key);
bool flag_at(std::string_view object, std::string_view key);
std::vector<std::string_view> list_at(std::string_view object, std::string_view key);
std::vector<std::string> texts_at(std::string_view object, std::string_view key);
std::vector<std::string> texts_in(std::string_view list);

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
