#include "cli/shared/lines.h"

#include <utility>

#include "cli/shared/visit.h"
#include "config/text/encoding.h"

namespace hearsay::client {

std::vector<std::string> Lines::take(std::string& input, bool is_end) {
    text_ += std::exchange(input, {});
    has_begun_ = has_begun_ || begin(is_end);
    if (!has_begun_) return {};
    std::vector<std::string> lines;
    std::size_t start = 0;
    for (auto end = text_.find('\n'); end != text_.npos; end = text_.find('\n', start)) {
        add(text_.substr(start, end - start), lines);
        start = end + 1;
    }
    text_.erase(0, start);
    if (is_end && (is_long_ || !text_.empty())) add(std::exchange(text_, {}), lines);
    if (text_.size() > size_max_ + 1) {  // a \r may belong to the line's end
        is_long_ = true;
        text_.clear();
    }
    return lines;
}

// Checks the start of the stream. Returns false while its first line is still arriving.
bool Lines::begin(bool is_end) {
    const bool has_line = is_end || text_.find('\n') != text_.npos;
    if (!has_line && text_.size() <= size_max_ + 4) return false;  // a byte order mark, and \r
    // UTF-16 would be cut in the middle of characters.
    if (config::begins_as_utf16(text_))
        throw Stop{kExitRefused,
                   "standard input is not UTF-8 but UTF-16, so nothing was published; pipe it "
                   "through `iconv -f UTF-16 -t UTF-8`"};
    if (has_line) text_ = config::normalized_text(text_);
    return true;
}

void Lines::add(std::string line, std::vector<std::string>& lines) {
    if (line.ends_with('\r')) line.pop_back();
    if (std::exchange(is_long_, false) || line.size() > size_max_)
        ++too_long_;
    else
        lines.push_back(std::move(line));
}

}  // namespace hearsay::client
