#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace hearsay::client {

// Splits a stream into lines, without a byte order mark and without their Unix or Windows line
// ends. Other bytes are unchanged. Lines over the limit are left out and counted; those behind them
// still come. Holds one unfinished line.
class Lines {
public:
    explicit Lines(std::size_t size_max) : size_max_(size_max) {}

    // Takes `input` and gives the lines that are whole now; at the end what is left, too.
    // Throws Stop, before it gives any line, if the stream is UTF-16.
    std::vector<std::string> take(std::string& input, bool is_end);
    std::size_t too_long() const { return too_long_; }

private:
    bool begin(bool is_end);
    void add(std::string line, std::vector<std::string>& lines);

    std::size_t size_max_;
    std::string text_;
    bool has_begun_ = false;
    bool is_long_ = false;  // the line that text_ ends
    std::size_t too_long_ = 0;
};

}  // namespace hearsay::client
