#include "cli/shared/lines.h"

#include <utility>

namespace hearsay::client {

std::vector<std::string> Lines::take(std::string& input, bool is_end) {
    bytes_ += std::exchange(input, {});
    decode(is_end);
    if (line_end_ == 0) find_line_end(is_end);
    if (line_end_ == 0) return {};
    std::vector<std::string> lines;
    std::size_t begin = 0;
    for (auto end = text_.find(line_end_); end != std::string::npos;
         end = text_.find(line_end_, begin)) {
        add(text_.substr(begin, end - begin), lines);
        begin = end + 1;
    }
    text_.erase(0, begin);
    if (is_end && (is_long_ || !text_.empty())) add(std::exchange(text_, {}), lines);
    if (text_.size() > size_max_ + 1) {  // a \r may belong to the line's end
        is_long_ = true;
        text_.clear();
    }
    return lines;
}

// What the text is saved in shows within its first four bytes, or its first line.
void Lines::decode(bool is_end) {
    if (!has_begun_) {
        if (bytes_.size() < 4 && !is_end && !bytes_.ends_with('\n')) return;
        has_begun_ = true;
        utf16_ = config::utf16_of(bytes_);
        if (bytes_.starts_with(config::kUtf8Mark)) bytes_.erase(0, config::kUtf8Mark.size());
    }
    text_ += utf16_ ? config::take_utf16(bytes_, *utf16_) : std::exchange(bytes_, {});
}

// A text of old Macs has \r alone. Programs also write it within a line, to write that anew: so it
// ends lines only where no \n comes before the end, or before a line is too long.
void Lines::find_line_end(bool is_end) {
    const std::size_t first = text_.find('\r');
    if (text_.find('\n') != std::string::npos)
        line_end_ = '\n';
    else if (is_end || text_.size() > size_max_ + 1)
        line_end_ = first < text_.size() - 1 ? '\r' : '\n';
}

void Lines::add(std::string line, std::vector<std::string>& lines) {
    if (line.ends_with('\r')) line.pop_back();
    if (std::exchange(is_long_, false) || line.size() > size_max_)
        ++too_long_;
    else
        lines.push_back(std::move(line));
}

}  // namespace hearsay::client
