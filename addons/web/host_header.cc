#include "addons/web/host_header.h"

#include <algorithm>

#include "config/text/endpoint.h"

namespace hearsay::web {
namespace {

char small(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

// Names are compared without case, and "name." is the same as "name".
bool is_same_name(std::string_view a, std::string_view b) {
    if (a.ends_with('.')) a.remove_suffix(1);
    if (b.ends_with('.')) b.remove_suffix(1);
    return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                      [](char left, char right) { return small(left) == small(right); });
}

}  // namespace

bool is_known_host(std::string_view header, const std::vector<std::string>& names) {
    if (config::parse_endpoint(header, 80).has_value()) return true;
    const std::string_view name = header.substr(0, header.rfind(':'));
    return is_same_name(name, "localhost") ||
           std::any_of(names.begin(), names.end(),
                       [name](const std::string& known) { return is_same_name(name, known); });
}

}  // namespace hearsay::web
