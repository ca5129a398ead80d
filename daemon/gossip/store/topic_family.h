#pragma once

#include <string>
#include <string_view>

namespace hearsay::gossip {

// The topic with each word cut off at its first digit: `jobs/17` and `jobs/18` are of one family,
// `jobs/alarm` is of another. Where batches are mixed, fair shares go by family.
inline std::string family_of(std::string_view topic) {
    std::string family;
    bool is_number = false;
    for (const char c : topic) {
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        is_number = (c >= '0' && c <= '9') || (is_number && is_letter);
        if (!is_number) family += c;
    }
    return family;
}

}  // namespace hearsay::gossip
