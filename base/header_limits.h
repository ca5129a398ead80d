#pragma once

#include <cstddef>
#include <string_view>

namespace hearsay {

// Adds up the headers of one message, for the daemon and for the C library.
class HeaderBudget {
public:
    static constexpr std::size_t kCountMax = 16;
    // Of names and values, apart from `baggage` and `tracestate`.
    static constexpr std::size_t kSizeMax = 2048;
    // With those two, of which the W3C asks to pass on 8,192 bytes and 512 at least.
    static constexpr std::size_t kTotalSizeMax = std::size_t{12} << 10;
    static constexpr const char* kRule =
        "there are at most 16 headers, of 2048 bytes together; baggage and tracestate can bring "
        "that to 12288";

    // `name` is in lower case. False: with this one they are beyond a limit.
    bool add(std::string_view name, std::string_view value) {
        total_size_ += name.size() + value.size();
        if (name != "baggage" && name != "tracestate") size_ += name.size() + value.size();
        return ++count_ <= kCountMax && size_ <= kSizeMax && total_size_ <= kTotalSizeMax;
    }

private:
    std::size_t count_ = 0;
    std::size_t size_ = 0;
    std::size_t total_size_ = 0;
};

}  // namespace hearsay
