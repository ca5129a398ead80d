#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "config/text/encoding.h"

namespace hearsay::client {

// A stream of text as lines, however it was saved: with a byte order mark, in UTF-16, with the line
// ends of Windows or of old Macs. Lines over the limit are left out and counted; those behind them
// still come. Holds one unfinished line.
class Lines {
public:
    explicit Lines(std::size_t size_max) : size_max_(size_max) {}

    // Takes `input` and gives the lines that are whole now; at the end what is left, too.
    std::vector<std::string> take(std::string& input, bool is_end);
    std::size_t too_long() const { return too_long_; }

private:
    void decode(bool is_end);
    void find_line_end(bool is_end);
    void add(std::string line, std::vector<std::string>& lines);

    std::size_t size_max_;
    std::string bytes_;  // not decoded yet
    std::string text_;
    bool has_begun_ = false;
    char line_end_ = 0;  // not known yet
    std::optional<config::Utf16> utf16_;
    bool is_long_ = false;  // the line that text_ ends
    std::size_t too_long_ = 0;
};

}  // namespace hearsay::client
